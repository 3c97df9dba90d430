import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, onTestFinished, test } from 'vitest';
import {
  ALL_KEYS,
  inclusiveRange,
  openWatch,
  readRevisionsThrough,
} from '../../../../test/api/etcd/robustness/calls.ts';
import { type Member, type MemberOptions, startMember } from '../../../embed/member/member.ts';

/** Far more data than the in-memory change buffer and a connection's flow-control windows can hold. */
const BULK_LOAD = { puts: 200, value: new Uint8Array(200_000) };

async function start(options: Pick<MemberOptions, 'dataDirectory' | 'watchProgressNotifyInterval'> = {}) {
  const member = await startMember(
    { name: 'a', members: [{ name: 'a', id: 1, clientPort: 0 }], dataDirectory: temporaryDirectory(), ...options },
    { sizes: { checkpoints: { checkpointUs: 5_000 } } },
  );
  onTestFinished(() => member.close());
  return member;
}

async function writeBulkLoad(member: Member): Promise<number> {
  for (let index = 0; index < BULK_LOAD.puts; index++) await member.put(`key${index % 10}`, BULK_LOAD.value);
  return member.status().revision;
}

test('a progress notification never overtakes the events of a watch that is catching up', async () => {
  const member = await start();
  const lastRevision = await writeBulkLoad(member);
  const stream = await openWatch(member, { ...ALL_KEYS, start_revision: 2 });
  stream.requestProgress();
  const revisions: number[] = [];
  let response = await stream.next();
  for (; response.events.length > 0; response = await stream.next()) {
    revisions.push(...response.events.map(({ kv }) => Number(kv.mod_revision)));
  }
  expect([revisions, Number(response.header.revision)]).toEqual([inclusiveRange(2, lastRevision), lastRevision]);
});

test('a watch that starts at a future revision gets no progress notifications for older revisions', async () => {
  const member = await start({ watchProgressNotifyInterval: '100ms' });
  const stream = await openWatch(member, { ...ALL_KEYS, start_revision: 10, progress_notify: true });
  stream.requestProgress();
  // Notifications for a second watch prove that the interval has elapsed for the first one too.
  stream.create({ key: Buffer.from('other'), progress_notify: true });
  const received = [await stream.nextLine(), await stream.nextLine(), await stream.nextLine()];
  expect(received).toEqual(['watch 1 at 1: created', 'watch 1 at 1:', 'watch 1 at 1:']);
  stream.cancel(1);
  while (!(await stream.next()).canceled);
  for (let revision = 2; revision <= 9; revision++) await member.put('key', '');
  expect(await stream.nextLine()).toBe('watch 0 at 9:');
});

test('each event of a transaction is delivered once, while checkpoints move the versions to disk', async () => {
  const member = await start();
  const streams = [];
  for (let round = 0; round < 60; round++) {
    const puts = ['a', 'b', 'c'].map(
      (key) => ({ type: 'put', key: Buffer.from(key), value: Buffer.from('v') }) as const,
    );
    await member.propose({ type: 'txn', compare: [], success: puts, failure: [] }, {});
    if (round % 10 === 0) streams.push(await openWatch(member, { ...ALL_KEYS, start_revision: 2 }));
  }
  await member.put('last', '');
  const expected = [...inclusiveRange(2, 61).flatMap((revision) => [revision, revision, revision]), 62];
  for (const stream of streams) expect(await readRevisionsThrough(stream, 62)).toEqual(expected);
});

test('a stream that is blocked by flow control loses no event of any watch', async () => {
  const member = await start();
  const stream = await openWatch(member, ALL_KEYS);
  stream.create({ key: Buffer.from('key0') });
  await stream.next();
  stream.pause();
  await writeBulkLoad(member);
  const { revision: lastRevision } = await member.put('key0', '');
  stream.resume();
  const revisionsByWatch: [number[], number[]] = [[], []];
  while (revisionsByWatch.some((revisions) => revisions.at(-1) !== lastRevision)) {
    const { watch_id: id, events } = await stream.next();
    revisionsByWatch[Number(id)]?.push(...events.map(({ kv }) => Number(kv.mod_revision)));
  }
  expect(revisionsByWatch).toEqual([
    inclusiveRange(2, lastRevision),
    inclusiveRange(2, lastRevision).filter((revision) => revision % 10 === 2),
  ]);
});

test('a slow watch receives a deletion that happened at the compaction revision', async () => {
  const member = await start();
  await member.put('deleted', 'v');
  const stream = await openWatch(member, ALL_KEYS);
  stream.pause();
  await writeBulkLoad(member);
  // The stream is blocked when this watch is created, so the watch reads its events only after the compaction.
  const deletionRevision = member.status().revision + 1;
  stream.create({ key: Buffer.from('deleted'), start_revision: deletionRevision });
  await member.delete('deleted');
  await writeBulkLoad(member);
  await member.propose({ type: 'compact', revision: deletionRevision, physical: true }, {});
  stream.resume();
  let response = await stream.next();
  while (response.watch_id !== '1' || response.created) response = await stream.next();
  expect(response.events).toMatchObject([{ type: 'DELETE', kv: { mod_revision: String(deletionRevision) } }]);
});

test('a watch from the compaction revision receives that revision’s deletion, even after a restart', async () => {
  const dataDirectory = temporaryDirectory();
  const originalMember = await start({ dataDirectory });
  await originalMember.put('key', 'v');
  await originalMember.delete('key');
  await originalMember.propose({ type: 'compact', revision: 3, physical: true }, {});
  const expectDeletion = async (member: Member): Promise<void> => {
    const stream = await openWatch(member, { key: Buffer.from('key'), start_revision: 3 });
    expect(await stream.readEvents(1)).toEqual(['DELETE key= (0 3 0)']);
    stream.abort();
  };
  await expectDeletion(originalMember);
  await originalMember.close();
  await expectDeletion(await start({ dataDirectory }));
});
