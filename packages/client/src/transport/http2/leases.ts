import {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseRevokeRequest,
} from '../../generated/etcdserverpb/rpc.ts';
import { runAfterPendingIo } from '../../grpc/client.ts';
import type { Grant } from '../../store/lease.ts';
import type { Clock } from '../../support/clock.ts';
import { ClientError } from '../../support/error.ts';
import { asUrgent } from '../../support/urgent.ts';
import type { RequestSender } from '../remote/calls.ts';
import { classifyOrRethrow } from '../remote/failure.ts';
import type { Failover } from './failover.ts';
import type { MemberConnection } from './member-connection.ts';

/**
 * The timeout of one keep-alive. It can be long, because an unanswered keep-alive is retried well before it times out.
 */
const KEEP_ALIVE_TIMEOUT_MS = 60_000;

interface LeaseContext {
  /** Returns the sender for a grant or a revocation. */
  readonly pickSender: () => RequestSender;
  readonly failover: Failover;
  readonly clock: Clock;
}

export async function grantLease({ pickSender, failover, clock }: LeaseContext, ttlSeconds: number): Promise<Grant> {
  const request = LeaseGrantRequest.encode({ TTL: BigInt(ttlSeconds), ID: 0n }).finish();
  // Send the grant as a 'read', so that it is retried. That is safe, because an orphaned lease simply expires.
  const response = LeaseGrantResponse.decode(
    await pickSender().call('read', '/etcdserverpb.Lease/LeaseGrant', request, {}),
  );
  const { ID: id } = response;
  const keepAlive = new KeepAliveCalls(id, failover, clock);
  return {
    id,
    ttlMs: Number(response.TTL) * 1_000,
    renew: (signal) => keepAlive.send(signal),
    revoke: async (signal) => {
      const revokeRequest = LeaseRevokeRequest.encode({ ID: id }).finish();
      try {
        // Revoking is idempotent, so it can be sent as a 'read', which is retried.
        await pickSender().call('read', '/etcdserverpb.Lease/LeaseRevoke', revokeRequest, asUrgent({ signal }));
      } catch (error) {
        if (!(error instanceof ClientError) || error.code !== 'LeaseLost') throw error;
      }
    },
  };
}

interface UnansweredKeepAlive {
  readonly connection: MemberConnection;
  readonly sentAtMs: number;
  hasFailed: boolean;
}

/** Sends a lease's keep-alives, each on its own stream. */
class KeepAliveCalls {
  readonly #request: Uint8Array;
  readonly #failover: Failover;
  readonly #clock: Clock;
  /** The oldest unanswered keep-alive on the connection that was used last. */
  #unanswered: UnansweredKeepAlive | null = null;

  constructor(id: bigint, failover: Failover, clock: Clock) {
    this.#request = LeaseKeepAliveRequest.encode({ ID: id }).finish();
    this.#failover = failover;
    this.#clock = clock;
  }

  /** Resolves with the TTL in milliseconds, or 0 if there is no such lease. */
  async send(signal: AbortSignal): Promise<number> {
    const previous = this.#unanswered;
    if (previous !== null && (await this.#isLost(previous)))
      this.#failover.failOver(previous.connection, 'the member did not respond to a keep-alive');
    const connection = await this.#failover.getConnection(signal);
    if (this.#unanswered?.connection !== connection)
      this.#unanswered = { connection, sentAtMs: this.#clock.monotonicMs(), hasFailed: false };
    const unanswered = this.#unanswered;
    try {
      const limits = { timeoutMs: KEEP_ALIVE_TIMEOUT_MS, signal };
      const response = await connection.call('/etcdserverpb.Lease/LeaseKeepAlive', this.#request, limits, false);
      this.#unanswered = null;
      return Number(LeaseKeepAliveResponse.decode(response).TTL) * 1_000;
    } catch (error) {
      unanswered.hasFailed = true;
      // After an authentication error, the next keep-alive should log in to the same member again instead of failing
      // over.
      if (classifyOrRethrow(error).remedy === 'newLogin') this.#unanswered = null;
      throw error;
    }
  }

  /** A slow link or a blocked event loop is no reason to fail over, nor is a wait that is shorter than connecting anew. */
  async #isLost(keepAlive: UnansweredKeepAlive): Promise<boolean> {
    if (keepAlive.hasFailed) return true;
    const { responseTimeoutMs, openingMs } = keepAlive.connection;
    if (this.#clock.monotonicMs() - keepAlive.sentAtMs <= Math.max(responseTimeoutMs, openingMs)) return false;
    await new Promise<void>((resolve) => runAfterPendingIo(resolve));
    return this.#unanswered === keepAlive;
  }
}
