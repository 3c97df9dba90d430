/**
 * The rules behind the registers' guarantees. Each rule's comment names the failure that it prevents. The zoo (the
 * collection of injected bugs) breaks one rule at a time to demonstrate that failure. Codes such as G1 refer to the
 * zoo's README.
 *
 * A tag is the timestamp that orders the versions of a key. A dot is the unique ID of a write, as in dotted version
 * vectors. Siblings are concurrent values of one key.
 */
import { compareTags, type Tag, type Version } from './version.ts';

export interface RegisterRules {
  /**
   * Orders versions of one key by hybrid time, with ties broken by writer. If members ordered them differently, they
   * would never converge (S4).
   */
  readonly compare: (a: Tag | null, b: Tag | null) => number;

  // ── majorities ────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Returns the quorum size: a majority of the `configured` members. A majority of only the `reached` members would
   * allow two disjoint quorums (G1, S1).
   */
  readonly majority: (configured: number, reached: number) => number;
  /**
   * Sloppy quorum: whether a hinted handoff for an unreachable member counts as that member's reply. Must be false,
   * because sloppy quorums can be disjoint (G1).
   */
  readonly countsHints: boolean;
  /**
   * A member with a new data directory must first fetch every write that it may have acknowledged earlier. Only then
   * does it count towards quorums. Otherwise a quorum could miss those writes (G6).
   */
  readonly joinsFirst: boolean;
  /**
   * After a membership change, a member votes only once it has fetched what earlier voters acknowledged. Otherwise a
   * new quorum could miss a write that an old quorum acknowledged (G16).
   */
  readonly fetchesAfterMove: boolean;
  /**
   * A member ignores messages from other membership epochs. Otherwise a member that missed a membership change could
   * still reach a quorum of the old voters (G16).
   */
  readonly separatesEpochs: boolean;
  /** Messages from or to a member's former data directory are ignored, because that directory's data is lost (G6). */
  readonly knowsGoneDirectories: boolean;

  // ── strong requests ───────────────────────────────────────────────────────────────────────────────────────

  /**
   * A write queries a majority for the key's tags before it chooses its own. Otherwise a writer with a slow clock would
   * lose to an earlier write (G3, S4).
   */
  readonly asksForTags: boolean;
  /** A retried write keeps its tag. With a new tag it would undo later writes (G5). */
  readonly keepsTag: boolean;
  /**
   * A read must store a version on a majority (write-back) before returning it. Otherwise the next read could return an
   * older version (G2, S5).
   */
  readonly writesBack: boolean;
  /**
   * Range reads also perform write-back. If no majority agrees on a key, that key gets its own `strong` read (G2, S5).
   */
  readonly confirmsRanges: boolean;
  /** A write-back that finds a newer version restarts with that version, until a majority agrees (G4). */
  readonly confirms: boolean;
  /**
   * A range read compares the members' pages only up to the end of the shortest page. Keys beyond that point are
   * unknown, not absent.
   */
  readonly pagesEnd: boolean;
  /**
   * An unfinished write that some member may hold is reported as `Unknown`, because later reads may return it (G5, S3).
   */
  readonly reportsUnknown: boolean;

  // ── sessions ──────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Causal and strong requests wait until this member has caught up with the session token. Otherwise a client could
   * miss its own writes.
   */
  readonly waitsForToken: boolean;
  /**
   * Causal reads return only versions whose dependencies have arrived. Otherwise an effect could appear before its
   * cause (G11).
   */
  readonly readsVisible: boolean;

  // ── the disk ──────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * A record must be durable before it is applied and before any dependent message is sent. Otherwise its dots (write
   * IDs) could be reused for other writes after a power cut (G7).
   */
  readonly logsFirst: boolean;
  /**
   * The log is truncated only when the whole checkpoint is durable. Otherwise a crash would lose the unwritten part
   * (R29).
   */
  readonly finishesCheckpoints: boolean;

  // ── deletions and repairs ─────────────────────────────────────────────────────────────────────────────────

  /** Members run anti-entropy to fetch the writes that they missed through message loss or downtime (S2, S7). */
  readonly exchanges: boolean;
  /**
   * A tombstone is collected only when every member has seen both the tombstone and everything it replaced. Otherwise a
   * member that lacks the tombstone would resurrect the deleted value (G8).
   */
  readonly collectsOnStableCut: boolean;
  /** Tombstones of initial (preloaded) keys are never collected, because a wiped member loads these keys again (G8). */
  readonly keepsInitialTombstones: boolean;
  /**
   * A version that this member once had, or has seen deleted, is not accepted again. Otherwise a deleted value could be
   * resurrected (G13).
   */
  readonly guardsResurrection: boolean;

  // ── clocks ────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * A received tag advances the hybrid clock only up to the drift limit. Otherwise one wrong wall clock would skew
   * every member's tags (G10).
   */
  readonly boundsDrift: boolean;
  /**
   * A write can always use the successor of an observed tag, even one far ahead of the clock. Otherwise the key would
   * be unwritable (G14).
   */
  readonly allowsSuccessors: boolean;

  // ── siblings ──────────────────────────────────────────────────────────────────────────────────────────────

  /** A write replaces only the siblings that its client has seen. The others are concurrent and must stay (G9). */
  readonly replacesOnlySeen: boolean;
  /**
   * A new dot must exceed all earlier dots, including those that are not durable yet. Otherwise two values would share
   * a dot, and one would be lost (G6, G9).
   */
  readonly givesDotsOnce: boolean;
  /**
   * Each dot includes the ID of the writer's data directory. Otherwise a wiped member would reuse the dots of its
   * earlier values (G6).
   */
  readonly dotsOfIncarnation: boolean;
  /**
   * A key's dots keep increasing after its tombstone is collected. Otherwise an old causal context would include the
   * dot of a new value, and a write with that context would wrongly replace the value (G13).
   */
  readonly dotsGoOn: boolean;
  /**
   * A key has at most `limits.siblings` siblings on one member. Otherwise clients that never read would add siblings
   * forever (G9).
   */
  readonly boundsSiblings: boolean;

  // ── expiry ────────────────────────────────────────────────────────────────────────────────────────────────

  /** An expired version is collected like a tombstone. Otherwise a member that lacks it would keep an older value (G17). */
  readonly settlesExpired: boolean;
  /** A value is freed only when it has expired on every member's clock. Otherwise one wrong clock would destroy it (G17). */
  readonly waitsForAllClocks: boolean;
  /**
   * The audit never reports an expiring value as deleted. Otherwise the last member to collect it would conclude that
   * its log has lost a deletion (G17).
   */
  readonly exemptsExpiringFromAudit: boolean;
  /** Reads return expired siblings. Otherwise the next write would replace values that its client never saw (G17). */
  readonly showsExpiredSiblings: boolean;
}

export const REGISTER_RULES: RegisterRules = {
  compare: compareTags,
  majority: (configured) => Math.floor(configured / 2) + 1,
  countsHints: false,
  joinsFirst: true,
  fetchesAfterMove: true,
  separatesEpochs: true,
  knowsGoneDirectories: true,
  asksForTags: true,
  keepsTag: true,
  writesBack: true,
  confirmsRanges: true,
  confirms: true,
  pagesEnd: true,
  reportsUnknown: true,
  waitsForToken: true,
  readsVisible: true,
  logsFirst: true,
  finishesCheckpoints: true,
  exchanges: true,
  collectsOnStableCut: true,
  keepsInitialTombstones: true,
  guardsResurrection: true,
  boundsDrift: true,
  allowsSuccessors: true,
  replacesOnlySeen: true,
  givesDotsOnce: true,
  dotsOfIncarnation: true,
  dotsGoOn: true,
  boundsSiblings: true,
  settlesExpired: true,
  waitsForAllClocks: true,
  exemptsExpiringFromAudit: true,
  showsExpiredSiblings: true,
};

/** Returns the later version. If the tags are equal, a durable version wins over a weak (memory-only) one. */
export function laterVersion({ compare }: RegisterRules, a: Version | null, b: Version | null): Version | null {
  const order = compare(a?.tag ?? null, b?.tag ?? null);
  if (order === 0) return a?.dot == null ? b : a;
  return order > 0 ? a : b;
}

/** Whether `a` and `b` are the same durable version, or both null. A weak version can vanish, so it never matches. */
export function isSameVersion({ compare }: RegisterRules, a: Version | null, b: Version | null): boolean {
  if (a === null || b === null) return a === b;
  return a.dot !== null && b.dot !== null && compare(a.tag, b.tag) === 0;
}
