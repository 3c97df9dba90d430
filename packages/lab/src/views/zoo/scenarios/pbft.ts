import { PBFT_BUGS } from '@polder/core/protocols/internal';
import { directWorkload, linearizable, type PbftSimulationOptions, pbft, scenario } from '@polder/core/simulation';
import { type AnyScenario, LATENCY } from '../../../engine/engine.ts';
import { TIMING } from '../../../engine/pbft.ts';
import { type BugScenario, scenarioName } from '../bug-scenario.ts';
import type { ZooBug } from '../bugs.ts';
import { FAULT_MIXES } from './faults.ts';
import { SINGLE_KEY_WORKLOAD } from './store.ts';

const BASE_WORKLOAD = directWorkload(SINGLE_KEY_WORKLOAD.name, SINGLE_KEY_WORKLOAD.model, (context) =>
  SINGLE_KEY_WORKLOAD.begin(context),
);

/**
 * Ignores the values in write responses, because a forged write response proves nothing. Only read results are checked.
 */
const WORKLOAD: typeof BASE_WORKLOAD = {
  ...BASE_WORKLOAD,
  next: (intent, answers) => {
    const step = BASE_WORKLOAD.next(intent, answers);
    return step.type === 'done' && intent.f === 'write' ? { ...step, value: intent.value } : step;
  },
};

function bugOptions({ id }: ZooBug): PbftSimulationOptions {
  return PBFT_BUGS.find((bug) => bug.id === id)?.change ?? {};
}

function createScenario(bug: ZooBug): AnyScenario {
  return scenario({
    name: scenarioName(bug),
    replicas: (_, members = 4) => pbft(members, { byzantine: [], timing: TIMING, ...bugOptions(bug) }),
    mayStop: true,
    clients: 3,
    latency: LATENCY,
    timeScaleUs: TIMING.viewTimeoutUs,
    thinkUs: TIMING.viewTimeoutUs,
  })
    .workload(WORKLOAD)
    .faults(...FAULT_MIXES[bug.faults])
    .always({ rule: 'Agreement' })
    .check(linearizable()) as unknown as AnyScenario;
}

export const bugScenario: BugScenario = { createScenario, isViolationVisible: () => true };
