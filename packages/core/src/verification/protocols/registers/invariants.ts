/** Checks that acknowledged writes survive, and counts events for coverage. */
import { readVectorClock, writeVectorClock } from '../../../clocks/vector-clock-codec.ts';
import { bool, type FieldSerializer, map, record, SerializableState, varint } from '../../../consensus/codecs.ts';
import type { DurableSummary, HostStatus, RegisterOutcome, RegisterRequest, Tag } from '../../../registers/index.ts';
import { compareTags, dominatesOrEquals, laterTag } from '../../../registers/version.ts';
import { json, jsonMap, jsonSet } from '../../simulation/json-codecs.ts';
import { ExpiryInvariants } from './expiry-invariants.ts';
import { toHex } from './hexadecimal.ts';

/**
 * Coverage counters:
 * - `collected`: garbage-collected tombstones
 * - `full`: requests rejected at the sibling limit
 * - `strong`, `causal`, `eventual`, `weak`: responses at that consistency level
 */
const COUNTERS = [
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
  'expired',
  'copied',
  'strong',
  'causal',
  'eventual',
  'weak',
] as const;

export type CounterName = (typeof COUNTERS)[number];

interface AcknowledgedTag {
  readonly key: string;
  readonly tag: Tag;
  /** The only member that certainly holds the version, or null if a majority holds it. */
  readonly member: number | null;
}

const DURABLE_SUMMARY_CODEC = record<DurableSummary>({
  vector: { encode: writeVectorClock, decode: readVectorClock },
  joined: bool,
  collectedThrough: json(),
  tags: jsonMap(),
});

export class RegistersInvariants extends SerializableState {
  readonly #reportViolation: (rule: string, sentence: string) => void;
  readonly expiry: ExpiryInvariants;
  readonly #siblingInvariants: SiblingInvariants;
  #counts = new Map<CounterName, number>(COUNTERS.map((name) => [name, 0]));
  /** The highest acknowledged tag (version timestamp) per key and holder. A holder is one member or a majority. */
  #acknowledgedTags = new Map<string, AcknowledgedTag>();
  /** The last counter values of each member's current incarnation. */
  #incarnationCounts = new Map<number, Partial<Record<CounterName, number>>>();

  /** Each member's state when it crashed. It must still have that state after the restart. */
  #statesAtCrash = new Map<number, DurableSummary>();

  constructor(reportViolation: (rule: string, sentence: string) => void) {
    super();
    this.#reportViolation = reportViolation;
    this.expiry = new ExpiryInvariants(reportViolation);
    this.#siblingInvariants = new SiblingInvariants(reportViolation);
  }

  counts(): Record<CounterName, number> {
    return Object.fromEntries(this.#counts) as Record<CounterName, number>;
  }

  onRequest(member: number, request: RegisterRequest): void {
    this.expiry.onRequest(member, request);
    this.#siblingInvariants.onRequest(request);
  }

  onResponse(member: number, request: RegisterRequest, outcome: RegisterOutcome): void {
    this.expiry.onResponse(member, request, outcome);
    this.#siblingInvariants.onResponse(member, request, outcome);
    if (outcome.type === 'range' && outcome.level === 'strong') this.#increment('ranges', 1);
    if (outcome.type === 'siblings' && outcome.siblings.length > 1) this.#increment('siblings', 1);
    switch (outcome.type) {
      case 'Unknown':
        return this.#increment('unknown', 1);
      case 'NotApplied':
        this.#increment('full', outcome.code === 'SiblingLimit' ? 1 : 0);
        return this.#increment('contended', outcome.code === 'Contended' ? 1 : 0);
      case 'written':
        this.#increment(outcome.level, 1);
        if (request.type !== 'write' || outcome.level === 'weak') return;
        if (request.copies === undefined) return this.#recordAcknowledged(member, request.key, outcome);
        this.#increment('copied', 1);
        for (const holder of outcome.reached) this.#recordAcknowledged(holder, request.key, outcome);
        return;
      case 'read':
      case 'siblings':
      case 'range':
        return this.#increment(outcome.level, 1);
      default:
        outcome satisfies never;
    }
  }

  #recordAcknowledged(
    member: number,
    key: string,
    { level, tag }: Extract<RegisterOutcome, { type: 'written' }>,
  ): void {
    const holder = level === 'strong' ? null : member;
    const entryKey = `${holder ?? 0} ${key}`;
    const previous = this.#acknowledgedTags.get(entryKey);
    if (previous === undefined || compareTags(previous.tag, tag) < 0)
      this.#acknowledgedTags.set(entryKey, { key, tag, member: holder });
  }

  onStatus(member: number, { counters, collected, superseded, checkpoints }: HostStatus): void {
    const { hintsDelivered, degraded, driftRefusals, waits, auditRepairs, readRepairs, expired } = counters;
    const currentCounts = {
      hintsDelivered,
      degraded,
      driftRefusals,
      waits,
      auditRepairs,
      readRepairs,
      collected,
      superseded,
      checkpoints,
      expired,
    };
    const previousCounts = this.#incarnationCounts.get(member) ?? {};
    for (const name of Object.keys(currentCounts) as (keyof typeof currentCounts)[])
      if (currentCounts[name] !== previousCounts[name])
        this.#increment(name, currentCounts[name] - (previousCounts[name] ?? 0));
    this.#incarnationCounts.set(member, currentCounts);
  }

  /** Called when a member crashes. `state` is its state at that moment, or null if it was still reading its log. */
  onCrashed(member: number, state: DurableSummary | null): void {
    this.#incarnationCounts.delete(member);
    if (state !== null) this.#statesAtCrash.set(member, state);
  }

  /** Called when a member has read its log after a start. */
  onStarted(member: number, afterRestart: DurableSummary): void {
    const beforeCrash = this.#statesAtCrash.get(member);
    this.#statesAtCrash.delete(member);
    if (beforeCrash === undefined) return;
    const reportForgotten = (what: string) =>
      this.#reportViolation('Memory', `member ${member} restarted, and has forgotten ${what}`);
    if (!dominatesOrEquals(afterRestart.vector, beforeCrash.vector))
      reportForgotten(`that it had seen ${beforeCrash.vector}: it now reports ${afterRestart.vector}`);
    if (beforeCrash.joined && !afterRestart.joined) reportForgotten('that it has joined the cluster');
    for (const [key, tag] of beforeCrash.tags) {
      if (compareTags(laterTag(afterRestart.tags.get(key) ?? null, afterRestart.collectedThrough), tag) < 0)
        reportForgotten(`its version of ${key}`);
    }
  }

  /** Called when a member is removed or its disk is damaged. Writes that only this member held may be lost. */
  onDataLost(member: number): void {
    this.#statesAtCrash.delete(member);
    this.expiry.onDataLost(member);
    this.#siblingInvariants.onDataLost(member);
    for (const [name, acknowledged] of this.#acknowledgedTags)
      if (acknowledged.member === member) this.#acknowledgedTags.delete(name);
  }

  /** Checks the acknowledged writes. Called when every running member is idle. */
  check(members: readonly (SiblingHolder & { readonly tagOf: (key: string) => Tag | null })[]): void {
    this.#siblingInvariants.check(members);
    for (const { key, tag, member: holder } of this.#acknowledgedTags.values()) {
      for (const { member, tagOf } of members) {
        if (compareTags(tagOf(key), tag) >= 0) continue;
        const acknowledger = holder === null ? 'a majority' : `member ${holder}`;
        this.#reportViolation(
          'Acknowledged',
          `a write of ${key} that ${acknowledger} acknowledged is missing at member ${member}`,
        );
      }
    }
  }

  #increment(name: CounterName, delta: number): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + Math.max(0, delta));
  }

  serializeFields(field: FieldSerializer): void {
    this.expiry.serializeFields(field);
    this.#siblingInvariants.serializeFields(field);
    this.#counts = field(jsonMap(), this.#counts);
    this.#incarnationCounts = field(jsonMap(), this.#incarnationCounts);
    this.#statesAtCrash = field(map(varint, DURABLE_SUMMARY_CODEC), this.#statesAtCrash);
    this.#acknowledgedTags = field(jsonMap(), this.#acknowledgedTags);
  }
}

/**
 * An acknowledged write to a key that keeps siblings (concurrent values). Only a client that has seen the value may
 * replace it. Once replaced, the value must never reappear.
 */

interface AcknowledgedSibling {
  readonly key: string;
  /** The value's tag as a string, or null for a deletion. */
  readonly value: string | null;
  /** The values that the writer had seen and therefore replaced. */
  readonly replaced: readonly string[];
  /** The only member that certainly holds the value. */
  readonly member: number;
}

export interface SiblingHolder {
  readonly member: number;
  readonly siblingsOf: (key: string) => readonly Tag[];
}

export class SiblingInvariants extends SerializableState {
  readonly #reportViolation: (rule: string, sentence: string) => void;
  /** For each causal context seen in a response, the sibling values of that response. */
  #valuesByContext = new Map<string, string[]>();
  /** Values that some write tried to replace, even if that write was not acknowledged, or that may expire. */
  #maybeReplaced = new Set<string>();
  #acknowledgedWrites: AcknowledgedSibling[] = [];
  /**
   * Keys that cannot be checked, because a write used an unknown causal context. This happens when a trace is shrunk.
   */
  #uncheckedKeys = new Set<string>();

  constructor(reportViolation: (rule: string, sentence: string) => void) {
    super();
    this.#reportViolation = reportViolation;
  }

  onRequest(request: RegisterRequest): void {
    if (request.type !== 'writeSibling') return;
    const isKnownContext = request.context.length === 0 || this.#valuesByContext.has(toHex(request.context));
    if (!isKnownContext) this.#uncheckedKeys.add(request.key);
    for (const value of this.#getValuesInContext(request.context)) this.#maybeReplaced.add(value);
  }

  onResponse(member: number, request: RegisterRequest, outcome: RegisterOutcome): void {
    if (outcome.type === 'siblings') {
      const contextHex = toHex(outcome.context);
      const values = new Set([
        ...(this.#valuesByContext.get(contextHex) ?? []),
        ...outcome.siblings.map(({ tag }) => tagToString(tag)),
      ]);
      this.#valuesByContext.set(contextHex, [...values]);
    } else if (outcome.type === 'written' && request.type === 'writeSibling') {
      const value = request.value === null ? null : tagToString(outcome.tag);
      if (value !== null && request.ttlMs !== undefined) this.#maybeReplaced.add(value);
      this.#acknowledgedWrites.push({
        key: request.key,
        value,
        replaced: this.#getValuesInContext(request.context),
        member,
      });
    }
  }

  /** Called when a member is removed or its disk is damaged. Writes that only this member held may be lost. */
  onDataLost(member: number): void {
    this.#acknowledgedWrites = this.#acknowledgedWrites.filter((each) => each.member !== member);
  }

  /** Checks all siblings. Called when every running member is idle. */
  check(members: readonly SiblingHolder[]): void {
    for (const { member, siblingsOf } of members) {
      const siblingsByKey = new Map<string, ReadonlySet<string>>();
      for (const { key, value, replaced, member: holder } of this.#acknowledgedWrites) {
        if (this.#uncheckedKeys.has(key)) continue;
        const currentSiblings = siblingsByKey.get(key) ?? new Set(siblingsOf(key).map(tagToString));
        siblingsByKey.set(key, currentSiblings);
        if (value !== null && !currentSiblings.has(value) && !this.#maybeReplaced.has(value)) {
          this.#reportViolation(
            'Siblings',
            `a value of ${key} acknowledged by member ${holder} is lost, although no write replaced it`,
          );
        }
        if (replaced.some((each) => currentSiblings.has(each))) {
          this.#reportViolation(
            'Siblings',
            `a value of ${key} that was replaced at member ${holder} appears at member ${member} again`,
          );
        }
      }
    }
  }

  #getValuesInContext(context: Uint8Array): readonly string[] {
    return this.#valuesByContext.get(toHex(context)) ?? [];
  }

  serializeFields(field: FieldSerializer): void {
    this.#valuesByContext = field(jsonMap(), this.#valuesByContext);
    this.#maybeReplaced = field(jsonSet(), this.#maybeReplaced);
    this.#acknowledgedWrites = field(json(), this.#acknowledgedWrites);
    this.#uncheckedKeys = field(jsonSet(), this.#uncheckedKeys);
  }
}

function tagToString({ time, member, incarnation, boot }: Tag): string {
  return `${time.physicalMs}.${time.logical}.${member}.${incarnation}.${boot}`;
}
