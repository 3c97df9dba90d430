import { PBFT_BUGS } from '@polder/core/protocols/internal';
import {
  directWorkload,
  linearizable,
  type PbftSimulationOptions,
  pbft,
  type RunReport,
  scenario,
} from '@polder/core/simulation';
import { type AnyScenario, LATENCY } from '../../../engine/engine.ts';
import { engine, TIMING } from '../../../engine/pbft.ts';
import type { AnyRun } from '../../../engine/recorder.ts';
import { type BugScenario, scenarioName } from '../bug-scenario.ts';
import type { ZooBug } from '../bugs.ts';
import { FAULT_MIXES, LIAR } from './faults.ts';
import { SINGLE_KEY_WORKLOAD, WRITE_ONLY_WORKLOAD } from './store.ts';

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

/** The diagram does not show reads in a log, so replicas must disagree about writes. */
const WRITES: typeof WORKLOAD = { ...WORKLOAD, begin: (context) => WRITE_ONLY_WORKLOAD.begin(context) };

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
    .workload(bug.guarantee === 'replicas agree' ? WRITES : WORKLOAD)
    .faults(...FAULT_MIXES[bug.faults])
    .always({ rule: 'Agreement' })
    .check(linearizable()) as unknown as AnyScenario;
}

/**
 * A disagreement is visible only if two honest replicas have executed different writes at its sequence number. The
 * diagram shows neither reads nor the entries that a snapshot has replaced. The third honest replica must have neither
 * write, because three copies look like a proper quorum.
 */
function isViolationVisible({ simulation }: AnyRun, { violation }: RunReport): boolean {
  if (violation?.rule !== 'Agreement') return true;
  const sequence = violation.details?.index ?? 0;
  const honestReplicas = simulation.ids
    .filter((id) => id !== LIAR)
    .map((id) => {
      const member = simulation.member(id);
      const { commitIndex = 0 } = engine.toMemberState?.({ ...member.status() }) ?? {};
      const { snapshotIndex = sequence, entries = [] } = engine.readLog?.(member.process as object) ?? {};
      const writes = entries.filter(({ index, text }) => Math.ceil(index) === sequence && text !== '');
      return {
        batch: writes.map(({ text }) => text).join(),
        isCommitted: commitIndex >= sequence,
        isCompacted: snapshotIndex >= sequence,
      };
    });
  const holders = honestReplicas.filter(({ batch, isCommitted }) => isCommitted || batch !== '');
  return (
    holders.length === 2 &&
    holders.every(({ isCommitted, isCompacted }) => isCommitted && !isCompacted) &&
    holders[0]?.batch !== holders[1]?.batch
  );
}

export const bugScenario: BugScenario = { createScenario, isViolationVisible };
