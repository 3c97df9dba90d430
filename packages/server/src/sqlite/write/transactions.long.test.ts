import { AsyncLocalStorage } from 'node:async_hooks';
import { spawnSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { temporaryDirectory } from '@polder/test-support/directories';
import { describe, expect, it } from 'vitest';
import { queryColumn, startSingleMember } from '../../../test/sqlite/cluster.ts';
import type { Sql, Statement } from '../index.ts';

const SCHEMA = `create table notes (id integer primary key, text text unique);
  create table replies (note references notes deferrable initially deferred);
  create trigger no_spam before insert on notes when new.text = 'spam' begin select raise(rollback, 'spam'); end`;

const insertNote = (sql: Sql, text: string) => sql.prepare('insert into notes (text) values (?)').run(text);
const runSql = (text: string) => (sql: Sql) => sql.exec(text);

async function startWithSchema() {
  const db = await startSingleMember();
  await db.migrate(SCHEMA);
  return {
    db,
    addNote: db.transaction('add', insertNote),
    readTexts: () => queryColumn(db, 'select text from notes order by id'),
  };
}

describe('a transaction that fails changes nothing, and does not affect the rest of its batch', () => {
  const catchRollback = (sql: Sql): void => {
    for (const text of ['spam', 'after the rollback']) {
      try {
        insertNote(sql, text);
      } catch {
        // Ignore the error and continue.
      }
    }
  };
  const throwValue = (value: unknown) => () => {
    throw value;
  };
  const rejectionMatching = (message: RegExp) => ({
    code: 'StatementRefused',
    message: expect.stringMatching(message),
  });

  it.each<[string, (sql: Sql) => unknown, object]>([
    ['a unique index violation', (sql) => insertNote(sql, 'before'), { code: 'ERR_SQLITE_ERROR', errcode: 2067 }],
    ['a deferred foreign key violation', runSql('insert into replies values (99)'), { errcode: 787 }],
    ['a rollback by a trigger, even if the callback catches it', catchRollback, { message: 'spam', errcode: 1811 }],
    [
      "an ORM's error",
      throwValue(new Error('wrapped', { cause: { errcode: 2067 } })),
      { code: 'TransactionFailed', errcode: 2067 },
    ],
    ['an error that cannot be stringified', throwValue(Object.create(null)), { code: 'TransactionFailed' }],
    ['a result that cannot be serialized', () => () => 1, { code: 'TransactionFailed' }],
    ['a result above the limit', () => new Uint8Array(65 * 2 ** 20), { code: 'ResultTooLarge' }],
    ['awaiting a timer', () => sleep(0), { code: 'NotSynchronous' }],
    ['a promise that never settles', () => new Promise(() => undefined), { code: 'NotSynchronous' }],
    ['COMMIT', runSql('/* now */ commit'), rejectionMatching(/db\.transaction/)],
    ['ATTACH', runSql("attach ':memory:' as other"), rejectionMatching(/ATTACH/)],
    ['VACUUM', runSql('vacuum'), rejectionMatching(/db\.vacuum/)],
    ['a storage pragma', runSql('explain pragma main."journal_mode" = off'), rejectionMatching(/journal_mode/)],
    [
      'a temporary trigger',
      runSql('create temp trigger t after delete on notes begin select 1; end'),
      rejectionMatching(/temporary/),
    ],
    [
      "a change to Polder's rows",
      runSql('delete from polder_migrations'),
      { message: expect.stringMatching(/tables of Polder/) },
    ],
    ["a change to Polder's tables", runSql('drop table [POLDER_STATE]'), rejectionMatching(/tables of Polder/)],
  ])('%s', async (_, run, error) => {
    const { db, addNote, readTexts } = await startWithSchema();
    const failing = db.transaction('failing', (sql) => {
      insertNote(sql, 'undone');
      return run(sql);
    });
    const outcomes = await Promise.allSettled([addNote('before'), failing(), addNote('after')]);
    expect(outcomes[1]).toMatchObject({ status: 'rejected', reason: { outcome: 'notApplied', ...error } });
    expect(await readTexts()).toEqual(['before', 'after']);
  });

  it('a transaction whose changes exceed the size limit', async () => {
    const { db, addNote, readTexts } = await startWithSchema();
    const hugeInsert = db.execute('insert into notes values (99, null), (98, zeroblob(14e7))');
    await Promise.all([expect(hugeInsert).rejects.toMatchObject({ code: 'TransactionTooLarge' }), addNote('after')]);
    expect(await readTexts()).toEqual(['after']);
  });
});

it('an asynchronous transaction may wait for its own statements', async () => {
  const { db, readTexts } = await startWithSchema();
  const addTwo = db.transaction('addTwo', async (sql, text: string) => {
    await Promise.resolve(insertNote(sql, `${text}1`));
    await new Promise((resolve) => process.nextTick(resolve));
    return insertNote(sql, `${text}2`).lastInsertRowid;
  });
  expect(await Promise.all([addTwo('a'), addTwo('b')])).toEqual([2, 4]);
  expect(await readTexts()).toEqual(['a1', 'a2', 'b1', 'b2']);
});

it('a transaction that calls another one fails, and neither has an effect', async () => {
  const { db, addNote, readTexts } = await startWithSchema();
  const nestingTransactions = [
    db.transaction('unawaited', (sql) => void [insertNote(sql, 'outer'), addNote('inner').catch(() => undefined)]),
    db.transaction('swallowed', async (sql) => {
      await Promise.resolve(insertNote(sql, 'outer'));
      await db.execute("insert into notes (text) values ('inner')").catch(() => undefined);
    }),
  ];
  for (const call of nestingTransactions)
    await expect(call()).rejects.toMatchObject({ code: 'StatementRefused', outcome: 'notApplied' });
  await addNote('after');
  expect(await readTexts()).toEqual(['after']);
});

it('a prepared statement throws if used after its transaction ends, even inside a later one', async () => {
  const { db, readTexts } = await startWithSchema();
  let leakedStatement: Statement | undefined;
  const reuseStatement = db.transaction('keep', (sql) => {
    leakedStatement ??= sql.prepare('insert into notes (text) values (random())');
    leakedStatement.run();
  });
  await reuseStatement();
  expect(() => leakedStatement?.run()).toThrow(
    expect.objectContaining({ code: 'TransactionEnded', outcome: 'unknown' }),
  );
  await expect(reuseStatement()).rejects.toMatchObject({ code: 'TransactionEnded' });
  expect(await readTexts()).toHaveLength(1);
});

it('prepare refuses a second statement and a Date, which node:sqlite would drop', async () => {
  const { db, readTexts } = await startWithSchema();
  const insert = db.transaction('insert', (sql, rest: string, value: unknown) =>
    sql.prepare(`insert into notes (text) values (?);${rest}`).run(value as string),
  );
  await expect(insert('delete from notes', 'a')).rejects.toMatchObject({ code: 'StatementRefused' });
  await expect(insert('', new Date())).rejects.toMatchObject({ code: 'ERR_INVALID_ARG_TYPE' });
  await insert(' -- one; only', 'b');
  expect(await readTexts()).toEqual(['b']);
});

it('a transaction changes nothing if statements follow its return', async () => {
  const { db, readTexts } = await startWithSchema();
  const addTwice = async (sql: Sql) => {
    await Promise.resolve(insertNote(sql, 'first'));
    insertNote(sql, 'second');
  };
  const add = db.transaction('add twice', (sql) => void addTwice(sql).catch(() => undefined));
  await expect(add()).rejects.toMatchObject({ code: 'TransactionEnded', outcome: 'notApplied' });
  expect(await readTexts()).toEqual([]);
});

it('a late statement that nobody awaits ends the process, like any unhandled rejection', () => {
  const program = `const { replicatedSqlite } = await import(${JSON.stringify(new URL('../index.ts', import.meta.url))});
    const db = await replicatedSqlite({ dataDirectory: ${JSON.stringify(temporaryDirectory())} });
    const committed = Promise.withResolvers();
    await db.transaction('forgets', (sql) => [1].forEach(async () => { await committed.promise; sql.prepare('select 1'); }))();
    committed.resolve();
    await db.close();`;
  expect(spawnSync(process.execPath, ['--input-type=module', '-e', program], { encoding: 'utf8' })).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('its transaction has ended'),
  });
});

it('pragmas and temporary tables do not outlive their transaction', async () => {
  const { db } = await startWithSchema();
  const runScript = db.transaction('script', (sql, text: string) => {
    sql.exec(text);
    return sql.prepare("select 'a' like 'A' as ignoresCase").get()?.['ignoresCase'];
  });
  const first = runScript(
    'pragma case_sensitive_like = on; create temp table scratch (a); insert into notes select null, null from scratch',
  );
  expect(
    await Promise.all([first, runScript('insert into notes default values; pragma query_only = on'), runScript('')]),
  ).toEqual([0, 1, 1]);
  await expect(runScript('select * from scratch')).rejects.toMatchObject({
    code: 'StatementRefused',
    message: expect.stringMatching(/temporary table/),
  });
});

it('a statement can be used while an iterator over the same SQL is open', async () => {
  const { db, addNote } = await startWithSchema();
  await Promise.all(['a', 'b'].map((text) => addNote(text)));
  const readWhileIterating = db.transaction('pairs', (sql) => {
    const text = 'select text from notes';
    return Array.from(
      sql.prepare(text).iterate(),
      (row) => `${row['text'] as string}${sql.prepare(text).all().length}`,
    );
  });
  expect(await readWhileIterating()).toEqual(['a2', 'b2']);
});

it('execute returns columns, rows and counters, and never treats a value as named parameters', async () => {
  const { db } = await startWithSchema();
  expect(await db.execute("insert into notes values (?, 'a') returning text", [2n ** 60n])).toEqual({
    columns: ['text'],
    rows: [['a']],
    changes: 1,
    lastInsertRowid: 2n ** 60n,
  });
  expect(await db.execute('select 1 as a, 2 as a')).toMatchObject({ columns: ['a', 'a'], rows: [[1, 2]] });
  await expect(db.execute('delete from notes; select 1')).rejects.toMatchObject({ code: 'StatementRefused' });
  await expect(db.execute('insert into notes values (?, ?)', [new Date() as never, 1])).rejects.toThrow(
    /cannot be bound/,
  );
});

it('rejects an argument or result whose state would be lost in serialization, and copies all other data', async () => {
  const db = await startSingleMember();
  const echo = db.transaction('echo', (_, value: unknown) => value);
  const url = new URL('https://example.com/');
  for (const value of [url, { links: [url] }, new Map([[1, url]]), new URLSearchParams('a=1')]) {
    await expect(echo(value)).rejects.toMatchObject({ code: 'InvalidCommand', outcome: 'notApplied' });
  }
  class Order {
    dueMs = 1;
    get isOverdue() {
      return this.dueMs < 2;
    }
  }
  await expect(echo({ orders: [new Order()] })).rejects.toThrow(/instance of Order/);
  expect(await db.transaction('order', () => new Order())()).toEqual({ dueMs: 1 });
  await expect(db.transaction('link', () => url)()).rejects.toThrow(/instance of URL/);
  const data: unknown[] = [{}, [], new Date(0), new Map(), new Set([1n]), Uint8Array.of(1), /a/];
  data.push(data);
  expect(await echo(data)).toEqual(data);
});

it('rejects a statement that would turn foreign keys off for later calls', async () => {
  const db = await startSingleMember();
  for (const text of ['PRAGMA foreign_keys=OFF', "pragma main.foreign_keys('no');", 'pragma foreign_keys = 0']) {
    await expect(db.execute(text)).rejects.toMatchObject({ code: 'StatementRefused' });
  }
  await db.execute('pragma foreign_keys = on');
  expect((await db.execute('pragma foreign_keys')).rows).toEqual([[1]]);
});

it('reports changed rows only for statements that write rows', async () => {
  const { db } = await startWithSchema();
  for (const [text, changes] of [
    ['create table t (a)', 0],
    ['insert into t values (1), (2), (3)', 3],
    ['create index i on t (a)', 0],
    ['with one as (select 1) delete from t where a > (select * from one)', 2],
    ['replace into t values (4)', 1],
    ['alter table t add b', 0],
    ['update t set a = 1 where 0', 0],
  ] as const) {
    expect(await db.execute(text), text).toMatchObject({ changes });
  }
});

it("rejects changes() and last_insert_rowid() where they could refer to another caller's write", async () => {
  const { db } = await startWithSchema();
  const insertReplySql = 'insert into replies values (last_insert_rowid())';
  for (const text of ['select LAST_INSERT_ROWID()', 'select changes ( )', insertReplySql]) {
    await expect(db.execute(text)).rejects.toMatchObject({ code: 'StatementRefused' });
  }
  await expect(db.query('select total_changes()')).rejects.toMatchObject({ code: 'StatementRefused' });
  await db.batch([{ text: "insert into notes (id, text) values (7, 'changes()')" }, { text: insertReplySql }]);
  await db.execute('create table changes (id)');
  await db.execute('insert into changes (id) select note from replies returning last_insert_rowid()');
  expect(await queryColumn(db, 'select id from changes')).toEqual([7]);
});

it.each(['savepoint s', 'create temporary table t (a)'])(
  'rejects "%s" as a single statement, because its effect would end with the call',
  async (text) => {
    await expect((await startSingleMember()).execute(text)).rejects.toMatchObject({ code: 'StatementRefused' });
  },
);

it('a query takes named parameters from an object literal, but not from a Date', async () => {
  const db = await startSingleMember();
  await expect(db.query('select ?, ?', [new Date() as never, 'ann'])).rejects.toThrow(/cannot be bound/);
  expect(await db.query('select :id as id, ? as name', [{ id: 1 } as never, 'ann'])).toEqual([{ id: 1, name: 'ann' }]);
});

it('a query copies its Buffer parameters at call time', async () => {
  const [db, bytes] = [await startSingleMember(), Buffer.from('a')];
  const reads = Promise.all([db.execute('select hex(?)', [bytes]), db.query('select hex(?) as hex', [bytes])]);
  bytes.write('b');
  expect(await reads).toMatchObject([{ rows: [['61']] }, [{ hex: '61' }]]);
});

it('transactions and reads run in the async context of their caller', async () => {
  const db = await startSingleMember();
  const user = new AsyncLocalStorage();
  const getUser = () => user.getStore();
  const calls = [
    db.transaction('sync', getUser),
    db.transaction('async', () => Promise.resolve().then(getUser)),
    () => db.read(getUser),
  ];
  for (const call of calls)
    expect(await Promise.all([user.run('ann', call), call(), user.run('bob', call)])).toEqual([
      'ann',
      undefined,
      'bob',
    ]);
});

it('the error of a named transaction has the thrown value as its cause', async () => {
  const thrown = Object.assign(new Error('no such order'), { code: 'NotFound', status: 404 });
  const cancel = (await startSingleMember()).transaction('cancel', () => Promise.reject(thrown));
  const error = await cancel().catch((reason) => reason);
  expect(error).toMatchObject({ name: 'OperationError', code: 'NotFound', outcome: 'notApplied' });
  expect(error.cause).toBe(thrown);
});

it('stores an argument of several megabytes as it was at the call', async () => {
  const { db } = await startWithSchema();
  const bytes = Buffer.alloc(3e6, 1);
  const insertion = db.execute('insert into notes (text) values (?)', [bytes]);
  bytes.fill(2);
  await insertion;
  expect((await db.execute('select length(text), hex(substr(text, -1)) from notes')).rows).toEqual([[3e6, '01']]);
});

it('a call that is aborted while it waits never runs', async () => {
  const { addNote, readTexts } = await startWithSchema();
  const controller = new AbortController();
  const aborted = addNote.within({ signal: controller.signal })('aborted');
  controller.abort();
  await expect(aborted).rejects.toMatchObject({ code: 'Aborted' });
  await addNote('after');
  expect(await readTexts()).toEqual(['after']);
});
