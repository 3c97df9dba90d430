import { failureOf } from '@polder/test-support/failure';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { VirtualClock } from '../../test/virtual-clock.ts';
import { VirtualServer } from '../../test/virtual-server.ts';
import { put } from '../store/operations.ts';
import type { BasicStore } from '../store/types.ts';
import { embeddedStore } from '../transport/in-process/in-process.ts';
import { type CopyProgress, copy } from './copy.ts';
import { FENCE_KEY, Target } from './target.ts';
import { BatchWriter } from './writer.ts';

let clock: VirtualClock;
let sourceServer: VirtualServer;
let targetServer: VirtualServer;
let source: BasicStore;
let target: BasicStore;

beforeEach(() => {
  clock = new VirtualClock();
  [sourceServer, targetServer] = [new VirtualServer(clock), new VirtualServer(clock)];
  source = embeddedStore(sourceServer.connect(), { clock });
  target = embeddedStore(targetServer.connect(), { clock });
});
afterEach(() => clock.stop());

async function claimTarget(): Promise<Target> {
  const copyTarget = new Target({ clock, signal: new AbortController().signal }, target);
  await copyTarget.claim(source, true);
  return copyTarget;
}

/** Counts the target's keys in a range. It is synchronous, so `onProgress` can call it. */
function countInTarget(from: string, to: string): number {
  const result = targetServer.query({ type: 'range', key: Buffer.from(from), rangeEnd: Buffer.from(to) });
  return result.type === 'ok' && result.response.type === 'range' ? result.response.count : -1;
}

test('a second copy to the same target fences off all writes from the first copy', async () => {
  const first = await claimTarget();
  await (await claimTarget()).fenceEarlierWrites();
  const { revision } = await target.get(FENCE_KEY);
  const conflict = { code: 'Conflict' };
  expect(await failureOf(first.write([], [put('a', '')]))).toMatchObject(conflict);
  expect(await failureOf(first.raiseRevision(revision + 5, () => undefined))).toMatchObject(conflict);
  expect(await failureOf(first.fenceEarlierWrites())).toMatchObject(conflict);
  expect(await target.get('a')).toEqual({ entry: null, revision });
});

test('skips deleting a key that is now leased in the target, but writes the rest of the batch', async () => {
  const writer = new BatchWriter(await claimTarget());
  await target.put('leased', '', { lease: await target.lease({ ttl: '60s' }) });
  await target.put('obsolete', '');
  for (const key of ['leased', 'obsolete']) await writer.add({ key: Buffer.from(key), value: null, putsJobId: false });
  await writer.add({ key: Buffer.from('new'), value: Buffer.from(''), putsJobId: false });
  await writer.flush();
  expect((await target.range({ from: 'a', to: 'p' })).entries.map(({ key }) => key)).toEqual(['leased', 'new']);
});

test('a copy fails with Conflict if the source never stops changing', async () => {
  let writes = 0;
  const onProgress = (): void =>
    void sourceServer.execute({ type: 'put', key: Buffer.from('a'), value: Buffer.from(`${++writes}`), lease: 0n });
  onProgress();
  const error = await failureOf(copy(source, target, { onProgress }, clock));
  expect(error).toMatchObject({ code: 'Conflict', message: expect.stringContaining('The source changed') });
});

test('without raiseRevision the target keeps its own revisions', async () => {
  for (let index = 0; index < 50; index++) await source.put('a', `${index}`);
  const { sourceRevision, targetRevision } = await copy(source, target, { raiseRevision: false }, clock);
  expect(targetRevision).toBeLessThan(sourceRevision);
  expect((await target.get('a')).entry?.text).toBe('49');
});

test('progress reports a revision only after all changes up to it have reached the target', async () => {
  const cutover = new AbortController();
  const followPhaseStarted = Promise.withResolvers<void>();
  const reports: { revision: number; keys: number }[] = [];
  const onProgress = ({ phase, revision }: CopyProgress): void => {
    if (phase !== 'following') return;
    followPhaseStarted.resolve();
    reports.push({ revision, keys: countInTarget('k', 'l') });
    if (reports.at(-1)?.keys === 100) cutover.abort();
  };
  const copyDone = copy(source, target, { until: cutover.signal, onProgress }, clock);
  await followPhaseStarted.promise;
  const puts = Array.from({ length: 100 }, (_, index) => put(`k${index}`, ''));
  const { revision } = await source.txn([], puts);
  await copyDone;
  expect(reports.filter((report) => report.revision >= revision)).toEqual([{ revision, keys: 100 }]);
});
