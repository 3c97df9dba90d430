import type { BasicStore, Lease } from '../store/types.ts';
import { checkedSignal } from '../support/checked-signal.ts';
import { ClientError } from '../support/error.ts';

/** A lease for keys on any cluster. Each cluster grants its own lease when the first key is attached there. */
export class PartitionedLease implements Lease {
  /** A client-side id. Entries carry the id of their own cluster's lease. */
  readonly id: bigint;
  /** Aborted as soon as one cluster's lease is lost, because some of the keys are then deleted. */
  readonly lost: AbortSignal;
  readonly #lostController = new AbortController();
  readonly #options: Parameters<BasicStore['lease']>[0];
  readonly #grantsByStore = new Map<BasicStore, Promise<Lease>>();
  readonly #grantedLeases: Lease[] = [];
  readonly #onClose: () => void;
  #isClosed = false;

  /** `onClose` is called when the lease is no longer needed. */
  constructor(options: Parameters<BasicStore['lease']>[0], onClose: () => void) {
    this.#options = options;
    this.#onClose = onClose;
    this.id = crypto.getRandomValues(new BigUint64Array(1))[0] as bigint;
    this.lost = checkedSignal(this.#lostController, () => this.#checkForLoss());
  }

  async leaseFor(store: BasicStore): Promise<Lease> {
    this.lost.throwIfAborted();
    if (this.#isClosed)
      throw new ClientError('LeaseLost', 'notApplied', 'The lease was closed, so no more keys can be attached to it.');
    const existing = this.#grantsByStore.get(store);
    if (existing !== undefined) return existing;
    const pendingGrant = store.lease(this.#options);
    this.#grantsByStore.set(store, pendingGrant);
    try {
      const lease = await pendingGrant;
      this.#grantedLeases.push(lease);
      lease.lost.addEventListener('abort', () => this.#checkForLoss(), { once: true });
    } catch (error) {
      this.#grantsByStore.delete(store);
      throw error;
    }
    return pendingGrant;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const revoke = async (pendingGrant: Promise<Lease>): Promise<void> => {
      // A failed grant is reported by the write that needed it, and must not keep the other leases alive.
      const lease = await pendingGrant.catch(() => null);
      await lease?.close();
    };
    await Promise.all([...this.#grantsByStore.values()].map(revoke));
    this.#onClose();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close().catch(() => undefined);
  }

  #checkForLoss(): void {
    const lease = this.#grantedLeases.find(({ lost }) => lost.aborted);
    if (lease !== undefined) this.#lostController.abort(lease.lost.reason);
  }
}
