import { utf8 } from '../base/bytes.ts';
import { crc32c } from '../base/crc32c.ts';
import type { InitialData } from './record.ts';
import type { RegisterRules } from './rules.ts';

export interface RegisterTiming {
  /** Interval between two anti-entropy rounds with the same peer. */
  readonly exchangeUs: number;
  /** Timeout after which an unanswered request or an unacknowledged write is retransmitted. */
  readonly retryUs: number;
  /** Time between two audits. Each audit compares this member with the next peer. */
  readonly auditUs: number;
  /** Time without messages after which a peer is suspected to be down. */
  readonly awayUs: number;
}

export const REGISTER_TIMING: RegisterTiming = {
  exchangeUs: 500_000,
  retryUs: 250_000,
  auditUs: 10_000_000,
  awayUs: 3_000_000,
};

/** A rule for all keys that start with `prefix`. If several buckets match, the one with the longest prefix applies. */
export interface Bucket {
  readonly prefix: string;
  /**
   * The bucket's policy. `strong`: weaker writes are rejected, so strong reads see every acknowledged write.
   * `siblings`: all concurrent values of a key are kept, and only sibling requests are served. The set of keys that
   * keep siblings is fixed when the store is created, and must be the same on all members.
   */
  readonly admits: 'any' | 'strong' | 'siblings';
}

export interface RegisterLimits {
  /** Maximum number of requests in progress at one member. */
  readonly requests: number;
  /** Maximum number of hints (unacknowledged writes) kept for one peer. The peer gets any others by anti-entropy. */
  readonly hints: number;
  /** Maximum number of versions in one anti-entropy message. */
  readonly pageVersions: number;
  /** Maximum number of keys in one message of a strong range. */
  readonly pageKeys: number;
  /**
   * Maximum number of rounds of a strong read that keeps finding newer versions; after that it fails with `Contended`.
   */
  readonly rounds: number;
  /** Maximum number of concurrent values of one key at one member. Further writes must replace some of them. */
  readonly siblings: number;
}

export const REGISTER_LIMITS: RegisterLimits = {
  requests: 10_000,
  hints: 10_000,
  pageVersions: 256,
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
  /**
   * Maximum drift: how far the hybrid clock may run ahead of the wall clock, and how far this member's wall clock may
   * differ from its peers' clocks. Default: 500.
   */
  readonly maxDriftMs?: number;
  readonly timing?: RegisterTiming;
  readonly limits?: Partial<RegisterLimits>;
  readonly buckets?: readonly Bucket[];
  /**
   * Initial data, read only when the directory is new. Pass the same data to all members, including one that restarts
   * with an empty directory.
   */
  readonly initial?: InitialData;
  /**
   * Whether strong requests wait for this member to join, up to their timeout. Default: they fail immediately with
   * `NotJoined`.
   */
  readonly waitsForJoin?: boolean;
  /** Lets tests inject bugs by replacing one rule at a time. */
  readonly rules?: RegisterRules;
}

export const MAX_DRIFT_MS = 500;

export function majoritySize({ length }: readonly number[]): number {
  return Math.floor(length / 2) + 1;
}

/**
 * Returns the store id: a checksum of the initial members and the sibling buckets. Messages, tokens and contexts with
 * another id are rejected.
 */
export function configurationId(initialMembers: readonly number[], buckets: readonly Bucket[] = []): number {
  const siblingBuckets = buckets.filter(({ admits }) => admits === 'siblings');
  const bucketSignatures = buckets
    .filter(({ prefix }) => siblingBuckets.some((outer) => prefix.startsWith(outer.prefix)))
    .map(({ prefix, admits }) => JSON.stringify([prefix, admits === 'siblings']))
    .sort();
  return crc32c(utf8([[...initialMembers].sort((a, b) => a - b).join(), ...bucketSignatures].join('\n')));
}
