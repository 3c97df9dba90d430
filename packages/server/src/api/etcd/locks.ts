/** Serves etcd's Lock and Election services, for clients without their own implementation. */

import type { ResponseHeader } from '@polder/client/internal/generated/etcdserverpb/rpc';
import {
  CampaignRequest,
  CampaignResponse,
  type LeaderKey,
  LeaderRequest,
  LeaderResponse,
  ProclaimRequest,
  ProclaimResponse,
  ResignRequest,
  ResignResponse,
} from '@polder/client/internal/generated/v3electionpb/v3election';
import {
  LockRequest,
  LockResponse,
  UnlockRequest,
  UnlockResponse,
} from '@polder/client/internal/generated/v3lockpb/v3lock';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import { NO_LEASE } from '@polder/core/kv/internal';
import type { LeaseOperations, Store } from '../../store/store.ts';
import type { GrpcMethod } from '../grpc/server.ts';
import { type ResponseStream, serverStream } from '../grpc/server-stream.ts';
import { executeRequest } from './execute-request.ts';
import { toSafeInteger } from './from-wire.ts';
import { LockQueue, type Waiter } from './lock-queue.ts';
import { decode, responseHeader, unary } from './method.ts';
import { keyValueToWire } from './to-wire.ts';

const EMPTY = new Uint8Array(0);

export function lockMethods(store: Store, leases: LeaseOperations): [string, GrpcMethod][] {
  const queue = new LockQueue(store, leases);
  const createHeader = (): ResponseHeader => responseHeader(store, store.status().revision);
  return [
    unary('/v3lockpb.Lock/Lock', LockRequest, LockResponse, async ({ name, lease }, signal) => {
      const waiter = await queue.acquire(name, lease, EMPTY, signal).catch(rethrowNotFoundAsUnknown);
      if (waiter === null) throw lockError('mutex: session is expired');
      return { header: createHeader(), key: waiter.key };
    }),
    unary('/v3lockpb.Lock/Unlock', UnlockRequest, UnlockResponse, async ({ key }, signal) => {
      await executeRequest(store, { type: 'deleteRange', key }, 'deleteRange', signal);
      return { header: createHeader() };
    }),
    unary('/v3electionpb.Election/Campaign', CampaignRequest, CampaignResponse, async (request, signal) => {
      const waiter = await queue
        .acquire(request.name, request.lease, request.value, signal)
        .catch(rethrowNotFoundAsUnknown);
      if (waiter === null) throw lockError('election: session is expired');
      const { name, key, createRevision, lease } = waiter;
      return { header: createHeader(), leader: { name, key, rev: BigInt(createRevision), lease } };
    }),
    unary('/v3electionpb.Election/Proclaim', ProclaimRequest, ProclaimResponse, async ({ leader, value }, signal) => {
      if (!(await queue.setValue(toWaiter(leader), value, signal))) throw lockError('election: not leader');
      return { header: createHeader() };
    }),
    unary('/v3electionpb.Election/Leader', LeaderRequest, LeaderResponse, async ({ name }, signal) => {
      const { kv } = await queue.readHolder(name, signal);
      if (kv === null) throw lockError('election: no leader');
      return { header: createHeader(), kv: keyValueToWire(kv) };
    }),
    ['/v3electionpb.Election/Observe', serverStream((...call) => observe(queue, createHeader, ...call))],
    unary('/v3electionpb.Election/Resign', ResignRequest, ResignResponse, async ({ leader }, signal) => {
      await queue.leave(toWaiter(leader), signal);
      return { header: createHeader() };
    }),
  ];
}

/** Sends the current leader to a client, and sends an update whenever the leader or its value changes. */
async function observe(
  queue: LockQueue,
  createHeader: () => ResponseHeader,
  request: Uint8Array,
  responses: ResponseStream,
): Promise<void> {
  const { name } = decode(LeaderRequest, request);
  const { signal } = responses;
  for (let sentRevision = 0; !signal.aborted;) {
    const { kv, revision } = await queue.readHolder(name, signal);
    if (kv !== null && kv.modRevision !== sentRevision) {
      sentRevision = kv.modRevision;
      await responses.send(LeaderResponse.encode({ header: createHeader(), kv: keyValueToWire(kv) }).finish());
    }
    await queue.waitForChange(name, revision, signal);
  }
}

function toWaiter(leader: LeaderKey | undefined): Omit<Waiter, 'name'> {
  if (leader === undefined) throw lockError('"leader" field must be provided');
  return { key: leader.key, createRevision: toSafeInteger(leader.rev), lease: leader.lease ?? NO_LEASE };
}

/**
 * Rethrows NOT_FOUND (an unknown lease) as UNKNOWN, because etcd's Lock and Election services use no specific codes.
 */
function rethrowNotFoundAsUnknown(error: unknown): never {
  throw error instanceof GrpcError && error.code === GrpcCode.notFound ? lockError(error.message) : error;
}

/** etcd's Lock and Election services use no specific error codes. */
function lockError(text: string): GrpcError {
  return new GrpcError(GrpcCode.unknown, text);
}
