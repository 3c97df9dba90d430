import { assert } from '../base/assert.ts';
import { equalBytes } from '../base/bytes.ts';
import { bool, bytes, type FieldSerializer, list, map, record, SerializableState, varint } from './codecs.ts';
import type { Entry, Origin } from './replica.ts';
import type { ReplicaContext } from './replica-context.ts';
import type { SharedMessage } from './shared-message.ts';

const MAX_PENDING = 8192;
/** Maximum total size of pending commands. A single larger command is accepted if nothing else is pending. */
const MAX_PENDING_BYTES = 64 * 1024 * 1024;
/** Maximum total size of commands in flight to the leader. The connection drops frames when its buffer overflows. */
const MAX_IN_FLIGHT_BYTES = 8 * 1024 * 1024;
const MAX_MESSAGE_PROPOSALS = 1024;
const MAX_MESSAGE_BYTES = 1024 * 1024;
const STOP_ON_REUSED_BOOT = {
  type: 'stop',
  code: 'ReusedBoot',
  message:
    'The disk has lost the end of the log, although it was synced. Check the disk, then start this member again: it continues under a new boot number.',
} as const;

export interface Proposal {
  readonly origin: Origin;
  readonly command: Uint8Array;
}

interface PendingProposal {
  readonly sequence: number;
  readonly command: Uint8Array;
  readonly deadlineUs: number;
  /** Whether the proposal was forwarded or appended, in which case a timeout leaves its outcome unknown. */
  wasSent: boolean;
  /** When to send or retransmit the proposal. */
  nextSendUs: number;
}

/** A committed proposal. Its client gets a response once this member has applied it. */
interface CommittedProposal {
  readonly sequence: number;
  readonly index: number;
  readonly deadlineUs: number;
}

const pendingProposalCodec = record<PendingProposal>({
  sequence: varint,
  command: bytes,
  deadlineUs: varint,
  wasSent: bool,
  nextSendUs: varint,
});
const committedProposalCodec = record<CommittedProposal>({ sequence: varint, index: varint, deadlineUs: varint });

/**
 * This member's pending proposals, oldest first. They are retransmitted until they are committed. The state machine's
 * session table deduplicates them (zoo rule R27).
 */
export class Proposals extends SerializableState {
  readonly #context: ReplicaContext<SharedMessage>;
  #pending = new Map<number, PendingProposal>();
  /** Size of the pending commands. */
  #pendingBytes = 0;
  /** Committed proposals that are not applied yet, sorted by index. */
  #awaitingApply: CommittedProposal[] = [];
  #highestSequence = 0;

  constructor(context: ReplicaContext<SharedMessage>) {
    super();
    this.#context = context;
  }

  add(sequence: number, command: Uint8Array): void {
    const { nowUs, timing } = this.#context;
    assert(sequence > this.#highestSequence, 'sequence numbers increase');
    this.#highestSequence = sequence;
    const isFull = this.#pendingBytes > 0 && this.#pendingBytes + command.length > MAX_PENDING_BYTES;
    if (isFull || this.#pending.size >= MAX_PENDING) return this.#context.reject(sequence, 'Overloaded');
    this.#pendingBytes += command.length;
    const deadlineUs = nowUs + timing.proposalTimeoutUs;
    this.#pending.set(sequence, { sequence, command, deadlineUs, wasSent: false, nextSendUs: nowUs });
  }

  /**
   * Sends the proposals that are due. A leader passes `append`, which adds a proposal to the log, or returns false if
   * the leader is too busy. A follower passes null, and the proposals are forwarded to `leader`. Forwarded proposals
   * are retransmitted after an election timeout, in case the message is lost or the leader fails.
   */
  send(leader: number, append: ((proposal: Proposal) => boolean) | null): void {
    if (leader === 0 || this.#pending.size === 0) return;
    const { member, boot, nowUs, timing } = this.#context;
    const dueProposals: PendingProposal[] = [];
    for (const pending of this.#pending.values()) if (pending.nextSendUs <= nowUs) dueProposals.push(pending);
    if (dueProposals.length === 0) return;
    const acknowledgedThrough = this.#acknowledgedThrough();
    const toProposal = ({ sequence, command }: PendingProposal): Proposal => {
      const origin: Origin = { member, boot, sequence, acknowledgedThrough };
      return { origin, command };
    };
    if (append === null) {
      let availableBytes = MAX_IN_FLIGHT_BYTES - this.#inFlightBytes();
      const firstOverLimit = dueProposals.findIndex(({ command }) => (availableBytes -= command.length) < 0);
      // A command above the limit is sent alone.
      const isSentAlone = firstOverLimit === 0 && this.#inFlightBytes() === 0;
      if (firstOverLimit !== -1) dueProposals.length = isSentAlone ? 1 : firstOverLimit;
      for (const proposals of splitIntoMessages(dueProposals.map(toProposal)))
        this.#context.send(leader, { type: 'forward', proposals });
      for (const pending of dueProposals) markSent(pending, nowUs + timing.electionTimeoutUs);
      return;
    }
    for (const pending of dueProposals) {
      if (!append(toProposal(pending))) return;
      // No retransmission timer is needed: the proposal is in this member's log, so only a leader change can lose it.
      markSent(pending, Number.MAX_SAFE_INTEGER);
    }
  }

  /** Total size of the forwarded commands that are still in flight. */
  #inFlightBytes(): number {
    let bytes = 0;
    for (const { wasSent, nextSendUs, command } of this.#pending.values())
      if (wasSent && nextSendUs > this.#context.nowUs) bytes += command.length;
    return bytes;
  }

  #remove({ sequence, command }: PendingProposal): void {
    this.#pending.delete(sequence);
    this.#pendingBytes -= command.length;
  }

  /** The sequence number up to which all proposals have a final outcome. */
  #acknowledgedThrough(): number {
    for (const sequence of this.#pending.keys()) return sequence - 1;
    return this.#highestSequence;
  }

  /** Schedules all proposals for retransmission, because the leader has changed. */
  retransmitAll(): void {
    for (const pending of this.#pending.values()) pending.nextSendUs = 0;
  }

  /**
   * Resolves the matching pending proposal. Ignores entries proposed by other members or by earlier boots of this
   * member.
   */
  onCommitted({ origin, index, command }: Entry): void {
    if (origin?.member !== this.#context.member || origin.boot !== this.#context.boot) return;
    const { sequence } = origin;
    const pending = this.#pending.get(sequence);
    // The boot number, which counts this member's starts, is stored in the log. If the disk lost the tail of the log,
    // this boot may have reused an earlier boot's number. Entries from that boot must not resolve current proposals.
    const isFromThisBoot =
      pending === undefined ? sequence <= this.#highestSequence : equalBytes(pending.command, command);
    if (!isFromThisBoot) return this.#context.emit(STOP_ON_REUSED_BOOT);
    if (pending === undefined) return;
    this.#remove(pending);
    this.#awaitingApply.push({ sequence, index, deadlineUs: pending.deadlineUs });
  }

  onApplied(index: number): void {
    if (this.#awaitingApply.length === 0) return;
    const firstUnapplied = this.#awaitingApply.findIndex((committed) => committed.index > index);
    this.#awaitingApply.splice(0, firstUnapplied === -1 ? this.#awaitingApply.length : firstUnapplied);
  }

  /**
   * Rejects proposals that have timed out. A proposal that was never sent is known to have had no effect (zoo rule
   * R23). Uncommitted proposals expire if their deadline is at most `untilUs`. Committed proposals ignore `untilUs`,
   * and expire only at their real deadline.
   */
  expire(untilUs = this.#context.nowUs): void {
    if (this.#pending.size === 0 && this.#awaitingApply.length === 0) return;
    const { nowUs } = this.#context;
    const expired = [...this.#pending.values()].filter((pending) => pending.deadlineUs <= untilUs);
    for (const pending of expired) {
      this.#remove(pending);
      this.#context.reject(pending.sequence, pending.wasSent ? 'Unknown' : 'NoLeader');
    }
    const unapplied = this.#awaitingApply.filter(({ deadlineUs }) => deadlineUs <= nowUs);
    if (unapplied.length > 0) this.#awaitingApply = this.#awaitingApply.filter(({ deadlineUs }) => deadlineUs > nowUs);
    for (const { sequence } of unapplied) this.#context.reject(sequence, 'Unknown');
  }

  /** Rejects every proposal, whether it is committed or not. */
  abandon(): void {
    this.expire(Number.POSITIVE_INFINITY);
    for (const { sequence } of this.#awaitingApply.splice(0)) this.#context.reject(sequence, 'Unknown');
  }

  /**
   * Called when a snapshot has replaced the state. Proposals that the snapshot covers are rejected as `Unknown`: they
   * were applied, but this member does not know their results.
   */
  onSnapshotInstalled(isInSnapshot: (sequence: number) => boolean): void {
    const unapplied = this.#awaitingApply.map(({ sequence }) => sequence);
    this.#awaitingApply = [];
    const inSnapshot = [...this.#pending.values()].filter(({ sequence }) => isInSnapshot(sequence));
    for (const pending of inSnapshot) this.#remove(pending);
    for (const sequence of [...unapplied, ...inSnapshot.map((pending) => pending.sequence)])
      this.#context.reject(sequence, 'Unknown');
  }

  /** Returns when the next timer is due. `canForward` is true if another member is known to be the leader. */
  deadlineUs(canForward: boolean): number {
    let deadline = Number.POSITIVE_INFINITY;
    // Proposals held back by the in-flight limit are sent when an earlier one commits, not by a timer.
    const isThrottled = canForward && this.#pendingBytes > MAX_IN_FLIGHT_BYTES && this.#inFlightBytes() > 0;
    for (const pending of this.#pending.values()) {
      const needsSendTimer = canForward && !(isThrottled && pending.nextSendUs <= this.#context.nowUs);
      deadline = Math.min(deadline, pending.deadlineUs, needsSendTimer ? pending.nextSendUs : deadline);
    }
    for (const { deadlineUs } of this.#awaitingApply) deadline = Math.min(deadline, deadlineUs);
    return deadline;
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#highestSequence = field(varint, this.#highestSequence);
    this.#pending = field(map(varint, pendingProposalCodec), this.#pending);
    this.#pendingBytes = [...this.#pending.values()].reduce((sum, { command }) => sum + command.length, 0);
    this.#awaitingApply = field(list(committedProposalCodec), this.#awaitingApply);
  }
}

function markSent(pending: PendingProposal, retransmitAtUs: number): void {
  pending.wasSent = true;
  pending.nextSendUs = retransmitAtUs;
}

/** Splits proposals into messages, limiting each message's proposal count and byte size. */
function splitIntoMessages(proposals: readonly Proposal[]): Proposal[][] {
  const messages: Proposal[][] = [];
  let bytes = Number.POSITIVE_INFINITY;
  for (const proposal of proposals) {
    const isFull = bytes >= MAX_MESSAGE_BYTES || (messages.at(-1)?.length ?? 0) >= MAX_MESSAGE_PROPOSALS;
    if (isFull) {
      messages.push([]);
      bytes = 0;
    }
    messages.at(-1)?.push(proposal);
    bytes += proposal.command.length;
  }
  return messages;
}
