/**
 * A member repairs its damaged state by replacing it with a snapshot from the leader. This module decides whether that
 * is possible, and which snapshots are usable. The safety argument is in raft/SPEC.md, "Repairing a store".
 */
import { STATE_DAMAGE } from '../base/damage-codes.ts';
import { PolderError } from '../base/error.ts';
import { bool, type FieldSerializer, SerializableState, string, varint } from '../consensus/codecs.ts';
import { decodeConfiguration, isConfiguration } from '../consensus/configuration.ts';
import type { RecoveredState } from '../consensus/replica.ts';
import { REPLACE_MEMBER_ADVICE } from '../log/index.ts';

/**
 * A repair fails after this many election timeouts without a snapshot chunk. The limit is high because the leader
 * first writes the whole snapshot to a file.
 */
const MAX_ELECTION_TIMEOUTS_WITHOUT_CHUNK = 300;
/**
 * If a member might be the only one in its cluster, its repair fails after this many election timeouts without a
 * leader.
 */
const MAX_ELECTION_TIMEOUTS_WITHOUT_LEADER = 10;

/** The repair rules. Tests replace one rule at a time to inject bugs. */
export interface RepairRules {
  /** Whether a repair is possible in a cluster of this size. `members` is 0 if the size is unknown. */
  readonly canRepair: (members: number) => boolean;
  /** Returns the lowest index of a snapshot that may replace the state. The log begins after `logStart`. */
  readonly minIndex: (logStart: number, appliedIndex: number) => number;
}

export const REPAIR_RULES: RepairRules = {
  canRepair: (members) => members !== 1,
  minIndex: (logStart, appliedIndex) => Math.max(1, logStart, appliedIndex),
};

export function isCorruptionError(error: unknown, isStarting: boolean): error is PolderError {
  if (!(error instanceof PolderError)) return false;
  return isStarting ? STATE_DAMAGE.includes(error.code) : error.code === 'CorruptStore';
}

/** Returns the number of members in the log's newest configuration, or null if the log has no configuration. */
export function countMembers({ entries, accepted = [] }: RecoveredState): number | null {
  const newest = [...entries, ...accepted.map(({ entry }) => entry)].findLast(isConfiguration);
  return newest === undefined ? null : decodeConfiguration(newest.command).members.length;
}

/** Returns the error that stops a member whose state cannot be repaired. */
export function unrepairableError(damage: PolderError): PolderError {
  if (damage.code !== 'CorruptStore') return damage;
  const message = `${damage.message} No other member can provide the data, so this member stops. ${REPLACE_MEMBER_ADVICE}`;
  return new PolderError('CorruptStore', message, { cause: damage });
}

/** The repair in progress. */
export class StoreRepair extends SerializableState {
  readonly #noChunkTimeoutUs: number;
  readonly #noLeaderTimeoutUs: number;
  /** The lowest index of a usable snapshot; 0 if no repair is in progress. */
  minIndex = 0;
  /** Whether the damaged state has been quarantined, so that the snapshot can reuse its file name. */
  isQuarantined = false;
  #reason = '';
  #lastProgressUs = 0;
  /** True until there is evidence that this member has peers. */
  #mayBeOnlyMember = false;

  constructor(electionTimeoutUs: number) {
    super();
    this.#noChunkTimeoutUs = MAX_ELECTION_TIMEOUTS_WITHOUT_CHUNK * electionTimeoutUs;
    this.#noLeaderTimeoutUs = MAX_ELECTION_TIMEOUTS_WITHOUT_LEADER * electionTimeoutUs;
  }

  get isActive(): boolean {
    return this.minIndex > 0;
  }

  begin(nowUs: number, minIndex: number, reason: string, mayBeOnlyMember: boolean): void {
    this.#mayBeOnlyMember = mayBeOnlyMember;
    this.minIndex = minIndex;
    this.isQuarantined = false;
    this.#reason = reason;
    this.#lastProgressUs = nowUs;
  }

  onProgress(nowUs: number): void {
    this.#lastProgressUs = nowUs;
  }

  /** Throws `CorruptStore` if no snapshot has arrived in time. */
  checkDeadline(nowUs: number, hasLeader: boolean): void {
    if (hasLeader) this.#mayBeOnlyMember = false;
    if (this.#mayBeOnlyMember && nowUs - this.#lastProgressUs >= this.#noLeaderTimeoutUs) {
      const description = `This member's data is damaged (${this.#reason}). Its member list names no other member, and no leader has contacted it.`;
      throw unrepairableError(new PolderError('CorruptStore', description));
    }
    if (nowUs - this.#lastProgressUs < this.#noChunkTimeoutUs) return;
    const message =
      `This member's data is damaged (${this.#reason}), and no leader has sent a snapshot for ${this.#noChunkTimeoutUs / 1e6} s. Its log is ` +
      'intact: restart the member once its peers have a leader on this release, and it will repair itself. If the peers are lost ' +
      'for good, create a new cluster from a backup with "polder snapshot restore".';
    throw new PolderError('CorruptStore', message);
  }

  end(): void {
    this.minIndex = 0;
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.minIndex = field(varint, this.minIndex);
    this.isQuarantined = field(bool, this.isQuarantined);
    this.#reason = field(string, this.#reason);
    this.#lastProgressUs = field(varint, this.#lastProgressUs);
    this.#mayBeOnlyMember = field(bool, this.#mayBeOnlyMember);
  }
}
