import { createRequire } from 'node:module';
import { describe } from 'vitest';
import { compareWithNode } from '../../../test/node/comparison/compare.ts';

/** Helpers for the programs: `show` prints each function's result or error, and `query` prints each query's rows. */
const PRELUDE = `
  import fs from 'node:fs';
  import { inspect } from 'node:util';
  const show = (...actions) => {
    for (const action of actions) {
      try {
        console.log(inspect(action(), { depth: 5, breakLength: Infinity }));
      } catch (error) {
        console.log('throws', error.name, error.code, error.message, error.errcode, error.errstr);
      }
    }
  };
  const query = (db, ...texts) => show(...texts.map((sql) => () => db.prepare(sql).all()));
  const run = (db, ...texts) => show(...texts.map((sql) => () => db.prepare(sql).run()));
  const openSampleDb = (path = 'a.db', ...options) => {
    const db = new Database(path, ...options);
    db.exec("create table t (id integer primary key, v text unique); insert into t (v) values ('a'), ('b'), ('c')");
    return db;
  };
`;

/** Programs that work with both node:sqlite and better-sqlite3. */
const COMMON_PROGRAMS = {
  'stores and returns every type': `
    const db = new Database(':memory:');
    const values = [null, 1, 1.5, -0, NaN, Infinity, 2n ** 40n, '', 'a\\0b', 'π😀', '\\ud800', Buffer.alloc(0), Buffer.from('ab')];
    const echo = db.prepare('with a (v) as (select ?) select v, typeof(v) t from a');
    show(...[...values, new Uint16Array([1, 2]), undefined, true, 2n ** 63n, Symbol.iterator].map((v) => () => echo.get(v)));
    query(db, 'select 9007199254740993 big', 'select 1 a, 2 a', 'select length(zeroblob(20000000)) n');`,
  'counts changes and reports the last inserted rowid': `
    const db = openSampleDb();
    run(db, "insert into t values (7, 'x')", "update t set v = v || '!'", 'create table u (a)', 'select 1', 'delete from t where 0');
    run(db, "insert into t (v) values ('y'), ('z') returning id");
    show(() => db.prepare("insert into t (v) values ('p'), ('q') returning id").get());
    query(db, 'select * from t');`,
  'reports constraint violations and invalid statements': `
    const db = openSampleDb();
    db.exec(\`create table u (t references t, n not null check (n > 0)); create table s (a integer) strict;
      create trigger no before delete on t begin select raise(abort, 'never'); end\`);
    run(db, "insert into t values (1, 'x')", "insert into t (v) values ('a')", 'insert into u values (9, 1)', 'delete from t');
    run(db, 'insert into u values (1, null)', 'insert into u values (1, 0)', "insert into s values ('x')", "insert into t values ('x', 1)");
    run(db, 'selec 1', 'select * from none', 'select "text"', 'select none()', 'commit', 'select 1; select 2', 'select 1; -- end', ' ');
    show(() => db.exec("insert into t (v) values ('d'); wrong; insert into t (v) values ('e')"), () => db.exec(1), () => db.prepare());
    query(db, 'select count(*) n from t');
    db.exec('create table late (t references t deferrable initially deferred)');
    const late = db.prepare('insert into late values (9) returning t');
    show(() => late.get(), () => late.run(), () => late.all());`,
  'binds parameters by position and by name': `
    const db = new Database(':memory:');
    const argumentLists = [[], [1], [1, 2], [1, 2, 3], [[1, 2]], [{ a: 1, b: 2 }], [{ ':a': 1 }], [{ a: 1 }, 2], [{ a: 1, c: 3 }], [new Date(0)], [{}, {}]];
    for (const sql of ['select ? x, ? y', 'select :a x, @b y', 'select $a x, ? y', 'select ?2 x, ?1 y', 'select :a x, $a y']) {
      show(...argumentLists.map((args) => () => db.prepare(sql).get(...args)));
    }`,
  'supports JSON, window functions, full-text search, R-trees, math and dates': `
    const db = openSampleDb();
    db.exec("create virtual table f using fts5(a); insert into f values ('red fox'), ('blue fox'); create virtual table r using rtree(id, a, b)");
    query(db, "select json_group_array(v) ->> 1 j from t", 'select sum(id) over (order by id) s from t', "select a from f('red')");
    query(db, 'select pow(2, 0.5) p, 1 / 3.0 t, 7 / 2 d, 0.1 + 0.2 || 1 s', "select datetime(86400, 'unixepoch', '+1 month', 'localtime') d");
    query(db, "with recursive n (i) as (select 1 union all select i + 1 from n limit 3) select * from n", "select 'Ä' like 'ä' l, 'A' like 'a' m");
    db.close();`,
  'has the same default pragmas': `
    const db = openSampleDb();
    const names = 'page_size page_count journal_mode synchronous foreign_keys busy_timeout locking_mode auto_vacuum recursive_triggers';
    query(db, ...\`\${names} wal_autocheckpoint encoding temp_store secure_delete trusted_schema\`.split(' ').map((name) => 'pragma ' + name));
    show(() => db.exec('pragma writable_schema = on; delete from sqlite_schema') && 0, () => fs.statSync('a.db').size);`,
  'keeps a write-ahead log, with the same synchronous setting': `
    const db = openSampleDb();
    const files = () => fs.readdirSync('.').filter((name) => !name.endsWith('-shm')).map((name) => [name, fs.statSync(name).size]);
    query(db, 'pragma journal_mode = wal');
    run(db, "insert into t (v) values ('d')");
    query(db, 'pragma synchronous', 'pragma locking_mode');
    show(files, () => db.close() && 0, files);
    const [reopened, fullSync] = [new Database('a.db'), new Database('a.db')];
    fullSync.exec('pragma synchronous = full');
    for (const each of [reopened, fullSync]) query(each, 'select count(*) n from t', 'pragma journal_mode', 'pragma synchronous', 'pragma wal_checkpoint');`,
  ...Object.fromEntries(
    ['delete', 'wal'].map((mode) => [
      `isolates two connections in journal mode ${mode}`,
      `const [a, b] = [openSampleDb('a.db', { timeout: 1 }), new Database('a.db', { timeout: 1 })];
      query(a, 'pragma journal_mode = ${mode}');
      run(a, 'begin', "insert into t (v) values ('d')");
      run(b, "insert into t (v) values ('e')", 'begin');
      query(b, 'select count(*) n from t');
      run(a, 'commit');
      query(b, 'select count(*) n from t');
      run(b, "insert into t (v) values ('f')", 'rollback');
      run(a, 'commit', 'begin exclusive');
      query(b, 'select count(*) n from t');`,
    ]),
  ),
  'supports ATTACH and VACUUM, and rejects files that are not databases': `
    const db = openSampleDb();
    db.exec("attach 'b.db' as b; begin; create table b.u as select * from t; delete from t; commit; vacuum; vacuum b into 'c.db'");
    query(new Database('c.db'), 'select * from u', 'pragma integrity_check');
    db.exec('pragma temp_store = file; pragma temp.cache_size = 1; create temp table big as select zeroblob(100000) z');
    query(db, 'select length(z) n from big');
    fs.writeFileSync('text', 'no database'.repeat(100));
    query(new Database('text'), 'select * from sqlite_schema');
    show(() => new Database('none/a.db'), () => new Database('.'), () => fs.readdirSync('.'));`,
  'iterates over rows, and reports column metadata': `
    const db = openSampleDb();
    const statement = db.prepare('select id, v as w, 1 + 1 from t');
    show(() => [...statement.iterate()], () => statement.columns());
    const rows = statement.iterate();
    show(() => rows.next(), () => statement.get(), () => db.exec('delete from t where 0') && 0, () => rows.next(), () => rows.return(), () => rows.next());
    db.close();
    show(() => statement.all(), () => db.exec('select 1'), () => db.close() && 0);`,
  'calls user-defined functions and aggregates': `
    const db = openSampleDb();
    db.function('twice', (a) => a + a);
    db.function('all_of', { varargs: true }, (...all) => inspect(all));
    db.function('gives', (i) => [undefined, {}, 2n ** 70n, Buffer.from('a'), Promise.resolve()][i]);
    db.function('fails', () => { throw new RangeError('mine'); });
    db.aggregate('joined', { start: () => [], step: (all, v) => [...all, v], result: (all) => all.join() });
    db.aggregate('moving', { start: 0, step: (sum, v) => sum + v, inverse: (sum, v) => sum - v });
    query(db, 'select twice(id) a, twice(v) b from t', 'select twice()', "select all_of(1, 'a', null, x'01') a", 'select fails()');
    query(db, ...[0, 1, 2, 3, 4].map((i) => \`select gives(\${i}) g\`), 'select joined(v) j from t group by id % 2', 'select joined(v) j from t where 0');
    query(db, 'select moving(id) over (rows 1 preceding) m from t', 'select joined(fails()) from t', 'select joined(id) j from t');`,
};

describe('the simulated node:sqlite behaves like the real module', () => {
  const programs = {
    'honours database and statement options': `
      const db = openSampleDb('a.db', { readBigInts: true, enableDoubleQuotedStringLiterals: true });
      const statement = db.prepare('select id, "text" from t where id = :id');
      show(() => statement.get({ id: 1 }), () => statement.expandedSQL, () => statement.sourceSQL, () => statement.run());
      statement.setReturnArrays(true);
      statement.setReadBigInts(false);
      statement.setAllowUnknownNamedParameters(true);
      show(() => statement.all({ id: 2, other: 1 }), () => db.prepare('select 1', { returnArrays: true }).get());
      statement.setAllowBareNamedParameters(false);
      show(() => statement.all({ id: 2 }), () => statement.setReadBigInts(1), () => db.location() === process.cwd() + '/a.db');
      run(new Database('a.db', { readOnly: true }), 'delete from t');
      run(new Database('file:a.db?mode=ro'), 'delete from t');
      const later = new Database(':memory:', { open: false });
      show(() => later.isOpen, () => later.open(), () => later.open(), () => later.location(), () => later.isTransaction);
      show(() => new Database(), () => new Database('a', 1), () => new Database('a', { open: 1 }), () => new Database('b', { readOnly: true }));`,
    'runs tagged templates': `
      const sql = openSampleDb().createTagStore(2);
      show(() => sql.run\`insert into t (v) values (\${'d'})\`, () => sql.get\`select v from t where id = \${4}\`);
      show(() => sql.all\`select 1\`, () => [...sql.iterate\`select \${2} a\`], () => [sql.size, sql.capacity]);
      show(() => sql.get\`select ?\`, () => sql.get\`select '\${1}'\`, () => sql.get('select 1'), () => sql.get([1]), () => sql.size);
      show(...[0, 1.5, 'a'].map((size) => () => sql.db.createTagStore(size)));
      const select = () => sql.get\`select \${undefined} a\`;
      show(select, () => sql.db.close(), select, () => sql.db.open(), select);`,
    'takes undefined as NULL, and an ArrayBuffer as a blob': `
      const db = new Database(':memory:');
      for (const value of [undefined, new Uint8Array([1, 2]).buffer, new ArrayBuffer(0), new SharedArrayBuffer(1)]) {
        db.function('give', () => value);
        show(() => db.prepare('select ? a, give() b').get(value), () => db.prepare('select :a a').get({ a: value }));
      }`,
    'refuses to round a large rowid': `
      const db = openSampleDb();
      run(db, "insert into t values (9007199254740991, 'd')", "insert into t (v) values ('e')");
      show(() => db.prepare("insert into t (v) values ('f')", { readBigInts: true }).run());
      query(db, 'select count(*) n from t');`,
    'keeps a function from closing or running the statement that called it': `
      const db = openSampleDb(), image = db.serialize();
      let act;
      db.function('act', () => act());
      db.aggregate('total_of', { start: 0, step: () => act() });
      for (const sql of ['select act() a', 'select total_of() a']) {
        const statement = db.prepare(sql);
        const misuses = [() => db.close(), () => db[Symbol.dispose](), () => db.deserialize(image), () => statement.get(), () => statement.iterate(), () => statement.close()];
        for (act of misuses) show(() => statement.get(), () => statement.all());
      }
      let calls = 0;
      act = () => ++calls;
      show(() => db.prepare('select act() from t').run(), () => calls, () => db.close());`,
    'publishes each statement that ends on a diagnostics channel': `
      const { subscribe, unsubscribe } = await import('node:diagnostics_channel');
      const db = openSampleDb(), select = db.prepare('select id from t where id > ?');
      const report = ({ sql, database, duration }) => console.log(sql, database === db, typeof duration);
      subscribe('sqlite.db.query', report);
      show(() => db.exec("select 1;insert into t (v) values ('a')"), () => select.get(1), () => [...select.iterate(2)]);
      const rows = select.iterate(0);
      show(() => rows.next(), () => rows.return(), () => select.iterate(0).next(), () => select.close());
      unsubscribe('sqlite.db.query', report);`,
    'finalizes its statements when it loads another database': `
      const db = openSampleDb(), statement = db.prepare('select * from t'), rows = statement.iterate();
      show(() => rows.next(), () => db.deserialize(new Uint8Array()), () => db.deserialize(db.serialize()), () => rows.next(), () => statement.get());
      query(db, 'select * from t');`,
    'names its classes, and checks the options of statements, aggregates and backups': `
      const db = openSampleDb();
      show(() => [Database.name, db.prepare('select 1', { persistent: true }).constructor.name], () => db.prepare('select 1', { persistent: 1 }));
      show(() => db.aggregate('a'), () => db.aggregate(1, {}), () => db.aggregate('a', { start: 0, step() {}, inverse: 1 }));
      show(() => backup({}, 'b.db'), ...[1, { rate: 0 }, { rate: 1.5 }, { progress: 1 }, { source: 1 }].map((options) => () => backup(db, 'b.db', options)));`,
    'copies databases': `
      const [db, copy] = [openSampleDb(), new Database(':memory:')];
      copy.deserialize(db.serialize());
      console.log(await backup(db, 'b.db', { rate: 1, progress: console.log }));
      for (const each of [copy, new Database('b.db')]) query(each, 'select * from t');`,
  };
  const prelude = `import { backup, DatabaseSync as Database } from 'node:sqlite'; ${PRELUDE}`;
  compareWithNode({ ...COMMON_PROGRAMS, ...programs }, { prelude, processes: 1 });
});

describe('better-sqlite3 behaves as it does with its native addon', () => {
  const programs = {
    'supports the pluck, raw and expand row formats': `
      const statement = openSampleDb().prepare('select id, v, 1 one from t where id = ?');
      show(() => statement.pluck().get(1), () => statement.raw().all(1), () => statement.expand().get(1), () => statement.expand(false).get(1));
      show(() => statement.safeIntegers().bind(2).get(), () => statement.get(1), () => statement.bind(1), () => String(statement));
      show(() => [statement.reader, statement.readonly, statement.busy, statement.source], () => statement.pluck(1));
      const writing = statement.database.prepare('delete from t');
      show(() => writing.all(), () => writing.raw(), () => writing.columns(), () => [writing.reader, writing.readonly]);`,
    'nests transactions, and rolls them back': `
      const db = openSampleDb();
      const add = db.transaction((v) => [db.prepare('insert into t (v) values (?)').run(v), db.inTransaction]);
      const addAll = db.transaction((...all) => all.map(add));
      show(() => addAll('d', 'e'), () => addAll.immediate('f', 'a'), () => db.transaction(async () => {})(), () => db.inTransaction);
      query(db, 'select v from t');`,
    'honours its options': `
      const db = openSampleDb('a.db', { verbose: console.log });
      db.function('inside', () => db.prepare('select 1'));
      show(() => db.prepare('select ?, ?').get(1, 'a'), () => db.pragma('user_version', { simple: true }), () => ({ ...db }));
      query(db.defaultSafeIntegers(), 'select 1', 'select inside()');
      run(new Database('a.db', { readonly: true }), 'delete from t');
      show(() => new Database('b.db', { fileMustExist: true }), () => new Database(''));
      for (const { id } of db.unsafeMode().prepare('select id from t').iterate()) run(db, 'update t set v = id where id = ' + id);`,
    'copies databases': `
      const db = openSampleDb();
      console.log(await db.backup('b.db', { progress: (pages) => console.log(pages) }));
      for (const each of [new Database(db.serialize()), new Database('b.db')]) query(each, 'select * from t');`,
  };
  const file = createRequire(import.meta.url).resolve('better-sqlite3');
  const prelude = `import Database from ${JSON.stringify(file)}; ${PRELUDE}`;
  compareWithNode({ ...COMMON_PROGRAMS, ...programs }, { prelude, processes: 1 });
});

describe('libsql', () => {
  const programs = {
    'binds and returns values': `
      const db = openSampleDb(), all = (sql, ...args) => () => db.prepare(sql).all(...args);
      show(all('select typeof(?) a, typeof(?) b, typeof(?) c, ? d, ? e', 1, 1n, null, Buffer.from('a'), 2n ** 60n), all('select :a a, @b b, $c c', { a: 1, b: 2, z: 3 }));
      show(all('select ? a', 1, 2), all('select ? a, ? b', 1), all('select ? a', [undefined]), all('select 1; select 2'), all('pragma foreign_keys'));
      show(() => db.prepare("select id, x'61' from t").safeIntegers().raw().all(), () => db.prepare('select id, 1 + 1 x from t').columns());
      show(() => Object.keys(db.prepare('select * from t').get()), () => db.prepare('select * from t').raw().get(), () => db.prepare('select 1 where 0').get());
      show(() => db.prepare('with recursive n (i) as (select 1 union all select i + 1 from n where i < 200) select i from n').pluck().all().join());`,
    'counts changes, and reports errors': `
      const db = openSampleDb();
      show(...["insert into t (v) values ('d')", 'select 1', "insert into t (v) values ('a')", 'nonsense', ''].map((sql) => () => ({ ...db.prepare(sql).run(), duration: 0 })));
      show(() => db.prepare('delete from t').raw(), () => db.exec('nonsense'), () => new Database('none/a.db'));
      show(db.transaction(() => db.exec("delete from t; insert into t values (1, 'a'), (1, 'b')")), () => db.inTransaction);
      db.close();
      query(db, 'select 1');
      query(new Database('file:a.db'), 'select * from t');`,
    'supports the promise API': `
      const db = new AsyncDatabase('a.db');
      await db.exec('create table t (a); insert into t values (1)');
      console.log(await (await db.prepare('select * from t')).all(), await db.exec('nonsense').catch(({ code }) => code));`,
  };
  const [file, promiseFile] = ['libsql', 'libsql/promise'].map((name) =>
    JSON.stringify(createRequire(import.meta.url).resolve(name)),
  );
  compareWithNode(programs, {
    prelude: `import Database from ${file}; import AsyncDatabase from ${promiseFile}; ${PRELUDE}`,
    processes: 1,
  });
});
