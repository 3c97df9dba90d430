import { keepLease, type Moment } from '@polder/client/internal/lease';
import { PolderError } from '@polder/core/internal';
import type { Lease, LeaseId } from '@polder/core/kv/internal';
import type { LeaseKeeper } from './lease-keeper.ts';

/** Maximum time that `close` waits for the revocation. The member's own request timeout is shorter. */
const CLOSE_TIMEOUT_MS = 60_000;

/**
 * A lease that is renewed until its holder closes it or crashes. Attached keys are deleted when the lease ends. Created
 * by `member.grantLease`.
 */
export class HeldLease implements AsyncDisposable {
  readonly id: LeaseId;
  readonly ttlSeconds: number;
  readonly #renewal: ReturnType<typeof keepLease>;

  /** `requestedAt` is a time just before the lease was requested. `revoke` revokes the lease on behalf of its owner. */
  constructor({ id, ttlSeconds }: Lease, requestedAt: Moment, keeper: LeaseKeeper, revoke: () => Promise<unknown>) {
    this.id = id;
    this.ttlSeconds = ttlSeconds;
    this.#renewal = keepLease({
      id,
      ttlMs: ttlSeconds * 1_000,
      requestedAt,
      renew: async (signal) => (await keeper.keepAlive(id, { signal })) * 1_000,
      revoke: async () => void (await revoke()),
      closeTimeoutMs: CLOSE_TIMEOUT_MS,
      signal: keeper.closeSignal,
      lossError: (reason) => {
        const hexId = BigInt.asUintN(64, id).toString(16);
        const advice = 'Grant another lease, and write its keys again.';
        return new PolderError('LeaseLost', `Lease ${hexId} is lost: ${reason}. ${advice}`);
      },
    });
  }

  /**
   * Aborted when the lease may have ended without being closed: it was revoked, or no leader responded within its TTL.
   * Work that needs the lease must then stop: `work({ signal: lease.lost })`. Reading `aborted` checks the clock, so
   * the value is correct even right after the process was paused.
   */
  get lost(): AbortSignal {
    return this.#renewal.lost;
  }

  /** Revokes the lease, which deletes its keys. If no leader can be reached, the lease expires by itself. */
  async close(): Promise<void> {
    try {
      await this.#renewal.close();
    } catch (error) {
      if (!(error instanceof PolderError)) throw error;
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
