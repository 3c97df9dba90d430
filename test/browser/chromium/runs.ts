/**
 * Simulations that run in both Node and Chromium, from the same sources, so that only the JavaScript engine differs.
 */
import { generalRaft } from '@polder/core/protocols/internal';
import type { ProtocolTypes, RunReport, Scenario, Step } from '@polder/core/simulation';
import { twoPhaseCommit } from '../../../examples/simulation/two-phase-commit.ts';

export type ScenarioName = 'raft' | 'two-phase commit';

export interface RunSummary {
  readonly hash: string;
  readonly hashes: readonly number[];
  readonly events: number;
  readonly operations: RunReport['operations'];
  readonly violation: RunReport['violation'];
}

export function run(name: ScenarioName, seed: number): RunSummary {
  const { hash, hashes, events, operations, violation } = createScenario(name).record(seed);
  return { hash, hashes, events, operations, violation };
}

/**
 * Returns the steps that each event contributes to the run's hash, from `startEvent` (exclusive) to `endEvent`
 * (inclusive).
 */
export function stepsOf(
  name: ScenarioName,
  seed: number,
  startEvent: number,
  endEvent: number,
): readonly (readonly Step[])[] {
  const timeline = createScenario(name).timeline(seed);
  return Array.from({ length: endEvent - startEvent }, (_, i) => timeline.stepsAt(startEvent + 1 + i));
}

function createScenario(name: ScenarioName): Scenario<ProtocolTypes> {
  switch (name) {
    case 'raft':
      return generalRaft() as unknown as Scenario<ProtocolTypes>;
    case 'two-phase commit':
      return twoPhaseCommit() as unknown as Scenario<ProtocolTypes>;
  }
}
