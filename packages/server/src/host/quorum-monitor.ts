/**
 * Detects whether this member is cut off from the majority. Such a member fails requests fast, so that clients can try
 * another member instead of waiting for a leader until they time out.
 *
 *              no majority heard for 1 election timeout, or no leader for 3 timeouts
 *   in contact ──────────────────────────────────────────────────────────────────► cut off
 *        ▲                                                                            │
 *        └──────────────────────── hears a majority, or a leader ─────────────────────┘
 *
 * During an election the members still hear from each other, so requests wait for the new leader.
 */
import { type DriverStatus, type RaftTiming, votingSets } from '@polder/core/internal';
import type { Cancel } from '../base/clock.ts';
import { getElectionTimeoutMs, getProposalTimeoutMs } from '../base/timing.ts';
import type { PeerRecords } from '../transport/peer-records.ts';

/**
 * The member counts as cut off after this many election timeouts without a leader. An election normally begins after
 * one to two timeouts.
 */
const TIMEOUTS_WITHOUT_LEADER = 3;
const POLLS_PER_TIMEOUT = 8;

export interface QuorumMonitorOptions {
  readonly member: number;
  readonly timing: Partial<RaftTiming>;
  readonly status: () => DriverStatus;
  /** Sends a liveness probe to a peer. */
  readonly probe: (peer: number) => void;
  /**
   * Called when the member becomes cut off. `silentVoters` lists the voters that it does not hear from, and `reason` is a log
   * message.
   */
  readonly onCutOff: (silentVoters: readonly number[], reason: string) => void;
  readonly records: PeerRecords;
}

export class QuorumMonitor {
  readonly #options: QuorumMonitorOptions;
  readonly #electionTimeoutMs: number;
  readonly #gracePeriodMs: number;
  /** Silence is measured from this time. It is in the future during the grace period after startup. */
  #silenceStartMs: number;
  #startedAtMs: number;
  #configurationIndex = 0;
  #hasLeader = false;
  /** When this member last knew a leader. */
  #leaderLastKnownAtMs = Number.NEGATIVE_INFINITY;
  readonly #pollIntervalMs: number;
  /** The planned time between the last poll and the next. */
  #pollDelayMs: number;
  #isCutOff = false;
  #stopPolling: Cancel | null = null;

  constructor(options: QuorumMonitorOptions) {
    this.#options = options;
    this.#electionTimeoutMs = getElectionTimeoutMs(options.timing);
    this.#pollIntervalMs = this.#electionTimeoutMs / POLLS_PER_TIMEOUT;
    this.#pollDelayMs = this.#pollIntervalMs;
    this.#gracePeriodMs = getProposalTimeoutMs(options.timing);
    this.#startedAtMs = this.#options.records.clock.nowMs();
    this.#silenceStartMs = this.#startedAtMs + this.#gracePeriodMs;
  }

  get isCutOff(): boolean {
    if (this.#isCutOff) this.#evaluate();
    return this.#isCutOff;
  }

  /**
   * Whether the member has been without a leader for longer than an election takes. Unlike `isCutOff`, this has no
   * grace period after startup.
   */
  get isLeaderOverdue(): boolean {
    if (this.#options.status().leader !== 0) return false;
    const nowMs = this.#options.records.clock.nowMs();
    const leaderlessMs = nowMs - Math.max(this.#leaderLastKnownAtMs, this.#startedAtMs);
    // A sole voter always elects itself eventually, so give it the whole grace period.
    if (this.#votingSets.every((voters) => voters.length === 1 && voters[0] === this.#options.member)) {
      if (leaderlessMs <= this.#gracePeriodMs) return false;
    }
    // While a majority responds, an election may still succeed, so allow time for a second one.
    const allowedElections = this.#hasHeardMajoritySince(nowMs - this.#electionTimeoutMs) ? 2 : 1;
    return leaderlessMs > allowedElections * TIMEOUTS_WITHOUT_LEADER * this.#electionTimeoutMs;
  }

  /**
   * Called once the log has loaded, which may take a long time. If `hasPeers`, the monitor polls until `stop` is
   * called.
   */
  start(hasPeers: boolean): void {
    this.#startedAtMs = this.#options.records.clock.nowMs();
    this.#silenceStartMs = this.#startedAtMs + this.#gracePeriodMs;
    if (hasPeers) this.#schedulePoll();
  }

  /** Skips the polls that could find nothing: after a majority was heard, no probe is due for half a timeout. */
  #schedulePoll(): void {
    const { clock } = this.#options.records;
    const isInContact = this.#hasLeader && this.#hasHeardMajoritySince(clock.nowMs() - this.#pollIntervalMs);
    this.#pollDelayMs = isInContact ? this.#electionTimeoutMs / 2 : this.#pollIntervalMs;
    const onTimer = (): void => {
      this.poll();
      if (this.#stopPolling !== null) this.#schedulePoll();
    };
    this.#stopPolling = clock.after(this.#pollDelayMs, onTimer);
  }

  stop(): void {
    this.#stopPolling?.();
    this.#stopPolling = null;
  }

  /** Must be called several times per election timeout. */
  poll(): void {
    const nowMs = this.#options.records.clock.nowMs();
    this.#evaluate();
    // Followers hear only from their leader unless they probe the others.
    if (this.#isMajorityPresumedAlive(nowMs - this.#electionTimeoutMs / 2)) return;
    for (const peer of new Set(this.#votingSets.flat())) {
      if (peer !== this.#options.member) this.#options.probe(peer);
    }
  }

  #evaluate(): void {
    const nowMs = this.#options.records.clock.nowMs();
    const { leader, configurationIndex } = this.#options.status();
    // Restart the silence timer after a configuration change: the quorum may include peers not yet probed.
    if (configurationIndex !== this.#configurationIndex) this.#silenceStartMs = Math.max(this.#silenceStartMs, nowMs);
    this.#configurationIndex = configurationIndex;
    // Restart the timer for a new leader too, because a majority has just elected that leader, or still follows it.
    if (leader !== 0 && !this.#hasLeader) this.#silenceStartMs = nowMs;
    // Skipped polls must not shorten the time that an election may take.
    if (this.#hasLeader) this.#leaderLastKnownAtMs += this.#pollDelayMs - this.#pollIntervalMs;
    this.#hasLeader = leader !== 0;
    if (this.#hasLeader) this.#leaderLastKnownAtMs = nowMs;
    const leaderlessMs = nowMs - Math.max(this.#leaderLastKnownAtMs, this.#silenceStartMs);
    const wasCutOff = this.#isCutOff;
    this.#isCutOff =
      !this.#isMajorityPresumedAlive(nowMs - this.#electionTimeoutMs) ||
      leaderlessMs > TIMEOUTS_WITHOUT_LEADER * this.#electionTimeoutMs;
    if (this.#isCutOff && !wasCutOff) {
      const voters = [...new Set(this.#votingSets.flat())];
      const silentVoters = voters.filter((id) => !this.#hasHeardSince(id, nowMs - this.#electionTimeoutMs));
      this.#options.onCutOff(silentVoters, describeCutOff(voters.length, silentVoters.length));
    }
  }

  get #votingSets(): readonly (readonly number[])[] {
    return votingSets(this.#options.status().configuration);
  }

  #isMajorityPresumedAlive(sinceMs: number): boolean {
    return this.#silenceStartMs >= sinceMs || this.#hasHeardMajoritySince(sinceMs);
  }

  #hasHeardMajoritySince(sinceMs: number): boolean {
    const isHeard = (id: number): boolean => this.#hasHeardSince(id, sinceMs);
    // A member that is waiting to be added knows no voters.
    return this.#votingSets.every((voters) => voters.length === 0 || 2 * voters.filter(isHeard).length > voters.length);
  }

  #hasHeardSince(id: number, sinceMs: number): boolean {
    return id === this.#options.member || this.#options.records.get(id).messageAtMs >= sinceMs;
  }
}

function describeCutOff(voterCount: number, silentCount: number): string {
  if (voterCount === 0) return 'this member waits to be added to a cluster, and serves no clients until then';
  const reason = silentCount === 0 ? 'no leader was found, although all voters answer' : 'cut off from the majority';
  return `${reason}: clients are told to ask another member`;
}
