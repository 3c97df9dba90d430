/**
 * The dedup table of user sessions: each session's last command and its result. It is part of the replicated state and
 * depends only on the log, so all members reach the same verdict. Sessions never expire by time, because the members'
 * clocks could disagree about the expiry.
 */
import { type ByteReader, ByteWriter, type Entry } from '@polder/core/internal';

/** Identifies a process by its member id and its incarnation number (`boot`). */
export type Origin = Pick<NonNullable<Entry['origin']>, 'member' | 'boot'>;

/** Maximum number of sessions. Beyond this limit, the least recently used session (in log order) is evicted. */
export const MAX_SESSIONS = 4096;
/** Larger results are not cached. A retry then learns only that the command was executed. */
export const MAX_CACHED_RESULT_BYTES = 64 * 1024;
/** Above this total, the results of the least recently used sessions are dropped. */
const MAX_CACHED_BYTES = 32 * 1024 * 1024;
const MAX_COPIED_RESULT_BYTES = 256;

interface SessionRecord {
  readonly sequence: number;
  /** Checksum of the command, to detect a client that reuses a sequence number for another command. */
  readonly checksum: number;
  /** The cached result, or null if it was too large. */
  readonly result: Uint8Array | null;
  /** The process that proposed the command, or null if the snapshot did not record it. */
  readonly proposer: Origin | null;
  /**
   * Whether `proposer` is part of the replicated state, and therefore identical on all members. Proposers are
   * replicated only once the cluster has agreed on a state-machine version, so this is false for earlier commands.
   */
  readonly isProposerReplicated: boolean;
}

export type DedupVerdict =
  | { readonly type: 'new' }
  | { readonly type: 'duplicate'; readonly result: Uint8Array | null; readonly proposer: Origin | null }
  | { readonly type: 'ended' }
  /** Superseded: the session has executed later commands, so it is unknown whether this one was executed. */
  | { readonly type: 'overtaken' }
  /** Sequence number reused: the session has executed a different command with this number. */
  | { readonly type: 'misused' };

/**
 * Sessions, keyed by the index of the entry that opened them (Raft dissertation §6.3). A late or duplicated open
 * request therefore creates a new session, and never revives an ended session.
 */
export class SessionRecords {
  /** Sessions in the order of their last use, oldest first. */
  #records = new Map<number, SessionRecord>();
  #cachedBytes = 0;

  open(id: number): void {
    this.#records.set(id, { sequence: 0, checksum: 0, result: null, proposer: null, isProposerReplicated: false });
    const [oldestId] = this.#records.keys();
    if (this.#records.size > MAX_SESSIONS && oldestId !== undefined) this.end(oldestId);
  }

  end(id: number): void {
    this.#cachedBytes -= this.#records.get(id)?.result?.length ?? 0;
    this.#records.delete(id);
  }

  /** Returns whether a process other than `proposer` has executed a command after `afterSequence`. */
  isResumedByOther(id: number, afterSequence: number, proposer: Origin): boolean {
    const record = this.#records.get(id);
    if (record === undefined || record.sequence <= afterSequence) return false;
    return record.isProposerReplicated && !isSameProcess(record.proposer, proposer);
  }

  classify(id: number, sequence: number, checksum: number): DedupVerdict {
    const record = this.#records.get(id);
    if (record === undefined) return { type: 'ended' };
    if (sequence > record.sequence) return { type: 'new' };
    if (sequence < record.sequence) return { type: 'overtaken' };
    if (checksum !== record.checksum) return { type: 'misused' };
    return { type: 'duplicate', result: record.result, proposer: record.proposer };
  }

  record(
    id: number,
    command: Pick<SessionRecord, 'sequence' | 'checksum' | 'proposer' | 'isProposerReplicated'>,
    result: Uint8Array,
  ): void {
    this.end(id);
    const cached = result.length <= MAX_CACHED_RESULT_BYTES ? result : null;
    this.#records.set(id, { ...command, result: cached });
    this.#cachedBytes += cached?.length ?? 0;
    for (const [oldestId, record] of this.#records) {
      if (this.#cachedBytes <= MAX_CACHED_BYTES) break;
      if (record.result === null) continue;
      this.#cachedBytes -= record.result.length;
      this.#records.set(oldestId, { ...record, result: null });
    }
  }

  /**
   * Serializes the table. `withProposers` adds each record's proposer; it is true once the cluster has agreed on a
   * state-machine version. Large results become chunks of their own, because copying them all would stall the member.
   */
  encode(withProposers: boolean): Uint8Array[] {
    const chunks: Uint8Array[] = [];
    const writer = new ByteWriter();
    writer.varint(this.#records.size);
    for (const [id, { sequence, checksum, result, proposer, isProposerReplicated }] of this.#records) {
      writer.varint(id);
      writer.varint(sequence);
      writer.u32(checksum);
      writer.bool(result !== null);
      if (result !== null) {
        writer.varint(result.length);
        if (result.length <= MAX_COPIED_RESULT_BYTES) writer.raw(result);
        else chunks.push(writer.take(), result);
      }
      if (withProposers) saveProposer(writer, isProposerReplicated ? proposer : null);
    }
    return [...chunks, writer.take()];
  }

  /** Throws `MalformedBytes`. */
  load(reader: ByteReader, withProposers: boolean): void {
    const records = new Map<number, SessionRecord>();
    for (let remaining = reader.varint(); remaining > 0; remaining--) {
      const id = reader.varint();
      const [sequence, checksum] = [reader.varint(), reader.u32()];
      const result = reader.bool() ? reader.bytes() : null;
      const proposer = withProposers && reader.bool() ? { member: reader.varint(), boot: reader.varint() } : null;
      records.set(id, { sequence, checksum, result, proposer, isProposerReplicated: proposer !== null });
    }
    this.#records = records;
    this.#cachedBytes = [...records.values()].reduce((sum, { result }) => sum + (result?.length ?? 0), 0);
  }
}

function saveProposer(writer: ByteWriter, proposer: Origin | null): void {
  writer.bool(proposer !== null);
  if (proposer === null) return;
  writer.varint(proposer.member);
  writer.varint(proposer.boot);
}

/** Returns whether both origins are the same process. If no origin was recorded, they count as the same. */
export function isSameProcess(recorded: Origin | null, current: Origin): boolean {
  return recorded === null || (recorded.member === current.member && recorded.boot === current.boot);
}
