/**
 * Decides which peers are away. Only answers count, because a peer's own requests still arrive when this member's are
 * lost. Silence counts only while this member is asking and running, so its own start or pause makes nobody look away.
 */
import { type FieldSerializer, json, map, SerializableState, varint } from '../consensus/codecs.ts';
import type { RegisterTiming } from './options.ts';

interface Silence {
  /** The time of the last answer, or of the first question if there was none. */
  readonly sinceUs: number;
  /** When the peer will count as away. Null if it owes no answer, or is away already. */
  dueUs: number | null;
  isAway: boolean;
  /** Whether a pause of this member has postponed `dueUs`. That happens once, so an overloaded member still decides. */
  wasPostponed: boolean;
}

export class Liveness extends SerializableState {
  readonly #timing: RegisterTiming;
  /** How long an answer may take, however long the peer was not asked before. */
  readonly #answerUs: number;
  #silences = new Map<number, Silence>();

  constructor(timing: RegisterTiming) {
    super();
    this.#timing = timing;
    this.#answerUs = Math.min(timing.exchangeUs, Math.floor(timing.awayUs / 3));
  }

  isAway(peer: number): boolean {
    return this.#silences.get(peer)?.isAway === true;
  }

  onAsked(peer: number, nowUs: number): void {
    const silence = this.#silences.get(peer) ?? this.#begin(peer, nowUs);
    if (!silence.isAway) silence.dueUs ??= Math.max(silence.sinceUs + this.#timing.awayUs, nowUs + this.#answerUs);
  }

  onAnswered(peer: number, nowUs: number): void {
    this.#begin(peer, nowUs);
  }

  #begin(peer: number, sinceUs: number): Silence {
    const silence = { sinceUs, dueUs: null, isAway: false, wasPostponed: false };
    this.#silences.set(peer, silence);
    return silence;
  }

  deadlineUs(): number {
    let next = Number.POSITIVE_INFINITY;
    for (const { dueUs } of this.#silences.values()) next = Math.min(next, dueUs ?? next);
    return next;
  }

  tick(nowUs: number): void {
    for (const silence of this.#silences.values()) {
      if (silence.dueUs === null || silence.dueUs > nowUs) continue;
      // After a pause, the answer may be waiting in a socket.
      const isPostponed = !silence.wasPostponed && nowUs > silence.dueUs + this.#timing.retryUs;
      silence.dueUs = isPostponed ? nowUs + this.#answerUs : null;
      silence.wasPostponed = isPostponed;
      silence.isAway = !isPostponed;
    }
  }

  serializeFields(field: FieldSerializer): void {
    this.#silences = field(map(varint, json<Silence>()), this.#silences);
  }
}
