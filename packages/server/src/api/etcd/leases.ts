/** Serves etcd's Lease service. */
import {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseLeasesRequest,
  LeaseLeasesResponse,
  LeaseRevokeRequest,
  LeaseRevokeResponse,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
} from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import type { LeaseOperations, Store } from '../../store/store.ts';
import type { DuplexClient, DuplexHandler, GrpcMethod } from '../grpc/server.ts';
import { toEtcdError } from './errors.ts';
import { executeRequest } from './execute-request.ts';
import { toSafeInteger } from './from-wire.ts';
import { decode, responseHeader, unary } from './method.ts';

/**
 * Maximum keep-alive requests in flight per stream. Above this limit, the stream applies backpressure. Rejecting a
 * request instead would end the stream, and all leases renewed through that stream would expire.
 */
const MAX_KEEP_ALIVES_IN_FLIGHT = 1_000;

export function leaseMethods(store: Store, leases: LeaseOperations): [string, GrpcMethod][] {
  return [
    unary('/etcdserverpb.Lease/LeaseGrant', LeaseGrantRequest, LeaseGrantResponse, async ({ ID, TTL }, signal) => {
      const request = leases.buildGrantRequest(ID, toSafeInteger(TTL));
      const { header, lease } = await executeRequest(store, request, 'leaseGrant', signal);
      return { header: responseHeader(store, header.revision), ID: lease.id, TTL: BigInt(lease.ttlSeconds), error: '' };
    }),
    unary('/etcdserverpb.Lease/LeaseRevoke', LeaseRevokeRequest, LeaseRevokeResponse, async ({ ID: id }, signal) => {
      const { header } = await executeRequest(store, { type: 'leaseRevoke', id }, 'leaseRevoke', signal);
      return { header: responseHeader(store, header.revision) };
    }),
    unary(
      '/etcdserverpb.Lease/LeaseTimeToLive',
      LeaseTimeToLiveRequest,
      LeaseTimeToLiveResponse,
      (request, signal) => handleTimeToLive(store, leases, request, signal),
      'keys',
    ),
    unary(
      '/etcdserverpb.Lease/LeaseLeases',
      LeaseLeasesRequest,
      LeaseLeasesResponse,
      async (_, signal) => {
        const listing = await executeRequest(store, { type: 'leaseList' }, 'leaseList', signal);
        return {
          header: responseHeader(store, listing.header.revision),
          leases: listing.leases.map(({ id: ID }) => ({ ID })),
        };
      },
      'leases',
    ),
    [
      '/etcdserverpb.Lease/LeaseKeepAlive',
      { type: 'duplex', open: (client) => new KeepAliveStream(store, leases, client) },
    ],
  ];
}

/** As in etcd, an unknown lease is not an error. Its remaining time is -1. */
async function handleTimeToLive(
  store: Store,
  leases: LeaseOperations,
  { ID: id, keys: wantsKeys }: LeaseTimeToLiveRequest,
  signal: AbortSignal,
): Promise<LeaseTimeToLiveResponse> {
  try {
    const { header, lease, keys } = await executeRequest(
      store,
      { type: 'leaseGet', id, keys: wantsKeys },
      'leaseGet',
      signal,
    );
    const TTL = BigInt(await leases.remainingSeconds(id, { signal }));
    return {
      header: responseHeader(store, header.revision),
      ID: id,
      TTL,
      grantedTTL: BigInt(lease.ttlSeconds),
      keys: keys as Uint8Array[],
    };
  } catch (error) {
    if (!(error instanceof GrpcError) || error.code !== GrpcCode.notFound) throw error;
    return { header: responseHeader(store, store.status().revision), ID: id, TTL: -1n, grantedTTL: 0n, keys: [] };
  }
}

/** Renews leases, possibly responding out of order. All pending requests share one quorum round trip. */
class KeepAliveStream implements DuplexHandler {
  readonly #store: Store;
  readonly #leases: LeaseOperations;
  readonly #client: DuplexClient;
  readonly #closeController = new AbortController();
  #inFlightCount = 0;
  #isHalfClosed = false;

  constructor(store: Store, leases: LeaseOperations, client: DuplexClient) {
    this.#store = store;
    this.#leases = leases;
    this.#client = client;
  }

  onMessage(message: Uint8Array): void {
    const { ID } = decode(LeaseKeepAliveRequest, message);
    this.#inFlightCount++;
    if (this.#inFlightCount >= MAX_KEEP_ALIVES_IN_FLIGHT) this.#client.setReading?.(false);
    void this.#renew(ID);
  }

  /** Some clients send one request and half-close immediately, so end the stream only after all responses are sent. */
  onEnd(): void {
    this.#isHalfClosed = true;
    if (this.#inFlightCount === 0) this.#client.end();
  }

  onClose(): void {
    this.#closeController.abort();
  }

  async #renew(ID: bigint): Promise<void> {
    const { signal } = this.#closeController;
    try {
      const TTL = BigInt(await this.#leases.keepAlive(ID, { signal }));
      const header = responseHeader(this.#store, this.#store.status().revision);
      this.#client.send(LeaseKeepAliveResponse.encode({ header, ID, TTL }).finish());
    } catch (error) {
      if (!signal.aborted) this.#client.fail(toEtcdError(error, signal));
    } finally {
      this.#inFlightCount--;
      if (this.#inFlightCount === MAX_KEEP_ALIVES_IN_FLIGHT - 1) this.#client.setReading?.(true);
      if (this.#isHalfClosed && this.#inFlightCount === 0) this.#client.end();
    }
  }
}
