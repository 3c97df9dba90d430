/**
 * Removes tombstones and expired values, a slice at a time (REG9, REG24). An expired version acts as its own tombstone,
 * so expiry writes nothing that could overtake a refresh. Only siblings are deleted by a write.
 */
import { VectorClock } from '../clocks/index.ts';
import { bool, type FieldSerializer, json, orNull, record, SerializableState, varint } from '../consensus/codecs.ts';
import type { AntiEntropy } from './anti-entropy.ts';
import { EMPTY_CAUSAL_CONTEXT } from './causal-context.ts';
import type { CollectedTombstone, RegisterRecord } from './record.ts';
import type { OnDurable, RegistersContext } from './registers-context.ts';
import { contextAfterRead, type SiblingWriter, siblingsDeadlineMs } from './siblings.ts';
import { TOMBSTONE_DUE_MS } from './table.ts';
import { covers, dominatesOrEquals, isExpired, PAGE_BYTES, VECTOR_CLOCK, type Version } from './version.ts';

/** A place in a table's index by due time. */
interface DuePosition {
  readonly dueMs: number;
  readonly changedAt: number;
}

const FIRST: DuePosition = { dueMs: 0, changedAt: 0 };
const VECTOR_BOUNDS = orNull(record({ seenByAll: VECTOR_CLOCK, seenByAny: VECTOR_CLOCK }));

export class Sweep extends SerializableState {
  readonly #context: RegistersContext;
  readonly #antiEntropy: AntiEntropy;
  readonly #siblings: SiblingWriter;
  readonly #onDurable: OnDurable;
  /** Every member has each version that this vector covers, and everything that those versions replaced. */
  #settled = VectorClock.empty;
  /** `seenByAll` becomes the settled vector once every member has reached `seenByAny`. */
  #candidate: ReturnType<AntiEntropy['vectorBounds']> = null;
  /** A time that every member's clock had reached when the current pass began. */
  #horizonMs = 0;
  /** Where the pass over each table continues, or null between passes. */
  #positions: Record<'durable' | 'weak', DuePosition | null> = { durable: null, weak: null };
  #nextPassUs = 0;
  /** Whether the last slice is still being logged. The next one waits, so that it repeats no work. */
  #isLogging = false;

  constructor(context: RegistersContext, antiEntropy: AntiEntropy, siblings: SiblingWriter, onDurable: OnDurable) {
    super();
    this.#context = context;
    this.#antiEntropy = antiEntropy;
    this.#siblings = siblings;
    this.#onDurable = onDurable;
  }

  /** Must be called when a member or a data directory is added, because it has not confirmed what was settled. */
  reset(): void {
    this.#settled = VectorClock.empty;
    this.#candidate = null;
  }

  onLogged(): void {
    this.#isLogging = false;
  }

  get #isBetweenPasses(): boolean {
    return this.#positions.durable === null && this.#positions.weak === null;
  }

  deadlineUs(): number {
    const { store, now } = this.#context;
    const isIdle = this.#isLogging || store.isDelivering || store.durable.due.size + store.weak.due.size === 0;
    if (isIdle) return Number.POSITIVE_INFINITY;
    return this.#isBetweenPasses ? this.#nextPassUs : now.monotonicUs;
  }

  tick(): void {
    if (this.deadlineUs() > this.#context.now.monotonicUs) return;
    if (this.#isBetweenPasses) this.#beginPass();
    const versions = this.#takeSlice('weak', this.#context.now.wallMs).flatMap((key) => this.#expireWeak(key));
    const tombstones: CollectedTombstone[] = [];
    for (const key of this.#takeSlice('durable', this.#horizonMs)) {
      tombstones.push(...this.#collect(key));
      versions.push(...this.#expireSiblings(key));
    }
    // The peers fetch these versions with their next pull.
    if (versions.length > 0) this.#log({ type: 'install', versions, vector: null });
    if (tombstones.length > 0) this.#log({ type: 'collect', tombstones });
  }

  #beginPass(): void {
    const { now, timing, rules } = this.#context;
    this.#nextPassUs = now.monotonicUs + timing.exchangeUs;
    const settled = this.#advanceSettled();
    const horizonMs = rules.waitsForAllClocks ? this.#antiEntropy.slowestClockMs() : now.wallMs;
    // Neither changes while a member is away, so a pass would only revisit the same tombstones.
    const hasProgress = horizonMs !== this.#horizonMs || !dominatesOrEquals(this.#settled, settled);
    this.#settled = settled;
    this.#horizonMs = horizonMs;
    this.#positions = { durable: hasProgress ? FIRST : null, weak: FIRST };
  }

  /**
   * Returns the settled vector, which advances in two phases (zoo rules G8, G13). First, every member has a version, so
   * none sends what it replaced. Second, every member reaches what any member had at that moment, so a delayed message
   * with a replaced version has no effect.
   */
  #advanceSettled(): VectorClock {
    const { store, rules } = this.#context;
    if (!rules.collectsOnStableCut) return store.vector;
    const bounds = store.countsInQuorum ? this.#antiEntropy.vectorBounds() : null;
    const candidate = this.#candidate;
    if (bounds === null || (candidate !== null && !dominatesOrEquals(bounds.seenByAll, candidate.seenByAny)))
      return this.#settled;
    this.#candidate = bounds;
    return candidate?.seenByAll ?? this.#settled;
  }

  /** Returns the next keys that are due by `untilMs`. */
  #takeSlice(kind: 'durable' | 'weak', untilMs: number): string[] {
    const { store, limits } = this.#context;
    const table = store[kind];
    const position = this.#positions[kind];
    this.#positions[kind] = null;
    const keys: string[] = [];
    let count = 0;
    let sizeBytes = 0;
    for (const slot of position === null ? [] : table.due.from(position.dueMs, position.changedAt, limits.turnKeys)) {
      const dueMs = table.getDueMs(slot);
      if (dueMs > untilMs) break;
      if (count++ >= limits.turnKeys / 2 || sizeBytes >= PAGE_BYTES) {
        this.#positions[kind] = { dueMs, changedAt: table.getChangedAt(slot) };
        break;
      }
      if (kind === 'weak' || !this.#isUnsettledTombstone(slot)) keys.push(table.getKey(slot));
      sizeBytes += table.getSizeBytes(slot);
    }
    return keys;
  }

  /** Decodes nothing, because each pass meets every tombstone again until it is settled. */
  #isUnsettledTombstone(slot: number): boolean {
    const { durable } = this.#context.store;
    if (durable.getDueMs(slot) !== TOMBSTONE_DUE_MS) return false;
    const rows = durable.listCurrentRows(slot);
    return rows.length === 1 && !covers(this.#settled, durable.arena.getDot(rows[0] as number));
  }

  /**
   * Drops an expired weak value, or returns it for logging if an older durable value would reappear. A weak tombstone
   * comes from an older release, and is logged too.
   */
  #expireWeak(key: string): Version[] {
    const { store, counters, clockState } = this.#context;
    const weak = store.weak.get(key).newest;
    if (weak === null || clockState === 'ahead') return [];
    if (weak.value === null || store.durable.has(key)) return [this.#context.makeDurable(weak)];
    store.dropWeak(weak);
    counters.expired++;
    return [];
  }

  /** Frees an expired value at once, and returns the tombstones that are settled. */
  #collect(key: string): CollectedTombstone[] {
    const { store, counters, rules } = this.#context;
    const newest = store.durableVersion(key);
    const hasExpired = newest !== null && isExpired(newest, this.#horizonMs);
    if (hasExpired) {
      store.freeExpiredValue(key);
      counters.expired++;
    }
    return store.collectableTombstones(key, hasExpired && !rules.settlesExpired ? store.vector : this.#settled);
  }

  /** Returns a deletion of the key's siblings if all have expired. One member suffices to write it. */
  #expireSiblings(key: string): Version[] {
    const { store, counters, member, members } = this.#context;
    const siblings = store.siblings(key, false);
    if (siblingsDeadlineMs(siblings) > this.#horizonMs || member !== Math.min(...members)) return [];
    const deletion = this.#siblings.write({
      key,
      value: null,
      replaces: contextAfterRead(siblings),
      seen: EMPTY_CAUSAL_CONTEXT,
    });
    if (typeof deletion === 'string') return [];
    counters.expired++;
    return [deletion];
  }

  #log(sweepRecord: RegisterRecord): void {
    this.#isLogging = true;
    this.#context.persist(sweepRecord, { type: 'swept' }, this.#onDurable);
  }

  serializeFields(field: FieldSerializer): void {
    this.#settled = field(VECTOR_CLOCK, this.#settled);
    this.#candidate = field(VECTOR_BOUNDS, this.#candidate);
    this.#horizonMs = field(varint, this.#horizonMs);
    this.#positions = field(json(), this.#positions);
    this.#nextPassUs = field(varint, this.#nextPassUs);
    this.#isLogging = field(bool, this.#isLogging);
  }
}
