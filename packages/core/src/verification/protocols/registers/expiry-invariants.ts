/** Checks reads of expiring values against the members' wall clocks (REG24). The values of a key must be unique. */
import { text } from '../../../base/bytes.ts';
import { type FieldSerializer, SerializableState, varint } from '../../../consensus/codecs.ts';
import type { RegisterOutcome, RegisterRequest, Tag } from '../../../registers/index.ts';
import { compareTags } from '../../../registers/version.ts';
import { json, jsonMap } from '../../simulation/json-codecs.ts';

interface ExpiringWrite {
  readonly member: number;
  readonly key: string;
  readonly value: string;
  readonly ttlMs: number;
  /** The bounds of the deadline. The coordinator's clock may jump while the write waits. */
  earliestMs: number;
  latestMs: number;
  tag: Tag | null;
  /** Whether the coordinator has acknowledged the write as durable, and still has its disk. */
  isHeld: boolean;
}

export class ExpiryInvariants extends SerializableState {
  readonly #reportViolation: (rule: string, sentence: string) => void;
  #pending: ExpiringWrite[] = [];
  #ended: ExpiringWrite[] = [];
  #clocks = new Map<number, { nowMs: number; highestMs: number }>();
  /** The latest time that the clocks of all members have shown. */
  #passedEverywhereMs = 0;

  constructor(reportViolation: (rule: string, sentence: string) => void) {
    super();
    this.#reportViolation = reportViolation;
  }

  /** The latest time that any member's clock has shown. */
  get highestClockMs(): number {
    return Math.max(0, ...Array.from(this.#clocks.values(), ({ highestMs }) => highestMs));
  }

  /** Called before each turn of a member. */
  onClock(member: number, nowMs: number, members: readonly number[]): void {
    const highestOf = (id: number): number => this.#clocks.get(id)?.highestMs ?? 0;
    this.#clocks.set(member, { nowMs, highestMs: Math.max(nowMs, highestOf(member)) });
    this.#passedEverywhereMs = Math.max(this.#passedEverywhereMs, Math.min(...members.map(highestOf)));
    for (const write of this.#pending) {
      if (write.member !== member) continue;
      write.earliestMs = Math.min(write.earliestMs, nowMs + write.ttlMs);
      write.latestMs = Math.max(write.latestMs, nowMs + write.ttlMs);
    }
  }

  onRequest(member: number, request: RegisterRequest): void {
    if (request.type !== 'write' || request.ttlMs === undefined || request.value === null) return;
    const { key, ttlMs } = request;
    const noDeadlineYet = { earliestMs: Number.MAX_SAFE_INTEGER, latestMs: 0 };
    this.#pending.push({ member, key, value: text(request.value), ttlMs, ...noDeadlineYet, tag: null, isHeld: false });
  }

  onResponse(member: number, request: RegisterRequest, outcome: RegisterOutcome): void {
    // A strong read may return what it found before a write that has been acknowledged since.
    if (request.type === 'read' && outcome.type === 'read' && outcome.level !== 'strong')
      this.#checkRead(member, request.key, outcome);
    if (request.type !== 'write' || request.ttlMs === undefined || request.value === null) return;
    const value = text(request.value);
    const write = this.#pending.find((each) => each.key === request.key && each.value === value);
    this.#pending = this.#pending.filter((each) => each !== write);
    if (write === undefined || outcome.type === 'NotApplied') return;
    this.#ended.push(
      outcome.type === 'written' ? { ...write, tag: outcome.tag, isHeld: outcome.level !== 'weak' } : write,
    );
  }

  onDataLost(member: number): void {
    for (const write of this.#ended) if (write.member === member) write.isHeld = false;
  }

  #checkRead(member: number, key: string, { value, tag }: Extract<RegisterOutcome, { type: 'read' }>): void {
    const writes = [...this.#ended, ...this.#pending].filter((write) => write.key === key);
    const nowMs = this.#clocks.get(member)?.nowMs ?? 0;
    const held = writes.findLast((write) => write.member === member && write.isHeld);
    const report = (problem: string): void =>
      this.#reportViolation('Expiry', `a read of ${key} at member ${member} ${problem}`);
    if (value !== null) {
      if (writes.some((write) => write.value === text(value) && write.latestMs <= nowMs))
        report('returned an expired value');
      if (held !== undefined && compareTags(tag, held.tag) < 0) report('returned a value that the member had replaced');
    } else if (held !== undefined) {
      const candidates = writes.filter((write) => write.tag === null || compareTags(write.tag, held.tag) >= 0);
      if (candidates.every(({ earliestMs }) => earliestMs > Math.max(nowMs, this.#passedEverywhereMs)))
        report('found nothing before the deadline');
    }
  }

  serializeFields(field: FieldSerializer): void {
    this.#pending = field(json(), this.#pending);
    this.#ended = field(json(), this.#ended);
    this.#clocks = field(jsonMap(), this.#clocks);
    this.#passedEverywhereMs = field(varint, this.#passedEverywhereMs);
  }
}
