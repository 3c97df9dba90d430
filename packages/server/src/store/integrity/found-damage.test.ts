import { PolderError } from '@polder/core/internal';
import { CHECKSUM_RULES, DurableKvStateMachine } from '@polder/core/kv/internal';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { SYSTEM_CLOCK } from '../../base/clock.ts';
import { LmdbEngine } from '../../storage/lmdb-engine.ts';
import { defragmentStore } from './defragment.ts';
import { HashExchange } from './hash-exchange.ts';
import { IntegrityMonitor } from './integrity-monitor.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers().restoreAllMocks());

/** Creates a member whose store cannot be verified or hashed: both fail with `code`. */
function createHost(code: string) {
  const error = new PolderError(code, 'The read failed.');
  const fail = (): never => {
    throw error;
  };
  const tree = { scan: fail, close() {} };
  const engine = Object.setPrototypeOf({ damage: null }, LmdbEngine.prototype);
  const checksummedEngine = { verifyAll: fail, buildIndexes: () => false, scrub: () => ({ sizeBytes: 0 }) };
  const versions = { view: () => ({ revision: 1, compacted: -1, current: tree, past: tree }) };
  const openStore = { name: 'store', damage: null, engine, checksummedEngine, reportDamage: vi.fn() };
  const machine = { openStore, damage: null, versions, rules: { agreed: CHECKSUM_RULES }, sizeBytes: () => 0 };
  const host = {
    machine: Object.setPrototypeOf(machine, DurableKvStateMachine.prototype),
    options: {
      self: { id: 1 },
      cluster: 'c',
      clock: { ...SYSTEM_CLOCK, nowMs: () => Date.now() },
      logger: { warn() {}, error() {} },
    },
    links: { openChannel() {}, reachable: () => [] },
    clusterMembers: {
      members: [
        { id: 1, directory: 1 },
        { id: 2, directory: 2 },
      ],
      nameOf: String,
    },
    requests: { waitUntil: async () => {} },
    status: () => ({ role: 'leader', isRepairing: false }),
    onClose: onTestFinished,
  };
  return { host: host as never, engine, error, reports: openStore.reportDamage.mock.calls };
}

test.each([
  ['CorruptStore', true],
  ['MalformedBytes', true],
  ['StateReplaced', false],
  ['DiskError', false],
])('a background check that fails with %s counts as damage: %s', async (code, isDamage) => {
  const { host, engine, error, reports } = createHost(code);
  engine.damage = error;
  void new IntegrityMonitor(host, {} as never);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(reports).toMatchObject(isDamage ? [[{ code: 'CorruptStore' }]] : []);
});

test.skipIf(process.platform === 'win32')('damage that a defragmentation finds starts a repair', async () => {
  const { host, reports } = createHost('CorruptStore');
  await expect(defragmentStore(host, new AbortController().signal)).rejects.toMatchObject({ code: 'CorruptStore' });
  expect(reports).toHaveLength(1);
});

test('damage that hashing finds starts a repair', async () => {
  const { host, reports } = createHost('CorruptStore');
  void new IntegrityMonitor(host, {} as never);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(reports[0]).toMatchObject([{ code: 'CorruptStore' }]);
});

test('if no hash has a majority, the alarm names the whole cluster', async () => {
  const hashes = new Map([1, 2].map((id) => [id, 100 + id]));
  vi.spyOn(HashExchange.prototype, 'collect').mockResolvedValue({ revision: 1, compacted: -1, hashes });
  const raise = vi.fn();
  void new IntegrityMonitor(createHost('CorruptStore').host, { raise } as never);
  await vi.advanceTimersByTimeAsync(30_000);
  expect(new Set(raise.mock.calls.flat())).toEqual(new Set([0n]));
});
