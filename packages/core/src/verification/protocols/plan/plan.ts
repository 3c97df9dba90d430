/**
 * Predicts the latency and staleness of each consistency level. A *plan* runs the real register code in a simulation
 * with the given latencies, requests and faults, and measures the result.
 */
import { assert } from '../../../base/assert.ts';
import { Simulation } from '../../simulation/simulation.ts';
import { checkLatency, type Latency } from '../../simulation/world/latency.ts';
import { NORMAL_NETWORK } from '../../simulation/world/network.ts';
import type { PlannedRequests } from './measurements.ts';
import { type PlanTypes, uncheckedRegisters } from './member.ts';
import { Outages } from './outages.ts';
import { PlanRandom } from './random.ts';
import { getMemberRegions, memberCount, type PlanSpec } from './spec.ts';
import { Traffic } from './traffic.ts';
import { type PlannedVisibility, PROBE_DELAYS_US, VisibilityProber } from './visibility.ts';

/**
 * Time limit for startup, in microseconds. A new store must hear from every member before it serves `strong` requests.
 */
const START_LIMIT_US = 600_000_000;
const RANDOM_STREAMS = { outages: 11, probes: 12 } as const;

/** What a plan measured. */
export interface PlanReport {
  readonly seed: number;
  readonly members: number;
  /** Time from the first request to the last response, in microseconds. */
  readonly simulatedUs: number;
  readonly memberOutages: number;
  /** Number of partitions between regions. */
  readonly regionCuts: number;
  readonly requests: readonly PlannedRequests[];
  /** The delays between a write's acknowledgement and the reads that test its visibility, in microseconds. */
  readonly probedUs: readonly number[];
  readonly visibility: readonly PlannedVisibility[];
}

/** Runs a plan, step by step. */
export class Plan {
  readonly #spec: PlanSpec;
  readonly #simulation: Simulation<PlanTypes>;
  readonly #traffic: Traffic;
  readonly #outages: Outages;
  readonly #visibility: VisibilityProber;
  #startedAtUs: number | null = null;

  constructor(spec: PlanSpec) {
    const members = memberCount(spec);
    const latency: Latency = { type: 'links', placeOf: getMemberRegions(spec), between: spec.between };
    checkLatency(latency);
    checkLatency(spec.client);
    assert(
      spec.requests >= 1 && spec.requestsPerSecond > 0,
      'a plan has at least one request and a positive request rate',
    );
    this.#spec = spec;
    this.#simulation = new Simulation<PlanTypes>({
      protocol: uncheckedRegisters(members, spec.timing),
      seed: spec.seed,
      latency,
      diskSpeed: spec.disk,
    });
    this.#traffic = new Traffic(this.#simulation, spec);
    this.#outages = new Outages(
      this.#simulation,
      spec,
      new PlanRandom(this.#simulation.decisions, RANDOM_STREAMS.outages),
    );
    this.#visibility = new VisibilityProber(
      this.#simulation,
      spec,
      new PlanRandom(this.#simulation.decisions, RANDOM_STREAMS.probes),
    );
    this.#traffic.onWriteAcknowledged = (key, { tag, level }, region) =>
      this.#visibility.onWritten(key, tag, level, region);
  }

  /** Progress, from 0 to 1. */
  get progress(): number {
    return this.#traffic.endedCount / this.#spec.requests;
  }

  get finished(): boolean {
    return this.#traffic.isFinished && this.#visibility.isFinished;
  }

  /** Runs for about this many events. Throws `Violation` if a member stops. */
  advance(events: number): void {
    if (this.#startedAtUs === null) this.#start();
    for (let i = 0; i < events && !this.finished; i++) {
      assert(this.#simulation.step(), 'a client that waits for an answer has a deadline');
      if (this.#traffic.isFinished) this.#outages.stop();
    }
  }

  report(): PlanReport {
    return {
      seed: this.#spec.seed,
      members: this.#simulation.size,
      simulatedUs: this.#simulation.nowUs - (this.#startedAtUs ?? 0),
      memberOutages: this.#outages.outageCount,
      regionCuts: this.#outages.partitionCount,
      requests: this.#traffic.measurements.report(),
      probedUs: PROBE_DELAYS_US,
      visibility: this.#visibility.report(),
    };
  }

  #start(): void {
    const areAllReady = (): boolean => this.#simulation.status().every((status) => status?.ready === true);
    assert(this.#simulation.runUntil(areAllReady, START_LIMIT_US), 'all members become ready when there are no faults');
    this.#startedAtUs = this.#simulation.nowUs;
    const { lossPerMillion, stallPerMillion, stallUs } = this.#spec.faults;
    this.#simulation.setNetworkConditions({
      ...NORMAL_NETWORK,
      lossPerMillion,
      spikePerMillion: stallPerMillion,
      spikeUs: stallUs,
    });
    this.#outages.start();
    this.#traffic.start();
  }
}
