/**
 * The simulated clients of a `Plan`, the simulation that predicts a deployment's latency, staleness and availability.
 * Clients send requests at random times to the nearest available member, and wait for the response.
 */
import { assert, defined } from '../../../base/assert.ts';
import { utf8 } from '../../../base/bytes.ts';
import { LEVELS, type Level, type RegisterOutcome, type RegisterRequest } from '../../../registers/index.ts';
import type { Simulation } from '../../simulation/simulation.ts';
import { type Latency, sampleUs } from '../../simulation/world/latency.ts';
import { AcknowledgedWrites } from './acknowledged.ts';
import { SchedulingActor } from './agent.ts';
import { type Kind, MAX_VERSIONS_BEHIND, Measurements } from './measurements.ts';
import type { PlanTypes } from './member.ts';
import { PlanRandom, WeightedChoice, zipfWeights } from './random.ts';
import { getMemberRegions, type PlanSpec } from './spec.ts';

interface Session {
  /** The causal consistency token from the session's latest response at the `causal` level. */
  token: Uint8Array;
}

interface Operation {
  /** The region that the request is sent from. For a roaming client, this is not its home region. */
  readonly region: number;
  readonly session: Session;
  readonly kind: Kind;
  /** The consistency level. */
  readonly level: Level;
  readonly key: string;
  readonly startedUs: number;
  /** Members in the order in which the client tries them, nearest first. `attempt` is the index of the current one. */
  readonly failoverOrder: readonly number[];
  attempt: number;
}

type Action =
  | { readonly type: 'start'; readonly region: number }
  | { readonly type: 'requestArrival'; readonly operation: Operation }
  | { readonly type: 'responseArrival'; readonly operation: Operation; readonly outcome: RegisterOutcome }
  | { readonly type: 'connectionRefused'; readonly operation: Operation };

const EMPTY = new Uint8Array(0);
/** The midpoint of the 32-bit range. Passing it to `sampleUs` as the random value gives the median latency. */
const MEDIAN_RANDOM_VALUE = 0x80000000;
const VALUE = utf8('planned');

/** One random stream per purpose, so that drawing an extra value from one stream does not affect the others. */
const STREAMS = { arrivals: 1, choices: 2, latencies: 3 } as const;

export class Traffic extends SchedulingActor<Action> {
  readonly measurements: Measurements;
  onWriteAcknowledged:
    | ((key: string, outcome: Extract<RegisterOutcome, { type: 'written' }>, region: number) => void)
    | null = null;
  readonly #spec: PlanSpec;
  readonly #acknowledgedWrites = new AcknowledgedWrites();
  readonly #startTimeRandom: PlanRandom;
  readonly #choiceRandom: PlanRandom;
  readonly #latencyRandom: PlanRandom;
  readonly #keyChoice: WeightedChoice;
  readonly #readLevelChoice: WeightedChoice;
  readonly #writeLevelChoice: WeightedChoice;
  readonly #sessionsByRegion: readonly (readonly Session[])[];
  readonly #memberRegions: readonly number[];
  /** For each region: the local members, and the remote ones by increasing distance. */
  readonly #membersByDistance: readonly { readonly local: readonly number[]; readonly remote: readonly number[] }[];
  readonly #pendingOperations = new Map<number, Operation>();
  #startedCount = 0;
  #endedCount = 0;

  constructor(simulation: Simulation<PlanTypes>, spec: PlanSpec) {
    super(simulation);
    this.#spec = spec;
    this.measurements = new Measurements(spec.regions.map(({ name }) => name));
    this.#startTimeRandom = new PlanRandom(simulation.decisions, STREAMS.arrivals);
    this.#choiceRandom = new PlanRandom(simulation.decisions, STREAMS.choices);
    this.#latencyRandom = new PlanRandom(simulation.decisions, STREAMS.latencies);
    this.#keyChoice = new WeightedChoice(zipfWeights(spec.keys, spec.keySkewThousandths));
    this.#readLevelChoice = new WeightedChoice(LEVELS.map((level) => spec.readLevels[level]));
    this.#writeLevelChoice = new WeightedChoice(LEVELS.map((level) => spec.writeLevels[level]));
    this.#sessionsByRegion = spec.regions.map(({ sessions }) =>
      Array.from({ length: sessions }, () => ({ token: EMPTY })),
    );
    this.#memberRegions = getMemberRegions(spec);
    this.#membersByDistance = spec.regions.map((_, region) => this.#sortByDistance(region));
  }

  start(): void {
    for (const [region, { load }] of this.#spec.regions.entries()) if (load > 0) this.#scheduleNextStart(region);
  }

  /** Number of operations that have ended, with or without success. */
  get endedCount(): number {
    return this.#endedCount;
  }

  get isFinished(): boolean {
    return this.#endedCount === this.#spec.requests;
  }

  onOutcome(id: number, outcome: RegisterOutcome): void {
    const operation = this.#pendingOperations.get(id);
    if (operation === undefined) return;
    this.#pendingOperations.delete(id);
    const member = this.#currentMember(operation);
    if (outcome.type === 'written') this.onWriteAcknowledged?.(operation.key, outcome, this.#getRegion(member));
    this.schedule(this.#drawLatencyUs(operation.region, member), { type: 'responseArrival', operation, outcome });
  }

  protected onDue(action: Action): void {
    switch (action.type) {
      case 'start':
        return this.#startOperation(action.region);
      case 'requestArrival':
        return this.#submit(action.operation);
      case 'connectionRefused':
        return this.#tryNextMember(action.operation);
      case 'responseArrival':
        return this.#finishOperation(action.operation, action.outcome);
      default:
        action satisfies never;
    }
  }

  #scheduleNextStart(region: number): void {
    const { regions, requestsPerSecond } = this.#spec;
    const totalLoad = regions.reduce((sum, { load }) => sum + load, 0);
    const perSecond = (requestsPerSecond * defined(regions[region], 'a region has a load').load) / totalLoad;
    this.schedule(this.#startTimeRandom.intervalUs(1_000_000 / perSecond), { type: 'start', region });
  }

  #startOperation(homeRegion: number): void {
    if (this.#startedCount === this.#spec.requests) return;
    this.#startedCount++;
    this.#scheduleNextStart(homeRegion);
    const { regions, readsPerMillion, roamingPerMillion } = this.#spec;
    const random = this.#choiceRandom;
    const sessions = defined(this.#sessionsByRegion[homeRegion], 'a region has sessions');
    const sessionIndex = random.below(sessions.length);
    const session = defined(sessions[sessionIndex], 'the session index is in range');
    const isRoaming = regions.length > 1 && random.isTrueWithProbability(roamingPerMillion);
    const region = isRoaming ? (homeRegion + 1 + random.below(regions.length - 1)) % regions.length : homeRegion;
    const kind = random.isTrueWithProbability(readsPerMillion) ? 'read' : 'write';
    const levels = kind === 'read' ? this.#readLevelChoice : this.#writeLevelChoice;
    const level = defined(LEVELS[levels.sample(random)], 'the level index is in range');
    const operation: Operation = {
      region,
      session,
      kind,
      level,
      key: `k${this.#keyChoice.sample(random)}`,
      startedUs: this.simulation.nowUs,
      failoverOrder: this.#getFailoverOrder(region, sessionIndex),
      attempt: 0,
    };
    this.measurements.getStats(region, kind, level).requestCount++;
    this.#sendToMember(operation);
  }

  #sendToMember(operation: Operation): void {
    this.schedule(this.#drawLatencyUs(operation.region, this.#currentMember(operation)), {
      type: 'requestArrival',
      operation,
    });
  }

  #submit(operation: Operation): void {
    const member = this.#currentMember(operation);
    const id = this.simulation.sendRequest(member, this.#buildRequest(operation));
    if (id !== 0) this.#pendingOperations.set(id, operation);
    // An ID of 0 means that the member is down. The client notices after a round trip.
    else this.schedule(this.#drawLatencyUs(operation.region, member), { type: 'connectionRefused', operation });
  }

  #tryNextMember(operation: Operation): void {
    operation.attempt++;
    if (operation.attempt < operation.failoverOrder.length) return this.#sendToMember(operation);
    this.#endedCount++;
    this.#getStats(operation).recordFailure('NobodyThere');
  }

  #finishOperation(operation: Operation, outcome: RegisterOutcome): void {
    this.#endedCount++;
    const { nowUs } = this.simulation;
    const { key, startedUs, session, level } = operation;
    const stats = this.#getStats(operation);
    if (outcome.type === 'NotApplied' || outcome.type === 'Unknown') return stats.recordFailure(outcome.code);
    if (outcome.type === 'written') this.#acknowledgedWrites.add(key, outcome.tag, nowUs);
    else {
      assert(outcome.type === 'read', 'a plan reads and writes single keys');
      const missedWrites = Math.min(
        this.#acknowledgedWrites.countNewerThan(key, outcome.tag, startedUs),
        MAX_VERSIONS_BEHIND,
      );
      stats.stalenessHistogram[missedWrites] = (stats.stalenessHistogram[missedWrites] ?? 0) + 1;
    }
    stats.latenciesUs.push(nowUs - startedUs);
    if (level === 'causal' && outcome.token !== null) session.token = outcome.token;
  }

  #buildRequest({ kind, level, key, session }: Operation): RegisterRequest {
    const token = level === 'causal' ? session.token : null;
    const common = { key, level, degradeTo: null, timeoutUs: this.#spec.timeoutUs, token };
    return kind === 'read' ? { type: 'read', ...common } : { type: 'write', ...common, value: VALUE, tag: null };
  }

  #getStats({ region, kind, level }: Operation) {
    return this.measurements.getStats(region, kind, level);
  }

  #currentMember({ failoverOrder, attempt }: Operation): number {
    return defined(failoverOrder[attempt], 'the attempt has a target member');
  }

  #getRegion(member: number): number {
    return defined(this.#memberRegions[member - 1], 'every member has a region');
  }

  #drawLatencyUs(region: number, member: number): number {
    return this.#latencyRandom.latencyUs(this.#latencyTo(region, this.#getRegion(member)));
  }

  /**
   * Returns the latency from a client in `region` to a member in `memberRegion`. Within a region it is `spec.client`.
   */
  #latencyTo(region: number, memberRegion: number): Latency {
    const { client, between } = this.#spec;
    return region === memberRegion
      ? client
      : defined(between[region]?.[memberRegion], 'every pair of regions has a latency');
  }

  #sortByDistance(region: number) {
    const ids = this.simulation.ids;
    const local = ids.filter((id) => this.#getRegion(id) === region);
    const medianLatencyUs = (id: number): number =>
      sampleUs(this.#latencyTo(region, this.#getRegion(id)), 1, 2, MEDIAN_RANDOM_VALUE);
    const remote = ids
      .filter((id) => this.#getRegion(id) !== region)
      .sort((a, b) => medianLatencyUs(a) - medianLatencyUs(b) || a - b);
    return { local, remote };
  }

  /** Returns the members in the order in which a client tries them. Sessions are spread over their region's members. */
  #getFailoverOrder(region: number, sessionIndex: number): number[] {
    const { local, remote } = defined(
      this.#membersByDistance[region],
      'every region has a member list sorted by distance',
    );
    const start = local.length === 0 ? 0 : sessionIndex % local.length;
    return [...local.slice(start), ...local.slice(0, start), ...remote];
  }
}
