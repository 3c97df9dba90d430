/**
 * Replaces a member that has lost its log by a new one with the same name and address (raft/SPEC.md, "Replacement"). The progress is a mark
 * in the newcomer's context, so it is part of the configuration and any leader can continue:
 *
 *   admitted ──► catchingUp ── promoted ──► recent ── an hour after the admission ──► no mark
 */
import { encoded } from '../base/bytes.ts';
import { areApart } from './affiliation.ts';
import { type Archive, Archived, bool, record, sortedMap, varint } from './codecs.ts';
import { isUnclaimed, memberOf } from './configuration.ts';
import type { Configuration, ConfiguredMember, MembershipChange, ReplicaStatus } from './replica.ts';

export const REPLACEMENT_INTERVAL_US = 3_600_000_000;

/** `catchingUp`: the member is to become a voter. `recent`: only the hourly limit still applies. */
export type ReplacementMark = 'catchingUp' | 'recent';

const MARKS: readonly ReplacementMark[] = ['catchingUp', 'recent'];
/** Precedes a mark. It is an overlong varint, which no `ByteWriter` produces, so no host's context begins with it. */
const PREFIX = [0xff, 0x00] as const;
const MARK_BYTES = PREFIX.length + 1;

export function replacementMarkOf(context: Uint8Array): ReplacementMark | null {
  const isMarked = context[0] === PREFIX[0] && context[1] === PREFIX[1];
  return (isMarked ? MARKS[context[PREFIX.length] ?? -1] : null) ?? null;
}

/** Returns the context with this mark instead of its present one. With null, that is the host's own part. */
export function withReplacementMark(context: Uint8Array, mark: ReplacementMark | null): Uint8Array {
  const own = replacementMarkOf(context) === null ? context : context.subarray(MARK_BYTES);
  if (mark === null) return own;
  return encoded((writer) => {
    writer.raw(Uint8Array.of(...PREFIX, MARKS.indexOf(mark)));
    writer.raw(own);
  });
}

/** The decisions that tests can replace. */
export interface ReplacementRules {
  /** The newcomer's number. It has forgotten what was promised under the former one (RI38). */
  readonly numberOf: (configuration: Configuration, former: number) => number;
  /** Whether the configuration can no longer be undone, so that a newcomer may act on it (RI39). */
  readonly isFinal: (status: ReplacementStatus) => boolean;
  /** Whether a replacement may start while so many other newcomers catch up (RI40). */
  readonly mayStart: (catchingUp: number) => boolean;
  /** Whether a member may be replaced again, this long after its mark was first seen (RI41). */
  readonly isDue: (elapsedUs: number, intervalUs: number) => boolean;
  /** Whether an empty member that may replace itself waits without a limit for a listed member before it founds a cluster (RI43). */
  readonly awaits: (isConnected: boolean) => boolean;
}

export const REPLACEMENT_RULES: ReplacementRules = {
  numberOf: ({ nextMember }) => nextMember,
  isFinal: ({ configuration, configurationIndex, commitIndex }) =>
    !configuration.joint && configurationIndex > 0 && configurationIndex <= commitIndex,
  mayStart: (catchingUp) => catchingUp === 0,
  isDue: (elapsedUs, intervalUs) => elapsedUs >= intervalUs,
  awaits: () => true,
};

export type ReplacementStatus = Pick<
  ReplicaStatus,
  'role' | 'configuration' | 'configurationIndex' | 'commitIndex' | 'cluster'
>;

/** A process at a member's address, and with its name, that asks to replace it. The host has authenticated it. */
export interface Applicant {
  readonly former: number;
  readonly directory: number;
  readonly context: Uint8Array;
  /** Whether the applicant and all other members run the leader's version. */
  readonly isSameVersion: boolean;
}

export type ReplacementRejection = 'NotLeader' | 'ChangeUnderWay' | 'MixedVersions' | 'OtherReplacement' | 'TooSoon';

/** What a committed configuration says about a member, for the process at its address. */
export interface ReplacementNotice {
  readonly cluster: number;
  readonly member: number;
  /** 0 for a first member. */
  readonly directory: number;
  /** Whether the cluster has only first members. Otherwise an empty first member may never get the answers to register. */
  readonly isOriginal: boolean;
}

export const replacementNoticeCodec = record<ReplacementNotice>({
  cluster: varint,
  member: varint,
  directory: varint,
  isOriginal: bool,
});

export interface ReplacementsOptions {
  /** Minimum time between two replacements of one member. Default: an hour. */
  readonly intervalUs?: number | undefined;
  readonly rules?: Partial<ReplacementRules>;
}

/** The leader's side. Every member has one and calls `observe` regularly, because it may lead next. It is not durable. */
export class Replacements extends Archived {
  readonly #intervalUs: number;
  readonly #rules: ReplacementRules;
  /** When this process first saw each member with a mark. The admission was no later, whatever other clocks say. */
  #markedUs = new Map<number, number>();

  constructor({ intervalUs = REPLACEMENT_INTERVAL_US, rules }: ReplacementsOptions = {}) {
    super();
    this.#intervalUs = intervalUs;
    this.#rules = { ...REPLACEMENT_RULES, ...rules };
  }

  observe(nowUs: number, status: ReplacementStatus): void {
    // A number from an uncommitted entry may still go to a later newcomer.
    if (!this.#rules.isFinal(status)) return;
    const marked = status.configuration.members.filter(({ context }) => replacementMarkOf(context) !== null);
    this.#markedUs = new Map(marked.map(({ id }) => [id, this.#markedUs.get(id) ?? nowUs]));
  }

  /** Returns what to tell the process at a member's address, or null if this member cannot say. It need not lead. */
  noticeFor(status: ReplacementStatus, id: number): ReplacementNotice | null {
    const { configuration, cluster = 0 } = status;
    const member = memberOf(configuration, id);
    if (!this.#rules.isFinal(status) || member === undefined || isUnclaimed(member)) return null;
    const isOriginal = configuration.members.every(({ directory }) => directory === 0);
    return { cluster, member: id, directory: member.directory, isOriginal };
  }

  /** Returns the change that admits the applicant as a learner and removes its former identity, or why it must wait. */
  admit(nowUs: number, status: ReplacementStatus, applicant: Applicant): MembershipChange[] | ReplacementRejection {
    const { configuration } = status;
    const former = memberOf(configuration, applicant.former);
    if (status.role !== 'leader') return 'NotLeader';
    if (!this.#mayDecide(status) || former === undefined || former.directory === applicant.directory)
      return 'ChangeUnderWay';
    if (!applicant.isSameVersion) return 'MixedVersions';
    const others = configuration.members.filter((member) => member !== former && isCatchingUp(member));
    if (!this.#rules.mayStart(others.length)) return 'OtherReplacement';
    if (replacementMarkOf(former.context) !== null && !this.#isDue(nowUs, former)) return 'TooSoon';
    const id = this.#rules.numberOf(configuration, former.id);
    const context = withReplacementMark(
      applicant.context,
      former.votes || isCatchingUp(former) ? 'catchingUp' : 'recent',
    );
    return [
      { type: 'remove', id: former.id },
      { type: 'addLearner', id, directory: applicant.directory, context },
    ];
  }

  /**
   * Returns the changes that continue the replacements under way. The leader tries each on its own. The replica rejects a promotion until
   * the learner has caught up.
   */
  nextSteps(nowUs: number, status: ReplacementStatus): MembershipChange[] {
    if (!this.#mayDecide(status)) return [];
    return status.configuration.members.flatMap((member): MembershipChange[] => {
      const { id, context } = member;
      const mark = replacementMarkOf(context);
      if (isCatchingUp(member)) return [{ type: 'promote', id }];
      const next = mark === null || this.#isDue(nowUs, member) ? null : 'recent';
      return next === mark ? [] : [{ type: 'readdress', id, context: withReplacementMark(context, next) }];
    });
  }

  #mayDecide(status: ReplacementStatus): boolean {
    return status.role === 'leader' && this.#rules.isFinal(status);
  }

  #isDue(nowUs: number, { id }: ConfiguredMember): boolean {
    return this.#rules.isDue(nowUs - (this.#markedUs.get(id) ?? nowUs), this.#intervalUs);
  }

  archive(field: Archive): void {
    this.#markedUs = field(sortedMap(varint), this.#markedUs);
  }
}

export function isCatchingUp({ context, votes }: ConfiguredMember): boolean {
  return !votes && replacementMarkOf(context) === 'catchingUp';
}

/** A process that receives a notice. */
export interface NoticeReceiver {
  /** null: it applies for a number. */
  readonly member: number | null;
  readonly directory: number;
  /** 0: it belongs to none yet. */
  readonly cluster: number;
  /** Whether it was started as a first member, and has not registered. */
  readonly isFounding: boolean;
}

/**
 * The newcomer's side (RI42). `admitted`: the notice has the applicant's number. `superseded`: this directory can never take part, so its
 * member must be replaced.
 */
export function judgeNotice(notice: ReplacementNotice, own: NoticeReceiver): 'admitted' | 'superseded' | null {
  if (notice.directory === own.directory) return own.member === null ? 'admitted' : null;
  if (own.member === null || areApart(notice.cluster, own.cluster)) return null;
  // A lower number may come from a peer that has missed this member's admission.
  if (notice.member < own.member) return null;
  if (notice.member > own.member || notice.directory !== 0) return 'superseded';
  return own.isFounding && !notice.isOriginal ? 'superseded' : null;
}
