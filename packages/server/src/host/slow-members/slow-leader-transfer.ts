/** Moves leadership from a slow member to one that has proved to be far quicker. README.md has the rule. */
import { type DriverStatus, mayVote, votingSets } from '@polder/core/internal';
import type { Clock } from '../../base/clock.ts';
import { RecentSamples } from '../../base/recent-samples.ts';
import type { PeerLinks } from '../peer-links.ts';
import { type DelayMonitor, HALF_WINDOW_MS, isFarSlower, SLOW_FACTOR } from './delay-monitor.ts';
import type { DelayMessage, SendMessage } from './wire.ts';

/** By then, a new leader's median no longer describes it as a follower. */
const FIRST_WAIT_MS = HALF_WINDOW_MS;
/** The waits begin anew once a leader has lasted this much longer than its wait. */
const BACKOFF_MEMORY_MS = 3_600_000;
const MAX_TRIAL_BYTES = 4 * 1024 * 1024;
/** A trial can fill a link for as long as the leader's delay. The pause after it is this many times as long. */
const TRIAL_PAUSE_FACTOR = 20;
/** A leader above both of these is overloaded, and its successor would be too. */
const BUSY_CORES = 1 / 3;
const BUSY_BYTES_PER_MS = 50;

export interface SlowLeaderTransferOptions {
  readonly member: number;
  readonly clock: Clock;
  readonly links: Pick<PeerLinks, 'records' | 'reachable'>;
  readonly delays: Pick<DelayMonitor, 'getDelayMs'>;
  readonly status: () => DriverStatus;
  readonly isEnabled: () => boolean;
  readonly getMatchIndex: (peer: number) => number;
  /** Returns two totals: the processor time of this process, and the bytes that it has sent to its peers. */
  readonly readUsage: () => { readonly cpuMs: number; readonly bytes: number };
  readonly send: SendMessage;
  readonly transfer: (to: number, delayMs: number) => void;
}

export class SlowLeaderTransfer {
  readonly #options: SlowLeaderTransferOptions;
  readonly #cores = new RecentSamples();
  /** The load of one link. */
  readonly #bytesPerMs = new RecentSamples();
  #lastRound = { atMs: 0, cpuMs: 0, bytes: 0, commitIndex: 0, ledTerm: 0 };
  /** How long this member must lead before it transfers. Each transfer sets that for all members. */
  #backoff = { waitMs: FIRST_WAIT_MS, sinceMs: 0 };
  #nextTrialAtMs = 0;
  /** The trial that this member has requested as the leader. */
  #requested: DelayMessage<'trial'> | null = null;
  /** The trial that this member runs as a candidate. */
  #running: { trial: DelayMessage<'trial'>; leader: number; deadlineMs: number; reached: Set<number> } | null = null;

  constructor(options: SlowLeaderTransferOptions) {
    this.#options = options;
  }

  /** Called after each round of the `DelayMonitor`. */
  onRound(): void {
    const { clock, links, status, readUsage, isEnabled } = this.#options;
    const { role, term, commitIndex } = status();
    const last = this.#lastRound;
    const round = { ...readUsage(), atMs: clock.nowMs(), commitIndex, ledTerm: role === 'leader' ? term : 0 };
    this.#lastRound = round;
    this.#cores.add((round.cpuMs - last.cpuMs) / (round.atMs - last.atMs));
    this.#bytesPerMs.add((round.bytes - last.bytes) / (round.atMs - last.atMs) / Math.max(1, links.reachable().length));
    if (round.atMs > this.#backoff.sinceMs + this.#backoff.waitMs + BACKOFF_MEMORY_MS) this.#setWait(FIRST_WAIT_MS);
    if (round.ledTerm !== last.ledTerm) this.#beginWait();
    const isOverloaded = this.#cores.median > BUSY_CORES && this.#bytesPerMs.median > BUSY_BYTES_PER_MS;
    if (role === 'leader' && round.atMs >= this.#nextTrialAtMs && !isOverloaded && isEnabled())
      this.#requestTrial(last.commitIndex);
  }

  onMessage(from: number, message: DelayMessage): void {
    const { links, send, status, transfer, delays } = this.#options;
    if (message.type === 'trial' && from === status().leader) this.#runTrial(from, message);
    if (message.type === 'trialPing') send(from, { type: 'trialPong', id: message.id });
    if (message.type === 'trialPong') this.#onTrialPong(from, message.id);
    if (message.type === 'wait') this.#setWait(message.waitMs);
    if (message.type === 'trialPassed' && message.id === this.#requested?.id && status().role === 'leader') {
      // The wait applies to whoever leads next, even if the transfer fails or an election follows it.
      const { waitMs } = this.#requested;
      for (const peer of links.reachable()) send(peer, { type: 'wait', waitMs });
      this.#setWait(waitMs);
      this.#beginWait();
      transfer(from, delays.getDelayMs('median'));
    }
  }

  #setWait(waitMs: number): void {
    this.#backoff = { waitMs, sinceMs: this.#options.clock.nowMs() };
  }

  #beginWait(): void {
    this.#requested = null;
    this.#nextTrialAtMs = this.#options.clock.nowMs() + this.#backoff.waitMs;
  }

  #requestTrial(minMatchIndex: number): void {
    const { clock, links, delays, status, getMatchIndex, send } = this.#options;
    const getReportedMs = (peer: number): number => links.records.get(peer).reportedDelayMs;
    const [candidate] = links
      .reachable()
      .filter((peer) => mayVote(status().configuration, peer) && getMatchIndex(peer) >= minMatchIndex)
      .sort((a, b) => getReportedMs(a) - getReportedMs(b));
    const delayMs = delays.getDelayMs('median');
    if (candidate === undefined || delayMs === Infinity) return;
    if (!isFarSlower(Math.min(delayMs, delays.getDelayMs('latest')), getReportedMs(candidate))) return;
    // The candidate's links may be as narrow, and merely empty. So they get the load of one of this leader's delays.
    const loadMs = Math.min(delayMs, MAX_TRIAL_BYTES / this.#bytesPerMs.mean);
    const load = { bytes: loadMs * this.#bytesPerMs.mean, limitMs: loadMs / SLOW_FACTOR };
    this.#requested = { type: 'trial', id: clock.nowMs(), ...load, waitMs: 2 * this.#backoff.waitMs };
    this.#nextTrialAtMs = clock.nowMs() + TRIAL_PAUSE_FACTOR * loadMs;
    send(candidate, this.#requested);
  }

  #runTrial(leader: number, trial: DelayMessage<'trial'>): void {
    const { member, clock, links, send } = this.#options;
    const bytes = Math.ceil(Math.min(trial.bytes, MAX_TRIAL_BYTES));
    this.#running = { trial, leader, deadlineMs: clock.nowMs() + trial.limitMs, reached: new Set([member]) };
    for (const peer of links.reachable()) if (peer !== leader) send(peer, { type: 'trialPing', id: trial.id }, bytes);
  }

  #onTrialPong(from: number, id: number): void {
    const { clock, status, send } = this.#options;
    if (this.#running?.trial.id !== id || clock.nowMs() > this.#running.deadlineMs) return;
    const { leader, reached } = this.#running;
    reached.add(from);
    const isMajority = (voters: readonly number[]) =>
      2 * voters.filter((each) => reached.has(each)).length > voters.length;
    if (!votingSets(status().configuration).every(isMajority)) return;
    this.#running = null;
    send(leader, { type: 'trialPassed', id });
  }
}
