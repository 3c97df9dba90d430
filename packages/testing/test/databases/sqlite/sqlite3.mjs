// Prints the behaviour of the sqlite3 package. sqlite3.txt holds the output with the real addon, version 6.0.1.
import { inspect } from 'node:util';
import sqlite3 from 'sqlite3';

const show = (...values) => console.log(inspect(values, { breakLength: Number.POSITIVE_INFINITY, depth: 4 }));
const summarizeError = (error) => error && [error.errno, error.code, error.message];
const sleep = (ms) => new Promise((done) => setTimeout(done, ms));

/** Calls a method, and prints what its callback gets. */
function call(target, method, ...args) {
  return new Promise((done) => {
    target[method](...args, function (error, ...results) {
      show(
        method,
        summarizeError(error),
        ...results,
        ...(method === 'run' && !error ? [this.lastID, this.changes] : []),
      );
      done();
    });
  });
}

const db = new sqlite3.Database('a.db').on('open', () => show('open', db.open));
await call(db, 'exec', 'create table t (id integer primary key, v unique); insert into t (v) values ("quoted")');
for (const value of [1, 2 ** 31, 1.5, true, null, undefined, 'π', Buffer.of(1), new Date(5), /a/, {}, 1n]) {
  await call(db, 'get', 'select typeof(?1) type, ?1 value', [value]);
}
await call(db, 'all', 'select $a a, :b b, ?3 c', { $a: 1, ':b': 2, 3: 3 });
await call(db, 'all', 'select ? a, ? b', 1);
await call(db, 'all', 'select ?', 1, 2);
await call(db, 'all', 'select $a', { a: 1 });
await call(db, 'run', 'insert into t (v) values (?), (?)', 'a', 'b');
await call(db, 'run', 'insert into t (v) values (?)', 'a');
await call(db, 'run', 'insert into t (v) values (?) returning id', 'c');
await call(db, 'run', 'nonsense');
await call(db, 'run', '');
await call(db, 'exec', 'delete from t where id = 4; nonsense');
await call(db, 'get', 'select 1 where 0');
await call(db, 'get', 'pragma foreign_keys');
await call(db, 'map', 'select id, v from t');
await new Promise((done) =>
  db.each(
    'select v from t order by id',
    (_, row) => show(row),
    (_, count) => done(show(count)),
  ),
);

const statement = db.prepare('select id from t where id > ? order by id', 1);
for (const method of ['get', 'get', 'get', 'get', 'reset', 'get', 'all']) await call(statement, method);
await call(statement, 'get', 2);
await call(db, 'close');
await call(statement, 'finalize');
await call(statement, 'get');
await new Promise((done) => db.prepare('nonsense').on('error', (error) => done(show('event', summarizeError(error)))));

db.serialize(() => {
  db.run('create table u (n)');
  for (let n = 0; n < 20; n++) db.run('insert into u values (?)', n);
  db.get('select group_concat(n) all_ from u', (_, row) => show(row));
});
await call(db, 'wait');

// A writer waits for the lock until its busy timeout expires. A read transaction that tries to upgrade to a write fails
// immediately.
const other = new sqlite3.Database('a.db');
await call(db, 'exec', 'begin immediate');
await Promise.all([
  call(other, 'exec', 'select 1; delete from u where n = 0'),
  sleep(100).then(() => db.exec('commit')),
]);
await call(db, 'exec', 'begin immediate');
other.configure('busyTimeout', 20);
await call(other, 'run', 'delete from u');
await call(other, 'exec', 'pragma busy_timeout = 60000; begin; select * from u');
await call(other, 'run', 'delete from u');

await call(other, 'close');
await call(other, 'run', 'select 1');
await new Promise(
  (done) => new sqlite3.Database('none.db', sqlite3.OPEN_READONLY, (error) => done(show(summarizeError(error)))),
);
db.on('close', () => show('closed', db.open)).close();
