/**
 * The options of a PBFT member. Section numbers (§) refer to Castro and Liskov, "Practical Byzantine Fault Tolerance"
 * (OSDI 1999), and "TOCS" to the longer version of 2002.
 */
import { assert } from '../../base/assert.ts';
import { MEMBERS_MAX, WINDOW_MAX } from './codec.ts';
import type { Service, Signer } from './contract.ts';
import type { PbftRules } from './rules.ts';

export interface PbftTiming {
  /**
   * Time that a request may wait before this member starts a view change. It doubles after each view without progress.
   */
  readonly viewTimeoutUs: number;
  /** Cap on the view timeout. It must exceed the normal latency of network and disk (§2). */
  readonly longestTimeoutUs: number;
  /** Interval between status messages, which prompt peers to retransmit whatever this member lacks. */
  readonly statusUs: number;
}

/** Checkpoint, window and chunk sizes. All members must use the same values. */
export interface PbftSizes {
  /** Sequence numbers between two checkpoints (§4.3). */
  readonly checkpointEvery: number;
  /** Distance between the low and the high watermark (§4.3). At least two checkpoint intervals. */
  readonly window: number;
  /** Chunk size for state transfer. */
  readonly partBytes: number;
}

export interface PbftOptions {
  /** This member's ID. IDs start at 1. */
  readonly member: number;
  /** All members, in any order; at most 16. Four members tolerate one fault. */
  readonly members: readonly number[];
  /** The signer, which hashes, signs and verifies messages. */
  readonly seals: Signer;
  readonly service: Service;
  readonly timing?: Partial<PbftTiming>;
  /** Checkpoint, window and chunk sizes. */
  readonly shape?: Partial<PbftSizes>;
  readonly limits?: Partial<PbftLimits>;
  /** Overrides the protocol's decision rules. Tests use this to inject bugs. */
  readonly rules?: PbftRules;
}

export interface PbftLimits {
  /** Maximum number of requests in a batch. */
  readonly batch: number;
  /**
   * Maximum number of batches in flight: proposed, but not executed yet. At this limit, new requests accumulate for the
   * next batch (TOCS §5.1.4).
   */
  readonly underway: number;
}

export const DEFAULT_PBFT_TIMING: PbftTiming = {
  viewTimeoutUs: 2_000_000,
  longestTimeoutUs: 60_000_000,
  statusUs: 250_000,
};
export const DEFAULT_PBFT_SIZES: PbftSizes = { checkpointEvery: 64, window: 128, partBytes: 256 * 1_024 };
export const DEFAULT_PBFT_LIMITS: PbftLimits = { batch: 64, underway: 8 };

/** Maximum number of votes in a NEW-VIEW message. Each takes about 130 bytes. */
const NEW_VIEW_VOTES_MAX = MEMBERS_MAX * MEMBERS_MAX * 128;

/** Sorts the member IDs. A view's primary is chosen by position in this list, so everyone must use the same order. */
export function sortMembers(members: readonly number[]): readonly number[] {
  return [...members].sort((a, b) => a - b);
}

export function checkOptions({ member, members }: PbftOptions, sizes: PbftSizes): void {
  assert(members.length > 0 && members.length <= MEMBERS_MAX, 'PBFT has 1 to 16 members');
  assert(members.includes(member), 'the member list includes this member');
  assert(sizes.checkpointEvery > 0 && sizes.window >= 2 * sizes.checkpointEvery, 'the window spans two checkpoints');
  assert(sizes.window <= WINDOW_MAX, 'a window has at most 1,024 sequence numbers');
  const votes = members.length * members.length * sizes.window;
  assert(votes <= NEW_VIEW_VOTES_MAX, 'a NEW-VIEW must fit into a frame: use fewer members or a smaller window');
}
