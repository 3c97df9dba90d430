/**
 * Protects the end of a log that no peer can repair. Recovery takes damage at the end for an interrupted write, and
 * cannot miss a last segment. A member of a cluster then catches up, but a single member would lose acknowledged writes.
 */
import type { Configuration } from '@polder/core';
import type { LogEnd } from '@polder/core/internal';
import type { MemoryDisk } from '../memory-disk.ts';
import { FileDisk } from './file-disk.ts';

/** The member that owns the log. */
interface LogOwner {
  readonly options: { readonly self: { readonly id: number } };
  status(): { readonly configuration: Configuration };
}

export class SoleLogGuard {
  readonly #owner: LogOwner;
  readonly #disk: FileDisk | null;
  readonly #log: LogEnd;

  constructor(owner: LogOwner, disk: FileDisk | MemoryDisk, log: LogEnd) {
    this.#owner = owner;
    this.#disk = disk instanceof FileDisk ? disk : null;
    this.#log = log;
  }

  /** Records a new last segment in the directory's identity. */
  onTick(): void {
    const { lastSegment } = this.#log;
    if (this.#disk !== null && lastSegment > (this.#disk.identity.lastSegment ?? 0) && this.#isOnlyVoter)
      this.#disk.updateIdentity({ lastSegment });
  }

  /** Call this after the last tick, and before the disk is closed. */
  onClose(): void {
    if (this.#disk !== null && this.#isOnlyVoter) this.#log.seal();
  }

  get #isOnlyVoter(): boolean {
    const voters = this.#owner.status().configuration.members.filter(({ votes }) => votes);
    return voters.length === 1 && voters[0]?.id === this.#owner.options.self.id;
  }
}
