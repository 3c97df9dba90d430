/**
 * The replicated session table, which deduplicates proposals (Raft §8; zoo rules R21, R27). For each member's
 * current incarnation (`boot`), it records which proposals were executed. The table is part of the state machine and
 * uses no clock, so all members make the same decisions.
 */
import { assert } from '../base/assert.ts';
import type { ByteReader, ByteWriter } from '../base/bytes.ts';
import { PolderError } from '../base/error.ts';
import type { Origin } from './replica.ts';

/** How far a sequence number may be above a session's `floor`. This limits the memory of one session. */
export const SESSION_WINDOW = 1 << 20;

interface Session {
  boot: number;
  /**
   * The low-water mark: every proposal up to this sequence number has been executed, or the proposing member has
   * acknowledged its outcome. `admit` rejects these sequence numbers.
   */
  floor: number;
  /** Executed sequences above the floor, with gaps because proposals may be reordered. Never contains `floor + 1`. */
  readonly window: Set<number>;
}

export class SessionTable {
  #sessions = new Map<number, Session>();

  /**
   * Records a new proposal and returns true. Returns false if the proposal is a duplicate or is from an earlier
   * incarnation. The caller must then not execute it.
   */
  admit(origin: Origin): boolean {
    const { member, boot, sequence, acknowledgedThrough } = origin;
    // The proposing member already knows the final outcome, so no client is waiting for this proposal.
    if (sequence < 1 || acknowledgedThrough >= sequence) return false;
    const existing = this.#sessions.get(member);
    if (existing !== undefined && boot < existing.boot) return false;
    const session = existing?.boot === boot ? existing : { boot, floor: 0, window: new Set<number>() };
    const floor = Math.max(session.floor, acknowledgedThrough);
    if (sequence <= floor || sequence > floor + SESSION_WINDOW || session.window.has(sequence)) return false;
    if (existing !== session) this.#sessions.set(member, session);
    if (floor > session.floor) raiseFloor(session, floor);
    // Fold contiguous sequence numbers into the floor, so that equal sets of executed proposals have the same
    // representation.
    if (sequence === session.floor + 1) session.floor++;
    else session.window.add(sequence);
    while (session.window.delete(session.floor + 1)) session.floor++;
    assert(this.contains(member, boot, sequence), 'an admitted proposal is in the table');
    return true;
  }

  contains(member: number, boot: number, sequence: number): boolean {
    const session = this.#sessions.get(member);
    if (session === undefined || session.boot !== boot) return false;
    return sequence >= 1 && (sequence <= session.floor || session.window.has(sequence));
  }

  save(writer: ByteWriter): void {
    writer.varint(this.#sessions.size);
    for (const member of sortAscending(this.#sessions.keys())) {
      const session = this.#sessions.get(member);
      assert(session !== undefined, 'a listed session exists');
      writer.varint(member);
      writer.varint(session.boot);
      writer.varint(session.floor);
      writer.varint(session.window.size);
      for (const sequence of sortAscending(session.window)) writer.varint(sequence);
    }
  }

  load(reader: ByteReader): void {
    const sessions = new Map<number, Session>();
    const size = reader.varint();
    for (let i = 0; i < size; i++) {
      const member = reader.varint();
      const session: Session = { boot: reader.varint(), floor: reader.varint(), window: new Set() };
      const windowSize = reader.varint();
      let previous = session.floor + 1;
      for (let j = 0; j < windowSize; j++) {
        const sequence = reader.varint();
        if (sequence <= previous) throw outOfOrderError();
        session.window.add(sequence);
        previous = sequence;
      }
      if (sessions.has(member)) throw outOfOrderError();
      sessions.set(member, session);
    }
    this.#sessions = sessions;
  }
}

function raiseFloor(session: Session, floor: number): void {
  session.floor = floor;
  for (const sequence of session.window) if (sequence <= floor) session.window.delete(sequence);
}

function sortAscending(numbers: Iterable<number>): number[] {
  return [...numbers].sort((a, b) => a - b);
}

function outOfOrderError(): PolderError {
  return new PolderError('MalformedBytes', "the session table is out of order: it is not in this version's format");
}
