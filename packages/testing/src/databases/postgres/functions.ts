/**
 * Replaces the PostgreSQL functions that involve other connections or that wait. The replacements call `polder_ask`,
 * which the simulated server handles on behalf of the current connection.
 */
import { QUESTION } from './engine.ts';

/** A result that begins with `!` is an error's SQLSTATE and message. One with `?` is a warning, and means false. */
const ASK = `
  create function pg_catalog.polder_ask(variadic words text[]) returns text language plpgsql security definer as $$
  declare answer text := pg_read_file('${QUESTION}' || encode(convert_to(array_to_json(words)::text, 'UTF8'), 'hex'));
  begin
    if answer like '!%' then raise exception using errcode = substr(answer, 2, 5), message = substr(answer, 7); end if;
    if answer like '?%' then raise warning '%', substr(answer, 2); return 'f'; end if;
    return answer;
  end $$`;

function replaced(name: string, parameters: string, result: string, body: string): string {
  return `
    alter function pg_catalog.${name}(${parameters}) rename to polder_${name};
    create function pg_catalog.${name}(${parameters}) returns ${result} language plpgsql
    ${['set_config', 'pg_notify'].includes(name) ? '' : 'strict'} as $$ begin ${body}; end $$`;
}

function asking(name: string, parameters: string, result: string, words: string): string {
  const ask = `polder_ask(${words})`;
  return replaced(name, parameters, result, result === 'void' ? `perform ${ask}` : `return ${ask}::${result}`);
}

const LIMITS = `current_setting('statement_timeout'), current_setting('lock_timeout')`;

const LOCKS = [
  ['bigint', '$1::text'],
  ['integer, integer', `$1 || ' ' || $2`],
].flatMap(([parameters = '', key]) =>
  ['', '_shared'].flatMap((shared) => {
    const lock = `${key}, '${shared === '' ? 'ExclusiveLock' : 'ShareLock'}'`;
    return [
      asking(`pg_advisory_lock${shared}`, parameters, 'void', `'lock', ${lock}, 'session', ${LIMITS}`),
      asking(`pg_advisory_xact_lock${shared}`, parameters, 'void', `'lock', ${lock}, 'transaction', ${LIMITS}`),
      asking(`pg_try_advisory_lock${shared}`, parameters, 'boolean', `'try', ${lock}, 'session'`),
      asking(`pg_try_advisory_xact_lock${shared}`, parameters, 'boolean', `'try', ${lock}, 'transaction'`),
      asking(`pg_advisory_unlock${shared}`, parameters, 'boolean', `'unlock', ${lock}`),
    ];
  }),
);

const internal = (head: string, body: string): string =>
  `create function pg_catalog.polder_${head} language plpgsql security definer set search_path = pg_catalog as $$ ${body} $$`;
/** The locks of the running transaction on relations of the program. Those of prepared transactions have no `pid`. */
const OWN_LOCKS = `pg_lock_status() l join pg_class c on c.oid = l.relation where l.pid is not null and l.relation >= 16384`;
const UNLOCKED_SEQUENCES = `pg_sequence where seqrelid not in (select relation from pg_lock_status()
  where relation is not null and mode like '%ExclusiveLock' and mode <> 'RowExclusiveLock')`;

/** The helper functions that `Multiplexer` calls. */
const MULTIPLEXING = [
  internal(
    'inspect(out isolation text, out is_pinned boolean, out locks json)',
    `begin
      isolation := current_setting('transaction_isolation');
      select bool_or(relkind = 'S' or mode not in ('AccessShareLock', 'RowShareLock', 'RowExclusiveLock')),
        json_agg(format('lock table only %s in %s mode', c.oid::regclass, regexp_replace(left(mode, -4), '(.)([A-Z])', '\\1 \\2')))
          filter (where relkind in ('r', 'p') and mode in ('AccessShareLock', 'RowShareLock', 'RowExclusiveLock'))
      into is_pinned, locks from ${OWN_LOCKS};
      is_pinned := is_pinned is true or pg_current_xact_id_if_assigned() is not null;
    end`,
  ),
  // The unique columns of the locked tables. No row if one of them runs code that a replay may not reproduce.
  internal(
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
  // No other transaction has run since this one got its ID, so the rows that are not older than it are its own.
  internal(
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
  // The tables in which the running transaction may have deleted rows, and which others can still read.
  internal(
    'written() returns oid[]',
    `begin
      return array(select c.oid from ${OWN_LOCKS} and relkind = 'r' and relpersistence <> 't' group by c.oid
        having bool_or(mode = 'RowExclusiveLock') and not bool_or(mode = 'AccessExclusiveLock'));
    end`,
  ),
  // A checksum of the positions of the visible rows, without those that the running transaction has written.
  internal(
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
  internal(
    'sequences() returns table (id oid, next numeric)',
    `begin
      return query select seqrelid, last_value::numeric + is_called::int * seqincrement
      from (select * from ${UNLOCKED_SEQUENCES} offset 0) unlocked,
        pg_get_sequence_data(seqrelid) where last_value is not null;
    end`,
  ),
  internal(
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
  internal(
    'backend(out folder text, out database oid, out backend text, out transaction text)',
    `begin
      select current_setting('data_directory'), d.oid, split_part(virtualxid, '/', 1), split_part(virtualxid, '/', 2)
      into folder, database, backend, transaction from pg_lock_status(), pg_database d
      where pid is not null and locktype = 'virtualxid' and datname = current_database();
    end`,
  ),
];

/** The statements that install the functions. The original of `name` remains as `polder_name`. */
export const FUNCTIONS = [
  ASK,
  ...LOCKS,
  asking('pg_advisory_unlock_all', '', 'void', `'unlock all'`),
  asking('pg_backend_pid', '', 'integer', `'pid'`),
  asking('pg_cancel_backend', 'integer', 'boolean', `'cancel', $1::text`),
  'alter function pg_catalog.pg_terminate_backend(integer, bigint) rename to polder_pg_terminate_backend',
  `create function pg_catalog.pg_terminate_backend(pid integer, timeout bigint default 0) returns boolean
    language sql strict as $$ select polder_ask('terminate', $1::text)::boolean $$`,
  asking('pg_sleep', 'double precision', 'void', `'sleep', $1::text, ${LIMITS}`),
  ...[
    ['pg_sleep_for(interval)', 'extract(epoch from $1)'],
    ['pg_sleep_until(timestamptz)', 'extract(epoch from $1 - clock_timestamp())'],
  ].map(
    ([head, seconds]) => `create or replace function pg_catalog.${head} returns void language plpgsql strict
      as $$ begin perform pg_sleep(${seconds}); end $$`,
  ),
  replaced(
    'pg_listening_channels',
    '',
    'setof text',
    `return query select json_array_elements_text(polder_ask('channels')::json)`,
  ),
  replaced(
    'set_config',
    'text, text, boolean',
    'text',
    `$2 := polder_set_config($1, $2, $3); perform polder_ask('set', $1, $2, $3::text); return $2`,
  ),
  replaced(
    'pg_notify',
    'text, text',
    'void',
    `if polder_ask('notify', $1, $2) = 't' then perform polder_pg_notify($1, $2); end if`,
  ),
  ...MULTIPLEXING,
].join(';\n');
