import { failureOf } from '@polder/test-support/failure';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { VirtualClock } from '../../test/virtual-clock.ts';
import { VirtualServer } from '../../test/virtual-server.ts';
import { put, type Step } from '../store/operations.ts';
import type { BasicStore, Entry } from '../store/types.ts';
import { embeddedStore } from '../transport/in-process/in-process.ts';
import { type CopyOptions, copy } from './copy.ts';

const seed = Number(process.env['SEED'] ?? 1);

let clock: VirtualClock;
let [sourceServer, targetServer]: VirtualServer[] = [];
let source: BasicStore;
let target: BasicStore;

const connectTo = (
  server: VirtualServer | undefined,
  configure?: (client: ReturnType<VirtualServer['connect']>) => void,
) => {
  const client = (server as VirtualServer).connect();
  configure?.(client);
  return embeddedStore(client, { clock });
};

beforeEach(() => {
  clock = new VirtualClock(seed);
  [sourceServer, targetServer] = [new VirtualServer(clock), new VirtualServer(clock)];
  [source, target] = [connectTo(sourceServer), connectTo(targetServer)];
});
afterEach(({ task }) => {
  clock.stop();
  if (task.result?.state === 'fail') console.error(`Reproduce with SEED=${seed}`);
});

const randomInt = (limit: number): number => Math.floor(clock.random() * limit);
const runCopy = (options?: CopyOptions) => copy(source, target, options, clock);

/** Returns all entries without a lease, as `key=value` in hexadecimal. */
async function contents(store: BasicStore): Promise<string[]> {
  const { entries } = await store.range({ from: new Uint8Array(0) });
  const toHex = ({ keyBytes, bytes }: Entry): string =>
    [keyBytes, bytes].map((each) => Buffer.from(each).toString('hex')).join('=');
  return entries.filter(({ lease }) => lease === 0n).map(toHex);
}

const putBytes = (key: Uint8Array, value: Uint8Array): Step => ({
  operation: true,
  type: 'put',
  key,
  value,
  lease: 0n,
});

test('copies binary keys and values, raises the target’s revision above the source’s, and leaves no extra keys', async () => {
  const allBytes = Uint8Array.from({ length: 256 }, (_, byte) => byte);
  for (const byte of allBytes)
    await source.txn([], [putBytes(Uint8Array.of(byte), allBytes), putBytes(Uint8Array.of(byte, 0), Uint8Array.of())]);
  const result = await runCopy();
  expect(result).toMatchObject({
    keys: 512,
    leased: 0,
    isQuiet: true,
    digest: expect.stringMatching(/^[0-9a-f]{64}$/),
  });
  expect(await contents(target)).toEqual(await contents(source));
  expect(result.targetRevision).toBeGreaterThan((await source.get('a')).revision);
  expect((await target.get('a')).revision).toBe(result.targetRevision);
});

test('skips leased keys in the source, and preserves leased keys in the target', async () => {
  const lease = await source.lease({ ttl: '1h' });
  await source.put('lock/1', 'old', { lease });
  await source.put('plain', 'x');
  await target.put('lock/1', 'new', { lease: await target.lease({ ttl: '1h' }) });
  expect(await runCopy()).toMatchObject({ keys: 1, leased: 1 });
  expect((await target.get('lock/1')).entry?.text).toBe('new');
  expect((await target.get('plain')).entry?.text).toBe('x');
});

test('rejects a non-empty target unless `replace` is set', async () => {
  await source.put('a', '1');
  await target.put('b', '2');
  expect(await failureOf(runCopy())).toMatchObject({ code: 'Misused' });
  expect((await target.get('b')).entry?.text).toBe('2');
  await runCopy({ replace: true });
  expect(await contents(target)).toEqual(await contents(source));
});

test('refuses to copy a cluster into itself', async () => {
  expect(await failureOf(copy(source, connectTo(sourceServer), {}, clock))).toMatchObject({
    message: expect.stringContaining('same cluster'),
  });
  expect(await contents(source)).toEqual([]);
});

test('fails if raising the target’s revision to the source’s would take too many writes', async () => {
  const farAheadSource: BasicStore = { ...source, get: async () => ({ entry: null, revision: 5_000_000 }) };
  const failure = await failureOf(copy(farAheadSource, target, {}, clock));
  expect(failure).toMatchObject({ code: 'Misused', message: expect.stringContaining('--bump-revision') });
  // The fence key, which marks a copy in progress, must be gone. Otherwise a later copy would assume that it is
  // resuming, and would overwrite this target.
  expect((await target.range({ prefix: '' })).entries).toEqual([]);
});

test('an interrupted copy resumes where it stopped', async () => {
  for (let index = 0; index < 3_000; index++) await source.put(`key-${index}`, `${index}`);
  const stopController = new AbortController();
  const onProgress: CopyOptions['onProgress'] = ({ written }) =>
    written > 500 && stopController.abort(new Error('enough'));
  await expect(runCopy({ signal: stopController.signal, onProgress })).rejects.toThrow('enough');
  const copiedSoFar = (await contents(target)).length;
  expect(copiedSoFar).toBeGreaterThan(500);
  let written = 0;
  await runCopy({ onProgress: (progress) => (written = progress.written) });
  expect(written).toBeLessThanOrEqual(3_000 - copiedSoFar + 1);
  expect(await contents(target)).toEqual(await contents(source));
});

test('mirrors all changes until the cutover, despite compactions and lost responses', async () => {
  const injectFaults = (client: ReturnType<VirtualServer['connect']>): void => {
    client.maxLatencyMs = 20;
    client.chooseFault = () => (['refused', 'lostResponse', 'delayedRequest'] as const)[randomInt(60)] ?? 'none';
  };
  [source, target] = [connectTo(sourceServer, injectFaults), connectTo(targetServer, injectFaults)];
  const writer = connectTo(sourceServer);
  const lease = await writer.lease({ ttl: '1h' });
  const write = async (): Promise<void> => {
    const key = `key-${randomInt(300)}`;
    const kind = randomInt(10);
    if (kind < 6) await writer.put(key, `${randomInt(1e9)}`);
    else if (kind < 8) await writer.delete(key);
    else if (kind < 9) await writer.put(key, '', { lease });
    else
      await writer.txn(
        [],
        [1, 2, 3].map((part) => put(`part-${randomInt(99)}-${part}`, `${randomInt(1e9)}`)),
      );
  };
  for (let index = 0; index < 500; index++) await write();
  const cutover = new AbortController();
  const copying = runCopy({ until: cutover.signal });
  for (let index = 0; index < 3_000; index++) {
    await write();
    await clock.sleep(randomInt(10));
    if (randomInt(300) === 0) sourceServer?.execute({ type: 'compact', revision: sourceServer.revision });
  }
  cutover.abort();
  const { targetRevision, sourceRevision, isQuiet } = await copying;
  // A write whose response was lost may still be applied.
  await clock.sleep(10_000);
  expect(await contents(connectTo(targetServer))).toEqual(await contents(connectTo(sourceServer)));
  expect(targetRevision).toBeGreaterThan(sourceRevision);
  expect(isQuiet).toBe(true);
});
