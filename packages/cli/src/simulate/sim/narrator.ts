/** Runs one seed of a built-in scenario, and reports its events. */

import { getSearchScenario } from '@polder/core/protocols/internal';
import { type RaftTypes, Run, type RunReport, Scenario, type Simulation } from '@polder/core/simulation';
import { describeFault } from '@polder/core/simulation/internal';
import type { BuiltInName } from '../scenarios.ts';
import type { MemberStatusRow, SimEvent, SimReport } from './events.ts';

export const STATUS_EVERY_US = 5_000_000;

export interface NarrateOptions {
  readonly members: number;
  /** Simulated time during which faults occur. */
  readonly faultPhaseUs: number;
  readonly seed: number;
  /** A built-in scenario. Default: Raft under random faults. */
  readonly protocol?: BuiltInName;
}

/**
 * Runs the seed, then emits its events in time order. The events cannot be streamed, because the faults are known only
 * once the run has ended.
 */
export function narrate(
  { members, faultPhaseUs, seed, protocol = 'raft' }: NarrateOptions,
  emit: (event: SimEvent) => void,
): RunReport {
  const run = new Run(buildScenario(protocol, members, faultPhaseUs).spec, seed);
  const collector = new EventCollector(run.simulation);
  run.simulation.trace = ({ timeUs }) => collector.onEvent(timeUs);
  const report = run.play();
  const faults = report.faultTimes.map(
    ({ atUs, fault }): SimEvent => ({ type: 'fault', atUs, fault, words: describeFault(fault) }),
  );
  emit({ type: 'begin', atUs: 0, seed, members, forUs: faultPhaseUs });
  for (const event of sortByTime([...faults, ...healedEvents(report, faultPhaseUs), ...collector.events])) emit(event);
  const { violation } = report;
  if (violation !== null) emit({ type: 'violation', ...violation });
  emit({ type: 'end', atUs: report.simulatedUs, report: summarize(report) });
  return report;
}

function summarize(report: RunReport): SimReport {
  const { seed, members, sources, hash, events, simulatedUs, counts, faults, operations, frames } = report;
  const { stopped, seen, violation, unknown, healedAtUs } = report;
  const statistics = { seed, members, sources, hash, events, simulatedUs, counts, faults, operations, frames };
  return { ...statistics, stopped, seen, violation, unknown, healedAtUs };
}

/** Returns the built-in scenario with this cluster size and fault phase duration. */
function buildScenario(protocol: BuiltInName, members: number, faultPhaseUs: number): Scenario<RaftTypes> {
  const { spec } = getSearchScenario(protocol) as unknown as Scenario<RaftTypes>;
  const { replicas } = spec.options;
  const sizedReplicas =
    typeof replicas === 'function'
      ? (seed: number, _?: number, edition?: number) => replicas(seed, members, edition)
      : replicas;
  return new Scenario({ ...spec, options: { ...spec.options, replicas: sizedReplicas, faultPhaseUs } });
}

function healedEvents({ violation, simulatedUs }: RunReport, faultPhaseUs: number): SimEvent[] {
  const endUs = violation === null ? simulatedUs : violation.atUs;
  return endUs >= faultPhaseUs ? [{ type: 'healed', atUs: faultPhaseUs }] : [];
}

/** A stable sort by time. */
function sortByTime(events: readonly SimEvent[]): SimEvent[] {
  return events.toSorted((a, b) => a.atUs - b.atUs);
}

class EventCollector {
  readonly events: SimEvent[] = [];
  readonly #simulation: Simulation<RaftTypes>;
  readonly #reportedStops = new Map<number, Error>();
  #electionCount = 0;
  #nextStatusUs = STATUS_EVERY_US;

  constructor(simulation: Simulation<RaftTypes>) {
    this.#simulation = simulation;
  }

  onEvent(atUs: number): void {
    // Emit any overdue status reports. No event has occurred since they were due, so the current status is also the
    // status at those times.
    while (atUs >= this.#nextStatusUs) {
      this.events.push({ type: 'status', atUs: this.#nextStatusUs, members: this.#collectStatus() });
      this.#nextStatusUs += STATUS_EVERY_US;
    }
    this.#detectStops(atUs);
    this.#detectLeader(atUs);
  }

  #detectLeader(atUs: number): void {
    const elections = this.#simulation.protocolRun.counts()['elections'] ?? 0;
    if (elections === this.#electionCount) return;
    this.#electionCount = elections;
    const leaders = this.#simulation.status().filter((status) => status?.leads === true);
    const newestLeader = leaders.toSorted((a, b) => (b?.term ?? 0) - (a?.term ?? 0))[0];
    if (newestLeader != null)
      this.events.push({ type: 'elected', atUs, member: newestLeader.id, term: newestLeader.term });
  }

  #detectStops(atUs: number): void {
    const { stopped } = this.#simulation;
    for (const [member, error] of stopped) {
      if (this.#reportedStops.get(member) === error) continue;
      this.#reportedStops.set(member, error);
      this.events.push({ type: 'stopped', atUs, member, why: error.message });
    }
  }

  #collectStatus(): MemberStatusRow[] {
    return this.#simulation.ids.map((member) => {
      const { alive, paused } = this.#simulation.member(member);
      const status = this.#simulation.member(member).status();
      return {
        member,
        state: !alive ? 'down' : paused ? 'paused' : 'up',
        role: status?.role ?? null,
        term: status?.term ?? null,
        commit: status?.commitIndex ?? null,
        applied: status?.appliedIndex ?? null,
      };
    });
  }
}
