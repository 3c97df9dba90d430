/** Checks that acknowledged writes survive, and counts what happened. */
import { readVectorClock, writeVectorClock } from '../../../clocks/index.ts';
import { type Archive, Archived, bool, map, record, varint } from '../../../consensus/codecs.ts';
import {
  compareTags,
  type HostStatus,
  type Memory,
  type RegisterOutcome,
  type RegisterRequest,
  type Tag,
} from '../../../registers/index.ts';
import { includes, laterTag } from '../../../registers/version.ts';
import { json, jsonMap, jsonSet } from '../../simulation/json-codecs.ts';
import { hexOf } from './hexadecimal.ts';

const COUNTED = [
  'unknown',
  'contended',
  'degraded',
  'hintsDelivered',
  'collected',
  'driftRefusals',
  'waits',
  'auditRepairs',
  'readRepairs',
  'superseded',
  'ranges',
  'checkpoints',
  'siblings',
  'full',
  'strong',
  'causal',
  'eventual',
  'weak',
] as const;

export type Counted = (typeof COUNTED)[number];

interface Promised {
  readonly key: string;
  readonly tag: Tag;
  /** The only member that certainly holds the version, or null if a majority holds it. */
  readonly member: number | null;
}

const MEMORY = record<Memory>({
  vector: { encode: writeVectorClock, decode: readVectorClock },
  joined: bool,
  collectedThrough: json(),
  tags: jsonMap(),
});

export class RegistersInvariants extends Archived {
  readonly #violated: (rule: string, sentence: string) => void;
  readonly #siblings: SiblingInvariants;
  #counts = new Map<Counted, number>(COUNTED.map((name) => [name, 0]));
  /** The highest acknowledged tag of each key, separately for each member and for majorities. */
  #promised = new Map<string, Promised>();
  /** What each member's current incarnation has counted. */
  #incarnationCounts = new Map<number, Partial<Record<Counted, number>>>();

  /** What each member knew when it died. It must still know this after a restart. */
  #memories = new Map<number, Memory>();

  constructor(violated: (rule: string, sentence: string) => void) {
    super();
    this.#violated = violated;
    this.#siblings = new SiblingInvariants(violated);
  }

  counts(): Record<Counted, number> {
    return Object.fromEntries(this.#counts) as Record<Counted, number>;
  }

  onAsked(request: RegisterRequest): void {
    this.#siblings.onAsked(request);
  }

  onAnswer(member: number, request: RegisterRequest, outcome: RegisterOutcome): void {
    this.#siblings.onAnswer(member, request, outcome);
    if (outcome.type === 'range' && outcome.level === 'strong') this.#count('ranges', 1);
    if (outcome.type === 'siblings' && outcome.siblings.length > 1) this.#count('siblings', 1);
    switch (outcome.type) {
      case 'Unknown':
        return this.#count('unknown', 1);
      case 'NotApplied':
        this.#count('full', outcome.code === 'SiblingLimit' ? 1 : 0);
        return this.#count('contended', outcome.code === 'Contended' ? 1 : 0);
      case 'written':
        this.#count(outcome.level, 1);
        if (request.type === 'write' && outcome.level !== 'weak') this.#promise(member, request.key, outcome);
        return;
      case 'read':
      case 'siblings':
      case 'range':
        return this.#count(outcome.level, 1);
      default:
        outcome satisfies never;
    }
  }

  #promise(member: number, key: string, { level, tag }: Extract<RegisterOutcome, { type: 'written' }>): void {
    const holder = level === 'strong' ? null : member;
    const name = `${holder ?? 0} ${key}`;
    const before = this.#promised.get(name);
    if (before === undefined || compareTags(before.tag, tag) < 0)
      this.#promised.set(name, { key, tag, member: holder });
  }

  onStatus(member: number, { counters, collected, superseded, checkpoints }: HostStatus): void {
    const { hintsDelivered, degraded, driftRefusals, waits, auditRepairs, readRepairs } = counters;
    const counted = {
      hintsDelivered,
      degraded,
      driftRefusals,
      waits,
      auditRepairs,
      readRepairs,
      collected,
      superseded,
      checkpoints,
    };
    const before = this.#incarnationCounts.get(member) ?? {};
    for (const name of Object.keys(counted) as (keyof typeof counted)[])
      if (counted[name] !== before[name]) this.#count(name, counted[name] - (before[name] ?? 0));
    this.#incarnationCounts.set(member, counted);
  }

  /** `memory` is null if the member was still reading its log. */
  onDied(member: number, memory: Memory | null): void {
    this.#incarnationCounts.delete(member);
    if (memory !== null) this.#memories.set(member, memory);
  }

  /** Called when a member has read its log after a start. */
  onStarted(member: number, knows: Memory): void {
    const knew = this.#memories.get(member);
    this.#memories.delete(member);
    if (knew === undefined) return;
    const forgets = (what: string) =>
      this.#violated('Memory', `member ${member} starts again, and has forgotten ${what}`);
    if (!includes(knows.vector, knew.vector)) forgets(`that it had seen ${knew.vector}: it says ${knows.vector}`);
    if (knew.joined && !knows.joined) forgets('that it takes part in majorities');
    for (const [key, tag] of knew.tags) {
      if (compareTags(laterTag(knows.tags.get(key) ?? null, knows.collectedThrough), tag) < 0)
        forgets(`what it had of ${key}`);
    }
  }

  /** A disk was damaged. Everything that only this member certainly held is lost. */
  onDamaged(member: number): void {
    this.#memories.delete(member);
    this.#siblings.onDamaged(member);
    for (const [name, promise] of this.#promised) if (promise.member === member) this.#promised.delete(name);
  }

  /** Checks the acknowledged writes. Called when every running member is idle. */
  judge(members: readonly (KeeperOfSiblings & { readonly tagOf: (key: string) => Tag | null })[]): void {
    this.#siblings.judge(members);
    for (const { key, tag, member: holder } of this.#promised.values()) {
      for (const { member, tagOf } of members) {
        if (compareTags(tagOf(key), tag) >= 0) continue;
        const who = holder === null ? 'a majority' : `member ${holder}`;
        this.#violated('Acknowledged', `a write of ${key} that ${who} acknowledged is not at member ${member}`);
      }
    }
  }

  #count(name: Counted, more: number): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + Math.max(0, more));
  }

  archive(field: Archive): void {
    this.#siblings.archive(field);
    this.#counts = field(jsonMap(), this.#counts);
    this.#incarnationCounts = field(jsonMap(), this.#incarnationCounts);
    this.#memories = field(map(varint, MEMORY), this.#memories);
    this.#promised = field(jsonMap(), this.#promised);
  }
}

/**
 * Checks keys that keep siblings: an acknowledged value stays until a client that has seen it replaces it, and then it
 * never returns.
 */

interface Acknowledged {
  readonly key: string;
  /** The value's name, or null for a deletion. */
  readonly value: string | null;
  /** The values that the writer had seen and therefore replaced. */
  readonly replaced: readonly string[];
  /** The only member that certainly holds the value. */
  readonly member: number;
}

export interface KeeperOfSiblings {
  readonly member: number;
  readonly siblingsOf: (key: string) => readonly Tag[];
}

export class SiblingInvariants extends Archived {
  readonly #violated: (rule: string, sentence: string) => void;
  /** The values that answers showed, by the context that came with them. */
  #shown = new Map<string, string[]>();
  /** Values that some write meant to replace, even if it was not acknowledged. */
  #mayBeGone = new Set<string>();
  #acknowledged: Acknowledged[] = [];
  /**
   * Keys that were written with a context which no answer contained. This happens when a trace is shrunk; these keys
   * are not checked.
   */
  #beyondJudging = new Set<string>();

  constructor(violated: (rule: string, sentence: string) => void) {
    super();
    this.#violated = violated;
  }

  onAsked(request: RegisterRequest): void {
    if (request.type !== 'writeSibling') return;
    const wasGiven = request.context.length === 0 || this.#shown.has(hexOf(request.context));
    if (!wasGiven) this.#beyondJudging.add(request.key);
    for (const value of this.#seenBy(request.context)) this.#mayBeGone.add(value);
  }

  onAnswer(member: number, request: RegisterRequest, outcome: RegisterOutcome): void {
    if (outcome.type === 'siblings') {
      const name = hexOf(outcome.context);
      const values = new Set([...(this.#shown.get(name) ?? []), ...outcome.siblings.map(({ tag }) => nameOf(tag))]);
      this.#shown.set(name, [...values]);
    } else if (outcome.type === 'written' && request.type === 'writeSibling') {
      const value = request.value === null ? null : nameOf(outcome.tag);
      this.#acknowledged.push({ key: request.key, value, replaced: this.#seenBy(request.context), member });
    }
  }

  /** A disk was damaged. Everything that only this member certainly held is lost. */
  onDamaged(member: number): void {
    this.#acknowledged = this.#acknowledged.filter((each) => each.member !== member);
  }

  /** Checks all siblings. Called when every running member is idle. */
  judge(members: readonly KeeperOfSiblings[]): void {
    for (const { member, siblingsOf } of members) {
      const names = new Map<string, ReadonlySet<string>>();
      for (const { key, value, replaced, member: holder } of this.#acknowledged) {
        if (this.#beyondJudging.has(key)) continue;
        const standing = names.get(key) ?? new Set(siblingsOf(key).map(nameOf));
        names.set(key, standing);
        if (value !== null && !standing.has(value) && !this.#mayBeGone.has(value)) {
          this.#violated(
            'Siblings',
            `a value of ${key} that member ${holder} acknowledged, and nobody had seen, is lost`,
          );
        }
        if (replaced.some((each) => standing.has(each))) {
          this.#violated(
            'Siblings',
            `a value of ${key} that was replaced at member ${holder} stands at ${member} again`,
          );
        }
      }
    }
  }

  #seenBy(context: Uint8Array): readonly string[] {
    return this.#shown.get(hexOf(context)) ?? [];
  }

  archive(field: Archive): void {
    this.#shown = field(jsonMap(), this.#shown);
    this.#mayBeGone = field(jsonSet(), this.#mayBeGone);
    this.#acknowledged = field(json(), this.#acknowledged);
    this.#beyondJudging = field(jsonSet(), this.#beyondJudging);
  }
}

function nameOf({ time, member, incarnation, boot }: Tag): string {
  return `${time.physicalMs}.${time.logical}.${member}.${incarnation}.${boot}`;
}
