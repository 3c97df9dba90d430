/**
 * The users' sessions as part of the replicated state: each one's last command and its result. All members decide the
 * same, because only the log counts. No clock ends a session (zoo rule R21).
 */
import type { ByteReader, ByteWriter, Entry } from '@polder/core';

/** Identifies a process by its member and its start. */
export type Origin = Pick<NonNullable<Entry['origin']>, 'member' | 'boot'>;

/** If there are more, the session that has been unused for longest ends, by the order of the log. */
export const MAX_SESSIONS = 4096;
/** Longer results are not stored. A repeated command then learns only that it was executed. */
export const MAX_KEPT_RESULT_BYTES = 64 * 1024;
/** If all results are longer than this, those of the sessions that have been unused for longest are forgotten. */
const MAX_KEPT_BYTES = 32 * 1024 * 1024;

interface SessionRecord {
  readonly sequence: number;
  /** Checksum of the command. Another command with the same number is a mistake of the session's holder. */
  readonly checksum: number;
  /** null: the result was too long to store. */
  readonly result: Uint8Array | null;
  /** The process that proposed the command, or null if it comes from a snapshot that does not say. */
  readonly by: Origin | null;
  /**
   * Whether `by` is part of the replicated state, and so the same at all members. That is true for commands executed
   * after the cluster agreed on a version of the rules.
   */
  readonly isByState: boolean;
}

export type Verdict =
  | { readonly type: 'new' }
  | { readonly type: 'repeat'; readonly result: Uint8Array | null; readonly by: Origin | null }
  | { readonly type: 'ended' }
  /** Later commands were executed, so it is unknown whether this one was. */
  | { readonly type: 'overtaken' }
  /** Another command has this number. */
  | { readonly type: 'misused' };

/**
 * The sessions by the index of the entry that opened them (Raft dissertation §6.3). So a late or repeated attempt to
 * open a session creates another one and never revives an ended one.
 */
export class SessionRecords {
  /** Sessions in the order of their last use, oldest first. */
  #records = new Map<number, SessionRecord>();
  #keptBytes = 0;

  open(id: number): void {
    this.#records.set(id, { sequence: 0, checksum: 0, result: null, by: null, isByState: false });
    const [oldest] = this.#records.keys();
    if (this.#records.size > MAX_SESSIONS && oldest !== undefined) this.end(oldest);
  }

  end(id: number): void {
    this.#keptBytes -= this.#records.get(id)?.result?.length ?? 0;
    this.#records.delete(id);
  }

  /**
   * Returns whether another process has executed a command after `settled`, the last one whose outcome this process
   * knows.
   */
  isContinued(id: number, settled: number, by: Origin): boolean {
    const record = this.#records.get(id);
    if (record === undefined || record.sequence <= settled) return false;
    return record.isByState && !isSameProcess(record.by, by);
  }

  judge(id: number, sequence: number, checksum: number): Verdict {
    const record = this.#records.get(id);
    if (record === undefined) return { type: 'ended' };
    if (sequence > record.sequence) return { type: 'new' };
    if (sequence < record.sequence) return { type: 'overtaken' };
    if (checksum !== record.checksum) return { type: 'misused' };
    return { type: 'repeat', result: record.result, by: record.by };
  }

  keep(id: number, done: Pick<SessionRecord, 'sequence' | 'checksum' | 'by' | 'isByState'>, result: Uint8Array): void {
    this.end(id);
    const kept = result.length <= MAX_KEPT_RESULT_BYTES ? result : null;
    this.#records.set(id, { ...done, result: kept });
    this.#keptBytes += kept?.length ?? 0;
    for (const [oldest, record] of this.#records) {
      if (this.#keptBytes <= MAX_KEPT_BYTES) break;
      if (record.result === null) continue;
      this.#keptBytes -= record.result.length;
      this.#records.set(oldest, { ...record, result: null });
    }
  }

  /** `withHolders`: whether the cluster has agreed on a version of the rules, which adds the holders to the state. */
  save(writer: ByteWriter, withHolders: boolean): void {
    writer.varint(this.#records.size);
    for (const [id, { sequence, checksum, result, by, isByState }] of this.#records) {
      writer.varint(id);
      writer.varint(sequence);
      writer.u32(checksum);
      writer.bool(result !== null);
      if (result !== null) writer.bytes(result);
      if (withHolders) saveHolder(writer, isByState ? by : null);
    }
  }

  /** Throws `MalformedBytes`. */
  load(reader: ByteReader, withHolders: boolean): void {
    const records = new Map<number, SessionRecord>();
    for (let left = reader.varint(); left > 0; left--) {
      const id = reader.varint();
      const [sequence, checksum] = [reader.varint(), reader.u32()];
      const result = reader.bool() ? reader.bytes() : null;
      const by = withHolders && reader.bool() ? { member: reader.varint(), boot: reader.varint() } : null;
      records.set(id, { sequence, checksum, result, by, isByState: by !== null });
    }
    this.#records = records;
    this.#keptBytes = [...records.values()].reduce((sum, { result }) => sum + (result?.length ?? 0), 0);
  }
}

function saveHolder(writer: ByteWriter, by: Origin | null): void {
  writer.bool(by !== null);
  if (by === null) return;
  writer.varint(by.member);
  writer.varint(by.boot);
}

/** Also returns true if the first process is unknown. */
export function isSameProcess(first: Origin | null, by: Origin): boolean {
  return first === null || (first.member === by.member && first.boot === by.boot);
}
