import type { Outbox, PaxosMessage } from '@polder/core/internal';
import { createEmptyBugHooks, PAXOS_BUGS } from '@polder/core/protocols/internal';
import { consistent, type PaxosSimulationOptions, paxos, type RunReport, scenario } from '@polder/core/simulation';
import { type AnyScenario, type GetRecorder, LATENCY, TIMING } from '../../../engine/engine.ts';
import { createPaxosOptions } from '../../../engine/paxos.ts';
import { type BugScenario, ONLY_LINEARIZABILITY, scenarioName, type WriteIndexes } from '../bug-scenario.ts';
import type { ZooBug } from '../bugs.ts';
import { FAULT_MIXES } from './faults.ts';
import { findLostValues, recordWrites, SINGLE_KEY_WORKLOAD, WRITE_ONLY_WORKLOAD } from './store.ts';

type Rules = NonNullable<PaxosSimulationOptions['bugHooks']>['rules'];

/** Turns off extensions that are not in the Paxos papers, because they would mask some of the bugs. */
const BASIC_PAXOS_RULES: Rules = { sticksToLeader: () => false, checksQuorum: () => false };

/**
 * Injects the bug "the last promise wins, regardless of its ballot". A leader's initial no-op entry is exempt: losing
 * that entry is harmless, but would end the run.
 */
const LAST_PROMISE_WINS: Rules = {
  binds: (reported, known) => known.entry.origin !== null || reported.ballot > known.ballot,
};

function bugRules({ id }: ZooBug): Rules {
  return id === 'm4-last-answer-wins'
    ? LAST_PROMISE_WINS
    : (PAXOS_BUGS.find((bug) => bug.id === id)?.change.rules ?? {});
}

/** The only invariant that is checked, because the view cannot show violations of the others. */
const INVARIANT = { rule: 'One value chosen' };

function createScenario(
  bug: ZooBug,
  getRecorder: GetRecorder,
  writeIndexes: WriteIndexes,
  untilRead: boolean,
): AnyScenario {
  const outbox = (inner: Outbox<PaxosMessage>): Outbox<PaxosMessage> => recordWrites(inner, writeIndexes);
  const bugHooks = {
    ...createEmptyBugHooks<PaxosMessage, Rules>(),
    rules: { ...BASIC_PAXOS_RULES, ...bugRules(bug) },
    outbox,
  };
  return scenario({
    name: scenarioName(bug, untilRead),
    replicas: (_, members = 5) => paxos(members, { timing: TIMING, ...createPaxosOptions(getRecorder, bugHooks) }),
    mayStop: true,
    clients: 5,
    latency: LATENCY,
    timeScaleUs: TIMING.electionTimeoutUs,
    thinkUs: TIMING.electionTimeoutUs,
  })
    .workload(bug.guarantee === 'saved writes stay' ? WRITE_ONLY_WORKLOAD : SINGLE_KEY_WORKLOAD)
    .faults(...FAULT_MIXES[bug.faults])
    .always(untilRead ? ONLY_LINEARIZABILITY : INVARIANT)
    .check(consistent()) as unknown as AnyScenario;
}

function isViolationVisible(_: unknown, report: RunReport, writeIndexes: WriteIndexes): boolean {
  if (report.violation?.rule !== INVARIANT.rule) return true;
  // A violation without a ballot (`term`) comes from the end-of-run check, so the view has no event to point to.
  if (report.violation.details?.term === undefined) return false;
  return findLostWrites(report, writeIndexes).length > 0;
}

function findLostWrites(report: RunReport, writeIndexes: WriteIndexes): unknown[] {
  if (report.violation?.rule !== INVARIANT.rule) return [];
  const lostIndex = report.violation.details?.index;
  return findLostValues(report, writeIndexes, (index) => index === lostIndex);
}

export const bugScenario: BugScenario = { createScenario, isViolationVisible, findLostWrites };
