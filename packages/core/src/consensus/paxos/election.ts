import { assert, defined } from '../../base/assert.ts';
import { type Archive, Archived, oneOf, orNull, part, varint, varintOr } from '../codecs.ts';
import { decodeConfiguration, isConfiguration, memberOf } from '../configuration.ts';
import type { Configuration, Mark, Role } from '../replica.ts';
import type { ReplicaContext } from '../replica-context.ts';
import { drawElectionTimeoutUs, drawHintDelayUs } from '../timing.ts';
import { ballotAbove, FIRST_STABLE_BALLOT, ownerOf } from './ballots.ts';
import { Candidacy } from './candidacy.ts';
import { configurationsIn, type Membership, mayCampaign } from './membership.ts';
import type { MessageOf, PaxosMessage } from './message.ts';
import type { PaxosOptions } from './rules.ts';
import { PAXOS_RULES, type PaxosRules } from './rules.ts';
import type { Slots } from './slots.ts';

const ROLES: readonly Role[] = ['follower', 'candidate', 'leader'];
const NEVER = Number.MAX_SAFE_INTEGER;
const PROMISE_ENTRIES_MAX = 1024;
const PROMISE_BYTES_MAX = 1024 * 1024;

export interface ElectionCallbacks {
  /** Whether this member may campaign: it is registered, and no snapshot is replacing its state. */
  readonly isReady: () => boolean;
  readonly onCampaign: () => void;
  readonly onElected: (candidacy: Candidacy) => void;
  /** Called when this member stops leading. */
  readonly onDeposed: () => void;
  readonly onLeaderChanged: () => void;
}

/**
 * Phase 1 (PMS §2.2) and the choice of a leader (§3). A candidate promises its own ballot last. Until a majority has promised, it
 * can still follow a leader with a lower ballot.
 *
 *              no leader heard                 a majority has promised
 *   follower ──────────────────► candidate ───────────────────────────► leader
 *      ▲                          │     ▲                                 │
 *      │   a leader is heard, or  │     └─ pre-empted, and nobody else leads
 *      └── a higher ballot ───────┴───────── no majority heard ───────────┘
 */
export class Election extends Archived {
  readonly #context: ReplicaContext<PaxosMessage>;
  readonly #options: PaxosOptions;
  readonly #rules: PaxosRules;
  readonly #leaseReads: boolean;
  readonly #slots: Slots;
  readonly #membership: Membership;
  readonly #callbacks: ElectionCallbacks;
  #role: Role = 'follower';
  /** The highest ballot promised. This member accepts nothing below it, and reveals it only once it is durable. */
  #promised = 0;
  /** The highest ballot heard of. This member's next ballot is above it. */
  #highest = 0;
  #leader = 0;
  #heardLeaderUs = Number.NEGATIVE_INFINITY;
  #deadlineUs = 0;
  #candidacy: Candidacy | null = null;
  /** The last ballot in which this member led and asked another one to take over, or 0. */
  #handedOver = 0;

  constructor(
    context: ReplicaContext<PaxosMessage>,
    options: PaxosOptions,
    slots: Slots,
    membership: Membership,
    callbacks: ElectionCallbacks,
  ) {
    super();
    this.#context = context;
    this.#options = options;
    this.#rules = options.rules ?? PAXOS_RULES;
    this.#leaseReads = options.leaseReads ?? false;
    this.#slots = slots;
    this.#membership = membership;
    this.#callbacks = callbacks;
  }

  get role(): Role {
    return this.#role;
  }

  get promised(): number {
    return this.#promised;
  }

  /** 0 if this member knows no leader. */
  get leader(): number {
    return this.#leader;
  }

  get deadlineUs(): number {
    return this.#deadlineUs;
  }

  recover(promised: number): void {
    this.#promised = promised;
    this.#highest = promised;
    // It may have answered a leader just before it stopped.
    if (this.#leaseReads && promised > 0 && this.#rules.waitsOutLeases()) this.#heardLeaderUs = this.#context.nowUs;
    this.#resetDeadline();
    // A member that is the only voter knows that there is no leader to wait for.
    const [voter, ...others] = this.#membership.voters;
    if (voter === this.#context.member && others.length === 0 && !this.#leaseReads)
      this.#deadlineUs = this.#context.nowUs;
  }

  // ── the acceptor (PMS §2.2) ───────────────────────────────────────────────────────────────────────────────

  /** Phase 1b. A member that hears a leader does not answer other candidates, which prevents duels (zoo rule M7). */
  onPrepare(from: number, { ballot, fromIndex, handover }: MessageOf<'prepare'>): void {
    const context = this.#context;
    this.#highest = Math.max(this.#highest, ballot);
    const asked = Math.max(this.#promised, this.#candidacy?.ballot ?? 0);
    if (ballot < asked) return context.send(from, { type: 'preempted', ballot: asked, leader: this.#heardLeader });
    const isNew = ballot > this.#promised;
    if (isNew && this.#ignores(from, handover)) return;
    if (!this.#rules.canTell(fromIndex, this.#slots.firstIndex)) return context.send(from, { type: 'behind', ballot });
    if (isNew) {
      this.#backOff();
      this.#promise(ballot);
    }
    const { accepted, nextIndex } = this.#slots.page(fromIndex, PROMISE_ENTRIES_MAX, PROMISE_BYTES_MAX);
    const told = accepted.filter(({ entry }) => this.#rules.tells(entry.index, context.commitIndex));
    context.sendOnceDurable(from, { type: 'promise', ballot, fromIndex, accepted: told, nextIndex });
  }

  /** Whether this member hears another leader than the candidate, and so does not answer. */
  #ignores(candidate: number, handover: number): boolean {
    if (!this.#rules.sticksToLeader()) return false;
    // Only the leader that asked for the hand-over has given up its lease. A leader of a higher ballot has not.
    if (handover > 0 && (!this.#leaseReads || handover >= this.#promised)) return false;
    const leader = this.#heardLeader;
    // With leases, this member's answer to its last leader binds it even if it follows nobody since.
    return leader === 0 ? this.#leaseReads && this.#hasHeardLeader : leader !== candidate;
  }

  /** Follows the leader of this ballot. Returns false if this member has promised a higher one. */
  follow(from: number, ballot: number): boolean {
    // Late messages of the leader that asked for this campaign do not end it.
    if (this.#candidacy !== null && this.#candidacy.handover > 0 && ballot < this.#candidacy.ballot) return false;
    if (!this.#rules.mayAccept(ballot, this.#promised, this.#slots.highestBallot)) {
      this.#context.send(from, { type: 'preempted', ballot: this.#promised, leader: this.#heardLeader });
      return false;
    }
    assert(from !== this.#context.member, 'nobody else has this member’s ballots');
    const isNew = ballot > this.#promised;
    if (this.#role !== 'follower' || this.#leader !== from) this.#becomeFollower(from);
    // The leader did not accept proposals between its two ballots, so they must be sent again.
    else if (isNew) this.#callbacks.onLeaderChanged();
    if (isNew) this.#promise(ballot);
    this.#heardLeaderUs = this.#context.nowUs;
    this.#resetDeadline();
    return true;
  }

  #promise(ballot: number): Mark {
    assert(ballot > this.#promised, 'promises only rise');
    this.#promised = ballot;
    this.#highest = Math.max(this.#highest, ballot);
    return this.#context.persist({ type: 'vote', term: ballot, votedFor: ownerOf(ballot, this.#membership.ids) });
  }

  /** The leader that this member heard recently, or 0. */
  get #heardLeader(): number {
    return this.#role === 'leader' || this.#hasHeardLeader ? this.#leader : 0;
  }

  /** Whether this member heard any leader less than an election timeout ago. */
  get #hasHeardLeader(): boolean {
    return this.#context.nowUs - this.#heardLeaderUs < this.#context.timing.electionTimeoutUs;
  }

  // ── the candidate (PMS §2.2, §3) ──────────────────────────────────────────────────────────────────────────

  onTick(): void {
    if (this.#role === 'leader' || this.#context.nowUs < this.#deadlineUs) return;
    if (this.#candidacy === null) this.#campaign(0);
    else this.#backOff();
  }

  /** This member may take part from now on. If nobody has ever led, it need not wait for a leader. */
  onRegistered(): void {
    if (this.#promised === 0) this.#campaignSoon();
  }

  /** The leader's process seems to have died, so this member stops waiting for it. With leases it must wait, as leaders count on it. */
  onUnreachable(peer: number): void {
    if (this.#role !== 'follower' || this.#leader === 0 || this.#leader !== peer || this.#leaseReads) return;
    this.#heardLeaderUs = Number.NEGATIVE_INFINITY;
    this.#campaignSoon();
  }

  #campaignSoon(): void {
    const { nowUs, timing } = this.#context;
    const { random, reluctance } = this.#options;
    this.#deadlineUs = Math.min(this.#deadlineUs, nowUs + drawHintDelayUs(timing, random, reluctance));
  }

  /** The leader asks this member to take over. */
  onTakeOver(from: number, { ballot }: MessageOf<'takeOver'>): void {
    if (from === this.#leader && ballot === this.#promised) this.#campaign(this.#leaseReads ? ballot : 1);
  }

  #campaign(handover: number): void {
    const { member, commitIndex } = this.#context;
    this.#resetDeadline();
    if (!this.#callbacks.isReady()) return;
    const own = this.#slots.from(commitIndex + 1);
    const configurations = [this.#membership.configuration, ...configurationsIn(own.map(({ entry }) => entry))];
    if (!mayCampaign(configurations, member)) return this.#askWhetherRemoved();
    this.#becomeFollower(0);
    this.#role = 'candidate';
    // Unlike in §2.5, this ballot need not be recorded: nothing is proposed in it before this member has durably promised it.
    this.#highest = ballotAbove(this.#highest, member, this.#membership.ids);
    this.#candidacy = new Candidacy(this.#highest, commitIndex + 1, handover, own);
    // The candidate repeats its request in the same ballot. It needs a higher one only if it is pre-empted. If the leader asked for this
    // campaign, the candidate gives up after a timeout and follows that leader again.
    if (handover === 0) this.#deadlineUs = NEVER;
    this.#callbacks.onCampaign();
    this.#askOrPromise(this.#candidacy);
  }

  /** A learner that hears no leader may have been removed. Members that know it answer so. */
  #askWhetherRemoved(): void {
    for (const peer of this.#membership.others) this.#context.send(peer, { type: 'register' });
  }

  /** Membership changes need ballots that do not depend on who the members are. This leader takes one, and leads again. */
  takeStableBallot(): void {
    this.#highest = Math.max(this.#highest, FIRST_STABLE_BALLOT);
    this.#campaign(0);
  }

  /** Configurations that this candidate was told of. They may be chosen. */
  get reportedConfigurations(): readonly Configuration[] {
    return this.#candidacy?.configurations ?? [];
  }

  /** Phase 1a, for the members whose promise is not complete yet. */
  askAgain(): void {
    for (const [peer, fromIndex] of this.#candidacy?.awaited ?? []) this.#ask(peer, fromIndex);
  }

  #ask(peer: number, fromIndex: number): void {
    const { ballot, handover } = defined(this.#candidacy ?? undefined, 'a candidate asks');
    this.#context.send(peer, { type: 'prepare', ballot, fromIndex, handover });
  }

  onPromise(from: number, cluster: number | undefined, promise: MessageOf<'promise'>): void {
    const candidacy = this.#candidacy;
    if (candidacy?.ballot !== promise.ballot || candidacy.ownMark !== 0) return;
    if (!candidacy.onPromise(from, cluster, promise, this.#rules.binds)) return;
    if (this.#followsOtherList(candidacy)) return this.#backOff();
    if (promise.nextIndex > 0) this.#ask(from, promise.nextIndex);
    else this.#askOrPromise(candidacy);
  }

  /** Whether others, who were started with another list, found a cluster. If it includes this member, that takes part with their list. */
  #followsOtherList(candidacy: Candidacy): boolean {
    const opening = candidacy.reportedAt(candidacy.fromIndex)?.entry;
    if (this.#membership.index > 0 || opening === undefined || !isConfiguration(opening)) return false;
    const isOutside = memberOf(decodeConfiguration(opening.command), this.#context.member) === undefined;
    return isOutside || this.#membership.adoptInitial(opening);
  }

  /** Asks voters of whom this candidate has just heard, or promises its own ballot if it has all other promises. */
  #askOrPromise(candidacy: Candidacy): void {
    const { member } = this.#context;
    const electorates = candidacy.votingSets(this.#membership.voters, this.#rules);
    for (const peer of electorates.flat()) {
      if (peer !== member && candidacy.await(peer)) this.#ask(peer, candidacy.fromIndex);
    }
    const isLast = electorates.every((voters) => {
      const promised = voters.filter((voter) => voter === member || candidacy.hasPromised(voter));
      return promised.length >= this.#rules.majority(voters.length, 'promise');
    });
    if (isLast && candidacy.ownMark === 0) candidacy.ownMark = this.#promise(candidacy.ballot);
  }

  onPersisted(mark: Mark): void {
    const candidacy = this.#candidacy;
    if (candidacy === null || candidacy.ownMark === 0 || mark < candidacy.ownMark) return;
    assert(this.#promised === candidacy.ballot, 'a candidate that promises another ballot is none any more');
    this.#candidacy = null;
    this.#role = 'leader';
    this.#leader = this.#context.member;
    this.#callbacks.onElected(candidacy);
    this.#callbacks.onLeaderChanged();
  }

  /** This leader asks another member to take over, and leads until that one pre-empts it. */
  onHandOver(): void {
    this.#handedOver = this.#promised;
  }

  /**
   * A pre-empted leader takes a higher ballot at once if nobody else leads, unless it asked for that. Everybody else backs off
   * (zoo rule M7).
   */
  onPreempted({ ballot, leader }: MessageOf<'preempted'>): void {
    this.#highest = Math.max(this.#highest, ballot);
    const own = this.#role === 'leader' ? this.#promised : (this.#candidacy?.ballot ?? NEVER);
    if (ballot <= own) return;
    const isAlone = [0, this.#context.member].includes(leader) && this.#handedOver !== own;
    if (this.#role === 'leader' && isAlone) this.#campaign(0);
    else this.#backOff();
  }

  /** The peer has compacted what this candidate needs. Others may still have it. If none does, a member that has more will lead. */
  onBehind({ ballot }: MessageOf<'behind'>): void {
    if (this.#candidacy?.ballot === ballot && this.#deadlineUs === NEVER) this.#resetDeadline();
  }

  /** Lets another candidate win. */
  #backOff(): void {
    this.#becomeFollower(0);
    this.#deadlineUs = this.#context.nowUs + this.#rules.backOffUs(this.#drawUs());
  }

  stepDown(): void {
    assert(this.#role === 'leader', 'only a leader steps down');
    this.#backOff();
  }

  #becomeFollower(leader: number): void {
    const led = this.#role === 'leader';
    this.#role = 'follower';
    this.#candidacy = null;
    if (led) this.#callbacks.onDeposed();
    if (this.#leader === leader) return;
    this.#leader = leader;
    this.#callbacks.onLeaderChanged();
  }

  #resetDeadline(): void {
    this.#deadlineUs = this.#context.nowUs + this.#drawUs();
  }

  #drawUs(): number {
    const { random, reluctance } = this.#options;
    return drawElectionTimeoutUs(this.#context.timing, random, reluctance);
  }

  archive(field: Archive): void {
    this.#role = field(oneOf(ROLES), this.#role);
    this.#promised = field(varint, this.#promised);
    this.#highest = field(varint, this.#highest);
    this.#leader = field(varint, this.#leader);
    this.#deadlineUs = field(varint, this.#deadlineUs);
    this.#handedOver = field(varint, this.#handedOver);
    this.#heardLeaderUs = field(varintOr(Number.NEGATIVE_INFINITY), this.#heardLeaderUs);
    this.#candidacy = field(orNull(part(() => new Candidacy(0, 0, 0, []))), this.#candidacy);
  }
}
