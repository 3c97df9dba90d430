import { expect, it } from 'vitest';
import { Connection, ConnectionScope } from './connection.ts';
import { openDatabase } from './database.ts';

function connect() {
  const database = openDatabase(':memory:');
  database.exec('create table items (value unique)');
  const connection = new Connection(database, 'transaction');
  return { database, connection, sql: new ConnectionScope(connection).sql };
}

it('binds every kind of binary value as a blob', () => {
  const { sql } = connect();
  const { buffer } = Uint8Array.of(1, 2, 3);
  const cases = [
    [sql.prepare("select x'' as value").get()?.['value'], "X''"],
    [new Uint8Array(new ArrayBuffer(0)), "X''"],
    [new DataView(buffer, 1, 1), "X'02'"],
    [buffer, "X'010203'"],
  ] as [Uint8Array, string][];
  for (const [value, literal] of cases) {
    expect(sql.prepare('select quote(?) as literal').get(value)).toEqual({ literal });
    expect(sql.prepare('select quote(:value) as literal').all({ value })).toEqual([{ literal }]);
    expect([...sql.prepare('select quote(?) as literal').iterate(value)]).toEqual([{ literal }]);
  }
});

it('reads back text with a NUL character', () => {
  expect(connect().sql.prepare('select ? as value').get('admin\0x')).toEqual({ value: 'admin\0x' });
});

it('counts the changes of a statement with RETURNING', () => {
  const insert = connect().sql.prepare('insert into items values (1), (2) returning value');
  expect(insert.run()).toEqual({ changes: 2, lastInsertRowid: 2 });
});

it("never reports the previous caller's rowid or change count", () => {
  const { connection } = connect();
  const call = (text: string) => new ConnectionScope(connection).sql.prepare(text).run();
  const upsert = 'insert into items values (7) on conflict do update set value = 8';
  expect(call(upsert)).toEqual({ changes: 1, lastInsertRowid: 1 });
  expect(call(upsert)).toEqual({ changes: 1, lastInsertRowid: 0 });
  expect(call('create table others (id)')).toEqual({ changes: 0, lastInsertRowid: 0 });
});

it.each([[[1]], [new Map()], [new Date()], [Promise.resolve()], [() => 1]])(
  'rejects the leading value %s, which would shift the others',
  (value) => {
    const statement = connect().sql.prepare('select ?, ?');
    expect(() => statement.get(value as never, 1)).toThrow('cannot be bound');
  },
);

it('reports a rowid above 2^53 exactly, and reads small integers as numbers afterwards', () => {
  const insert = connect().sql.prepare('insert into items (rowid) values (?) returning 1 as one');
  expect(insert.run(2n ** 60n + 1n)).toEqual({ changes: 1, lastInsertRowid: 2n ** 60n + 1n });
  expect(insert.get(1)).toEqual({ one: 1 });
});
