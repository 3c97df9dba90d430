import { connect } from '@polder/client';
import { temporaryDirectory } from '@polder/test-support/directories';
import { freePort } from '@polder/test-support/ports';
import { expect, onTestFinished, test } from 'vitest';
import { startMember } from '../../embed/member/member.ts';
import type { Store } from '../../store/store.ts';
import { QuotaCompactor } from './quota-compactor.ts';

const VALUE = 'x'.repeat(10_000);
const PATIENT = { timeoutMs: 60_000 };

async function start(options: object = {}) {
  const member = await startMember({ quotaBytes: 1_000_000, logLevel: 'silent', ...options });
  onTestFinished(() => member.close());
  return member;
}

async function putAll(member: Awaited<ReturnType<typeof start>>, count: number, toKey: (index: number) => string) {
  for (let index = 0; index < count; index++) await member.put(toKey(index), VALUE, PATIENT);
}

test('overwrites never fill the quota, and the newer history stays', async () => {
  const member = await start();
  await putAll(member, 300, () => 'status');
  const { revision } = member.status();
  expect((await member.range({ prefix: 'status' }, { revision: revision - 20 })).count).toBe(1);
  await expect(member.range({ prefix: 'status' }, { revision: 2 })).rejects.toThrow(/compacted/);
});

test('a retention of 0 keeps everything', async () => {
  const member = await start({ autoCompactionRetention: 0 });
  await expect(putAll(member, 300, () => 'status')).rejects.toThrow(/space/);
});

test('a nearly full store keeps its little history, until deletions make more', async () => {
  const member = await start();
  await putAll(member, 90, (index) => `keys/${index % 85}`);
  const readOldest = () => member.range({ prefix: 'keys/' }, { revision: 2 }).then(() => 'kept', String);
  expect(await readOldest()).toBe('kept');
  for (let index = 0; index < 30; index++) await member.delete(`keys/${index}`);
  await expect.poll(readOldest).toMatch(/compacted/);
});

/** Grows a store with a quota of 1,000 bytes, while the clock stands still, so that no pause ends by time. */
async function growUntilCompaction(currentBytes: number, startBytes: number, registerBytes = 0) {
  const status = { role: 'leader', quotaBytes: 1_000, sizeBytes: startBytes, revision: 1, compactRevision: 0 };
  let scanCount = 0;
  const current = {
    scan: (_from: unknown, _to: unknown, visit: (key: Uint8Array, version: object) => void) => {
      scanCount++;
      visit(new Uint8Array(currentBytes), {});
    },
    close: () => undefined,
  };
  const store = {
    status: () => ({ ...status, measureUsedBytes: () => status.sizeBytes + registerBytes }),
    versions: () => ({ current, past: current }),
  } as unknown as Store;
  const compact = async (): Promise<void> => void (status.compactRevision = Infinity);
  const compactor = new QuotaCompactor({
    store,
    clock: { nowMs: () => 0 },
    compact,
    signal: new AbortController().signal,
  });
  for (; status.sizeBytes < 1_040; status.sizeBytes++, status.revision++) {
    await compactor.check();
    if (status.compactRevision > 0) return { compactedAtBytes: status.sizeBytes, scanCount };
  }
  return { compactedAtBytes: Infinity, scanCount };
}

test.each([860, 870, 890])('%i of 1,000 current bytes are compacted before the store is full', async (currentBytes) => {
  expect((await growUntilCompaction(currentBytes, 955)).compactedAtBytes).toBeLessThan(1_000);
});

test.each([
  [760, 130, 870],
  [10, 350, 400],
  [10, 850, 50],
])('history beside %i current bytes and %i of registers is compacted below %i', async (current, registers, limit) => {
  expect((await growUntilCompaction(current, current, registers)).compactedAtBytes).toBeLessThan(limit);
});

test('a store without enough history is scanned only a few times while it fills', async () => {
  const { compactedAtBytes, scanCount } = await growUntilCompaction(990, 990);
  expect(compactedAtBytes).toBe(Infinity);
  expect(scanCount).toBeLessThan(8);
});

test('a watch that has missed nothing survives a compaction and a restart', async () => {
  const clientPort = await freePort();
  const options = { name: 'a', members: [{ name: 'a', id: 1, clientPort }], dataDirectory: temporaryDirectory() };
  const first = await start(options);
  await using store = await connect([`127.0.0.1:${clientPort}`], { timeout: '60s' });
  const { revision } = await store.put('quiet', 'before');
  const changes = store.watch('quiet', { from: revision })[Symbol.asyncIterator]();
  await changes.next();
  const next = changes.next();
  await putAll(first, 5, () => 'busy');
  await first.compact(first.status().revision);
  await store.put('busy', 'a round trip after the notification');
  await first.close();
  await (await start(options)).put('quiet', 'after', PATIENT);
  expect((await next).value).toMatchObject({ entry: { text: 'after' } });
  await changes.return?.();
});
