/**
 * Keeps the members of a new cluster from losing a restored backup. Consensus assumes that a quorum has every committed
 * entry, but a restore commits the first entry on one member at a time. So a new member compares backup ids before it
 * exchanges any frame:
 * - If some members are empty, all wait until so many are restored that the empty ones cannot form a quorum. The empty
 *   members then fetch the data like any member that lags.
 * - Members that were restored from different backups never talk to each other.
 * - A restored member stops if its data cannot become the cluster's.
 */
import { type DriverStatus, PolderError, protocolOf, UNKNOWN_CLUSTER_ID } from '@polder/core/internal';
import { PBFT_RULES } from '@polder/core/pbft/internal';
import { NO_BACKUP, UNKNOWN_BACKUP } from '../../storage/restore/backup-id.ts';
import { FIRST_INDEX } from '../../storage/restore/first-log.ts';
import type { HostOptions } from '../options.ts';
import type { Greeting } from './greeting.ts';

type PeerData = Pick<Greeting, 'backupId' | 'clusterId'>;

interface GuardedHost {
  readonly options: Pick<HostOptions, 'members' | 'self' | 'consensus' | 'join' | 'logger'>;
  readonly admission: { greetingOf(peer: number): PeerData | null };
  status(): DriverStatus;
  onStopped(error: Error): void;
}

type Verdict = 'proceed' | 'wait' | 'stop';

const REMEDY = 'Stop all members, and restore each into a new directory, from the same file and with the same options.';
export const PARTLY_RESTORED_MESSAGE = `Only some members were restored from a backup, and too few of them are running to start the cluster. ${REMEDY}`;

export class RestoreGuard {
  readonly backupId: number;
  readonly #host: GuardedHost;
  #verdict: Verdict = 'proceed';

  constructor(host: GuardedHost, backupId: number) {
    this.#host = host;
    this.backupId = backupId;
  }

  /** Whether this member stays silent because too few members were restored. */
  get isWaiting(): boolean {
    return this.#verdict === 'wait';
  }

  /** Returns an error if the directory names a backup whose data it lacks. Call it once the log is loaded. */
  findInterruptedRestore(): PolderError | null {
    const { lastIndex, isRepairing } = this.#host.status();
    if (this.backupId <= UNKNOWN_BACKUP || lastIndex > 0 || isRepairing) return null;
    const message = 'The restore of this member was interrupted. Restore it again, into a new directory.';
    return new PolderError('DataDiffers', message);
  }

  /** Whether frames may be exchanged with a peer. */
  admits(peer: PeerData): boolean {
    if (this.#verdict === 'stop') return false;
    const verdict = this.#decide();
    if (verdict === 'wait' && !this.isWaiting) {
      this.#host.options.logger.warn({ code: 'DataDiffers' }, PARTLY_RESTORED_MESSAGE);
      // An embedded member logs nothing by default, and its callers may see only timeouts.
      process.emitWarning(PARTLY_RESTORED_MESSAGE, { code: 'DataDiffers' });
    }
    // The driver may be in the middle of sending a frame.
    if (verdict === 'stop') queueMicrotask(() => this.#host.onStopped(dataDiffersError()));
    this.#verdict = verdict;
    return verdict === 'proceed' && !this.#hasOtherBackup(peer);
  }

  #decide(): Verdict {
    const { phase, cluster = 0, lastIndex, snapshotIndex = lastIndex, isRepairing } = this.#host.status();
    // A restored state machine begins at a high index. Older directories, which may lack a cluster id, do not.
    const firstIndex = this.backupId > UNKNOWN_BACKUP ? Math.max(FIRST_INDEX, snapshotIndex) : FIRST_INDEX;
    if (cluster !== 0 || lastIndex > firstIndex || phase === 'opening' || isRepairing) return 'proceed';
    const { members, self, join } = this.#host.options;
    const peers = members.flatMap(({ id }) => (id === self.id ? null : this.#host.admission.greetingOf(id)) ?? []);
    if (this.backupId !== NO_BACKUP) return this.#decideAsRestored(peers);
    if (join === true || peers.some(isBootstrapped)) return 'proceed';
    const restoredCount = peers.filter(({ backupId }) => backupId !== NO_BACKUP).length;
    return restoredCount === 0 || restoredCount >= this.#minRestoredCount ? 'proceed' : 'wait';
  }

  #decideAsRestored(peers: readonly PeerData[]): Verdict {
    // A peer that an earlier release restored has no backup id once it has replaced its first snapshot.
    if (this.backupId === UNKNOWN_BACKUP && peers.some(isBootstrapped)) return 'proceed';
    const empty = peers.filter(({ backupId }) => backupId === NO_BACKUP);
    const differing = peers.filter((peer) => this.#hasOtherBackup(peer));
    const matching = peers.filter((peer) => !empty.includes(peer) && !differing.includes(peer));
    if (matching.some(isBootstrapped)) return 'proceed';
    const half = this.#host.options.members.length / 2;
    if (differing.length >= half || differing.length + empty.filter(isBootstrapped).length > half) return 'stop';
    return empty.length === 0 || 1 + matching.length >= this.#minRestoredCount ? 'proceed' : 'wait';
  }

  /** A restored member never votes for an empty one, so half suffice. Under PBFT, a quorum must sign the state. */
  get #minRestoredCount(): number {
    const { consensus, members } = this.#host.options;
    if (!protocolOf(consensus).signs) return Math.ceil(members.length / 2);
    return PBFT_RULES.quorum(members.length, PBFT_RULES.faults(members.length));
  }

  #hasOtherBackup({ backupId }: PeerData): boolean {
    return backupId > UNKNOWN_BACKUP && this.backupId > UNKNOWN_BACKUP && backupId !== this.backupId;
  }
}

function isBootstrapped({ clusterId }: PeerData): boolean {
  return clusterId !== 0 && clusterId !== UNKNOWN_CLUSTER_ID;
}

function dataDiffersError(): PolderError {
  const problem = 'This member was restored from a backup, but the others began with different data or with none';
  const alternative = 'Or, to keep their data, replace this member with an empty one.';
  return new PolderError('DataDiffers', `${problem}. ${REMEDY} ${alternative}`);
}
