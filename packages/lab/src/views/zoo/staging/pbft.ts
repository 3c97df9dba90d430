import { direct, linearizable, PBFT_BUGS, type PbftSimulationOptions, pbft, scenario } from '@polder/core/simulation';
import { type AnyScenario, LATENCY } from '../../../engine/engine.ts';
import { TIMING } from '../../../engine/pbft.ts';
import type { Mistake } from '../mistakes.ts';
import { type Staging, scenarioName } from '../stagings.ts';
import { ONE_KEY } from './store.ts';
import { TROUBLE } from './trouble.ts';

const ASKED = direct(ONE_KEY.name, ONE_KEY.model, (choice) => ONE_KEY.begin(choice));

/** A lie about a write says nothing. What counts is what reads return. */
const WORKLOAD: typeof ASKED = {
  ...ASKED,
  next: (intent, answers) => {
    const step = ASKED.next(intent, answers);
    return step.type === 'done' && intent.f === 'write' ? { ...step, value: intent.value } : step;
  },
};

function changeOf({ id }: Mistake): PbftSimulationOptions {
  return PBFT_BUGS.find((bug) => bug.id === id)?.change ?? {};
}

function scenarioOf(mistake: Mistake): AnyScenario {
  return scenario({
    name: scenarioName(mistake),
    replicas: (_, members = 4) => pbft(members, { byzantine: [], timing: TIMING, ...changeOf(mistake) }),
    mayStop: true,
    clients: 3,
    latency: LATENCY,
    paceUs: TIMING.viewTimeoutUs,
    thinkUs: TIMING.viewTimeoutUs,
  })
    .workload(WORKLOAD)
    .faults(...TROUBLE[mistake.trouble])
    .always({ rule: 'Agreement' })
    .check(linearizable()) as unknown as AnyScenario;
}

export const staging: Staging = { scenarioOf, isSeen: () => true };
