import { StatementSync } from 'node:sqlite';
import { expect, it, onTestFinished, vi } from 'vitest';
import { queryColumn, startSingleMember } from '../../../test/sqlite/cluster.ts';

/** Makes `run` throw after its statement has taken effect, whenever `shouldThrow` says so. */
function throwAfterRun(shouldThrow: (text: string, lastRowid: number | bigint) => boolean): void {
  const { run } = StatementSync.prototype;
  const spy = vi.spyOn(StatementSync.prototype, 'run').mockImplementation(function (this: StatementSync, ...values) {
    const result = run.apply(this, values);
    if (shouldThrow(this.sourceSQL, result.lastInsertRowid)) throw new RangeError('after the statement');
    return result;
  });
  onTestFinished(() => spy.mockRestore());
}

it('a rowid above 2^53 commits, although Node 26 refuses to report it as a number', async () => {
  const db = await startSingleMember();
  const id = 2n ** 60n;
  await db.migrate(`create table payments (id integer primary key); insert into payments values (${id})`);
  throwAfterRun((_, rowid) => typeof rowid === 'number' && !Number.isSafeInteger(rowid));
  const pay = db.transaction('pay', (sql) => sql.prepare('insert into payments default values').run().lastInsertRowid);
  expect(await Promise.all([pay(), pay()])).toEqual([id + 1n, id + 2n]);
  expect(await queryColumn(db, 'select count(*) from payments')).toEqual([3]);
});

it('B7: a call whose COMMIT throws after it took effect changes nothing, and the rest of its batch commits', async () => {
  const db = await startSingleMember();
  await db.migrate('create table payments (id integer primary key)');
  throwAfterRun((text, rowid) => text === 'commit' && Number(rowid) === 2);
  const results = await Promise.allSettled([1, 2, 3].map((id) => db.execute('insert into payments values (?)', [id])));
  expect(results).toMatchObject([
    { status: 'fulfilled' },
    { reason: { outcome: 'notApplied' } },
    { status: 'fulfilled' },
  ]);
  expect(await queryColumn(db, 'select id from payments')).toEqual([1, 3]);
});
