/**
 * When a member loses its log, a new member (the newcomer) replaces it under the same name and address (raft/SPEC.md,
 * "Replacement"). Progress is stored as a stage in the newcomer's `context`, so it is part of the configuration and any
 * leader can continue the replacement:
 *
 *   admitted ──► catchingUp ── promoted ──► recent ── an hour after the admission ──► no stage
 */
import { encodeToBytes } from '../base/bytes.ts';
import { areDifferentClusters } from './cluster-identity.ts';
import { bool, type FieldSerializer, record, SerializableState, sortedMap, varint } from './codecs.ts';
import { findConfiguredMember, isUnclaimed } from './configuration.ts';
import type { Configuration, ConfiguredMember, MembershipChange, ReplicaStatus } from './replica.ts';

export const REPLACEMENT_INTERVAL_US = 3_600_000_000;

/**
 * The progress of a replacement. `catchingUp`: the member is a learner that will be promoted. `recent`: the replacement
 * is complete, but still counts towards the limit of one per hour.
 */
export type ReplacementStage = 'catchingUp' | 'recent';

const STAGES: readonly ReplacementStage[] = ['catchingUp', 'recent'];
/**
 * Precedes a stage in a member's context. It is an overlong varint, which `ByteWriter` never produces, so it cannot
 * collide with the host's own context data.
 */
const STAGE_PREFIX = [0xff, 0x00] as const;
const STAGE_BYTES = STAGE_PREFIX.length + 1;

export function replacementStageOf(context: Uint8Array): ReplacementStage | null {
  const hasStage = context[0] === STAGE_PREFIX[0] && context[1] === STAGE_PREFIX[1];
  return (hasStage ? STAGES[context[STAGE_PREFIX.length] ?? -1] : null) ?? null;
}

/** Returns the context with its stage replaced. A null `stage` removes it, leaving only the host's own data. */
export function withReplacementStage(context: Uint8Array, stage: ReplacementStage | null): Uint8Array {
  const hostContext = replacementStageOf(context) === null ? context : context.subarray(STAGE_BYTES);
  if (stage === null) return hostContext;
  return encodeToBytes((writer) => {
    writer.raw(Uint8Array.of(...STAGE_PREFIX, STAGES.indexOf(stage)));
    writer.raw(hostContext);
  });
}

/** The replacement rules, which tests can override to inject bugs. RI38 to RI43 are invariants in raft/SPEC.md. */
export interface ReplacementRules {
  /**
   * Returns the newcomer's member ID. The former ID cannot be reused, because the votes cast under it are lost (RI38).
   */
  readonly numberOf: (configuration: Configuration, former: number) => number;
  /** Whether the configuration can no longer be undone, so that a newcomer may act on it (RI39). */
  readonly isFinal: (status: ReplacementStatus) => boolean;
  /** Whether a replacement may start while this many other newcomers are catching up (RI40). */
  readonly mayStart: (catchingUpCount: number) => boolean;
  /** Whether a member may be replaced again, `elapsedUs` after its previous replacement was first observed (RI41). */
  readonly isDue: (elapsedUs: number, intervalUs: number) => boolean;
  /**
   * Whether a member with no data waits indefinitely for a configured peer instead of bootstrapping a cluster (RI43).
   * Applies only if automatic replacement is enabled.
   */
  readonly awaits: (isConnected: boolean) => boolean;
}

export const REPLACEMENT_RULES: ReplacementRules = {
  numberOf: ({ nextMember }) => nextMember,
  isFinal: ({ configuration, configurationIndex, commitIndex }) =>
    !configuration.joint && configurationIndex > 0 && configurationIndex <= commitIndex,
  mayStart: (catchingUpCount) => catchingUpCount === 0,
  isDue: (elapsedUs, intervalUs) => elapsedUs >= intervalUs,
  awaits: () => true,
};

export type ReplacementStatus = Pick<
  ReplicaStatus,
  'role' | 'configuration' | 'configurationIndex' | 'commitIndex' | 'cluster'
>;

/**
 * A newcomer that is requesting admission. It has the name and address of the member that it replaces, and has been
 * authenticated by the host.
 */
export interface Applicant {
  /** The ID of the member to be replaced. */
  readonly former: number;
  /** The ID of the applicant's data directory. */
  readonly directory: number;
  readonly context: Uint8Array;
  /** Whether the applicant and all other members run the leader's version. */
  readonly isSameVersion: boolean;
  /** Set if an operator has asked for this replacement. The minimum interval limits only automatic ones. */
  readonly skipsCooldown?: boolean;
}

export type ReplacementRejection = 'NotLeader' | 'ChangeUnderWay' | 'MixedVersions' | 'OtherReplacement' | 'TooSoon';

/** A member's entry in the committed configuration, sent to whichever process runs at that member's address. */
export interface ReplacementNotice {
  readonly cluster: number;
  readonly member: number;
  /** The member's directory id, or 0 for an initial member. */
  readonly directory: number;
  /**
   * Whether the cluster still consists only of initial members. If not, an initial member that has lost its data may
   * never get enough replies to register with its peers, so it must be replaced.
   */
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

/**
 * The leader's side of a replacement. Every member calls `observe` regularly, because it may lead next. The state is
 * volatile.
 */
export class Replacements extends SerializableState {
  readonly #intervalUs: number;
  readonly #rules: ReplacementRules;
  /**
   * The time at which this process first observed each replacement. The minimum interval is measured from that time,
   * which is safe because it is never before the admission. No other member's clock is needed.
   */
  #firstSeenAtUs = new Map<number, number>();

  constructor({ intervalUs = REPLACEMENT_INTERVAL_US, rules }: ReplacementsOptions = {}) {
    super();
    this.#intervalUs = intervalUs;
    this.#rules = { ...REPLACEMENT_RULES, ...rules };
  }

  observe(nowUs: number, status: ReplacementStatus): void {
    // Ignore configurations that may be undone, because their member IDs may be reassigned.
    if (!this.#rules.isFinal(status)) return;
    const newcomers = status.configuration.members.filter(({ context }) => replacementStageOf(context) !== null);
    this.#firstSeenAtUs = new Map(newcomers.map(({ id }) => [id, this.#firstSeenAtUs.get(id) ?? nowUs]));
  }

  /**
   * Returns the notice for the process at a member's address, or null if the configuration is not final or the member
   * is absent or unclaimed (added, but not started yet). Followers send notices too.
   */
  noticeFor(status: ReplacementStatus, id: number): ReplacementNotice | null {
    const { configuration, cluster = 0 } = status;
    const member = findConfiguredMember(configuration, id);
    if (!this.#rules.isFinal(status) || member === undefined || isUnclaimed(member)) return null;
    const isOriginal = configuration.members.every(({ directory }) => directory === 0);
    return { cluster, member: id, directory: member.directory, isOriginal };
  }

  /**
   * Returns the changes that admit the applicant as a learner and remove its former identity, or the reason why the
   * applicant must wait.
   */
  admit(nowUs: number, status: ReplacementStatus, applicant: Applicant): MembershipChange[] | ReplacementRejection {
    const { configuration } = status;
    const formerMember = findConfiguredMember(configuration, applicant.former);
    if (status.role !== 'leader') return 'NotLeader';
    if (
      !this.#mayProposeChanges(status) ||
      formerMember === undefined ||
      formerMember.directory === applicant.directory
    )
      return 'ChangeUnderWay';
    if (!applicant.isSameVersion) return 'MixedVersions';
    const otherNewcomers = configuration.members.filter((member) => member !== formerMember && isCatchingUp(member));
    if (!this.#rules.mayStart(otherNewcomers.length)) return 'OtherReplacement';
    const isRecent =
      replacementStageOf(formerMember.context) !== null && !this.#hasIntervalElapsed(nowUs, formerMember);
    if (isRecent && applicant.skipsCooldown !== true) return 'TooSoon';
    const id = this.#rules.numberOf(configuration, formerMember.id);
    const context = withReplacementStage(
      applicant.context,
      formerMember.votes || isCatchingUp(formerMember) ? 'catchingUp' : 'recent',
    );
    return [
      { type: 'remove', id: formerMember.id },
      { type: 'addLearner', id, directory: applicant.directory, context },
    ];
  }

  /**
   * Returns the next membership change of each replacement in progress. The leader proposes them separately. The
   * replica rejects a promotion until the learner has caught up.
   */
  nextChanges(nowUs: number, status: ReplacementStatus): MembershipChange[] {
    if (!this.#mayProposeChanges(status)) return [];
    return status.configuration.members.flatMap((member): MembershipChange[] => {
      const { id, context } = member;
      const stage = replacementStageOf(context);
      if (isCatchingUp(member)) return [{ type: 'promote', id }];
      const next = stage === null || this.#hasIntervalElapsed(nowUs, member) ? null : 'recent';
      return next === stage ? [] : [{ type: 'readdress', id, context: withReplacementStage(context, next) }];
    });
  }

  #mayProposeChanges(status: ReplacementStatus): boolean {
    return status.role === 'leader' && this.#rules.isFinal(status);
  }

  #hasIntervalElapsed(nowUs: number, { id }: ConfiguredMember): boolean {
    return this.#rules.isDue(nowUs - (this.#firstSeenAtUs.get(id) ?? nowUs), this.#intervalUs);
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#firstSeenAtUs = field(sortedMap(varint), this.#firstSeenAtUs);
  }
}

export function isCatchingUp({ context, votes }: ConfiguredMember): boolean {
  return !votes && replacementStageOf(context) === 'catchingUp';
}

/** A process that receives a notice. */
export interface NoticeReceiver {
  /** The receiver's member ID, or null while it is requesting admission. */
  readonly member: number | null;
  /** The ID of the receiver's data directory. */
  readonly directory: number;
  /** The receiver's cluster ID, or 0 if it has none yet. */
  readonly cluster: number;
  /** Whether the receiver was started as an initial member and has not registered yet. */
  readonly isFounding: boolean;
}

/**
 * Interprets a notice on the newcomer's side (RI42). `admitted`: the notice carries the applicant's new ID.
 * `superseded`: the receiver can never participate with its current data directory, so it must be replaced.
 */
export function interpretNotice(notice: ReplacementNotice, receiver: NoticeReceiver): 'admitted' | 'superseded' | null {
  if (notice.directory === receiver.directory) return receiver.member === null ? 'admitted' : null;
  if (receiver.member === null || areDifferentClusters(notice.cluster, receiver.cluster)) return null;
  // A lower ID may come from a peer that has missed this member's admission.
  if (notice.member < receiver.member) return null;
  if (notice.member > receiver.member || notice.directory !== 0) return 'superseded';
  return receiver.isFounding && !notice.isOriginal ? 'superseded' : null;
}
