/**
 * Simulates the consensus log that decides the membership. Each member learns of a change after a delay, so a removed
 * member may keep serving clients until it learns of its removal.
 */
import { utf8 } from '../../../base/bytes.ts';
import { crc32c } from '../../../base/crc32c.ts';
import { type FieldSerializer, SerializableState } from '../../../consensus/codecs.ts';
import { initialMembership, type Membership, mayAdvanceEpoch } from '../../../consensus/epochs.ts';
import { json } from '../../simulation/json-codecs.ts';

/** Membership changes during a run. */
export interface MemberChanges {
  /** Number of spare members that can be added. */
  readonly spares: number;
  readonly seed: number;
}

/** Options of `AgreedMembers`. */
export interface AgreedMembersOptions extends MemberChanges {
  /** Number of initial members. */
  readonly initialCount: number;
  readonly nowUs: () => number;
}

interface Decision {
  readonly atUs: number;
  readonly membership: Membership;
}

/** With fewer voters, the cluster might not survive a lost disk. */
const MIN_VOTERS = 3;
const CHANGE_INTERVAL_US = 350_000;
/** No changes happen after this time, so that the cluster can settle. */
const LAST_CHANGE_US = 3_000_000;
/** Upper bounds on the delay before a member learns of a decision. A quarter of the delays use the long bound. */
const [SHORT_DELAY_US, LONG_DELAY_US] = [40_000, 700_000];

export class AgreedMembers extends SerializableState {
  readonly #options: AgreedMembersOptions;
  #decisions: Decision[];
  /**
   * Caches the random delays, because members query them on every tick. The cache is not saved: it can be recomputed
   * from the seed.
   */
  readonly #delaysUs: number[][] = [];
  readonly #changeIntervalsUs: number[] = [];

  constructor(options: AgreedMembersOptions) {
    super();
    this.#options = options;
    this.#decisions = [{ atUs: 0, membership: initialMembership(idsUpTo(options.initialCount)) }];
  }

  get latest(): Membership {
    return this.#lastDecision.membership;
  }

  get #lastDecision(): Decision {
    return this.#decisions.at(-1) as Decision;
  }

  /** Returns the newest membership that this member knows and belongs to, or null if there is none. */
  getKnownMembership(member: number): Membership | null {
    const nowUs = this.#options.nowUs();
    const decision = this.#decisions.findLast(({ atUs, membership: { epoch, members } }) => {
      return members.includes(member) && atUs + this.#getLearningDelayUs(member, epoch) <= nowUs;
    });
    return decision?.membership ?? null;
  }

  /** Whether a member was removed and knows it. */
  hasLeft(member: number): boolean {
    const removal = this.#decisions.find(({ membership: { members } }, i) => {
      return !members.includes(member) && this.#decisions[i - 1]?.membership.members.includes(member) === true;
    });
    return (
      removal !== undefined &&
      removal.atUs + this.#getLearningDelayUs(member, removal.membership.epoch) <= this.#options.nowUs()
    );
  }

  #getLearningDelayUs(member: number, epoch: number): number {
    if (epoch === 0) return 0;
    this.#delaysUs[epoch] ??= [];
    const delaysUs = this.#delaysUs[epoch];
    delaysUs[member] ??= this.#randomBelow(
      `delay ${member} ${epoch}`,
      this.#randomBelow(`late ${member} ${epoch}`, 4) === 0 ? LONG_DELAY_US : SHORT_DELAY_US,
    );
    return delaysUs[member];
  }

  /** Whether it is time for the next change. The caller must still check that the members are ready. */
  get isChangeDue(): boolean {
    const nowUs = this.#options.nowUs();
    const { epoch } = this.latest;
    this.#changeIntervalsUs[epoch] ??= CHANGE_INTERVAL_US / 2 + this.#randomBelow(`pace ${epoch}`, CHANGE_INTERVAL_US);
    const hasIntervalPassed = nowUs >= this.#lastDecision.atUs + this.#changeIntervalsUs[epoch];
    return this.#options.spares > 0 && hasIntervalPassed && nowUs < LAST_CHANGE_US;
  }

  /**
   * Adds, promotes, demotes, removes or replaces a member. `activeVoters` lists the members that count towards quorums.
   */
  decideNextChange(activeVoters: readonly number[]): void {
    const { epoch, first, members, voters } = this.latest;
    const learners = members.filter((id) => !voters.includes(id));
    const usedIds = new Set(this.#decisions.flatMap(({ membership }) => membership.members));
    const spare = idsUpTo(this.#options.initialCount + this.#options.spares).find((id) => !usedIds.has(id));
    const [voter, learner] = [this.#pick('voter', voters), this.#pick('learner', learners)];
    const otherVoters = voters.filter((id) => id !== voter);
    // Each candidate is a pair: [new voters, new learners].
    const candidateChanges: (readonly [readonly number[], readonly number[]])[] = [];
    if (spare !== undefined) candidateChanges.push([voters, [...learners, spare]], [[...otherVoters, spare], learners]);
    if (learner !== undefined) {
      const rest = learners.filter((id) => id !== learner);
      candidateChanges.push(
        [[...voters, learner], rest],
        [[...otherVoters, learner], rest],
        [[...otherVoters, learner], rest],
      );
    }
    if (otherVoters.length >= MIN_VOTERS)
      candidateChanges.push([otherVoters, learners], [otherVoters, [...learners, voter as number]]);
    const allowedChanges = candidateChanges.filter(([newVoters, newLearners]) =>
      mayAdvanceEpoch(this.latest, activeVoters, { members: [...newVoters, ...newLearners], voters: newVoters }),
    );
    const chosen = this.#pick('change', allowedChanges);
    if (chosen === undefined) return;
    const [newVoters, newMembers] = [sorted(chosen[0]), sorted([...chosen[0], ...chosen[1]])];
    const membership = { epoch: epoch + 1, first, members: newMembers, voters: newVoters, before: voters };
    this.#decisions.push({ atUs: this.#options.nowUs(), membership });
  }

  #pick<T>(label: string, list: readonly T[]): T | undefined {
    return list[this.#randomBelow(`${label} ${this.latest.epoch}`, Math.max(1, list.length))];
  }

  #randomBelow(label: string, bound: number): number {
    return crc32c(utf8(`${this.#options.seed} ${label}`)) % bound;
  }

  serializeFields(field: FieldSerializer): void {
    this.#decisions = field(json<Decision[]>(), this.#decisions);
  }
}

function idsUpTo(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i + 1);
}

function sorted(ids: readonly number[]): number[] {
  return [...ids].sort((a, b) => a - b);
}
