/**
 * PostgreSQL client scripts ("conversations"), keyed by title. Environment variables select the server and the script.
 * The scripts in `differentialScripts` must print the same output with the simulated and the real server.
 */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import postgres from 'postgres';

const printJson = (...values) => console.log(JSON.stringify(values));
const openClients = [];

async function connect(options = {}) {
  const client = new pg.Client(options);
  client.on('error', () => {});
  await client.connect();
  openClients.push(client);
  return client;
}

const connectPair = async () => [await connect(), await connect()];

function connectPostgresJs(options = {}) {
  const sql = postgres({ onnotice: () => {}, ...options });
  openClients.push(sql);
  return sql;
}

/** Prints the result of a query, or its error. */
async function printQuery(client, ...query) {
  try {
    for (const { command, rowCount, rows } of [await client.query(...query)].flat()) printJson(command, rowCount, rows);
  } catch ({ code, message }) {
    printJson(code, message);
  }
}

async function runAll(client, ...queries) {
  for (const query of queries) await printQuery(client, query);
}

export const differentialScripts = {
  'values of many types, as text and as parameters': async () => {
    const a = await connect();
    await runAll(
      a,
      `select 1::int2 a, 2::int8 b, 1.50::numeric c, 0.1::float8 d, true e, null f, 'ä😀' g, '\\x00ff'::bytea h`,
      `select '{"b":1,"a":[2]}'::jsonb a, array[1,2] b, '2024-02-29 12:00+02'::timestamptz c, '1 day'::interval d`,
      `select to_tsvector('english', 'the running dogs')::text a, md5('x') b, sum(n) c from generate_series(1, 99) n`,
      '',
    );
    await printQuery(a, 'select $1::text a, $2::int[] b, $3::bytea c, $4::json d', [
      "it's",
      [1],
      Buffer.of(0),
      { a: null },
    ]);
    printJson((await a.query('select $1::text a', ['x'.repeat(1_000_000)])).rows[0].a.length);
    printJson((await a.query('select generate_series(1, 20000)')).rowCount);
  },
  'errors, and the statements after them': async () => {
    const a = await connect();
    await runAll(a, 'create table t (id serial primary key, n int unique check (n > 0))', 'selec', 'select * from u');
    for (const n of [1, 1, -1, 'x', 2]) await printQuery(a, 'insert into t (n) values ($1) returning *', [n]);
    await printQuery(a, 'select nothing from t where n = $1', [1]);
    await runAll(a, `do $$ begin raise exception 'no' using errcode = 'P0042'; end $$`, 'select 1/0', 'table t');
  },
  'transactions, savepoints and deferred constraints': async () => {
    const a = await connect();
    await runAll(a, 'create table t (n int unique deferrable initially deferred)', 'begin', 'insert into t values (1)');
    await runAll(
      a,
      'savepoint s',
      'select 1/0',
      'select 1',
      'rollback to s',
      'commit',
      'begin',
      'select 1/0',
      'commit',
    );
    await runAll(a, 'begin', 'insert into t values (1)', 'commit', 'insert into t values (2); select 1/0', 'table t');
    await printQuery(a, 'insert into t values ($1)', [1]);
    await runAll(a, 'begin read only', 'delete from t', 'rollback', 'table t');
  },
  'a lost connection rolls back its transaction': async () => {
    const [a, b] = await connectPair();
    await runAll(a, 'create table t (n int)', 'begin', 'insert into t values (1)');
    a.connection.stream.destroy();
    await printQuery(b, 'table t');
    // Without Sync, the statement is never committed.
    const c = await connect();
    c.connection.parse({ text: 'insert into t values (2)' });
    c.connection.bind({});
    c.connection.execute({});
    c.connection.stream.end();
    await sleep(200);
    await printQuery(b, 'table t');
  },
  'concurrent transactions on a pool': async () => {
    const pool = new pg.Pool({ max: 4 });
    openClients.push(pool);
    await pool.query('create table t as select 0 n');
    const addInTransaction = async (_, index) => {
      const client = await pool.connect();
      await client.query('begin');
      await client.query('update t set n = n + $1', [index]);
      await client.query(index % 3 === 0 ? 'rollback' : 'commit');
      client.release();
    };
    await Promise.all(Array.from({ length: 20 }, addInTransaction));
    await printQuery(pool, 'table t');
  },
  'each connection has its own settings': async () => {
    const [a, b] = await connectPair();
    const stateQuery = `select current_setting('TimeZone') a, current_setting('work_mem') b, current_setting('search_path') c,
      nullif(current_setting('app.user', true), '') d, nullif(current_setting('app.tenant', true), '') e`;
    await runAll(a, `set time zone 'Asia/Tokyo'`, `set work_mem = '9MB'`, `set app."user" = 'o''neil'`);
    await printQuery(b, 'select set_config($1, $2, false)', ['app.tenant', 'x\\y']);
    await runAll(b, 'set search_path = "A b", public', 'begin', `set work_mem = '7MB'`, 'rollback', stateQuery);
    await runAll(a, stateQuery, 'begin', `set local work_mem = '5MB'`, stateQuery, 'commit', 'reset timezone');
    await runAll(b, stateQuery, 'reset all', stateQuery);
    await runAll(
      a,
      stateQuery,
      `create function f() returns void language plpgsql as $$ begin set work_mem = '3MB'; end $$`,
    );
    for (const [client, query] of [
      [b, 'select f()'],
      [a, stateQuery],
      [b, stateQuery],
    ])
      await printQuery(client, query);
  },
  'startup parameters, role settings and privileges': async () => {
    const a = await connect({ application_name: 'shop', options: '-c work_mem=6MB --DateStyle=German' });
    await runAll(
      a,
      'show application_name',
      'show datestyle',
      `set work_mem = '1MB'`,
      'reset work_mem',
      'show work_mem',
    );
    await runAll(a, 'create role clerk login', `alter role clerk set work_mem = '2MB'`, 'create table t (n int)');
    const b = await connect({ user: 'clerk', database: 'postgres' });
    await runAll(b, 'select current_user', 'show work_mem', 'table t', 'select pg_try_advisory_lock(1)');
    await runAll(a, 'select current_user', 'table t', 'set role clerk');
    await runAll(await connect(), 'select current_user', 'show application_name');
    await runAll(a, 'select current_user, session_user', 'reset role', 'table t');
  },
  'each connection has its own prepared statements': async () => {
    const [a, b] = await connectPair();
    for (const n of [1, 2]) {
      await printQuery(a, { name: 'same', text: 'select $1::int + 1 n', values: [n] });
      await printQuery(b, { name: 'same', text: 'select $1::int * 10 n', values: [n] });
    }
    await printQuery(a, { name: 'same', values: [] });
    const c = await connect();
    c.connection.parsedStatements.same = 'select 1';
    await printQuery(c, { name: 'same', text: 'select 1' });
  },
  'advisory locks belong to a connection, and end with it': async () => {
    const [a, b] = await connectPair();
    b.on('notice', ({ message }) => printJson(message));
    await runAll(
      a,
      'select pg_advisory_lock(1)',
      'select pg_try_advisory_lock(1)',
      'select pg_advisory_lock_shared(1, 2)',
    );
    await runAll(
      b,
      'select pg_try_advisory_lock(1)',
      'select pg_try_advisory_xact_lock(1)',
      'select pg_advisory_unlock(1)',
    );
    await runAll(b, 'select pg_try_advisory_lock_shared(1, 2)', 'select pg_try_advisory_lock(1, 2)');
    for (const _ of [1, 2]) {
      await printQuery(a, 'select pg_advisory_unlock(1)');
      await printQuery(b, 'select pg_try_advisory_lock(1)');
    }
    await b.end();
    await runAll(a, 'select pg_advisory_lock(1)', 'select pg_advisory_unlock_all()', 'select pg_advisory_lock(null)');
  },
  'waiting for an advisory lock does not block its holder': async () => {
    const [a, b] = await connectPair();
    await runAll(a, 'create table t (n int)', 'select pg_advisory_lock(7)');
    await runAll(b, 'begin', 'insert into t values (1)');
    const blockedQuery = b.query({ name: 'lock', text: 'select pg_advisory_xact_lock($1)', values: [7] });
    await sleep(100);
    await runAll(a, 'insert into t values (2)', 'table t', 'select pg_advisory_unlock(7)');
    printJson((await blockedQuery).rows);
    await runAll(b, 'commit', 'select n from t order by n');
  },
  'a lock wait ends on timeout or cancellation': async () => {
    const [a, b] = await connectPair();
    await printQuery(a, 'select pg_advisory_lock(7)');
    await runAll(b, 'begin', `set local lock_timeout = '50ms'`, 'select pg_advisory_lock(7)', 'select 1', 'rollback');
    await runAll(b, 'set statement_timeout = 300', 'select pg_advisory_lock(7)', 'reset all');
    const blockedQuery = b.query('select pg_advisory_lock(7)').catch(({ message }) => message);
    await sleep(300);
    await printQuery(a, 'select pg_cancel_backend($1)', [b.processID]);
    printJson(await blockedQuery);
    const query = connectPostgresJs()`select pg_advisory_lock(7)`.execute();
    await sleep(500);
    void query.cancel();
    printJson(await query.catch(({ code }) => code));
  },
  'notifications reach listeners after the commit': async () => {
    const [a, b, c] = [...(await connectPair()), await connect()];
    const notifications = [];
    for (const [name, client] of Object.entries({ a, b, c })) {
      client.on('notification', (event) =>
        notifications.push(`${name} ${event.channel} ${event.payload} ${event.processId === c.processID}`),
      );
    }
    await runAll(a, 'listen Jobs', 'listen "Mixed"', 'select pg_listening_channels() order by 1');
    await runAll(b, 'listen jobs', 'begin', 'listen other', 'rollback');
    await runAll(
      c,
      `notify jobs, 'one'`,
      'begin',
      `notify jobs, 'never'`,
      'rollback',
      `select pg_notify('Mixed', 'two')`,
    );
    await runAll(b, 'unlisten *');
    await runAll(c, 'notify other', 'begin', `notify jobs, 'three'`, `notify jobs, 'three'`, 'commit');
    await runAll(a, `notify jobs, 'own'`);
    await sleep(300);
    printJson(notifications.sort((x, y) => (x < y ? -1 : 1)));
  },
  'pg_sleep takes time, and does not block other connections': async () => {
    const [a, b] = await connectPair();
    const startMs = Date.now();
    const sleepQuery = a.query(`select pg_sleep(1), clock_timestamp() - now() >= '1 s' later`);
    await sleep(50);
    await printQuery(b, 'select 1');
    printJson(Date.now() - startMs < 1_000, (await sleepQuery).rows, Date.now() - startMs >= 1_000);
    await runAll(a, `select pg_sleep_for('10 ms')`, 'set statement_timeout = 300', 'select pg_sleep(100)');
  },
  'the server terminates connections on request, and when idle in a transaction': async () => {
    const [a, b] = await connectPair();
    printJson((await a.query('select pg_backend_pid() pid')).rows[0].pid === a.processID);
    const termination = once(a, 'error');
    await printQuery(b, 'select pg_terminate_backend($1)', [a.processID]);
    printJson((await termination)[0].code);
    await printQuery(b, 'select pg_terminate_backend(pg_backend_pid())');
    const c = await connect({ idle_in_transaction_session_timeout: 100 });
    await printQuery(c, 'begin');
    printJson((await once(c, 'error'))[0].code);
  },
  'two read-modify-write transactions cause a lost update': async () => {
    const [a, b] = await connectPair();
    await runAll(a, 'create table t as select 0 n', 'begin', 'table t');
    await runAll(b, 'start transaction', 'select n from t', 'update t set n = 1', 'commit');
    await runAll(a, 'table t', 'update t set n = 1', 'commit');
  },
  'a transaction keeps its timestamp, settings and notifications while others run': async () => {
    const [a, b] = await connectPair();
    const notifications = [];
    b.on('notification', ({ payload }) => notifications.push(payload));
    await runAll(
      b,
      'listen news',
      'create table t (id serial, key uuid default gen_random_uuid(), r float default random(), at timestamptz default now())',
      `create function hidden() returns void language plpgsql as $$ begin set local work_mem = '3MB'; end $$`,
    );
    const stateQuery = `select current_setting('work_mem') a, nullif(current_setting('app.x', true), '') b, count(*) from t`;
    await a.query({ text: 'begin', queryMode: 'extended' });
    const queryNow = async () => (await a.query('select now()::text')).rows[0].now;
    const startTime = await queryNow();
    for (const sql of [
      `set local work_mem = '2MB'; notify news, 'a'`,
      `select set_config('app.x', 'y', true), pg_notify('news', 'b')`,
      `savepoint s; select set_config('app.x', 'z', true)`,
      'select 1/0',
      'rollback to s',
      'select hidden()',
      'insert into t default values returning id',
      `insert into t default values returning id; notify news, 'd'`,
    ]) {
      await printQuery(a, sql);
      await runAll(b, stateQuery, 'insert into t default values returning id');
      await printQuery(a, stateQuery);
    }
    printJson(startTime === (await queryNow()), notifications);
    await runAll(a, 'select id from t where at = now()', 'commit', stateQuery);
    await runAll(b, 'select count(distinct key) a, count(distinct r) b from t');
    printJson(notifications);
  },
  'a migration stays open while others read and wait': async () => {
    const [a, b] = await connectPair();
    await runAll(
      a,
      'create table t (id serial)',
      'create table u (id serial)',
      'begin',
      'insert into t default values',
    );
    await runAll(
      a,
      'truncate t restart identity',
      'create table v (id serial)',
      'insert into v default values returning id',
    );
    await runAll(b, 'insert into u default values returning id', 'table v', 'set lock_timeout = 200', 'table t');
    await runAll(a, 'insert into t default values returning id', 'insert into v default values returning id', 'commit');
    await runAll(a, 'begin', 'table u');
    await runAll(b, 'table t', 'table v', 'drop table u', 'drop table t');
  },
  'a deadlock fails the transaction that has waited longest': async () => {
    const [a, b] = await connectPair();
    await runAll(
      a,
      'create table t as select generate_series(1, 2) n',
      'begin',
      'select from t where n = 1 for update',
    );
    await runAll(b, 'begin', 'select pg_advisory_xact_lock(1)');
    const victimQuery = printQuery(a, 'select pg_advisory_xact_lock(1)');
    await sleep(100);
    const { rowCount } = await b.query('delete from t');
    await victimQuery;
    printJson(rowCount);
    await runAll(a, 'select 1', 'commit');
  },
  'a busy transaction does not starve other connections': async () => {
    const [a, b] = await connectPair();
    await runAll(a, 'create table t (n int)');
    for (const sql of ['select 1 n', 'insert into t values (2)']) {
      await runAll(a, 'begin', 'insert into t values (1)');
      let isAnswered = false;
      const concurrentQuery = printQuery(b, sql).then(() => (isAnswered = true));
      for (let round = 0; round < 500 && !isAnswered; round++) await sleep(3, await a.query('select'));
      await runAll(a, 'commit');
      await concurrentQuery;
    }
  },
  'the first SERIALIZABLE transaction to commit wins, and the retry of the other succeeds': async () => {
    const [a, b] = await connectPair();
    const statements = ['begin isolation level serializable', 'insert into t select count(*) from t'];
    await runAll(a, 'create table t (n int)');
    for (const [winner, loser] of [
      [a, b],
      [b, a],
    ]) {
      await runAll(a, ...statements);
      await runAll(b, ...statements);
      await runAll(winner, 'commit');
      await loser.query('commit').catch(({ code }) => printJson(code));
      await runAll(loser, ...statements, 'commit', 'table t order by n');
    }
  },
  'a transaction keeps its snapshot while its first query waits for a lock': async () => {
    const [a, b] = await connectPair();
    await runAll(a, 'create table t as select 1 n', 'begin', 'select from t for update', 'insert into t values (2)');
    await runAll(b, 'begin isolation level repeatable read');
    const blockedQuery = printQuery(b, 'select from t for update');
    await sleep(500);
    await a.query('commit');
    await blockedQuery;
    await runAll(b, 'table t', 'commit');
  },
  'write skew fails under SERIALIZABLE, and not under REPEATABLE READ': async () => {
    for (const level of ['serializable', 'repeatable read']) {
      const [a, b] = await connectPair();
      await runAll(
        a,
        'create table t as select generate_series(1, 2) n',
        `set default_transaction_isolation = '${level}'`,
      );
      await runAll(a, 'begin', 'table t');
      await runAll(
        b,
        'begin',
        `set transaction isolation level ${level}`,
        'table t',
        'delete from t where n = 1',
        'commit',
      );
      await runAll(a, 'table t', 'delete from t where n = 2', 'commit', 'table t', 'drop table t');
    }
  },
  'Postgres.js: the pool works while a transaction or cursor is open': async () => {
    const sql = connectPostgresJs({ max: 3 });
    await sql`create table t (id serial primary key, n int)`;
    await sql.begin(async (tx) => {
      for (const n of [1, 2]) {
        printJson(await Promise.all([tx`insert into t (n) values (${n}) returning id`, tx`select count(*) from t`]));
        printJson(await sql`insert into t (n) values (${-n}) returning id`, await sql`select count(*) from t`);
      }
    });
    for await (const [row] of sql`select * from t order by id`.cursor(1))
      printJson(row, await sql`select ${row.n}::int n`);
  },
  'temporary tables and cursors within a transaction': async () => {
    const [a, b] = await connectPair();
    await runAll(a, 'begin', 'create temp table t on commit drop as select generate_series(1, 3) n');
    await runAll(a, 'declare c cursor for table t', 'fetch 2 c', 'commit');
    await runAll(b, 'table t', 'create temp table u (n int)');
    await b.end();
    await runAll(a, 'table u', 'create sequence s', `select nextval('s'), currval('s')`);
  },
  'Postgres.js: pipelines, transactions, cursors and listening': async () => {
    for (const prepare of [true, false]) {
      const sql = connectPostgresJs({ max: 3, prepare });
      await sql`create table t (id serial primary key, tags text[], data jsonb)`;
      printJson(await sql`insert into t ${sql({ tags: ['a', 'b'], data: { a: 1 } })} returning *`);
      printJson(await Promise.all(Array.from({ length: 12 }, (_, n) => sql`select ${n}::int * 2 n`)));
      printJson(await Promise.all([0, 1, 0, 2].map((n) => sql`select 2 / ${n}::int n`.catch(({ code }) => code))));
      await sql.begin(async (tx) => {
        await tx`insert into t default values`;
        await tx
          .savepoint((savepoint) => savepoint`insert into t (id) values (1)`)
          .catch(({ code }) => printJson(code));
      });
      for await (const rows of sql`select generate_series(1, 5) n`.cursor(2)) printJson(rows);
      for await (const line of await sql`copy (select id from t) to stdout`.readable()) printJson(String(line));
      const notification = Promise.withResolvers();
      await sql.listen('news', notification.resolve);
      await sql.notify('news', 'hello');
      printJson(await notification.promise);
      await sql`drop table t`;
    }
  },
};

const simulatorOnlyScripts = {
  /** Runs the lines of `SQL`, alternating between two connections. */
  statements: async () => {
    const clients = await connectPair();
    for (const [index, line] of process.env.SQL.split('\n').entries()) await printQuery(clients[index % 2], line);
  },
  'a pool that waits for its own transaction': async () => {
    const pool = new pg.Pool();
    await (await pool.connect()).query('begin; select from items for update');
    setTimeout(() => process.exit(1), 1_000);
    await pool.query('update items set n = $1', [2]);
  },
  /** Runs the last line of `SQL` while another connection locks table `items` for 50 ms. Earlier lines are setup. */
  'a short lock': async () => {
    const [a, b] = await connectPair();
    const lines = process.env.SQL.split('\n');
    await runAll(b, ...lines.slice(0, -1));
    await a.query('begin; select pg_advisory_xact_lock(1) from items for update');
    const probe = printQuery(b, lines.at(-1));
    for (const end = Date.now() + 50; Date.now() < end;) await sleep(3, await a.query('select'));
    await a.query('commit');
    await probe;
  },
  /**
   * Runs two concurrent transactions. Each starts with the lines of `SQL`, then books a seat if none is booked. Prints
   * the number of bookings.
   */
  booking: async () => {
    const clients = await connectPair();
    const book = async (client) => {
      for (const line of process.env.SQL.split('\n')) await client.query(line);
      if ((await client.query('table bookings')).rowCount === 0) await client.query('insert into bookings values (1)');
      await client.query('commit');
    };
    await Promise.all(clients.map(book));
    printJson((await clients[0].query('table bookings')).rowCount);
  },
  encryption: async () => {
    await printQuery(await connect({ ssl: true }), 'select 1 n');
    printJson(await connectPostgresJs({ ssl: 'require' })`select 2 n`);
  },
  restart: async () => {
    const a = await connect();
    await runAll(a, 'insert into items values (2)', 'insert into scratch values (2)', 'select pg_advisory_lock(1)');
    await runAll(a, 'begin', 'insert into items values (3)');
    await printQuery(await connect(), 'table items');
    await sleep(2_000);
    await printQuery(a, 'commit');
    await runAll(await connect(), 'table items', 'table scratch', 'select pg_try_advisory_lock(1)');
  },
  'lost commits': async () => {
    await sleep(500);
    const a = await connect();
    await a.query('table items');
    await runAll(a, ...process.env.SQL.split('\n'));
    await printQuery(await connect(), 'table items');
  },
};

const conversation = { ...differentialScripts, ...simulatorOnlyScripts }[process.env.CONVERSATION];
if (conversation !== undefined) {
  await sleep(10);
  await conversation();
  await Promise.all(openClients.map((client) => client.end()));
  printJson('done');
}
