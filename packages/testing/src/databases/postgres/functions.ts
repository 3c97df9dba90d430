/**
 * Replaces the PostgreSQL functions that block or that involve other connections. The replacements call into the
 * simulator through the SQL function `polder_ask`. The simulated server handles each call on behalf of the current
 * connection.
 */
import { HOST_CALL_PREFIX } from './engine.ts';

/**
 * Defines `polder_ask`, which makes a host call (a call into the simulator) by reading a special file name. A response
 * that starts with `!` is an error: the SQLSTATE, then the message. For a response that starts with `?`, the function
 * raises a warning and returns false.
 */
const HOST_CALL_FUNCTION = `
  create function pg_catalog.polder_ask(variadic words text[]) returns text language plpgsql security definer as $$
  declare answer text := pg_read_file('${HOST_CALL_PREFIX}' || encode(convert_to(array_to_json(words)::text, 'UTF8'), 'hex'));
  begin
    if answer like '!%' then raise exception using errcode = substr(answer, 2, 5), message = substr(answer, 7); end if;
    if answer like '?%' then raise warning '%', substr(answer, 2); return 'f'; end if;
    return answer;
  end $$`;

function replaceFunction(name: string, parameters: string, returnType: string, body: string): string {
  return `
    alter function pg_catalog.${name}(${parameters}) rename to polder_${name};
    create function pg_catalog.${name}(${parameters}) returns ${returnType} language plpgsql
    ${['set_config', 'pg_notify'].includes(name) ? '' : 'strict'} as $$ begin ${body}; end $$`;
}

function replaceWithHostCall(name: string, parameters: string, returnType: string, args: string): string {
  const hostCall = `polder_ask(${args})`;
  return replaceFunction(
    name,
    parameters,
    returnType,
    returnType === 'void' ? `perform ${hostCall}` : `return ${hostCall}::${returnType}`,
  );
}

const TIMEOUT_SETTINGS = `current_setting('statement_timeout'), current_setting('lock_timeout')`;

const ADVISORY_LOCK_FUNCTIONS = [
  ['bigint', '$1::text'],
  ['integer, integer', `$1 || ' ' || $2`],
].flatMap(([parameters = '', key]) =>
  ['', '_shared'].flatMap((modeSuffix) => {
    const lockArgs = `${key}, '${modeSuffix === '' ? 'ExclusiveLock' : 'ShareLock'}'`;
    return [
      replaceWithHostCall(
        `pg_advisory_lock${modeSuffix}`,
        parameters,
        'void',
        `'lock', ${lockArgs}, 'session', ${TIMEOUT_SETTINGS}`,
      ),
      replaceWithHostCall(
        `pg_advisory_xact_lock${modeSuffix}`,
        parameters,
        'void',
        `'lock', ${lockArgs}, 'transaction', ${TIMEOUT_SETTINGS}`,
      ),
      replaceWithHostCall(`pg_try_advisory_lock${modeSuffix}`, parameters, 'boolean', `'try', ${lockArgs}, 'session'`),
      replaceWithHostCall(
        `pg_try_advisory_xact_lock${modeSuffix}`,
        parameters,
        'boolean',
        `'try', ${lockArgs}, 'transaction'`,
      ),
      replaceWithHostCall(`pg_advisory_unlock${modeSuffix}`, parameters, 'boolean', `'unlock', ${lockArgs}`),
    ];
  }),
);

const defineHelper = (signature: string, body: string): string =>
  `create function pg_catalog.polder_${signature} language plpgsql security definer set search_path = pg_catalog as $$ ${body} $$`;
/** The locks that the running transaction holds on user relations. Locks of prepared transactions have no `pid`. */
const OWN_LOCKS = `pg_lock_status() l join pg_class c on c.oid = l.relation where l.pid is not null and l.relation >= 16384`;
const UNLOCKED_SEQUENCES = `pg_sequence where seqrelid not in (select relation from pg_lock_status()
  where relation is not null and mode like '%ExclusiveLock' and mode <> 'RowExclusiveLock')`;

/**
 * The helper functions for `Multiplexer`, which shares one PostgreSQL session among transactions. It suspends a
 * transaction by rolling it back, and resumes it by replaying its statements.
 */
const MULTIPLEXER_HELPERS = [
  // Describes the running transaction. `locks` lists the statements that reacquire its weak table locks.
  // `must_replay_reads` is true if the transaction has an ID, a lock on a sequence, or a stronger lock.
  defineHelper(
    'inspect(out isolation text, out must_replay_reads boolean, out locks json)',
    `begin
      isolation := current_setting('transaction_isolation');
      select bool_or(relkind = 'S' or mode not in ('AccessShareLock', 'RowShareLock', 'RowExclusiveLock')),
        json_agg(format('lock table only %s in %s mode', c.oid::regclass, regexp_replace(left(mode, -4), '(.)([A-Z])', '\\1 \\2')))
          filter (where relkind in ('r', 'p') and mode in ('AccessShareLock', 'RowShareLock', 'RowExclusiveLock'))
      into must_replay_reads, locks from ${OWN_LOCKS};
      must_replay_reads := must_replay_reads is true or pg_current_xact_id_if_assigned() is not null;
    end`,
  ),
  // Returns the unique columns of the locked tables. Returns no row if a table has triggers, rules or defaults that may
  // behave differently when the transaction is replayed.
  defineHelper(
    'keys() returns setof json',
    `declare used oid[] := array(select c.oid from ${OWN_LOCKS} and mode <> 'AccessShareLock');
    begin
      if exists (select from pg_class where oid = any (used) and (relkind not in ('r', 'i', 'S', 't')
          or relhasrules or relrowsecurity or relhassubclass or relpersistence = 't'))
        or exists (select from pg_trigger where tgrelid = any (used) and (tgdeferrable or not tgisinternal))
        or exists (select from pg_sequence where seqrelid = any (used) and seqcache > 1)
        or exists (select from pg_attrdef where adrelid = any (used)
          and pg_get_expr(adbin, adrelid) ~ '\\m(?!(nextval|now|gen_random_uuid)\\()\\w+\\(')
      then return; end if;
      return query select coalesce(json_agg(lower(relname || '.' || attname)), '[]')
      from pg_index join pg_class c on c.oid = indrelid join pg_attribute on attrelid = indrelid and attnum = indkey[0]
      where indrelid = any (used) and indisunique and indisvalid and indnkeyatts = 1 and indpred is null;
    end`,
  ),
  // Hashes the rows that the running transaction wrote. These are the rows with `age(xmin) <= 0`, because no other
  // transaction has run since this transaction was assigned its ID.
  defineHelper(
    'digest() returns text',
    `declare name text; part text; digest text := '';
    begin
      for name in select c.oid::regclass::text from ${OWN_LOCKS} and mode = 'RowExclusiveLock' and relkind = 'r' order by 1 loop
        execute format('select sum(hashtext((t.*)::text)) from only %s t where age(t.xmin) <= 0', name) into part;
        digest := digest || coalesce(name || part, '');
      end loop;
      return digest;
    end`,
  ),
  // Returns the tables in which the running transaction may have deleted rows, except those on which it holds an ACCESS
  // EXCLUSIVE lock.
  defineHelper(
    'written() returns oid[]',
    `begin
      return array(select c.oid from ${OWN_LOCKS} and relkind = 'r' and relpersistence <> 't' group by c.oid
        having bool_or(mode = 'RowExclusiveLock') and not bool_or(mode = 'AccessExclusiveLock'));
    end`,
  ),
  // Returns a checksum of the `ctid`s of all visible rows, excluding rows written by the running transaction.
  defineHelper(
    'positions(tables oid[]) returns numeric',
    `declare id oid; part numeric; total numeric := 0;
    begin
      foreach id in array tables loop
        execute format('select sum(hashtext(t.ctid::text)) from only %s t where age(t.xmin) > 0', id::regclass) into part;
        total := total + coalesce(part, 0);
      end loop;
      return total;
    end`,
  ),
  defineHelper(
    'sequences() returns table (id oid, next numeric)',
    `begin
      return query select seqrelid, last_value::numeric + is_called::int * seqincrement
      from (select * from ${UNLOCKED_SEQUENCES} offset 0) unlocked,
        pg_get_sequence_data(seqrelid) where last_value is not null;
    end`,
  ),
  // Restores the random seed and the sequences, so that a replay generates the original values.
  defineHelper(
    'rewind(ids oid[], nexts numeric[], seed float8) returns void',
    `begin
      perform setseed(seed);
      if ids = '{}' then return; end if;
      perform setval(id, next::bigint, false) from unnest(ids, nexts) given (id, next)
        join (select * from ${UNLOCKED_SEQUENCES} and seqrelid = any (ids) offset 0) unlocked on seqrelid = id,
        pg_get_sequence_data(seqrelid)
        where next between seqmin and seqmax and next <> last_value::numeric + is_called::int * seqincrement;
    end`,
  ),
  defineHelper(
    'backend(out folder text, out database oid, out backend text, out transaction text)',
    `begin
      select current_setting('data_directory'), d.oid, split_part(virtualxid, '/', 1), split_part(virtualxid, '/', 2)
      into folder, database, backend, transaction from pg_lock_status(), pg_database d
      where pid is not null and locktype = 'virtualxid' and datname = current_database();
    end`,
  ),
];

/** The statements that install the functions. Each original function stays available with the prefix `polder_`. */
export const INSTALL_FUNCTIONS_SQL = [
  HOST_CALL_FUNCTION,
  ...ADVISORY_LOCK_FUNCTIONS,
  replaceWithHostCall('pg_advisory_unlock_all', '', 'void', `'unlock all'`),
  replaceWithHostCall('pg_backend_pid', '', 'integer', `'pid'`),
  replaceWithHostCall('pg_cancel_backend', 'integer', 'boolean', `'cancel', $1::text`),
  'alter function pg_catalog.pg_terminate_backend(integer, bigint) rename to polder_pg_terminate_backend',
  `create function pg_catalog.pg_terminate_backend(pid integer, timeout bigint default 0) returns boolean
    language sql strict as $$ select polder_ask('terminate', $1::text)::boolean $$`,
  replaceWithHostCall('pg_sleep', 'double precision', 'void', `'sleep', $1::text, ${TIMEOUT_SETTINGS}`),
  ...[
    ['pg_sleep_for(interval)', 'extract(epoch from $1)'],
    ['pg_sleep_until(timestamptz)', 'extract(epoch from $1 - clock_timestamp())'],
  ].map(
    ([signature, seconds]) => `create or replace function pg_catalog.${signature} returns void language plpgsql strict
      as $$ begin perform pg_sleep(${seconds}); end $$`,
  ),
  replaceFunction(
    'pg_listening_channels',
    '',
    'setof text',
    `return query select json_array_elements_text(polder_ask('channels')::json)`,
  ),
  replaceFunction(
    'set_config',
    'text, text, boolean',
    'text',
    `$2 := polder_set_config($1, $2, $3); perform polder_ask('set', $1, $2, $3::text); return $2`,
  ),
  replaceFunction(
    'pg_notify',
    'text, text',
    'void',
    `if polder_ask('notify', $1, $2) = 't' then perform polder_pg_notify($1, $2); end if`,
  ),
  ...MULTIPLEXER_HELPERS,
].join(';\n');
