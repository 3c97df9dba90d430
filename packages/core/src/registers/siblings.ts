/**
 * Keys that keep concurrent values (siblings), represented as dotted version vector sets. Each version contains
 * everything that its writer knew about the key. A store keeps the versions that no other version subsumes; merging
 * them yields the key's state.
 *
 * A "tag" is the timestamp that orders writes. An "origin" identifies a writer by its data directory. The `rules`
 * flags used here are true unless a test injects a bug; verification/protocols/zoo/README.md lists these "zoo rules".
 */
import { PolderError } from '../base/error.ts';
import { HYBRID_TIME_ZERO } from '../clocks/hybrid-clock.ts';
import { DottedVersionVectorSet, VectorClock } from '../clocks/index.ts';
import { type FieldSerializer, mapBy, SerializableState } from '../consensus/codecs.ts';
import { detach } from './arena.ts';
import { type CausalContext, laterTime } from './causal-context.ts';
import type { RegistersContext } from './registers-context.ts';
import type { FailureCode } from './request.ts';
import {
  compareTags,
  MAX_VALUE_BYTES,
  type Sibling,
  type SiblingSet,
  type Tag,
  VERSION,
  type Version,
} from './version.ts';

/** Versions of one key, none of which subsumes another. */
export type Siblings = readonly Version[];

export function toSiblingSet(versions: Siblings): SiblingSet {
  return versions.reduce(
    (all, { siblings }) => (siblings === null ? all : all.sync(siblings)),
    DottedVersionVectorSet.empty<Sibling>(),
  );
}

/**
 * Adds a version and drops the versions that it subsumes. Returns the same list if the new version is itself subsumed.
 */
export function addSiblingVersion(versions: Siblings, version: Version): Siblings {
  if (versions.some((other) => isSubsumedBy(version, other))) return versions;
  return [...versions.filter((other) => !isSubsumedBy(other, version)), version];
}

/** If two versions have the same history, the later tag wins, so that every member keeps the same version. */
export function isSubsumedBy({ siblings, tag }: Version, other: Version): boolean {
  if (siblings === null || other.siblings?.includes(siblings) !== true) return false;
  return !siblings.includes(other.siblings) || compareTags(tag, other.tag) <= 0;
}

export function latestTag(versions: Siblings): Tag | null {
  return versions.reduce<Tag | null>((latest, { tag }) => (compareTags(latest, tag) >= 0 ? latest : tag), null);
}

/** Returns what a client has seen after it has read these versions. */
export function contextAfterRead(versions: Siblings): CausalContext {
  return { dots: toSiblingSet(versions).join(), latest: latestTag(versions)?.time ?? HYBRID_TIME_ZERO };
}

/** Returns the values, latest first. */
export function siblingValues(versions: Siblings): Sibling[] {
  return toSiblingSet(versions)
    .values()
    .map((sibling) => ({ ...sibling, value: detach(sibling.value) }))
    .sort((a, b) => compareTags(b.tag, a.tag));
}

/** Returns when the last value expires. Returns Infinity if some value has no deadline, or if there are no values. */
export function siblingsDeadlineMs(versions: Siblings): number {
  if (versions.length === 0) return Number.POSITIVE_INFINITY;
  const deadlines = toSiblingSet(versions)
    .values()
    .map(({ expiresAtMs = Number.POSITIVE_INFINITY }) => expiresAtMs);
  return deadlines.length === 0 ? Number.POSITIVE_INFINITY : Math.max(...deadlines);
}

/** Whether a version is a tombstone that can be collected without resurrecting a value (zoo rule G8, G13). */
export function isCollectable(versions: Siblings, tombstone: Version): boolean {
  if (tombstone.siblings?.values().length !== 0) return false;
  const others = versions.filter((version) => version !== tombstone);
  return toSiblingSet(others).values().length === toSiblingSet(versions).values().length;
}

export interface SiblingWrite {
  readonly key: string;
  /** The new value, or null to only delete. */
  readonly value: Uint8Array | null;
  /** The siblings that the client has seen and now replaces, from the request's causal context. */
  readonly replaces: CausalContext;
  /** Everything that the client's session has seen, across all keys. */
  readonly seen: CausalContext;
  readonly expiresAtMs?: number;
}

/** Creates the versions of keys that keep siblings. A write replaces the siblings that its client has seen and leaves the others. */
export class SiblingWriter extends SerializableState {
  readonly #context: RegistersContext;
  /** For each key, the latest version that is not yet durable. The key's next dot must follow that version's dots. */
  #pendingByKey = new Map<string, Version>();

  constructor(context: RegistersContext) {
    super();
    this.#context = context;
  }

  /** Returns false for a forged causal context: one with a dot of this member that this member has not yet issued. */
  isPlausible({ dots }: CausalContext): boolean {
    return dots.get(this.#replicaId) <= this.#context.lastDotSequence;
  }

  /**
   * Whether this member knows every origin in the causal context. Forged origins would make the key's version vector
   * grow without bound.
   */
  knowsOrigins({ dots }: CausalContext): boolean {
    const { store, rules } = this.#context;
    if (!rules.dotsOfIncarnation) return true;
    return dots.entries().every(([id]) => id === this.#replicaId || store.knowsOrigin(id));
  }

  /** This member's replica id in sibling sets. */
  get #replicaId(): string {
    const { rules, origin, member } = this.#context;
    return rules.dotsOfIncarnation ? origin : `${member}`;
  }

  /** Returns the new version, or a failure code. The version must be logged before it is used. */
  write({ key, value, replaces, seen, ...deadline }: SiblingWrite): Version | FailureCode {
    const { rules } = this.#context;
    const base = this.#baseVersions(key);
    const currentSet = toSiblingSet(base);
    const replacedDots = rules.replacesOnlySeen ? replaces.dots : replaces.dots.merge(currentSet.join());
    const remaining = currentSet.discard(replacedDots);
    if (value !== null && rules.boundsSiblings && this.#exceedsLimits(currentSet, remaining, value))
      return 'SiblingLimit';
    // The new tag must be later than those of the replaced siblings, or this member could reuse one of their tags (zoo
    // rule G14).
    const tag = this.#context.newTag(key, laterTime(seen.latest, replaces.latest));
    if (tag === null) return 'ClockDrift';
    try {
      const siblings =
        value === null
          ? remaining
          : currentSet.update(this.#dotFloor(remaining, replacedDots), this.#replicaId, { tag, value, ...deadline });
      const version = {
        ...this.#context.createVersion(key, tag, null, collectDependencies(base, seen.dots)),
        siblings,
      };
      if (rules.givesDotsOnce) this.#pendingByKey.set(key, version);
      return version;
    } catch (error) {
      if (error instanceof PolderError) return 'SiblingLimit';
      throw error;
    }
  }

  onDurable(version: Version): void {
    if (this.#pendingByKey.get(version.key)?.dot?.sequence === version.dot?.sequence)
      this.#pendingByKey.delete(version.key);
  }

  /**
   * Returns the versions that a new version builds on: those that are causally visible, plus the one being logged.
   * A peer exposes all values in the new version as soon as it has that version's dependencies. So including a version
   * that is not yet visible could expose its values too early.
   */
  #baseVersions(key: string): Siblings {
    const visible = this.#context.store.siblings(key, true);
    const pending = this.#pendingByKey.get(key);
    return pending === undefined ? visible : addSiblingVersion(visible, pending);
  }

  /**
   * Returns the dots that the new dot must exceed.
   *
   * If none of the key's remaining values is from this member, the key may no longer show this member's highest dot:
   * the tombstone that held it may have been garbage-collected. Old causal contexts and other replicas can still refer
   * to that dot, so it must not be reused. The new dot then starts after the member's last sequence number, which is an
   * upper bound for all its dots.
   */
  #dotFloor(remaining: SiblingSet, replacedDots: VectorClock): VectorClock {
    const { lastDotSequence, rules } = this.#context;
    const hasOwnDot = remaining.dots().some(({ id }) => id === this.#replicaId);
    if (!rules.dotsGoOn || lastDotSequence === 0 || hasOwnDot) return replacedDots;
    return replacedDots.merge(VectorClock.from([[this.#replicaId, lastDotSequence]]));
  }

  #exceedsLimits(currentSet: SiblingSet, remaining: SiblingSet, value: Uint8Array): boolean {
    const [currentValues, remainingValues] = [currentSet.values(), remaining.values()];
    if (remainingValues.length + 1 > Math.max(this.#context.limits.siblings, currentValues.length)) return true;
    const bytes = remainingValues.reduce((sum, sibling) => sum + sibling.value.length, 0);
    return remainingValues.length > 0 && bytes + value.length > MAX_VALUE_BYTES;
  }

  serializeFields(field: FieldSerializer): void {
    this.#pendingByKey = field(
      mapBy(({ key }) => key, VERSION),
      this.#pendingByKey,
    );
  }
}

/**
 * Returns a new version's dependencies. The version contains other writers' values, so it inherits their dependencies.
 */
function collectDependencies(base: Siblings, seen: VectorClock): VectorClock {
  return base.reduce((all, { dot, dependencies }) => {
    const merged = all.merge(dependencies);
    return dot === null ? merged : merged.merge(VectorClock.from([[dot.origin, dot.sequence]]));
  }, seen);
}
