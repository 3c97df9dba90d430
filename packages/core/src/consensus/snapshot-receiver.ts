import { bool, type FieldSerializer, SerializableState, varint } from './codecs.ts';
import type { ReplicaEvent, Role } from './replica.ts';
import type { ReplicaContext } from './replica-context.ts';
import type { SharedMessage } from './shared-message.ts';

type SnapshotStoredEvent = Extract<ReplicaEvent<never>, { type: 'snapshotStored' }>;

interface SnapshotChunk {
  readonly index: number;
  readonly snapshotTerm: number;
  readonly offset: number;
  readonly data: Uint8Array;
  readonly done: boolean;
}

export interface SnapshotReply {
  readonly index: number;
  readonly nextOffset: number;
  readonly installed: boolean;
}

export interface SnapshotReceiverOptions<Message> {
  readonly context: ReplicaContext<Message | SharedMessage>;
  readonly election: { readonly role: Role; readonly leader: number };
  /** Whether a snapshot at `index` is ahead of this member's commit index. */
  readonly mayInstall: (index: number) => boolean;
  /** Builds the protocol's reply message, adding this member's term or ballot. */
  readonly buildReply: (reply: SnapshotReply) => Message;
}

/**
 * Receives the leader's snapshot (Raft §7, Figure 13):
 *
 *   chunk ──► stored ──► … ──► all chunks stored ──► snapshot replaces the current state
 *
 * Each step reports the progress to the leader. There are two cases:
 *
 * - Installing: the snapshot is ahead of the commit index. Meanwhile, this member must not append, commit or campaign.
 * - Restoring: this member has lost its state, and the snapshot is at or below the commit index. The log is unaffected,
 *   so those restrictions do not apply.
 */
export class SnapshotReceiver<Message> extends SerializableState {
  readonly #options: SnapshotReceiverOptions<Message>;
  /** Index of the snapshot that is being installed, or 0. */
  #installingIndex = 0;
  /** If this member's state is lost, the minimum index of a replacement snapshot. 0 if the state is intact. */
  #minRestoreIndex = 0;
  /** Whether lost state is being restored from a snapshot at or below the commit index. */
  #isRestoring = false;
  /** When to send or retransmit the snapshot request. */
  #nextRequestUs = 0;

  constructor(options: SnapshotReceiverOptions<Message>) {
    super();
    this.#options = options;
  }

  get isInstalling(): boolean {
    return this.#installingIndex !== 0;
  }

  requireSnapshot(minIndex: number): void {
    this.#minRestoreIndex = minIndex;
    this.#nextRequestUs = 0;
  }

  /**
   * Requests a snapshot if this member needs one. Called at the end of each batch of events; no timer is needed,
   * because each heartbeat from the leader triggers a batch.
   */
  requestIfDue(): void {
    if (this.#minRestoreIndex === 0 || this.#isRestoring || this.isInstalling) return;
    const { context, election } = this.#options;
    if (election.role !== 'follower' || election.leader === 0 || context.nowUs < this.#nextRequestUs) return;
    this.#nextRequestUs = context.nowUs + context.timing.electionTimeoutUs;
    context.send(election.leader, { type: 'needSnapshot', minIndex: this.#minRestoreIndex });
  }

  #canRestoreLostState(index: number): boolean {
    return this.#minRestoreIndex > 0 && index >= this.#minRestoreIndex && index <= this.#options.context.commitIndex;
  }

  onChunk({ index, snapshotTerm: term, offset, data, done }: SnapshotChunk): void {
    if (this.isInstalling || this.#isRestoring) return;
    if (!this.#options.mayInstall(index) && !this.#canRestoreLostState(index)) return this.#reply(index, 0, true);
    this.#options.context.emit({ type: 'storeSnapshot', index, term, offset, data, done });
  }

  onStored({ index, term, nextOffset, whole: isComplete }: SnapshotStoredEvent): void {
    const { context, election, mayInstall } = this.#options;
    const isAhead = mayInstall(index);
    // A member that is campaigning, or has been elected in the meantime, keeps its own log.
    this.#installingIndex = isComplete && isAhead && election.role === 'follower' ? index : 0;
    const canRestore = this.#canRestoreLostState(index);
    this.#isRestoring = isComplete && canRestore;
    if (this.isInstalling || this.#isRestoring) context.emit({ type: 'installSnapshot', index, term });
    this.#reply(index, nextOffset, !isAhead && !canRestore);
  }

  /** Called once the snapshot has replaced the state. */
  onInstalled(index: number): void {
    this.#installingIndex = 0;
    this.#isRestoring = false;
    this.#minRestoreIndex = 0;
    this.#reply(index, 0, true);
  }

  #reply(index: number, nextOffset: number, installed: boolean): void {
    const { context, election, buildReply } = this.#options;
    if (election.leader === 0 || election.leader === context.member) return;
    context.sendOnceDurable(election.leader, buildReply({ index, nextOffset, installed }));
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#installingIndex = field(varint, this.#installingIndex);
    this.#minRestoreIndex = field(varint, this.#minRestoreIndex);
    this.#isRestoring = field(bool, this.#isRestoring);
    this.#nextRequestUs = field(varint, this.#nextRequestUs);
  }
}
