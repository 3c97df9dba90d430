/**
 * Connects the production gRPC client to a virtual (simulated) server, over a single connection. Requests and responses
 * are encoded as for a real server.
 */
import {
  KV_ERRORS,
  type KvErrorCode,
  type KvResponse,
  type RequestOp,
  type ResponseOp,
} from '@polder/core/kv/internal';
import {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseRevokeRequest,
  LeaseRevokeResponse,
  WatchRequest,
  WatchResponse,
} from '../../src/generated/etcdserverpb/rpc.ts';
import { type Event, Event_EventType as EventType } from '../../src/generated/mvccpb/kv.ts';
import { GrpcCode, GrpcError } from '../../src/grpc/status.ts';
import { TransportStore } from '../../src/store/basic-store.ts';
import type { MemberEvent, MemberRequest, MemberResult } from '../../src/store/embedded-member.ts';
import type { BasicStore } from '../../src/store/types.ts';
import { LinkedController } from '../../src/support/linked-controller.ts';
import type { Failover } from '../../src/transport/http2/failover.ts';
import { GrpcTransport } from '../../src/transport/http2/grpc-transport.ts';
import type { MemberCallOptions, MemberConnection } from '../../src/transport/http2/member-connection.ts';
import type { VirtualProcess } from '../virtual-server.ts';
import { createHeader, decodeRequest, encodeResponse, keyValueToWire } from './wire.ts';

/** How long a read waits for an unresponsive member before the client fails over. */
const UNRESPONSIVE_TIMEOUT_MS = 2_000;

type Response<Type extends KvResponse['type']> = Extract<KvResponse, { type: Type }>;

export class VirtualConnection
  implements Pick<MemberConnection, 'call' | 'stream' | 'invalidateToken' | 'responseTimeoutMs' | 'openingMs'>
{
  /** There is no other member to fail over to. */
  readonly responseTimeoutMs = Number.POSITIVE_INFINITY;
  readonly openingMs = 0;
  /** Returns the error with which the server rejects a method, or null if the method should run. */
  getRejection: (method: string) => Error | null = () => null;
  readonly #process: VirtualProcess;
  #breakController = new AbortController();

  constructor(process: VirtualProcess) {
    this.#process = process;
  }

  /** Returns a store that sends all requests over this connection. */
  createStore(): BasicStore {
    const connection = this as unknown as MemberConnection;
    const requestConnections = {
      usableConnection: connection,
      connectFailure: null,
      getConnection: async () => connection,
      failOver: () => undefined,
      close: () => undefined,
    } as unknown as Failover;
    const { clock } = this.#process;
    const store = new TransportStore(
      new GrpcTransport({ clock, requestConnections, streamConnections: requestConnections, batcherClass: null }),
    );
    const watch = store.watch.bind(store);
    // Make every watch a background watch. A foreground watch would start a real timer to keep the process alive.
    store.watch = (keyOrSpan, options) => watch(keyOrSpan, { ...options, isBackground: true });
    return store;
  }

  /** Ends all streams, which makes their watches reconnect. */
  breakStreams(): void {
    this.#breakController.abort();
    this.#breakController = new AbortController();
  }

  invalidateToken(): void {}

  async call(method: string, message: Uint8Array, limits: MemberCallOptions, isRead: boolean): Promise<Uint8Array> {
    const name = method.slice(method.lastIndexOf('/') + 1);
    const rejection = this.getRejection(name);
    if (rejection !== null) throw rejection;
    const timeoutMs = isRead ? Math.min(UNRESPONSIVE_TIMEOUT_MS, limits.timeoutMs) : limits.timeoutMs;
    const callOptions = { timeoutMs, ...(limits.signal === undefined ? {} : { signal: limits.signal }) };
    const propose = async <Type extends KvResponse['type']>(request: object): Promise<Response<Type>> =>
      unwrapResponse(await this.#process.propose(request as MemberRequest, callOptions));
    const read = async <Type extends KvResponse['type']>(request: RequestOp): Promise<Response<Type>> =>
      unwrapResponse(await this.#process.read(request as never, callOptions));
    try {
      const request = decodeRequest(name, message);
      if (request !== null)
        return encodeResponse(
          await (isRead ? read<ResponseOp['type']>(request) : propose<ResponseOp['type']>(request)),
        );
      switch (name) {
        case 'LeaseGrant': {
          const { TTL } = LeaseGrantRequest.decode(message);
          const ID = BigInt(1 + Math.floor(this.#process.clock.random() * 2 ** 48));
          const response = await propose<'leaseGrant'>({ type: 'leaseGrant', id: ID, ttlSeconds: Number(TTL) });
          return LeaseGrantResponse.encode({
            header: createHeader(response.header.revision),
            ID,
            TTL,
            error: '',
          }).finish();
        }
        case 'LeaseRevoke': {
          const { ID: id } = LeaseRevokeRequest.decode(message);
          const response = await propose<'leaseRevoke'>({ type: 'leaseRevoke', id });
          return LeaseRevokeResponse.encode({ header: createHeader(response.header.revision) }).finish();
        }
        case 'LeaseKeepAlive': {
          const { ID } = LeaseKeepAliveRequest.decode(message);
          const TTL = BigInt(await this.#process.keepAlive(ID, callOptions));
          return LeaseKeepAliveResponse.encode({ header: undefined, ID, TTL }).finish();
        }
        default:
          throw new Error(`the simulation does not support ${method}`);
      }
    } catch (error) {
      throw toGrpcError(error, isRead && timeoutMs < limits.timeoutMs);
    }
  }

  async *stream(_: string, message: Uint8Array, signal: AbortSignal): AsyncGenerator<Uint8Array, void, void> {
    const rejection = this.getRejection('Watch');
    if (rejection !== null) throw rejection;
    const { requestUnion } = WatchRequest.decode(message);
    if (requestUnion?.$case !== 'createRequest') throw new Error('a stream must begin with a watch create request');
    const { key, rangeEnd, startRevision, prevKv } = requestUnion.value;
    const hasEnd = rangeEnd.length > 1 || rangeEnd[0] !== 0;
    const keyOrSpan = rangeEnd.length === 0 ? key : { from: key, ...(hasEnd ? { to: rangeEnd } : {}) };
    const brokenSignal = this.#breakController.signal;
    const streamController = new LinkedController(signal, brokenSignal);
    const options = { fromRevision: Number(startRevision), previous: prevKv, signal: streamController.signal };
    try {
      let events: Event[] = [];
      for await (const event of this.#process.watch(keyOrSpan, options)) {
        events.push(toWireEvent(event));
        if (!event.isLast) continue;
        yield encodeWatchResponse({ header: createHeader(event.revision), events });
        events = [];
      }
    } catch (error) {
      const { code, fromRevision = 0 } = error as { readonly code?: string; readonly fromRevision?: number };
      if (code !== 'Compacted') throw error;
      yield encodeWatchResponse({
        header: createHeader(fromRevision),
        canceled: true,
        compactRevision: BigInt(fromRevision),
      });
    } finally {
      streamController.release();
    }
    if (brokenSignal.aborted) throw new GrpcError(GrpcCode.unavailable, 'the connection broke');
  }
}

function unwrapResponse<Type extends KvResponse['type']>(result: MemberResult): Response<Type> {
  if (result.type === 'ok') return result.response as unknown as Response<Type>;
  const { grpc, text } = KV_ERRORS[result.code as KvErrorCode];
  throw new GrpcError(grpc, text);
}

/** `isUnresponsive` means that the client gave up on this member before the request timed out. */
function toGrpcError(error: unknown, isUnresponsive: boolean): unknown {
  switch ((error as { readonly code?: unknown }).code) {
    case 'NoLeader':
      return new GrpcError(GrpcCode.unavailable, 'etcdserver: no leader');
    case 'Unknown':
      return new GrpcError(GrpcCode.unavailable, 'the connection was closed');
    case 'Timeout':
      return isUnresponsive
        ? new GrpcError(GrpcCode.unavailable, 'the member is unresponsive')
        : new GrpcError(GrpcCode.deadlineExceeded, 'deadline exceeded');
    case 'Aborted':
      return new GrpcError(GrpcCode.cancelled, 'cancelled by the caller');
    default:
      return error;
  }
}

function encodeWatchResponse(fields: Partial<WatchResponse>): Uint8Array {
  const defaults = { header: undefined, watchId: 0n, created: false, canceled: false, compactRevision: 0n };
  return WatchResponse.encode({ ...defaults, cancelReason: '', fragment: false, events: [], ...fields }).finish();
}

function toWireEvent(event: MemberEvent): Event {
  if (event.type === 'put') return { type: EventType.PUT, kv: keyValueToWire(event.kv), prevKv: undefined };
  const defaults = { createRevision: 0, version: 0, value: new Uint8Array(0), lease: 0n };
  const kv = keyValueToWire({ key: event.key, modRevision: event.revision, ...defaults });
  return { type: EventType.DELETE, kv, prevKv: undefined };
}
