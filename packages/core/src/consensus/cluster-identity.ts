import { assert } from '../base/assert.ts';
import { encodeToBytes } from '../base/bytes.ts';
import { crc32c } from '../base/crc32c.ts';
import { type FieldSerializer, list, SerializableState, sortedSet, varint } from './codecs.ts';
import { findConfiguredMember, isUnclaimed } from './configuration.ts';
import type { Configuration } from './replica.ts';
import type { ReplicaContext } from './replica-context.ts';

/** Tells the receiver that it is not a member of the sender's cluster. */
export interface NotAMemberMessage {
  readonly type: 'stranger';
  /**
   * The receiver's data directory id. It lets the receiver ignore a late reply addressed to its previous data
   * directory.
   */
  readonly directory: number;
  /** The member ID under which the receiver can be added. */
  readonly number: number;
}

/** Exclusive upper bound of cluster ids. The bits above an id hold flags. */
const ID_RANGE = 2 ** 48;
/**
 * The upper 16 bits of a cluster id are a checksum of the initial member list. The lower 32 come from the first
 * leader's data directory id.
 */
const DIRECTORY_RANGE = 2 ** 32;
/** The id of every cluster that was bootstrapped by a release without cluster ids. */
const LEGACY_ID = ID_RANGE - 1;
/** Flags an id as tentative: no entry is known to be committed, so a competing bootstrap may still win. */
const TENTATIVE = ID_RANGE;
/** Placeholder for the cluster id of a member that has not read its log yet. */
export const UNKNOWN_CLUSTER_ID = TENTATIVE;
/** Flag for the id of an existing cluster that this member is waiting to join. */
const AWAITING_JOIN = 2 * ID_RANGE;
/**
 * The log maps member IDs to data directory ids. The cluster id is stored in that map, under the unused member ID 0.
 */
const CLUSTER_RECORD = 0;

/** Whether this member's log contains a configuration, and whether that entry is known to be committed. */
export type BootstrapState = 'none' | 'tentative' | 'committed';

export interface ClusterIdentityOptions {
  readonly directory: number;
  readonly configuration: () => Configuration;
  readonly bootstrapState: () => BootstrapState;
  /** Whether this member has no data. A member restored from a backup has data before it belongs to a cluster. */
  readonly isBlank: () => boolean;
  /** Whether this member and the peer are both initial members, according to the local configuration. */
  readonly isInitialPeer: (peer: number) => boolean;
  /** Called when this member must wait to be added to a cluster. */
  readonly onAwaitingJoin: () => void;
}

/**
 * Tracks this member's cluster id, and rejects messages from other clusters. Two clusters can have the same name, the
 * same member IDs, and even logs that agree in index and term. So the cluster id includes the random id of the
 * first leader's data directory.
 *
 * The first leader generates the id. The other members adopt it along with that leader's first entries. The id becomes
 * final once an entry is committed. Every frame carries it.
 *
 * A data directory can be bootstrapped only once, because bootstrapping needs a log without a configuration.
 *
 * Several members may start to bootstrap concurrently. Consensus picks one winner, but only among members that share
 * the same initial member list. So once a member has an entry, it ignores peers that bootstrap from a different list.
 */
export class ClusterIdentity extends SerializableState {
  readonly #context: ReplicaContext<NotAMemberMessage>;
  readonly #options: ClusterIdentityOptions;
  /** The cluster id. 0 if there is none yet. */
  #clusterId = 0;
  /** The cluster id in the log, with its flags. */
  #persistedId = 0;
  /** Peers from other clusters that this member has already warned about. */
  #warnedPeers = new Set<number>();

  constructor(context: ReplicaContext<NotAMemberMessage>, options: ClusterIdentityOptions) {
    super();
    this.#context = context;
    this.#options = options;
  }

  /** Must be called once the log and the members are known. */
  recover(directories: ReadonlyMap<number, number>): void {
    this.#persistedId = directories.get(CLUSTER_RECORD) ?? 0;
    // A bootstrap attempt is void if its first entry was lost.
    const isVoid = this.#persistedId >= TENTATIVE && !this.isAwaitingJoin && !this.#isBootstrapped();
    this.#clusterId = isVoid ? 0 : this.#persistedId % ID_RANGE;
    // A single-member cluster from an earlier release can still get an id, because no peer has its entries.
    if (this.#clusterId === 0 && this.#isBootstrapped() && this.#options.configuration().members.length === 1)
      this.generateId();
    if (this.isAwaitingJoin) this.#startWaiting(0, 0);
  }

  /**
   * Whether this member is waiting to be added. That happens if it tried to bootstrap a cluster that already exists.
   */
  get isAwaitingJoin(): boolean {
    return this.#persistedId >= AWAITING_JOIN && !this.#isBootstrapped();
  }

  #isBootstrapped(): boolean {
    return this.#options.bootstrapState() !== 'none';
  }

  /**
   * The cluster id that this member sends in its frames, or 0 if it has none. It is flagged TENTATIVE until it is
   * final.
   */
  get advertisedId(): number {
    if (!this.#isBootstrapped()) return 0;
    return this.#clusterId === 0 ? LEGACY_ID + TENTATIVE : this.#flaggedId();
  }

  #flaggedId(): number {
    return this.#isFinal() ? this.#clusterId : this.#clusterId + TENTATIVE;
  }

  #isFinal(): boolean {
    return (
      this.#clusterId !== 0 && (this.#persistedId === this.#clusterId || this.#options.bootstrapState() === 'committed')
    );
  }

  /** Generates the cluster id. The first leader must call this before it appends the initial configuration. */
  generateId(): void {
    if (this.#isFinal()) return;
    const checksum = memberListChecksum(this.#options.configuration().members.map(({ id }) => id));
    this.#clusterId =
      (checksum % (ID_RANGE / DIRECTORY_RANGE)) * DIRECTORY_RANGE + (this.#options.directory % DIRECTORY_RANGE);
  }

  /** Sets a new cluster id, when this member forces a new cluster after a permanent loss of quorum. */
  reset(cluster: number): void {
    assert(cluster > 0 && cluster < LEGACY_ID, 'the cluster id is in the valid range');
    this.#clusterId = cluster;
    this.#write(cluster);
  }

  /** Must be called after this member has committed an entry as leader. */
  onCommittedAsLeader(): void {
    if (this.#clusterId === 0) this.#clusterId = LEGACY_ID;
  }

  /**
   * Adopts the leader's cluster id. Must be called when this member's log starts with that leader's entries, or is
   * about to.
   */
  adoptLeaderId(senderCluster: number | undefined): void {
    if (senderCluster !== undefined && !this.#isFinal()) this.#clusterId = senderCluster % ID_RANGE;
  }

  /** Must be called when a leader sends its snapshot. */
  adoptSnapshotId(senderCluster: number | undefined): void {
    this.adoptLeaderId(senderCluster);
    // Keep the AWAITING_JOIN record: if the transfer never completes, the member must resume waiting after a restart.
    if (!this.isAwaitingJoin) this.persistId();
  }

  /**
   * Persists the cluster id. Must be called before each entry is written, so that a recovered entry always has its
   * cluster id.
   */
  persistId(): void {
    if (this.#clusterId !== 0 && this.#flaggedId() !== this.#persistedId) this.#write(this.#flaggedId());
  }

  #write(clusterId: number): void {
    this.#persistedId = clusterId;
    this.#context.persist({ type: 'directory', member: CLUSTER_RECORD, directory: clusterId });
  }

  /**
   * Whether to accept a message. `isFromLeader` marks leader-only messages, which could truncate this member's log.
   * `senderCluster` is undefined if the host carries no ids, as in the model checker. In that case, leader-only messages are
   * accepted only from configured members.
   */
  acceptsMessage(from: number, senderCluster: number | undefined, isFromLeader: boolean): boolean {
    if (senderCluster !== undefined && senderCluster % ID_RANGE === (this.#clusterId || LEGACY_ID)) return true;
    if (!this.#isBootstrapped()) return senderCluster === undefined || this.#clusterId === 0 || !isFromLeader;
    const isMember = findConfiguredMember(this.#options.configuration(), from) !== undefined;
    if (senderCluster === undefined) return isMember || !isFromLeader;
    if (!isMember) return false;
    if (senderCluster === 0) return !isFromLeader;
    if (this.#clusterId === 0) return true;
    // Members that bootstrap from the same list must accept each other's messages, so that one of them can win.
    const haveSameList = checksumBits(senderCluster) === checksumBits(this.#clusterId);
    return haveSameList && (!this.#isFinal() || (!isFromLeader && senderCluster >= TENTATIVE));
  }

  /** Replies to a process that belongs to another cluster or has not yet been added to this cluster. */
  reject(from: number, directory: number, senderCluster: number | undefined): void {
    // During bootstrap the membership is not final.
    if (!this.#isFinal() || senderCluster === undefined) return;
    if (areDifferentClusters(senderCluster, this.#clusterId)) this.#warnOnce(from);
    const configuration = this.#options.configuration();
    const member = findConfiguredMember(configuration, from);
    const memberId = member !== undefined && isUnclaimed(member) ? from : configuration.nextMember;
    this.#context.send(from, { type: 'stranger', directory, number: memberId });
  }

  onNotAMember(from: number, { directory, number }: NotAMemberMessage, senderCluster: number | undefined): void {
    if (directory !== this.#options.directory || senderCluster === undefined) return;
    const isBootstrapping = !this.#isBootstrapped() && this.#options.isInitialPeer(from);
    if (isBootstrapping && this.#options.isBlank()) {
      this.#clusterId = senderCluster % ID_RANGE;
      this.#write(this.#clusterId + AWAITING_JOIN);
      this.#startWaiting(from, number);
    } else if (isBootstrapping || areDifferentClusters(senderCluster, this.advertisedId)) this.#warnOnce(from);
  }

  #startWaiting(informedBy: number, memberId: number): void {
    this.#options.onAwaitingJoin();
    this.#context.emit({ type: 'waits', told: informedBy, number: memberId });
  }

  /** Warns about a member of another cluster, once. */
  #warnOnce(from: number): void {
    if (this.#warnedPeers.has(from)) return;
    this.#warnedPeers.add(from);
    this.#context.emit({ type: 'warning', code: 'OtherCluster', member: from, message: describeOtherCluster(from) });
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#clusterId = field(varint, this.#clusterId);
    this.#persistedId = field(varint, this.#persistedId);
    this.#warnedPeers = field(sortedSet, this.#warnedPeers);
  }
}

function memberListChecksum(members: readonly number[]): number {
  return crc32c(
    encodeToBytes((writer) =>
      list(varint).encode(
        writer,
        [...members].sort((a, b) => a - b),
      ),
    ),
  );
}

/**
 * Returns the id of a cluster with fixed membership. Clusters with the same member IDs get the same id, and are told
 * apart by their members' public keys.
 */
export function fixedClusterId(members: readonly number[]): number {
  return 1 + memberListChecksum(members);
}

function checksumBits(clusterId: number): number {
  return Math.floor((clusterId % ID_RANGE) / DIRECTORY_RANGE);
}

/** Whether an advertised id is final, and is not the one that all clusters of earlier releases share. */
export function isFinalRandomId(clusterId: number): boolean {
  return clusterId > 0 && clusterId < LEGACY_ID;
}

/** Returns an advertised id without its flag, or null if there is none, or if it is that of earlier releases. */
export function toRandomId(clusterId: number): number | null {
  return isFinalRandomId(clusterId % ID_RANGE) ? clusterId % ID_RANGE : null;
}

/** Whether both cluster ids are final and differ. */
export function areDifferentClusters(one: number, other: number): boolean {
  const areFinal = [one, other].every((clusterId) => clusterId !== 0 && clusterId < TENTATIVE);
  return areFinal && one !== other;
}

/** Returns the warning about a peer that belongs to a different cluster. */
export function describeOtherCluster(from: number): string {
  const problem = `There are two clusters with this name: member ${from} belongs to the other one. They ignore each other, and both keep their data.`;
  const advice =
    'Decide which one to keep. Copy what you need from the other one, then start its members on empty data directories and add them with ' +
    '"polder member add". Or move one of the clusters to another name, with "polder snapshot save" and "polder snapshot restore".';
  return `${problem} ${advice}`;
}
