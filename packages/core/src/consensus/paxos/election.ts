import { assert, defined } from '../../base/assert.ts';
import {
  bool,
  type FieldSerializer,
  objectCodec,
  oneOf,
  orNull,
  SerializableState,
  varint,
  varintOr,
} from '../codecs.ts';
import { decodeConfiguration, findConfiguredMember, isConfiguration } from '../configuration.ts';
import type { Configuration, Role, WriteSequenceNumber } from '../replica.ts';
import type { ReplicaContext } from '../replica-context.ts';
import { isElectedBy, type SuspectLog } from '../suspect-log.ts';
import { randomEarlyCampaignDelayUs, randomElectionTimeoutUs } from '../timing.ts';
import { ballotAbove, FIRST_FIXED_OWNER_BALLOT, ownerOf } from './ballots.ts';
import { Candidacy } from './candidacy.ts';
import { extractConfigurations, type Membership, mayCampaign } from './membership.ts';
import type { MessageOf, PaxosMessage } from './message.ts';
import { PromisePager } from './promise-pager.ts';
import type { PaxosOptions } from './rules.ts';
import { PAXOS_RULES, type PaxosRules } from './rules.ts';
import type { Slots } from './slots.ts';

const ROLES: readonly Role[] = ['follower', 'candidate', 'leader'];
const NEVER = Number.MAX_SAFE_INTEGER;
/** A prepare from this index asks for an empty page. */
const BEYOND_LOG = Number.MAX_SAFE_INTEGER;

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
 * Phase 1 ("Paxos Made Simple", or PMS, §2.2) and the choice of a leader (§3). A candidate promises its own ballot
 * only when that promise completes a majority. Until then, it can still follow a leader with a lower ballot.
 * "Zoo rule" numbers refer to zoo/README.md.
 *
 *              no leader heard                 a majority has promised
 *   follower ──────────────────► candidate ───────────────────────────► leader
 *      ▲                          │     ▲                                 │
 *      │   a leader is heard, or  │     └─ pre-empted, and nobody else leads
 *      └── a higher ballot ───────┴───────── no majority heard ───────────┘
 */
export class Election extends SerializableState {
  readonly #context: ReplicaContext<PaxosMessage>;
  readonly #options: PaxosOptions;
  /** The protocol's decisions, which tests replace to inject bugs. */
  readonly #rules: PaxosRules;
  readonly #leaseReads: boolean;
  readonly #slots: Slots;
  readonly #pager: PromisePager;
  readonly #membership: Membership;
  readonly #suspectLog: SuspectLog;
  readonly #callbacks: ElectionCallbacks;
  #role: Role = 'follower';
  /**
   * The highest ballot promised. This member rejects lower ballots. It sends a promise only once the promise is
   * durable.
   */
  #promisedBallot = 0;
  /** The highest ballot seen. This member's next ballot is above it. */
  #highestSeenBallot = 0;
  #leader = 0;
  #lastLeaderContactUs = Number.NEGATIVE_INFINITY;
  #deadlineUs = 0;
  #candidacy: Candidacy | null = null;
  /** The last ballot in which this member, as leader, started a leadership transfer, or 0. */
  #transferBallot = 0;
  /** Whether this member may have led, and forgotten, the ballot that it would choose next. */
  #mayReuseBallot = false;

  constructor(
    context: ReplicaContext<PaxosMessage>,
    options: PaxosOptions,
    slots: Slots,
    membership: Membership,
    suspectLog: SuspectLog,
    callbacks: ElectionCallbacks,
  ) {
    super();
    this.#context = context;
    this.#options = options;
    this.#rules = options.rules ?? PAXOS_RULES;
    this.#leaseReads = options.leaseReads ?? false;
    this.#slots = slots;
    this.#pager = new PromisePager(context, slots);
    this.#membership = membership;
    this.#suspectLog = suspectLog;
    this.#callbacks = callbacks;
  }

  get role(): Role {
    return this.#role;
  }

  get promisedBallot(): number {
    return this.#promisedBallot;
  }

  /** The current leader, or 0 if this member knows none. */
  get leader(): number {
    return this.#leader;
  }

  get deadlineUs(): number {
    return this.#deadlineUs;
  }

  recover(promisedBallot: number): void {
    this.#promisedBallot = promisedBallot;
    this.#highestSeenBallot = promisedBallot;
    this.#mayReuseBallot = this.#suspectLog.isSuspect;
    // The member may have granted a lease just before it stopped, so act as if a leader had just been heard.
    if (this.#leaseReads && promisedBallot > 0 && this.#rules.waitsOutLeases())
      this.#lastLeaderContactUs = this.#context.nowUs;
    this.#resetDeadline();
    // A member that is the only voter knows that there is no leader to wait for.
    const [voter, ...others] = this.#membership.voters;
    if (voter === this.#context.member && others.length === 0 && !this.#leaseReads)
      this.#deadlineUs = this.#context.nowUs;
  }

  // ── the acceptor (PMS §2.2) ───────────────────────────────────────────────────────────────────────────────

  /** Phase 1b. A member with a live leader ignores other candidates, to prevent duelling proposers (zoo rule M7). */
  onPrepare(from: number, { ballot, fromIndex, handover: transferBallot }: MessageOf<'prepare'>): void {
    const context = this.#context;
    this.#highestSeenBallot = Math.max(this.#highestSeenBallot, ballot);
    const minBallot = Math.max(this.#promisedBallot, this.#candidacy?.ballot ?? 0);
    if (ballot < minBallot)
      return context.send(from, { type: 'preempted', ballot: minBallot, leader: this.#liveLeader });
    const isHigherBallot = ballot > this.#promisedBallot;
    if (isHigherBallot && this.#shouldIgnore(from, transferBallot)) return;
    // An acceptor that has compacted some of the requested entries cannot report them, so it must not promise.
    if (!this.#rules.canTell(fromIndex, this.#slots.firstIndex)) return context.send(from, { type: 'behind', ballot });
    if (isHigherBallot) {
      this.#backOff();
      this.#promise(ballot);
    }
    const page = this.#pager.read(ballot, fromIndex);
    // A rival would have to fetch the same pages again, and be pre-empted in turn.
    const isFetchingFromOthers = fromIndex === BEYOND_LOG && !this.#suspectLog.isSuspect;
    if (!isHigherBallot && (this.#pager.isMakingProgress || isFetchingFromOthers)) this.#resetDeadline();
    if (page === null) return;
    const { accepted, nextIndex } = page;
    const reported = accepted.filter(({ entry }) => this.#rules.tells(entry.index, context.commitIndex));
    this.#suspectLog.votedTerm = ballot;
    const type = this.#suspectLog.isSuspect ? 'suspectPromise' : 'promise';
    context.sendOnceDurable(from, { type, ballot, fromIndex, accepted: reported, nextIndex });
  }

  /**
   * Whether to ignore the candidate because another leader is live. `transferBallot` is 0 unless a leader asked the
   * candidate to take over. With lease reads it is then that leader's ballot, and without them it is 1.
   */
  #shouldIgnore(candidate: number, transferBallot: number): boolean {
    if (!this.#rules.sticksToLeader()) return false;
    // Only the leader that requested the transfer has given up its lease. A leader with a higher ballot has not.
    if (transferBallot > 0 && (!this.#leaseReads || transferBallot >= this.#promisedBallot)) return false;
    const leader = this.#liveLeader;
    // A lease granted to the last leader still holds, even if this member no longer follows that leader.
    return leader === 0 ? this.#leaseReads && this.#hasRecentLeaderContact : leader !== candidate;
  }

  /** Follows the leader of this ballot. Returns false if this member has promised a higher ballot. */
  follow(from: number, ballot: number): boolean {
    // During a leadership transfer, late messages from the old leader must not end the campaign.
    if (this.#candidacy !== null && this.#candidacy.handover > 0 && ballot < this.#candidacy.ballot) return false;
    if (!this.#rules.mayAccept(ballot, this.#promisedBallot, this.#slots.highestBallot)) {
      this.#context.send(from, { type: 'preempted', ballot: this.#promisedBallot, leader: this.#liveLeader });
      return false;
    }
    assert(from !== this.#context.member, 'a member never follows itself');
    const isHigherBallot = ballot > this.#promisedBallot;
    if (this.#role !== 'follower' || this.#leader !== from) this.#becomeFollower(from);
    // The same leader has a new ballot. It dropped proposals while it campaigned, so they must be resent.
    else if (isHigherBallot) this.#callbacks.onLeaderChanged();
    if (isHigherBallot) this.#promise(ballot);
    this.#lastLeaderContactUs = this.#context.nowUs;
    this.#resetDeadline();
    return true;
  }

  #promise(ballot: number): WriteSequenceNumber {
    assert(ballot > this.#promisedBallot, 'the promised ballot only increases');
    this.#promisedBallot = ballot;
    this.#highestSeenBallot = Math.max(this.#highestSeenBallot, ballot);
    return this.#context.persist({ type: 'vote', term: ballot, votedFor: ownerOf(ballot, this.#membership.ids) });
  }

  /** The leader that this member heard from recently, or 0. */
  get #liveLeader(): number {
    return this.#role === 'leader' || this.#hasRecentLeaderContact ? this.#leader : 0;
  }

  /** Whether this member heard from any leader less than an election timeout ago. */
  get #hasRecentLeaderContact(): boolean {
    return this.#context.nowUs - this.#lastLeaderContactUs < this.#context.timing.electionTimeoutUs;
  }

  // ── the candidate (PMS §2.2, §3) ──────────────────────────────────────────────────────────────────────────

  onTick(): void {
    if (this.#role === 'leader' || this.#context.nowUs < this.#deadlineUs) return;
    if (this.#candidacy === null) this.#campaign(0);
    else this.#backOff();
  }

  /** Called when this member's registration completes. If there has never been a leader, the member campaigns early. */
  onRegistered(): void {
    if (this.#promisedBallot === 0) this.#campaignSoon();
  }

  /**
   * Campaigns early if the leader's process seems to have died. With lease reads, the member waits the full timeout,
   * because leases depend on that delay.
   */
  onUnreachable(peer: number): void {
    if (this.#role !== 'follower' || this.#leader === 0 || this.#leader !== peer || this.#leaseReads) return;
    this.#lastLeaderContactUs = Number.NEGATIVE_INFINITY;
    this.#campaignSoon();
  }

  #campaignSoon(): void {
    const { nowUs, timing } = this.#context;
    const { random, reluctance } = this.#options;
    this.#deadlineUs = Math.min(this.#deadlineUs, nowUs + randomEarlyCampaignDelayUs(timing, random, reluctance));
  }

  /** Handles the leader's request that this member take over leadership. */
  onTakeOver(from: number, { ballot }: MessageOf<'takeOver'>): void {
    if (this.#suspectLog.isSuspect) return;
    if (from === this.#leader && ballot === this.#promisedBallot) this.#campaign(this.#leaseReads ? ballot : 1);
  }

  #campaign(transferBallot: number): void {
    const { member, commitIndex } = this.#context;
    this.#resetDeadline();
    if (!this.#callbacks.isReady()) return;
    const ownAccepted = this.#slots.acceptedFrom(commitIndex + 1);
    const configurations = [
      this.#membership.configuration,
      ...extractConfigurations(ownAccepted.map(({ entry }) => entry)),
    ];
    if (!mayCampaign(configurations, member)) return this.#askWhetherRemoved();
    this.#becomeFollower(0);
    this.#role = 'candidate';
    // Unlike in §2.5, this ballot need not be persisted yet: nothing is proposed in it before this member has durably
    // promised it.
    this.#highestSeenBallot = ballotAbove(this.#highestSeenBallot, member, this.#membership.ids);
    this.#candidacy = new Candidacy(this.#highestSeenBallot, commitIndex + 1, transferBallot, ownAccepted);
    // The candidate retransmits its prepare in the same ballot, and needs a higher one only if it is pre-empted. In a
    // leadership transfer it gives up after a timeout and follows the old leader again.
    if (transferBallot === 0) this.#deadlineUs = NEVER;
    this.#callbacks.onCampaign();
    this.#prepareOrPromise(this.#candidacy);
  }

  /**
   * Asks the peers whether this member was removed, which would explain why a learner hears from no leader. Peers that
   * know of the removal reply with `removed`.
   */
  #askWhetherRemoved(): void {
    for (const peer of this.#membership.otherMembers) this.#context.send(peer, { type: 'register' });
  }

  /** Campaigns again with a ballot whose owner is independent of the member list, as membership changes require. */
  campaignWithFixedOwnerBallot(): void {
    this.#highestSeenBallot = Math.max(this.#highestSeenBallot, FIRST_FIXED_OWNER_BALLOT);
    this.#campaign(0);
  }

  /** The operator has overridden the suspicion of this member's log, so its own promise may now complete a majority. */
  onLogTrusted(): void {
    if (this.#candidacy !== null) this.#prepareOrPromise(this.#candidacy);
  }

  /** The configurations reported in promises to this candidate. Any of them may have been chosen. */
  get reportedConfigurations(): readonly Configuration[] {
    return this.#candidacy?.configurations ?? [];
  }

  /** Retransmits phase 1a to the members whose promise is incomplete or suspect. */
  retransmitPrepares(): void {
    for (const [peer, fromIndex] of this.#candidacy?.pendingPeers ?? []) this.#sendPrepare(peer, fromIndex);
    // An empty page is enough to learn that the operator has overridden the suspicion.
    for (const peer of this.#candidacy?.suspectVoters ?? []) this.#sendPrepare(peer, BEYOND_LOG);
  }

  #sendPrepare(peer: number, fromIndex: number): void {
    const { ballot, handover } = defined(this.#candidacy ?? undefined, 'only a candidate sends prepares');
    this.#context.send(peer, { type: 'prepare', ballot, fromIndex, handover });
  }

  onPromise(from: number, cluster: number | undefined, promise: MessageOf<'promise' | 'suspectPromise'>): void {
    const candidacy = this.#candidacy;
    if (candidacy?.ballot !== promise.ballot || candidacy.ownPromiseWriteSeq !== 0) return;
    if (promise.type === 'promise' && candidacy.suspectVoters.has(from)) return this.#campaign(0);
    if (!candidacy.onPromise(from, cluster, promise, this.#rules.binds)) return;
    if (promise.type === 'suspectPromise') candidacy.suspectVoters.add(from);
    if (this.#reconcileBootstrapList(candidacy)) return this.#backOff();
    if (promise.nextIndex === 0) return this.#prepareOrPromise(candidacy);
    this.#sendPrepare(from, promise.nextIndex);
    // Members whose promise is complete must not time out meanwhile.
    for (const peer of this.#membership.voters) if (candidacy.hasPromised(peer)) this.#sendPrepare(peer, BEYOND_LOG);
  }

  /**
   * Returns whether other members are bootstrapping a cluster with a different member list. Adopts that list if it
   * includes this member.
   */
  #reconcileBootstrapList(candidacy: Candidacy): boolean {
    const firstEntry = candidacy.reportedProposalAt(candidacy.fromIndex)?.entry;
    if (this.#membership.index > 0 || firstEntry === undefined || !isConfiguration(firstEntry)) return false;
    const isExcluded =
      findConfiguredMember(decodeConfiguration(firstEntry.command), this.#context.member) === undefined;
    return isExcluded || this.#membership.adoptInitialConfiguration(firstEntry);
  }

  /**
   * Sends `prepare` to newly discovered voters. The candidate makes its own promise last, once every quorum has enough
   * promises from peers.
   */
  #prepareOrPromise(candidacy: Candidacy): void {
    const { member } = this.#context;
    const voterSets = candidacy.votingSets(this.#membership.voters, this.#rules);
    for (const peer of voterSets.flat()) {
      if (peer !== member && candidacy.expectPromise(peer)) this.#sendPrepare(peer, candidacy.fromIndex);
    }
    const hasPromised = (voter: number): boolean => voter === member || candidacy.hasPromised(voter);
    const isSuspect = (voter: number): boolean =>
      voter === member ? this.#suspectLog.isSuspect : candidacy.suspectVoters.has(voter);
    const hasQuorums = voterSets.every((voters) =>
      isElectedBy(voters, this.#rules.majority(voters.length, 'promise'), hasPromised, isSuspect),
    );
    if (!hasQuorums || candidacy.ownPromiseWriteSeq !== 0) return;
    if (this.#mayReuseBallot && this.#suspectLog.isSuspect) {
      // These promises show that this member has led no higher ballot, so its next ballot is unused.
      this.#mayReuseBallot = false;
      this.#campaign(0);
    } else {
      candidacy.ownPromiseWriteSeq = this.#promise(candidacy.ballot);
    }
  }

  onPersisted(durableWriteSeq: WriteSequenceNumber): void {
    const candidacy = this.#candidacy;
    if (candidacy === null || candidacy.ownPromiseWriteSeq === 0 || durableWriteSeq < candidacy.ownPromiseWriteSeq)
      return;
    assert(this.#promisedBallot === candidacy.ballot, 'a candidate that promises another ballot stops campaigning');
    this.#candidacy = null;
    this.#role = 'leader';
    this.#leader = this.#context.member;
    this.#callbacks.onElected(candidacy);
    this.#callbacks.onLeaderChanged();
  }

  /** Records the start of a leadership transfer. This member leads until the target pre-empts it. */
  onTransferStarted(): void {
    this.#transferBallot = this.#promisedBallot;
  }

  /**
   * Handles a reply that reports a higher ballot. A leader immediately campaigns again, provided that no other member
   * leads and it did not start a leadership transfer. In all other cases the member backs off (zoo rule M7).
   */
  onPreempted({ ballot, leader }: MessageOf<'preempted'>): void {
    this.#highestSeenBallot = Math.max(this.#highestSeenBallot, ballot);
    const ownBallot = this.#role === 'leader' ? this.#promisedBallot : (this.#candidacy?.ballot ?? NEVER);
    if (ballot <= ownBallot) return;
    const isUncontested = [0, this.#context.member].includes(leader) && this.#transferBallot !== ownBallot;
    if (this.#role === 'leader' && isUncontested) this.#campaign(0);
    else this.#backOff();
  }

  /**
   * Handles a `behind` reply: the peer has compacted entries that this candidate needs. Other peers may still have
   * them; if not, a more up-to-date member will lead.
   */
  onBehind({ ballot }: MessageOf<'behind'>): void {
    if (this.#candidacy?.ballot === ballot && this.#deadlineUs === NEVER) this.#resetDeadline();
  }

  /** Reverts to follower and waits a random timeout, so that another candidate can win. */
  #backOff(): void {
    this.#becomeFollower(0);
    this.#deadlineUs = this.#context.nowUs + this.#rules.backOffUs(this.#randomTimeoutUs());
  }

  stepDown(): void {
    assert(this.#role === 'leader', 'only a leader steps down');
    this.#backOff();
  }

  #becomeFollower(leader: number): void {
    const wasLeader = this.#role === 'leader';
    this.#role = 'follower';
    this.#candidacy = null;
    if (wasLeader) this.#callbacks.onDeposed();
    if (this.#leader === leader) return;
    this.#leader = leader;
    this.#callbacks.onLeaderChanged();
  }

  #resetDeadline(): void {
    this.#deadlineUs = this.#context.nowUs + this.#randomTimeoutUs();
  }

  #randomTimeoutUs(): number {
    const { random, reluctance } = this.#options;
    return randomElectionTimeoutUs(this.#context.timing, random, reluctance);
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#role = field(oneOf(ROLES), this.#role);
    this.#promisedBallot = field(varint, this.#promisedBallot);
    this.#highestSeenBallot = field(varint, this.#highestSeenBallot);
    this.#leader = field(varint, this.#leader);
    this.#deadlineUs = field(varint, this.#deadlineUs);
    this.#mayReuseBallot = field(bool, this.#mayReuseBallot);
    this.#transferBallot = field(varint, this.#transferBallot);
    this.#lastLeaderContactUs = field(varintOr(Number.NEGATIVE_INFINITY), this.#lastLeaderContactUs);
    this.#pager.serializeFields(field);
    this.#candidacy = field(orNull(objectCodec(() => new Candidacy(0, 0, 0, []))), this.#candidacy);
  }
}
