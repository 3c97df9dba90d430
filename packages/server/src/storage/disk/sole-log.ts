/**
 * Protects the end of a log that no peer can repair. Recovery takes damage at the end for an interrupted write, and
 * cannot miss a last segment. A member of a cluster then catches up, but a single member would lose acknowledged writes.
 */
import type { Configuration, LogEnd } from '@polder/core/internal';
import type { MemoryDisk } from '../memory-disk.ts';
import { FileDisk } from './file-disk.ts';

/** The member that owns the log. */
interface LogOwner {
  readonly options: { readonly self: { readonly id: number }; readonly trustLog?: boolean };
  status(): { readonly configuration: Configuration };
}

export class SoleLogGuard {
  readonly #owner: LogOwner;
  readonly #disk: FileDisk | null;
  readonly #log: LogEnd;

  /** Create it before the log opens. */
  constructor(owner: LogOwner, disk: FileDisk | MemoryDisk, log: LogEnd) {
    this.#owner = owner;
    this.#disk = disk instanceof FileDisk ? disk : null;
    this.#log = log;
    const recorded = this.#disk?.identity.logEnd;
    if (recorded === undefined) return;
    if (owner.options.trustLog === true) this.#disk?.updateIdentity({ logEnd: undefined });
    else log.requireEnd(recorded);
  }

  /** Records each new segment. The first one is left to `onClose`, so that the first writes do not wait for the disk. */
  onTick(): void {
    if ((this.#log.end?.segment ?? 0) > (this.#disk?.identity.logEnd?.segment ?? 1)) this.#record();
  }

  /** Call this after the last tick, and before the disk is closed. */
  onClose(): void {
    this.#record();
  }

  #record(): void {
    const logEnd = this.#log.end;
    if (logEnd !== null && this.#isOnlyVoter) this.#disk?.updateIdentity({ logEnd });
  }

  get #isOnlyVoter(): boolean {
    const voters = this.#owner.status().configuration.members.filter(({ votes }) => votes);
    return voters.length === 1 && voters[0]?.id === this.#owner.options.self.id;
  }
}
