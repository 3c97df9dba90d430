/**
 * The score of the Dare, the lab's opening challenge, in which two simulated clients (Ann and Ben) increment a shared
 * number. The score is what they have observed up to a given time. The counters and speech bubbles on screen are
 * derived from the clients' history alone.
 */
import { CLIENT_COUNT } from '../../engine/engine.ts';
import { WRITERS } from '../../run/dare.ts';
import { countUntil, latestAt, type Recording } from '../../run/recording.ts';

export interface Write {
  readonly writer: number;
  readonly value: number;
  /** When the write was confirmed (acknowledged to the client). */
  readonly atUs: number;
  /** The member that confirmed the write. */
  readonly member: number;
}

export interface Loss extends Write {
  /** When a client revealed the loss by reading a smaller number, `readValue`. */
  readonly detectedAtUs: number;
  readonly readValue: number;
}

/** A client's attempt to increment the number: a read, then a write, including retries. */
export interface PendingIncrement {
  /** When the increment's first operation began. */
  readonly sinceUs: number;
  /** When the client's current operation began. */
  readonly invokedUs: number;
  /** The member that received the operation, or 0 after the operation failed. */
  readonly member: number;
  /** The number that the client is writing, or null while it reads. */
  readonly value: number | null;
}

export interface Score {
  readonly confirmed: readonly Write[];
  readonly lost: readonly Loss[];
  /** Each client's increment in progress, or null if the client is idle. */
  readonly pendingIncrements: readonly (PendingIncrement | null)[];
}

/** Caches the score, because most animation frames have the same history as the previous one. */
const scoreCache = new WeakMap<object, Score>();

export function scoreAt({ history }: Recording, atUs: number): Score {
  const count = countUntil(history, atUs, ({ time }) => time);
  const cacheKey = history[count - 1] ?? history;
  const score = scoreCache.get(cacheKey) ?? computeScore(history.slice(0, count));
  scoreCache.set(cacheKey, score);
  return score;
}

/**
 * Computes the score. A confirmed write counts as lost if a read begins after the confirmation and returns a smaller
 * number.
 */
function computeScore(history: Recording['history']): Score {
  const confirmed: Write[] = [];
  const lost: Loss[] = [];
  const pendingIncrements: (PendingIncrement | null)[] = WRITERS.map(() => null);
  /** The confirmed writes that have not been lost. */
  let survivingWrites: Write[] = [];
  let maxConfirmedValue = 0;
  for (const { process, type, value, time, member = 0 } of history) {
    const writer = process % CLIENT_COUNT;
    const pending = pendingIncrements[writer];
    const writtenValue = Array.isArray(value) ? Number(value[1]) : null;
    if (pending === undefined) continue;
    if (type === 'invoke')
      pendingIncrements[writer] = { sinceUs: pending?.sinceUs ?? time, invokedUs: time, member, value: writtenValue };
    else if (pending === null) continue;
    else if (type !== 'ok') pendingIncrements[writer] = { ...pending, member: 0 };
    else if (writtenValue !== null) {
      const write = { writer, value: writtenValue, atUs: time, member: pending.member };
      confirmed.push(write);
      survivingWrites.push(write);
      maxConfirmedValue = Math.max(maxConfirmedValue, writtenValue);
      pendingIncrements[writer] = null;
    } else if (Number(value) < maxConfirmedValue) {
      const readValue = Number(value);
      const lostWrites = survivingWrites.filter((write) => write.value > readValue && write.atUs < pending.invokedUs);
      lost.push(...lostWrites.map((write) => ({ ...write, detectedAtUs: time, readValue })));
      survivingWrites = survivingWrites.filter((write) => !lostWrites.includes(write));
    }
  }
  return { confirmed, lost, pendingIncrements };
}

/** Counts the crashes of members that were leader at the time. */
export function countStoppedLeaders({ faults, members }: Recording, untilUs: number): number {
  return faults.filter(({ atUs, fault }) => {
    if (fault.type !== 'crash' || atUs > untilUs) return false;
    return latestAt(members[fault.member] ?? [], atUs - 1)?.role === 'leader';
  }).length;
}

/**
 * Returns the next time at which this leader has confirmed a write but not yet replicated it, or null if there is no
 * such time. The recording includes the near future, because the engine runs a few writes ahead of the playhead.
 */
export function findUnreplicatedAck(recording: Recording, leader: number, fromUs: number): number | null {
  const write = scoreAt(recording, recording.endUs).confirmed.find(({ atUs, member, value }) => {
    if (atUs < fromUs || member !== leader) return false;
    const carriesWrite = (label: string): boolean => label.split(' ')[0] === `x=${value}`;
    return !recording.messages.some(
      ({ from, sentUs, label }) => from === leader && sentUs <= atUs + 1 && carriesWrite(label),
    );
  });
  return write === undefined ? null : write.atUs + 1;
}
