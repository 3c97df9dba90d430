import type { Simulation } from '../../simulation/simulation.ts';
import { SchedulingActor } from './agent.ts';
import type { PlanTypes } from './member.ts';
import { PlanRandom } from './random.ts';
import { getMemberRegions, type PlanSpec } from './spec.ts';

/** A scheduled fault or repair. */
type Action =
  | { readonly type: 'crash'; readonly member: number }
  | { readonly type: 'restart'; readonly member: number }
  | { readonly type: 'partition'; readonly regions: readonly [number, number] }
  | { readonly type: 'heal'; readonly regions: readonly [number, number] };

const MILLION = 1_000_000;

/** Injects outages at random, independent times: member crashes with restarts, and partitions between regions. */
export class Outages extends SchedulingActor<Action> {
  readonly #spec: PlanSpec;
  readonly #random: PlanRandom;
  readonly #membersByRegion: readonly (readonly number[])[];
  #isActive = false;
  /** Number of member crashes so far. */
  outageCount = 0;
  partitionCount = 0;

  constructor(simulation: Simulation<PlanTypes>, spec: PlanSpec, random: PlanRandom) {
    super(simulation);
    this.#spec = spec;
    this.#random = random;
    const memberRegions = getMemberRegions(spec);
    this.#membersByRegion = spec.regions.map((_, region) =>
      simulation.ids.filter((id) => memberRegions[id - 1] === region),
    );
  }

  start(): void {
    this.#isActive = true;
    const { memberDownPerMillion, regionsCutPerMillion } = this.#spec.faults;
    if (memberDownPerMillion > 0) for (const member of this.simulation.ids) this.#scheduleCrash(member);
    if (regionsCutPerMillion === 0) return;
    for (const a of this.#membersByRegion.keys()) {
      for (let b = a + 1; b < this.#membersByRegion.length; b++) this.#schedulePartition([a, b]);
    }
  }

  /** Stops injecting new outages. Outages in progress end as scheduled. */
  stop(): void {
    this.#isActive = false;
  }

  onOutcome(): void {}

  protected onDue(action: Action): void {
    const { faults } = this.#spec;
    switch (action.type) {
      case 'crash':
        if (!this.#isActive) return;
        this.outageCount++;
        this.simulation.crash(action.member, false);
        return this.schedule(this.#random.intervalUs(faults.memberOutageUs), {
          type: 'restart',
          member: action.member,
        });
      case 'restart':
        this.simulation.restart(action.member);
        return this.#scheduleCrash(action.member);
      case 'partition':
        if (!this.#isActive) return;
        this.partitionCount++;
        this.#forEachLink(action.regions, (from, to) => this.simulation.network.block(from, to));
        return this.schedule(this.#random.intervalUs(faults.cutUs), { type: 'heal', regions: action.regions });
      case 'heal':
        this.#forEachLink(action.regions, (from, to) => this.simulation.network.unblock(from, to));
        return this.#schedulePartition(action.regions);
      default:
        action satisfies never;
    }
  }

  #scheduleCrash(member: number): void {
    const { memberDownPerMillion, memberOutageUs } = this.#spec.faults;
    this.schedule(this.#random.intervalUs(meanUptimeUs(memberDownPerMillion, memberOutageUs)), {
      type: 'crash',
      member,
    });
  }

  #schedulePartition(regions: readonly [number, number]): void {
    const { regionsCutPerMillion, cutUs } = this.#spec.faults;
    this.schedule(this.#random.intervalUs(meanUptimeUs(regionsCutPerMillion, cutUs)), { type: 'partition', regions });
  }

  #forEachLink([a, b]: readonly [number, number], visit: (from: number, to: number) => void): void {
    for (const left of this.#membersByRegion[a] ?? []) {
      for (const right of this.#membersByRegion[b] ?? []) {
        visit(left, right);
        visit(right, left);
      }
    }
  }
}

/** Returns the mean time between outages, given the fraction of time spent down and the mean length of an outage. */
function meanUptimeUs(downPerMillion: number, outageUs: number): number {
  return Math.floor((outageUs * (MILLION - downPerMillion)) / downPerMillion);
}
