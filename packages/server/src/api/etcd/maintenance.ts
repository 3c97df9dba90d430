/** Serves the methods of etcd's Maintenance service that concern one member's data. */
import {
  DefragmentRequest,
  DefragmentResponse,
  DowngradeRequest_DowngradeAction as DowngradeAction,
  DowngradeRequest,
  DowngradeResponse,
  HashKVRequest,
  HashKVResponse,
  HashRequest,
  HashResponse,
} from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import { VersionsHash } from '@polder/core/kv/internal';
import { yieldToEventLoop } from '../../base/yield-to-event-loop.ts';
import type { Store } from '../../store/store.ts';
import type { GrpcMethod } from '../grpc/server.ts';
import { BackupStream } from './backup-stream.ts';
import { etcdError } from './errors.ts';
import { toSafeInteger } from './from-wire.ts';
import { responseHeader, unary } from './method.ts';

/** Bytes hashed per step. This takes about a millisecond if the keys are small. */
const STEP_BYTES = 32 * 1024;

export function maintenanceMethods(store: Store): [string, GrpcMethod][] {
  const fullScans = new FullScanQueue();
  return [
    unary('/etcdserverpb.Maintenance/Defragment', DefragmentRequest, DefragmentResponse, async (_, signal) => {
      await store.defragment(signal);
      return { header: undefined };
    }),
    unary('/etcdserverpb.Maintenance/Hash', HashRequest, HashResponse, (_, signal) =>
      fullScans.run(() => hashSnapshot(store, signal), signal),
    ),
    unary('/etcdserverpb.Maintenance/HashKV', HashKVRequest, HashKVResponse, (request, signal) =>
      fullScans.run(() => hashKv(store, request, signal), signal),
    ),
    unary('/etcdserverpb.Maintenance/Downgrade', DowngradeRequest, DowngradeResponse, async (request) => {
      throw downgradeError(request);
    }),
    ['/etcdserverpb.Maintenance/Snapshot', { type: 'duplex', open: (client) => new BackupStream(store, client) }],
  ];
}

/** Runs full scans one at a time. Running several concurrently would starve the member's other work. */
class FullScanQueue {
  #tail: Promise<unknown> = Promise.resolve();

  run<Result>(scan: () => Promise<Result>, signal: AbortSignal): Promise<Result> {
    const result = this.#tail.then(async () => {
      throwIfCancelled(signal);
      return scan();
    });
    this.#tail = result.catch(() => undefined);
    return result;
  }
}

/** Returns a snapshot's checksum as the store's hash. That works because equal states have equal snapshots. */
async function hashSnapshot(store: Store, signal: AbortSignal): Promise<HashResponse> {
  const { revision } = store.status();
  const snapshot = store.snapshot();
  try {
    while (snapshot.read(STEP_BYTES).length > 0) await yieldUnlessCancelled(signal);
    return { header: responseHeader(store, revision), hash: snapshot.checksum };
  } finally {
    snapshot.close();
  }
}

async function hashKv(store: Store, request: HashKVRequest, signal: AbortSignal): Promise<HashKVResponse> {
  const versions = store.versions();
  try {
    const { revision, compacted } = versions;
    const hashRevision = request.revision > 0n ? toSafeInteger(request.revision) : revision;
    if (hashRevision > revision) throw etcdError('futureRevision');
    // The compacted revision itself is allowed, as in etcd since 3.5, because operators compare members at that
    // revision.
    if (request.revision > 0n && hashRevision < compacted) throw etcdError('compacted');
    const hasher = new VersionsHash(versions, hashRevision);
    while (hasher.read(STEP_BYTES)) await yieldUnlessCancelled(signal);
    return {
      header: responseHeader(store, revision),
      hash: hasher.value,
      compactRevision: BigInt(compacted),
      hashRevision: BigInt(hashRevision),
    };
  } finally {
    versions.current.close();
    versions.past.close();
  }
}

async function yieldUnlessCancelled(signal: AbortSignal): Promise<void> {
  await yieldToEventLoop();
  throwIfCancelled(signal);
}

function throwIfCancelled({ aborted }: AbortSignal): void {
  if (aborted) throw new GrpcError(GrpcCode.cancelled, 'context canceled');
}

/** Returns the error that etcd 3.5 gives when there is no version to downgrade to. */
function downgradeError({ action, version }: DowngradeRequest): GrpcError {
  if (action === DowngradeAction.CANCEL) {
    return new GrpcError(GrpcCode.failedPrecondition, 'etcdserver: no inflight downgrade job');
  }
  const isVersion = /^\d+\.\d+(\.\d+)?$/.test(version);
  const reason = isVersion ? 'invalid downgrade target version' : 'wrong downgrade target version format';
  return new GrpcError(GrpcCode.invalidArgument, `etcdserver: ${reason}`);
}
