/**
 * A single-process stand-in for the cluster. The simulator cannot run a real member, because members load a native
 * module. The stand-in serves the part of etcd's API that Polder's client uses. It has Polder's real state machine,
 * watches and leases, but no Raft and no disk.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import * as rpc from '@polder/client/generated/etcdserverpb/rpc';
import { Event_EventType as EventType } from '@polder/client/generated/mvccpb/kv';
import { GrpcCode, GrpcError } from '@polder/client/grpc/status';
import { text, utf8 } from '@polder/core';
import * as kv from '@polder/core/kv';
import { type Call, createGrpcServer } from './grpc.ts';
import { createHeader, decodeRequest, encodeResponse, keyValueToWire } from './wire.ts';

const TERM = 1;
const INITIAL_STOCK = 1_000;
const EMPTY = new Uint8Array(0);

const machine = new kv.KvStateMachine();
const watches = new kv.Watches(machine);
const lessor = new kv.Lessor();
let appliedIndex = 0;
let lastLeaseId = 0n;

const nowUs = (): number => Math.round(performance.now() * 1_000);

function apply(command: Uint8Array): kv.KvResult {
  const origin = { member: 1, boot: 1, sequence: ++appliedIndex, acknowledgedThrough: appliedIndex - 1 };
  const result = machine.apply({ term: TERM, index: appliedIndex, origin, command });
  if (result === null) throw new Error('The store rejected a new command.');
  lessor.onApplied(nowUs(), result);
  watches.observe();
  return result;
}

/** Applies any request as a command, even a read. That costs nothing extra here, because there is no log. */
function execute(request: kv.KvRequest): kv.KvResponse {
  const result = apply(kv.encodeKvRequest(request));
  if (result.type === 'ok') return result.response;
  throw new GrpcError(kv.KV_ERRORS[result.code].grpc, kv.KV_ERRORS[result.code].text);
}

function serveUnary({ method, request }: Call): Uint8Array {
  const operation = decodeRequest(method, request);
  if (operation !== null) return encodeResponse(execute(operation) as kv.ResponseOp);
  const header = createHeader(machine.revision());
  switch (method) {
    case 'MemberList':
      return rpc.MemberListResponse.encode({ header, members: [] }).finish();
    case 'LeaseGrant': {
      const { TTL } = rpc.LeaseGrantRequest.decode(request);
      execute({ type: 'leaseGrant', id: ++lastLeaseId, ttlSeconds: Number(TTL) });
      return rpc.LeaseGrantResponse.encode({ header, ID: lastLeaseId, TTL, error: '' }).finish();
    }
    case 'LeaseKeepAlive': {
      const { ID } = rpc.LeaseKeepAliveRequest.decode(request);
      return rpc.LeaseKeepAliveResponse.encode({ header, ID, TTL: BigInt(renew(ID)) }).finish();
    }
    case 'LeaseRevoke':
      execute({ type: 'leaseRevoke', id: rpc.LeaseRevokeRequest.decode(request).ID });
      return rpc.LeaseRevokeResponse.encode({ header }).finish();
    default:
      throw new GrpcError(GrpcCode.unimplemented, `The simulated store has no method ${method}.`);
  }
}

/** Returns the lease's TTL in seconds, or 0 if it has expired. */
function renew(id: bigint): number {
  const result = machine.query({ type: 'leaseGet', id });
  if (result.type !== 'ok' || result.response.type !== 'leaseGet') return 0;
  return lessor.renew(nowUs(), id) ? result.response.lease.ttlSeconds : 0;
}

async function serveWatch({ request, signal, send }: Call): Promise<void> {
  const { requestUnion } = rpc.WatchRequest.decode(request);
  if (requestUnion?.$case !== 'createRequest' || signal.aborted) return;
  const { key, rangeEnd, startRevision, prevKv } = requestUnion.value;
  const reply = (fields: Partial<rpc.WatchResponse>): void => {
    const defaults = { ...rpc.WatchResponse.decode(EMPTY), header: createHeader(machine.revision()) };
    send(rpc.WatchResponse.encode({ ...defaults, ...fields }).finish());
  };
  const flush = (): void => {
    for (let hasMore = true; hasMore && !signal.aborted; ) {
      const batch = watch.read();
      if (batch.type === 'compacted') throw new Error('The simulated store never compacts.');
      if (batch.events.length > 0) reply({ events: batch.events.map(eventToWire) });
      hasMore = batch.more;
    }
  };
  const keys = { from: key, to: kv.upperBound(key, rangeEnd) };
  const fromRevision = Number(startRevision) || machine.revision() + 1;
  const watch = watches.open({ keys, fromRevision, withPrevious: prevKv }, () => void setImmediate(flush));
  reply({ created: true });
  flush();
  await once(signal, 'abort');
  watch.close();
}

function eventToWire(event: kv.WatchEvent): rpc.WatchResponse['events'][number] {
  const prevKv = event.previous === null ? undefined : keyValueToWire(event.previous);
  if (event.type === 'put') return { type: EventType.PUT, kv: keyValueToWire(event.kv), prevKv };
  const tombstone = {
    key: event.key,
    modRevision: event.revision,
    createRevision: 0,
    version: 0,
    value: EMPTY,
    lease: 0n,
  };
  return { type: EventType.DELETE, kv: keyValueToWire(tombstone), prevKv };
}

/** Returns all keys of the shop with their values at one revision. */
function readShopState(): Record<string, string> {
  const { kvs } = execute({ type: 'range', key: utf8('shop/'), rangeEnd: utf8('shop0') }) as kv.RangeResponse;
  return Object.fromEntries(kvs.map(({ key, value }) => [text(key).slice('shop/'.length), text(value)]));
}

execute({ type: 'put', key: utf8('shop/stock/book'), value: utf8(String(INITIAL_STOCK)) });

setInterval(() => {
  for (const command of lessor.onTurn(nowUs(), { role: 'leader', term: TERM }, machine)) apply(command);
}, 100);

createServer((_request, response) => response.end(JSON.stringify(readShopState()))).listen(80);
createGrpcServer((call) => (call.method === 'Watch' ? serveWatch(call) : call.send(serveUnary(call)))).listen(2379);
