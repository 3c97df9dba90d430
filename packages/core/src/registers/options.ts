import { utf8 } from '../base/bytes.ts';
import { crc32c } from '../base/crc32c.ts';
import type { InitialData } from './record.ts';
import type { RegisterRules } from './rules.ts';

export interface RegisterTiming {
  /** The anti-entropy interval: how often this member exchanges missed writes with each peer. */
  readonly exchangeUs: number;
  /**
   * The anti-entropy interval while there are no requests and a peer has the same writes. Above `awayUs - exchangeUs`, it
   * delays the suspicion. Default: no backoff.
   */
  readonly idleExchangeUs?: number;
  /** Timeout after which an unanswered request or an unacknowledged write is retransmitted. */
  readonly retryUs: number;
  /** The interval between audits. Each audit sends this member's checksums to all peers. */
  readonly auditUs: number;
  /** The suspicion timeout. A peer that has answered nothing for this long is considered away (down). */
  readonly awayUs: number;
}

export const REGISTER_TIMING: RegisterTiming = {
  exchangeUs: 500_000,
  retryUs: 250_000,
  auditUs: 10_000_000,
  awayUs: 3_000_000,
};

/**
 * A policy for all keys that start with `prefix`. If several buckets match, the one with the longest prefix applies.
 */
export interface Bucket {
  readonly prefix: string;
  /**
   * Which requests the bucket admits.
   * `strong`: writes at weaker levels are rejected, so `strong` reads see every acknowledged write.
   * `siblings`: a key keeps all its concurrent values, and must be accessed with `readSiblings` and `writeSibling`.
   */
  readonly admits: 'any' | 'strong' | 'siblings';
}

export interface RegisterLimits {
  /** Maximum number of requests in progress at one member. */
  readonly requests: number;
  /**
   * Maximum number of hints (unacknowledged writes) kept for one peer. They also fill at most 8 MiB. Anti-entropy
   * delivers the writes beyond these limits.
   */
  readonly hints: number;
  /** Maximum number of versions in one anti-entropy message. */
  readonly pageVersions: number;
  /** Maximum number of keys in one page of a range read at the `strong` level. */
  readonly pageKeys: number;
  /**
   * Maximum number of quorum round trips per `strong` read. The read starts another one whenever it finds a newer
   * version, and fails with `Contended` at this limit.
   */
  readonly rounds: number;
  /**
   * Maximum number of siblings (concurrent values) per key at one member. At this limit, a write must replace a
   * sibling.
   */
  readonly siblings: number;
  /** Maximum number of keys that a scan or a background task visits before it yields. Default: 1,024. */
  readonly turnKeys?: number;
  /** The size of the pages of memory that hold versions. At least 64. Default: 64 KiB. */
  readonly arenaPageBytes?: number;
}

export const DEFAULT_TURN_KEYS = 1_024;

export const REGISTER_LIMITS: RegisterLimits = {
  requests: 10_000,
  hints: 10_000,
  pageVersions: 1_024,
  pageKeys: 256,
  rounds: 8,
  siblings: 32,
};

export interface RegistersOptions {
  readonly member: number;
  /**
   * The initial members, which identify the store. A member that is added later learns the current membership after it
   * starts.
   */
  readonly members: readonly number[];
  /** The random ID of this data directory. It must not be 0. */
  readonly directory: number;
  /** A secret random number, so that no client can choose keys that make lookups slow. It changes no result. Default: `directory`. */
  readonly hashSeed?: number;
  /**
   * Maximum drift: how far the hybrid clock may run ahead of the wall clock, and how far this member's wall clock may
   * differ from its peers' clocks. Default: 500.
   */
  readonly maxDriftMs?: number;
  readonly timing?: RegisterTiming;
  readonly limits?: Partial<RegisterLimits>;
  readonly buckets?: readonly Bucket[];
  /**
   * The initial data. It is used only if the data directory is new. Pass the same data to all members, including one
   * that restarts with an empty directory.
   */
  readonly initial?: InitialData;
  /**
   * Whether strong requests wait, up to their timeout, until this member has joined (counts towards quorums). Default:
   * they fail immediately with `NotJoined`.
   */
  readonly waitsUntilJoined?: boolean;
  /** Has no effect: the registers always use the newest rules. */
  readonly rulesVersion?: number;
  /** The cluster's name. Other clusters reject this cluster's tokens and contexts. */
  readonly cluster?: string;
  /** While this returns true, peers' messages that carry values are dropped. Anti-entropy fetches them later. */
  readonly isOutOfMemory?: () => boolean;
  /** Returns how much could be sent to the peer without waiting. Pages and hints keep within it. Default: no limit. */
  readonly getFreeBytes?: (peer: number) => number;
  /** The operator's override: a suspect log counts as complete. That may lose acknowledged writes. Default: false. */
  readonly trustLog?: boolean;
  /** Called once for each problem that the operator must solve. */
  readonly onWarning?: (message: string) => void;
  /** Lets tests inject bugs by replacing one protocol rule at a time. */
  readonly rules?: RegisterRules;
}

export const MAX_DRIFT_MS = 500;

export function majoritySize({ length }: readonly number[]): number {
  return Math.floor(length / 2) + 1;
}

/**
 * Computes a checksum of the store's fixed configuration: its initial members and its `siblings` buckets. The checksum
 * serves as the store ID, which omits the buckets under rules version 5.
 * Messages, session tokens and causal contexts with a different ID are rejected.
 */
export function configurationId(initialMembers: readonly number[], buckets: readonly Bucket[] = []): number {
  const siblingBuckets = buckets.filter(({ admits }) => admits === 'siblings');
  const bucketSignatures = buckets
    .filter(({ prefix }) => siblingBuckets.some((outer) => prefix.startsWith(outer.prefix)))
    .map(({ prefix, admits }) => JSON.stringify([prefix, admits === 'siblings']))
    .sort();
  return crc32c(utf8([[...initialMembers].sort((a, b) => a - b).join(), ...bucketSignatures].join('\n')));
}
