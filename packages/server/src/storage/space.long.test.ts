import {
  AlarmRequest,
  AlarmResponse,
  AlarmType,
  CompactionRequest,
  DeleteRangeRequest,
  DeleteRangeResponse,
  PutRequest,
  RangeRequest,
  RangeResponse,
  StatusRequest,
  StatusResponse,
} from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcClient } from '@polder/client/internal/grpc/client';
import { utf8 } from '@polder/core/internal';
import type { KvRequest } from '@polder/core/kv/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { freePort } from '@polder/test-support/ports';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { type Member, type MemberConfig, startMember } from '../embed/member/member.ts';
import type { MemberEnvironment } from '../host/options.ts';
import { type DiskSpace, RESERVE_BYTES } from './disk/free-space.ts';
import { LmdbStorage, type LmdbStorageOptions, type MemberStorage } from './lmdb-storage.ts';
import { SpaceMonitor } from './space-monitor.ts';

const NO_SPACE = { code: 8, message: 'etcdserver: mvcc: database space exceeded' };

const QUICK_CHECKPOINTS = { checkpoints: { checkpointUs: 5_000 } };

let directory = '';
let member: Member | null = null;
let client: GrpcClient | null = null;

beforeEach(() => {
  directory = temporaryDirectory();
});

afterEach(async () => {
  await client?.close();
  await member?.close();
});

async function start(config: Partial<MemberConfig>, environment: MemberEnvironment = {}): Promise<void> {
  const [peerPort, clientPort] = [await freePort(), await freePort()];
  const hosts = { peerHost: '127.0.0.1', clientHost: '127.0.0.1' };
  const members = [{ name: 'm1', id: 1, peerPort, clientPort, ...hosts }];
  const common = { name: 'm1', cluster: 'test', members, breakable: false, logLevel: 'silent' };
  const timing = { electionTimeoutUs: 200_000, heartbeatUs: 20_000 };
  member = await startMember({ ...common, timing, dataDirectory: directory, ...config }, environment);
  client = await GrpcClient.connect('127.0.0.1', clientPort, 40_000);
}

async function call(path: string, request: Uint8Array): Promise<Uint8Array> {
  if (client === null) throw new Error('no client');
  return client.call(`/etcdserverpb.${path}`, request, { timeoutMs: 40_000 });
}

async function put(key: string, valueBytes = 10): Promise<void> {
  const fields = { key: utf8(key), value: new Uint8Array(valueBytes) };
  await call('KV/Put', PutRequest.encode({ ...PutRequest.decode(new Uint8Array(0)), ...fields }).finish());
}

/** Retries a put until it is accepted. */
async function putUntilAccepted(key: string): Promise<void> {
  const attempt = () =>
    put(key).then(
      () => 'accepted',
      (error: Error) => error.message,
    );
  await expect.poll(attempt).toBe('accepted');
}

async function putUntilRejected(key: string): Promise<void> {
  await expect.poll(() => put(key).catch((error: unknown) => error)).toMatchObject(NO_SPACE);
}

async function countKeys(): Promise<number> {
  const all = { key: new Uint8Array([0]), rangeEnd: new Uint8Array([0]) };
  const request = RangeRequest.encode({ ...RangeRequest.decode(new Uint8Array(0)), ...all }).finish();
  return Number(RangeResponse.decode(await call('KV/Range', request)).count);
}

async function fetchStatus(): Promise<StatusResponse> {
  return StatusResponse.decode(await call('Maintenance/Status', StatusRequest.encode({}).finish()));
}

async function fetchAlarms(): Promise<number[]> {
  const request = AlarmRequest.encode(AlarmRequest.decode(new Uint8Array(0))).finish();
  return AlarmResponse.decode(await call('Maintenance/Alarm', request)).alarms.map((each) => each.alarm);
}

/** Creates storage whose commits fail with ENOSPC while `isFull` is set. */
function createFillableStorage(): { createStorage: (options: LmdbStorageOptions) => MemberStorage; isFull: boolean } {
  const state = { isFull: false, createStorage };
  function createStorage(options: LmdbStorageOptions): MemberStorage {
    const inner = new LmdbStorage(options);
    return {
      open: (token, name) => inner.open(token, name),
      create: (token, name) => inner.create(token, name),
      keepOnly: (name) => inner.keepOnly(name),
      close: () => inner.close(),
      usage: () => inner.usage(),
      engine: (name) => {
        const engine = inner.engine(name);
        let hasFailed = false;
        return {
          tree: (tree) => engine.tree(tree),
          record: engine.record,
          sizeBytes: engine.sizeBytes,
          settle: (outcome) => {
            if (!hasFailed) engine.settle(outcome);
          },
          commit: (token, transaction) => {
            hasFailed = state.isFull;
            if (!hasFailed) return engine.commit(token, transaction);
            const result = { type: 'error', code: 'ENOSPC', message: 'injected failure' } as const;
            setImmediate(() => options.deliver(token, result));
          },
        };
      },
    };
  }
  return state;
}

describe('a member without space', () => {
  it('rejects puts with etcd’s NOSPACE when its quota is used up, and accepts them again after a compaction (T8)', async () => {
    await start({ quotaBytes: 20_000 });
    await put('small');
    await put('large', 25_000);
    await expect(put('more')).rejects.toMatchObject(NO_SPACE);
    expect(await countKeys()).toBe(2);
    expect(await fetchAlarms()).toEqual([AlarmType.NOSPACE]);
    expect((await fetchStatus()).errors).toEqual([expect.stringMatching(/^memberID:\d+ alarm:NOSPACE $/)]);

    const fields = { key: utf8('large') };
    const request = DeleteRangeRequest.encode({ ...DeleteRangeRequest.decode(new Uint8Array(0)), ...fields });
    const { header } = DeleteRangeResponse.decode(await call('KV/DeleteRange', request.finish()));
    await expect(put('more')).rejects.toMatchObject(NO_SPACE);
    const compaction = { revision: header?.revision ?? 0n, physical: false };
    await call('KV/Compact', CompactionRequest.encode(compaction).finish());
    await put('more');
    expect(await countKeys()).toBe(2);
    expect(await fetchAlarms()).toEqual([]);
    expect((await fetchStatus()).errors).toEqual([]);
  });

  it('rejects puts when its disk is nearly full, and accepts them when there is space (T8)', async () => {
    let freeBytes = RESERVE_BYTES - 1;
    await start({}, { space: { spaceOf: async () => ({ freeBytes, totalBytes: 2 ** 40 }), everyMs: 10 } });
    await expect(put('from the start')).rejects.toMatchObject(NO_SPACE);
    freeBytes = 10 * RESERVE_BYTES;
    await putUntilAccepted('before');
    freeBytes = RESERVE_BYTES - 1;
    await putUntilRejected('full');
    expect(await countKeys()).toBeGreaterThan(0);
    freeBytes = 10 * RESERVE_BYTES;
    await putUntilAccepted('after');
  });

  it('keeps running when its store hits ENOSPC, and has all data after a restart (T8 R29)', async () => {
    const fillable = createFillableStorage();
    await start({}, { createStorage: (options) => fillable.createStorage(options), sizes: QUICK_CHECKPOINTS });
    await put('before');
    fillable.isFull = true;
    await putUntilRejected('full');
    expect(await countKeys()).toBeGreaterThan(0);
    fillable.isFull = false;
    await putUntilAccepted('after');
    const keyCount = await countKeys();
    await client?.close();
    await member?.close();
    await start({}, { createStorage: (options) => fillable.createStorage(options) });
    expect(await countKeys()).toBe(keyCount);
  });
});

describe('an exhausted quota', () => {
  it('is reported only once while usage hovers around the limit (T8)', () => {
    let usedBytes = 99;
    const reports: (string | null)[] = [];
    const monitor = new SpaceMonitor({
      directory: null,
      usedBytes: () => usedBytes,
      quotaBytes: 100,
      storeIsFull: () => false,
      onFull: (reason) => reports.push(reason),
      everyMs: 1_000_000,
    });
    const put: KvRequest = { type: 'put', key: utf8('k') };
    expect(monitor.tryAdmit(put)).toBe(true);
    for (usedBytes of [100, 99, 100, 101]) monitor.tryAdmit(put);
    expect(reports).toEqual([expect.stringMatching(/quota of 100 bytes; compact/)]);
    monitor.stop();
  });
});

describe('free disk space', () => {
  it('counts as low once it drops below the reserve, and until it reaches twice the reserve (T8)', async () => {
    let freeBytes = RESERVE_BYTES;
    const reports: boolean[] = [];
    const monitor = new SpaceMonitor({
      directory,
      usedBytes: () => 0,
      quotaBytes: 1,
      storeIsFull: () => false,
      onDiskLow: (isLow) => reports.push(isLow),
      spaceOf: async () => ({ freeBytes, totalBytes: 2 ** 40 }),
    });
    for (const [bytes, isFull] of [
      [RESERVE_BYTES, false],
      [RESERVE_BYTES - 1, true],
      [2 * RESERVE_BYTES - 1, true],
      [2 * RESERVE_BYTES, false],
      [RESERVE_BYTES, false],
    ] as const) {
      freeBytes = bytes;
      await monitor.check();
      expect(monitor.isFull, `${bytes} bytes free`).toBe(isFull);
    }
    expect(reports).toEqual([true, false]);
    monitor.stop();
  });

  it('is estimated from the last measurement while a disk check hangs, and still limits writes (T8)', async () => {
    let space = Promise.resolve({ freeBytes: 3 * RESERVE_BYTES, totalBytes: 2 ** 40 });
    const monitor = new SpaceMonitor({
      directory,
      usedBytes: () => 0,
      unwrittenBytes: () => RESERVE_BYTES,
      quotaBytes: 1,
      storeIsFull: () => false,
      spaceOf: () => space,
    });
    await monitor.check();
    space = new Promise(() => {});
    const put: KvRequest = { type: 'put', key: utf8('k'), value: new Uint8Array(RESERVE_BYTES / 8) };
    let admittedCount = 0;
    while (admittedCount < 100 && monitor.tryAdmit(put)) admittedCount++;
    // In units of RESERVE_BYTES: 3 were free, 1 is unwritten and 0.5 must stay free, which leaves 1.5. Each put counts
    // twice, for the log and for the store, so it takes just over 0.25.
    expect(admittedCount).toBe(5);
    expect(monitor.tryAdmit({ type: 'deleteRange', key: utf8('k') })).toBe(true);
    monitor.stop();
  });

  it('is rechecked after a burst of writes, with at most one check in flight (T8)', async () => {
    let checkCount = 0;
    let resolveSpace: (space: DiskSpace) => void = () => {};
    const monitor = new SpaceMonitor({
      directory,
      usedBytes: () => 0,
      quotaBytes: 1,
      storeIsFull: () => false,
      everyMs: 1_000_000,
      spaceOf: () => {
        checkCount++;
        return new Promise((resolve) => {
          resolveSpace = resolve;
        });
      },
    });
    const put: KvRequest = { type: 'put', key: utf8('k'), value: new Uint8Array(RESERVE_BYTES / 16) };
    expect([monitor.tryAdmit(put), checkCount]).toEqual([true, 0]);
    expect([monitor.tryAdmit(put), checkCount]).toEqual([true, 1]);
    for (let i = 0; i < 3; i++) monitor.tryAdmit(put);
    expect(checkCount).toBe(1);
    const pendingCheck = monitor.check();
    resolveSpace({ freeBytes: RESERVE_BYTES - 1, totalBytes: 2 ** 40 });
    await pendingCheck;
    expect(monitor.tryAdmit(put)).toBe(false);
    expect(monitor.tryAdmit({ type: 'txn', compare: [], success: [], failure: [put] })).toBe(false);
    expect(monitor.tryAdmit({ type: 'deleteRange', key: utf8('k') })).toBe(true);
    monitor.stop();
  });
});

it('each repair that lacks disk space is reported once, even if the disk was nearly full before', async () => {
  vi.useFakeTimers();
  const state = { isRepairing: false, freeBytes: 0, reports: 0 };
  const monitor = new SpaceMonitor({
    directory,
    usedBytes: () => 0,
    quotaBytes: 1,
    storeIsFull: () => false,
    spaceOf: async () => ({ freeBytes: state.freeBytes, totalBytes: 100 * RESERVE_BYTES }),
    isRepairing: () => state.isRepairing,
    onRepairOutOfSpace: () => state.reports++,
  });
  const reportsAfter = async (change: Partial<typeof state>): Promise<number> => {
    Object.assign(state, change);
    await vi.advanceTimersByTimeAsync(5_000);
    return state.reports;
  };
  try {
    expect(await reportsAfter({})).toBe(0);
    expect(await reportsAfter({ isRepairing: true })).toBe(1);
    expect(await reportsAfter({ isRepairing: false, freeBytes: 10 * RESERVE_BYTES })).toBe(1);
    expect(await reportsAfter({ isRepairing: true })).toBe(1);
    expect(await reportsAfter({ freeBytes: 0 })).toBe(2);
  } finally {
    monitor.stop();
    vi.useRealTimers();
  }
});
