/**
 * Forces a new single-member cluster after the permanent loss of a majority. The value of the `recover` option is the
 * recovery's name. The data directory records that name, and later starts with the same name skip the recovery. So it
 * is harmless to leave the option in a start script.
 *
 * The survivor may lack acknowledged commands, and would hand out their indexes and session ids again. So it only reads and
 * backs up. A restore of that backup skips the indexes, and ends the sessions.
 */
import { randomInt } from 'node:crypto';
import { type DriverStatus, PolderError, toRandomId } from '@polder/core/internal';
import { OperationError } from '../base/errors.ts';
import { FileDisk } from '../storage/disk/file-disk.ts';
import type { MemoryDisk } from '../storage/memory-disk.ts';
import type { HostOptions } from './options.ts';

/** Exclusive upper bound of cluster ids. */
const MAX_CLUSTER_ID = 2 ** 48 - 2;

export class Recovery {
  readonly #disk: FileDisk | null;
  /** Name of the pending recovery, or null if none was requested or it is already done. */
  readonly #name: string | null;
  readonly #clusterId: number;

  /** Throws `InvalidOptions`. */
  constructor(
    { recover = false, consensus = 'raft' }: Pick<HostOptions, 'recover' | 'consensus'>,
    disk: FileDisk | MemoryDisk,
  ) {
    if (recover !== false && consensus !== 'raft') {
      const message =
        'recover needs consensus "raft". With another protocol, restore a backup instead. The member was not started.';
      throw new PolderError('InvalidOptions', message);
    }
    this.#disk = disk instanceof FileDisk ? disk : null;
    const name = recover === false ? undefined : String(recover);
    this.#name = name === undefined || name === this.#disk?.identity.recovered ? null : name;
    this.#clusterId = this.#name === null ? 0 : (this.#disk?.identity.readOnlyCluster ?? randomInt(1, MAX_CLUSTER_ID));
  }

  /**
   * Must resolve before the recovery begins, so that no crash leaves a recovered member that writes. It records the new
   * cluster id rather than a flag, because a start may fail before it has recovered anything, or find nothing to recover.
   */
  async recordClusterId(): Promise<void> {
    if (this.#name === null) return;
    if ((await this.#disk?.updateIdentityDurably({ readOnlyCluster: this.#clusterId })) === false)
      throw new PolderError('DiskError', 'The recovery could not be recorded, so it has not begun. Check the disk.');
  }

  /** Returns the error for a command or a change of the membership, if this member may make none. */
  findRefusal(member: { status(): DriverStatus }): OperationError | null {
    const readOnlyCluster = this.#disk?.identity.readOnlyCluster;
    if (readOnlyCluster === undefined || toRandomId(member.status().cluster ?? 0) !== readOnlyCluster) return null;
    const problem = 'This member was recovered, and could repeat indexes of the lost majority, so nothing was changed';
    const remedy = 'Call backup, and start a new cluster from that file with restoreReplicated or restoreSqlite';
    return new OperationError('Recovered', 'notApplied', `${problem}. ${remedy}.`);
  }

  /** The replica options for a pending recovery. `goesOnAs` is the new cluster id. */
  get replicaOptions(): { readonly goesOnAs?: number } {
    return this.#name === null ? {} : { goesOnAs: this.#clusterId };
  }

  /** Records the recovery as done if the member has become leader. Otherwise the next start resumes it. */
  recordIfComplete({ role }: Pick<DriverStatus, 'role'>): void {
    if (this.#name !== null && role === 'leader') this.#disk?.updateIdentity({ recovered: this.#name });
  }
}
