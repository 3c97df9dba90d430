/** Fuzzes the etcd API. For a longer run: POLDER_REQUESTS=100000 npx vitest run any-request.long.test.ts */
import { isDeepStrictEqual } from 'node:util';
import {
  CompactionRequest,
  type Compare,
  DeleteRangeRequest,
  LeaseGrantRequest,
  LeaseRevokeRequest,
  LeaseTimeToLiveRequest,
  PutRequest,
  RangeRequest,
  type RequestOp,
  TxnRequest,
} from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcError } from '@polder/client/internal/grpc/status';
import { ByteWriter, type DiskResult, equalBytes } from '@polder/core/internal';
import { DurableKvStateMachine, encodeKvRequest, type KvRequest, type KvResult } from '@polder/core/kv/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import * as fc from 'fast-check';
import { beforeEach, expect, it } from 'vitest';
import { MemoryStore } from '../../../test/memory-store.ts';
import type { ProposeOptions } from '../../host/calls.ts';
import { LmdbStorage } from '../../storage/lmdb-storage.ts';
import type { LeaseOperations, StoreResponse } from '../../store/store.ts';
import type { GrpcMethod } from '../grpc/server.ts';
import { etcdMethods } from './service.ts';

const REQUESTS = Number(process.env['POLDER_REQUESTS'] ?? 1_000);
/** Number of requests between two checkpoints. */
const CHECKPOINT_INTERVAL = 250;
const NEVER_ABORTED = new AbortController().signal;

let directory = '';

beforeEach(() => {
  directory = temporaryDirectory();
});

/** Applies each request to an in-memory member and to an LMDB member. Both must end in the same state. */
class DifferentialStore extends MemoryStore {
  readonly #storage = new LmdbStorage({ directory, owner: 'me', deliver: (_, result) => this.#onDelivered(result) });
  readonly #lmdbMachine = new DurableKvStateMachine({ storage: this.#storage });
  #onDelivered: (result: DiskResult) => void = () => undefined;
  lastAppliedIndex = 0;

  override async propose(request: KvRequest, options: ProposeOptions): Promise<StoreResponse> {
    const response = await super.propose(request, options);
    const { index, term, result } = response;
    const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: index - 1 };
    expectSame(result, this.#lmdbMachine.apply({ term, index, origin, command: encodeKvRequest(request) }));
    this.lastAppliedIndex = index;
    return response;
  }

  override async read(...args: Parameters<MemoryStore['read']>): Promise<StoreResponse> {
    const response = await super.read(...args);
    expectSame(response.result, this.#lmdbMachine.query(args[0]));
    return response;
  }

  open(): Promise<void> {
    return this.#runDiskOperation((machine) => machine.open(1, 'store-0-0'));
  }

  async checkpoint(): Promise<void> {
    if (this.#lmdbMachine.durable.index < this.lastAppliedIndex)
      await this.#runDiskOperation((machine) => machine.checkpoint(1, 7));
  }

  async close(): Promise<void> {
    const states = [this.snapshotBytes(), serialize(this.#lmdbMachine)] as const;
    await this.#storage.close();
    expect(equalBytes(...states)).toBe(true);
  }

  snapshotBytes(): Uint8Array {
    return serialize(this.machine);
  }

  async #runDiskOperation(startOperation: (machine: DurableKvStateMachine) => void): Promise<void> {
    const outcome = new Promise<DiskResult>((resolve) => {
      this.#onDelivered = resolve;
    });
    startOperation(this.#lmdbMachine);
    expect(await outcome).toEqual({ type: 'done' });
    this.#lmdbMachine.settle('done');
  }
}

function serialize(machine: { save(writer: ByteWriter): void }): Uint8Array {
  const writer = new ByteWriter();
  machine.save(writer);
  return writer.finish();
}

function expectSame(expected: KvResult, actual: KvResult | null): void {
  if (!isDeepStrictEqual(expected, actual)) expect(actual).toEqual(expected);
}

const STUB_LEASE_OPERATIONS: LeaseOperations = {
  buildGrantRequest: (id, ttlSeconds) => ({ type: 'leaseGrant', id: id || 1n, ttlSeconds: Math.max(2, ttlSeconds) }),
  keepAlive: async () => 0,
  remainingSeconds: async () => 0,
};

// ── generators for any request that can be encoded ────────────────────────────────────────────────────────────

const bytes = (...args: number[]): Uint8Array => Uint8Array.from(args);
/**
 * Picks from `usual` most of the time. Invalid values must be rare, because a single invalid value fails a whole
 * transaction.
 */
const biasedOneOf = <T>(usual: fc.Arbitrary<T>, unusual: fc.Arbitrary<T>, weight = 30): fc.Arbitrary<T> =>
  fc.oneof({ weight, arbitrary: usual }, { weight: 1, arbitrary: unusual });
const edgeCaseKey = fc.constantFrom(
  ...[bytes(), bytes(0), bytes(0, 0), bytes(0x61, 0), bytes(0xff), bytes(0xff, 0xff)],
  ...[1_899, 1_900, 4_000].map((length) => new Uint8Array(length).fill(0x62)),
);
const key = biasedOneOf(fc.constantFrom(bytes(0x61), bytes(0x62), bytes(0x63), bytes(0x64)), edgeCaseKey, 10);
const rangeEnd = fc.oneof(fc.constant(bytes()), fc.constant(bytes(0)), key);
const int64 = fc.oneof(
  { weight: 8, arbitrary: fc.constant(0n) },
  { weight: 2, arbitrary: fc.bigInt({ min: -2n, max: 40n }) },
  { weight: 1, arbitrary: fc.constantFrom(2n ** 53n - 1n, 2n ** 53n, 2n ** 63n - 1n, -(2n ** 53n), -(2n ** 63n)) },
);
const lease = biasedOneOf(fc.constant(0n), fc.constantFrom(1n, 2n, -1n, 2n ** 63n - 1n, -(2n ** 63n)), 5);
/** Generates an enum value, occasionally one that the proto file does not define. */
const arbitraryEnum = <EnumValue extends number>(valueCount: number): fc.Arbitrary<EnumValue> =>
  biasedOneOf(fc.nat(valueCount - 1), fc.constantFrom(valueCount, -1, 2 ** 31 - 1), 200) as fc.Arbitrary<EnumValue>;
const flag = fc.boolean();
const value = fc.uint8Array({ maxLength: 3 });

const range: fc.Arbitrary<RangeRequest> = fc.record({
  key,
  rangeEnd,
  limit: int64,
  revision: int64,
  sortOrder: arbitraryEnum(3),
  sortTarget: arbitraryEnum(5),
  serializable: flag,
  keysOnly: flag,
  countOnly: flag,
  minModRevision: int64,
  maxModRevision: int64,
  minCreateRevision: int64,
  maxCreateRevision: int64,
});
const put: fc.Arbitrary<PutRequest> = fc.record({
  key,
  value: fc.oneof(fc.constant(bytes()), value),
  lease,
  prevKv: flag,
  ignoreValue: biasedOneOf(fc.constant(false), fc.constant(true), 3),
  ignoreLease: biasedOneOf(fc.constant(false), fc.constant(true), 3),
});
const deleteRange: fc.Arbitrary<DeleteRangeRequest> = fc.record({ key, rangeEnd, prevKv: flag });
const compare: fc.Arbitrary<Compare> = fc.record({
  result: arbitraryEnum(4),
  target: arbitraryEnum(5),
  key,
  rangeEnd,
  targetUnion: fc.oneof(
    fc.constant(undefined),
    fc.record({ $case: fc.constant('version' as const), value: int64 }),
    fc.record({ $case: fc.constant('createRevision' as const), value: int64 }),
    fc.record({ $case: fc.constant('modRevision' as const), value: int64 }),
    fc.record({ $case: fc.constant('value' as const), value }),
    fc.record({ $case: fc.constant('lease' as const), value: lease }),
  ),
});
const { txn } = fc.letrec<{ txn: TxnRequest; op: RequestOp }>((tie) => ({
  txn: fc.record({
    compare: fc.array(compare, { maxLength: 2 }),
    success: fc.array(tie('op'), { maxLength: 4 }),
    failure: fc.array(tie('op'), { maxLength: 4 }),
  }),
  op: fc
    .oneof(
      { depthSize: 'small', withCrossShrink: true },
      fc.record({ $case: fc.constant('requestPut' as const), value: put }),
      fc.record({ $case: fc.constant('requestDeleteRange' as const), value: deleteRange }),
      fc.record({ $case: fc.constant('requestRange' as const), value: range }),
      fc.record({ $case: fc.constant('requestTxn' as const), value: tie('txn') }),
    )
    .map((request) => ({ request })),
}));

interface Call {
  readonly path: string;
  readonly message: Uint8Array;
}

function arbitraryCall<Wire>(
  path: string,
  codec: { encode(message: Wire): { finish(): Uint8Array } },
  arbitraryRequest: fc.Arbitrary<Wire>,
): fc.Arbitrary<Call> {
  return arbitraryRequest.map((each) => ({ path: `/etcdserverpb.${path}`, message: codec.encode(each).finish() }));
}

const anyCall = fc.oneof(
  { weight: 8, arbitrary: arbitraryCall('KV/Txn', TxnRequest, txn) },
  { weight: 3, arbitrary: arbitraryCall('KV/Put', PutRequest, put) },
  { weight: 2, arbitrary: arbitraryCall('KV/Range', RangeRequest, range) },
  { weight: 1, arbitrary: arbitraryCall('KV/DeleteRange', DeleteRangeRequest, deleteRange) },
  {
    weight: 1,
    arbitrary: arbitraryCall('KV/Compact', CompactionRequest, fc.record({ revision: int64, physical: flag })),
  },
  { weight: 1, arbitrary: arbitraryCall('Lease/LeaseGrant', LeaseGrantRequest, fc.record({ ID: lease, TTL: int64 })) },
  { weight: 1, arbitrary: arbitraryCall('Lease/LeaseRevoke', LeaseRevokeRequest, fc.record({ ID: lease })) },
  {
    weight: 1,
    arbitrary: arbitraryCall('Lease/LeaseTimeToLive', LeaseTimeToLiveRequest, fc.record({ ID: lease, keys: flag })),
  },
);

async function tryCall(methods: ReadonlyMap<string, GrpcMethod>, { path, message }: Call): Promise<boolean> {
  const method = methods.get(path);
  if (method?.type !== 'unary') throw new Error(`${path} is not served`);
  try {
    await method.handle(message, NEVER_ABORTED, null);
    return true;
  } catch (error) {
    // Rejections are expected. Any other error is a bug, which could crash a member.
    if (error instanceof GrpcError) return false;
    throw error;
  }
}

it('no client request crashes a member, and all members reach the same state (K17)', async () => {
  const store = new DifferentialStore();
  await store.open();
  const methods = new Map(etcdMethods(store, null, STUB_LEASE_OPERATIONS));
  let [sent, succeeded] = [0, 0];
  // Disable shrinking. All requests share one store, so a shrunk request would run against a different state.
  const runOptions = { numRuns: REQUESTS, endOnFailure: true };
  const property = fc.asyncProperty(anyCall, async (call) => {
    if (++sent % CHECKPOINT_INTERVAL === 0) await store.checkpoint();
    if (await tryCall(methods, call)) succeeded++;
  });
  await fc.assert(property, runOptions);
  await store.close();
  expect(succeeded).toBeGreaterThan(REQUESTS / 10);
});
