/** The coordinator's state for a request in flight, and the counting of its quorum replies. */
import {
  bool,
  bytes,
  convertingCodec,
  json,
  list,
  oneOf,
  orNull,
  pair,
  record,
  string,
  varint,
  varintOr,
} from '../consensus/codecs.ts';
import { addToContext, CAUSAL_CONTEXT, type CausalContext } from './causal-context.ts';
import { KEY_PAGE, type KeyPage } from './message.ts';
import type { RegistersContext } from './registers-context.ts';
import { type FailureCode, isWrite, REQUEST_CODEC, type RegisterEntry, type RegisterRequest } from './request.ts';
import { TAG, type Tag, VERSION, type Version } from './version.ts';

const STAGES = ['waiting', 'querying', 'storing', 'logging', 'gathering', 'copying', 'scanning'] as const;

/**
 * The stages of a request. A tag is the timestamp that orders versions.
 *
 *   waiting ──caught up with session token─► querying ──a majority of tags──► storing ──a majority agrees──► answered
 *      └──── eventual, causal ───────────────► logging ──durable here──► answered
 *
 * A `strong` range read proceeds page by page. In `gathering`, it waits for separate reads of keys whose replicas disagree.
 * A weaker range read is `scanning` between two slices. A write with `copies` is `copying` after `logging`.
 */
export type Stage = (typeof STAGES)[number];

export interface Reply {
  readonly member: number;
  /** The ID of the replying member's data directory. */
  readonly directory: number;
  readonly countsInQuorum: boolean;
  /** The data directory ID of each member, as known to the replying member. */
  readonly directoryIds: readonly number[];
  /**
   * In a reply to `query`: the member's newest version. In a reply to `store`: the member's own version if that is
   * newer, otherwise null.
   */
  readonly version: Version | null;
  /** In a reply to `query`: the tag that a new write must exceed. */
  readonly floorTag: Tag | null;
  /** In a reply to `list`: one page of keys. */
  readonly page: KeyPage | null;
}

/** The progress of a range read. */
export interface RangeScan {
  /** The last key read so far, or null at the start. */
  afterKey: string | null;
  /** The last key of the current page, or null on the last page. */
  pageEndKey: string | null;
  entries: RegisterEntry[];
  /** Number of single-key strong reads that are still in flight. */
  pendingReads: number;
  /** The members whose replies have contributed to any page so far. */
  participants: number[];
}

export interface Operation {
  /** Identifies the operation in messages between members. */
  readonly operationId: number;
  /** For a per-key read within a range, the `operationId` of the range operation. Null for a client's request. */
  readonly parentNumber: number | null;
  /** The client's request id. */
  readonly requestId: number;
  request: RegisterRequest;
  readonly deadlineUs: number;
  /** When the request falls back to its `degradeTo`. Infinity if it has no fallback. */
  degradeAtUs: number;
  isDegraded: boolean;
  retryAtUs: number;
  stage: Stage;
  /** What the client's session has seen, or null without a session. */
  sessionContext: CausalContext | null;
  /** Number of the current round. Late replies to earlier rounds are ignored. */
  round: number;
  /** The version that is being stored. */
  version: Version | null;
  isLocallyDurable: boolean;
  replies: Reply[];
  /**
   * Whether the request has waited for this member to catch up with its session token. Prevents counting the wait
   * twice.
   */
  hasWaited: boolean;
  rangeScan: RangeScan | null;
}

/** Adds a version, and everything that its writer had seen, to the client's session. */
export function addToSession(operation: Operation, version: Version): void {
  if (operation.sessionContext !== null) operation.sessionContext = addToContext(operation.sessionContext, version);
}

const REPLY = record<Reply>({
  member: varint,
  directory: varint,
  countsInQuorum: bool,
  directoryIds: list(varint),
  version: orNull(VERSION),
  floorTag: orNull(TAG),
  page: orNull(KEY_PAGE),
});

const ENTRY = convertingCodec<RegisterEntry, [Omit<RegisterEntry, 'value'>, Uint8Array]>(
  pair(json(), bytes),
  ({ value, ...entry }) => [entry, value],
  ([entry, value]) => ({ ...entry, value }),
);

const RANGE_SCAN = record<RangeScan>({
  afterKey: orNull(string),
  pageEndKey: orNull(string),
  entries: list(ENTRY),
  pendingReads: varint,
  participants: list(varint),
});

export const OPERATION = record<Operation>({
  operationId: varint,
  requestId: varint,
  deadlineUs: varint,
  retryAtUs: varint,
  round: varint,
  degradeAtUs: varintOr(Number.POSITIVE_INFINITY),
  request: REQUEST_CODEC,
  stage: oneOf(STAGES),
  sessionContext: orNull(CAUSAL_CONTEXT),
  version: orNull(VERSION),
  isLocallyDurable: bool,
  hasWaited: bool,
  isDegraded: bool,
  replies: list(REPLY),
  parentNumber: orNull(varint),
  rangeScan: orNull(RANGE_SCAN),
});

/**
 * Returns the replies that count towards a quorum. A reply is excluded if its sender's data directory has since been
 * replaced, according to this member or to any other reply (zoo rule G6).
 */
export function countableReplies(context: RegistersContext, { replies }: Operation): readonly Reply[] {
  const { rules, members, voters } = context;
  const localDirectoryIds = context.bindings();
  return replies.filter(({ member, directory, countsInQuorum }) => {
    if (!voters.includes(member) || (rules.joinsFirst && !countsInQuorum)) return false;
    if (!rules.knowsGoneDirectories) return true;
    const position = members.indexOf(member);
    return [localDirectoryIds, ...replies.map(({ directoryIds }) => directoryIds)].every((knownIds) => {
      const knownId = knownIds[position] ?? 0;
      return knownId === 0 || knownId === directory;
    });
  });
}

/** Returns the ids of this member and of the members whose replies count. */
export function participantIds({ member: self }: RegistersContext, replies: readonly Reply[]): number[] {
  return [self, ...replies.map(({ member }) => member)].sort((a, b) => a - b);
}

/** Returns the time at which the operation fails, if it stays in its present stage. */
export function timeoutAtUs({ deadlineUs, stage, request: { timeoutUs, maxWaitUs = timeoutUs } }: Operation): number {
  return stage === 'waiting' ? deadlineUs - Math.max(0, timeoutUs - maxWaitUs) : deadlineUs;
}

/** Returns the time at which to fall back to `degradeTo`. A write cannot fall back until it is durable locally. */
export function degradeTimeUs({ degradeAtUs, request, stage, isLocallyDurable }: Operation): number {
  const isLogging = isWrite(request) && (stage === 'storing' || stage === 'logging') && !isLocallyDurable;
  return isLogging ? Number.POSITIVE_INFINITY : degradeAtUs;
}

/** Whether a request must wait until this member has joined the current epoch (membership version). */
export function mustWaitForJoin(context: RegistersContext, { level }: RegisterRequest): boolean {
  const { store, countsInQuorum, waitsForJoin } = context;
  if (store.isUnconfirmedRestore) return true;
  return level === 'strong' && !countsInQuorum && (store.hasEverJoined || waitsForJoin);
}

export function timeoutCode(context: RegistersContext, stage: Stage, request: RegisterRequest): FailureCode {
  if (stage !== 'waiting') return request.level === 'strong' ? 'NoMajority' : 'TimedOut';
  if (!mustWaitForJoin(context, request)) return 'BehindToken';
  return context.store.hasEverJoined ? 'NoMajority' : 'NotJoined';
}
