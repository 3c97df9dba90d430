/**
 * PBFT's decision rules, each with its section of the paper (Castro and Liskov, OSDI 1999). Only tests replace them:
 * the zoo (the collection of injected bugs) breaks one rule at a time and checks that the simulator notices.
 */
import type { Vote } from './message.ts';

export interface PbftRules {
  /** §3: the number of members that may be faulty. */
  readonly faults: (members: number) => number;
  /** §4.2: the size of a quorum. Two quorums share a correct member, and the correct members alone are a quorum. */
  readonly quorum: (members: number, faults: number) => number;
  /** §4.2: counts distinct senders, so that a duplicate vote counts once (zoo rule B4). */
  readonly voters: (members: readonly number[]) => number;
  /** §4.2: a member accepts only the first proposal for a sequence number in a view (zoo rule B1). */
  readonly mayAccept: (previous: Vote | null, proposed: Vote) => boolean;
  /**
   * §4.2: a member accepts no sequence number above the high watermark, so that a faulty primary cannot exhaust the
   * sequence space (zoo rule B5).
   */
  readonly isWithin: (sequence: number, lowWatermark: number, window: number) => boolean;
  /** §4.4: each member checks every proof itself (zoo rule B3). */
  readonly checksProofs: () => boolean;
  /** §4.4: each member recomputes a new view's pre-prepares (zoo rule B2). */
  readonly checksNewView: () => boolean;
  /** §4.3: the number of equal digests that make a checkpoint stable (zoo rule B6). */
  readonly stableQuorum: (quorum: number, faults: number) => number;
  /** §4.3, §4.4: a member that is behind a stable checkpoint fetches the state from others (zoo rule B6). */
  readonly transfersState: () => boolean;
  /** §4.1: each request of a client is executed once, in the order of timestamps (zoo rule B7). */
  readonly isNew: (timestamp: number, lastTimestamp: number) => boolean;
  /** §4.3: the last reply to each client is part of the state (zoo rule B7). */
  readonly keepsReplies: () => boolean;
  /** §4.5.2: the view timeout after `failures` views without progress (zoo rule B8). */
  readonly timeoutUs: (viewTimeoutUs: number, failures: number) => number;
  /** §4.5.2: whether to join a view change, which needs f + 1 members in later views (zoo rule B8). */
  readonly joins: (membersInLaterViews: number, faults: number) => boolean;
  /**
   * §4.4: returns the start time of the view timer. Polder uses `sinceUs`, the arrival of the oldest request. The paper
   * uses `progressUs`, the latest execution, but that lets a faulty primary serve one client and starve another (zoo
   * rule B10).
   */
  readonly waitsFromUs: (sinceUs: number, progressUs: number) => number;
  /**
   * Whether the primary's delay in proposing a request (`heldUs`) is excessive relative to the time that agreement took
   * (see `slow-primary-detector.ts`).
   */
  readonly isLate: (heldUs: number, agreementUs: number, timeoutUs: number) => boolean;
  /** §4.1: the number of matching replies that guarantees at least one from a correct member (zoo rule B9). */
  readonly replies: (faults: number) => number;
}

export const PBFT_RULES: PbftRules = {
  faults: (members) => Math.floor((members - 1) / 3),
  quorum: (members, faults) => Math.floor((members + faults) / 2) + 1,
  voters: (members) => new Set(members).size,
  mayAccept: (previous, proposed) => previous === null || previous.view < proposed.view,
  isWithin: (sequence, lowWatermark, window) => sequence > lowWatermark && sequence <= lowWatermark + window,
  checksProofs: () => true,
  checksNewView: () => true,
  stableQuorum: (quorum) => quorum,
  transfersState: () => true,
  isNew: (timestamp, lastTimestamp) => timestamp > lastTimestamp,
  keepsReplies: () => true,
  timeoutUs: (viewTimeoutUs, failures) => viewTimeoutUs * 2 ** failures,
  joins: (membersInLaterViews, faults) => membersInLaterViews > faults,
  waitsFromUs: (sinceUs) => sinceUs,
  isLate: (heldUs, agreementUs, timeoutUs) => heldUs * 4 > timeoutUs && heldUs > agreementUs * 8,
  replies: (faults) => faults + 1,
};
