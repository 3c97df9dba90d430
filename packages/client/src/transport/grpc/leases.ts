import {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseRevokeRequest,
} from '../../generated/etcdserverpb/rpc.ts';
import type { Grant } from '../../lease.ts';
import { ClientError } from '../../support/error.ts';
import type { RequestSender } from '../remote/calls.ts';
import { classifyOrRethrow } from '../remote/failure.ts';
import type { Failover } from './failover.ts';
import type { MemberConnection } from './member-connection.ts';

/**
 * The timeout of one keep-alive. It can be long, because an unanswered keep-alive is retried well before it times out.
 */
const KEEP_ALIVE_TIMEOUT_MS = 60_000;

interface LeaseContext {
  /** Sends requests over the connection for watches and leases. */
  readonly sender: RequestSender;
  readonly failover: Failover;
}

export async function grantLease({ sender, failover }: LeaseContext, ttlSeconds: number): Promise<Grant> {
  const request = LeaseGrantRequest.encode({ TTL: BigInt(ttlSeconds), ID: 0n }).finish();
  // Send the grant as a 'read', so that it is retried. That is safe, because an orphaned lease simply expires.
  const response = LeaseGrantResponse.decode(await sender.call('read', '/etcdserverpb.Lease/LeaseGrant', request, {}));
  const { ID: id } = response;
  const keepAlive = new KeepAliveCalls(id, failover);
  return {
    id,
    ttlMs: Number(response.TTL) * 1_000,
    renew: (signal) => keepAlive.send(signal),
    revoke: async (signal) => {
      const revokeRequest = LeaseRevokeRequest.encode({ ID: id }).finish();
      try {
        // Revoking is idempotent, so it can be sent as a 'read', which is retried.
        await sender.call('read', '/etcdserverpb.Lease/LeaseRevoke', revokeRequest, { signal });
      } catch (error) {
        if (!(error instanceof ClientError) || error.code !== 'LeaseLost') throw error;
      }
    },
  };
}

/** Sends a lease's keep-alives, each on its own stream. */
class KeepAliveCalls {
  readonly #request: Uint8Array;
  readonly #failover: Failover;
  /** The connection on which the last keep-alive is still unanswered, or null. */
  #awaitedConnection: MemberConnection | null = null;

  constructor(id: bigint, failover: Failover) {
    this.#request = LeaseKeepAliveRequest.encode({ ID: id }).finish();
    this.#failover = failover;
  }

  /** Resolves with the TTL in milliseconds, or 0 if there is no such lease. */
  async send(signal: AbortSignal): Promise<number> {
    if (this.#awaitedConnection !== null)
      this.#failover.failOver(this.#awaitedConnection, 'the member did not respond to a keep-alive');
    const connection = await this.#failover.getConnection(signal);
    this.#awaitedConnection = connection;
    try {
      const limits = { timeoutMs: KEEP_ALIVE_TIMEOUT_MS, signal };
      const response = await connection.call('/etcdserverpb.Lease/LeaseKeepAlive', this.#request, limits, false);
      this.#awaitedConnection = null;
      return Number(LeaseKeepAliveResponse.decode(response).TTL) * 1_000;
    } catch (error) {
      // After an authentication error, the next keep-alive should log in to the same member again instead of failing
      // over.
      if (classifyOrRethrow(error).remedy === 'newLogin') this.#awaitedConnection = null;
      throw error;
    }
  }
}
