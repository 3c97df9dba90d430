import type { Outbox, RaftMessage, RaftRules, Replica } from '@polder/core/internal';
import { BUGS, createEmptyBugHooks } from '@polder/core/protocols/internal';
import { consistent, type RaftTypes, type RunReport, raft, type Scenario, scenario } from '@polder/core/simulation';
import { type AnyScenario, type GetRecorder, type Instrumentation, LATENCY, TIMING } from '../../../engine/engine.ts';
import { createRaftOptions } from '../../../engine/raft.ts';
import type { AnyRun } from '../../../engine/recorder.ts';
import { splitAppendsByTerm } from '../../../engine/split-appends.ts';
import { type BugScenario, ONLY_LINEARIZABILITY, scenarioName, type WriteIndexes } from '../bug-scenario.ts';
import type { ZooBug } from '../bugs.ts';
import { FAULT_MIXES } from './faults.ts';
import { findLostValues, recordWrites, SINGLE_KEY_WORKLOAD } from './store.ts';

/**
 * Raft without the dissertation's extensions, which would mask some of the bugs: no pre-vote, no leader stickiness, no
 * lease wait and no check-quorum.
 */
const BASIC_RAFT_RULES: Partial<RaftRules> = {
  asksFirst: () => false,
  sticksToLeader: () => false,
  waitsOutLeases: () => false,
  checksQuorum: () => false,
};

/** Returns an invariant whose violation the cluster view can show. Stale reads are found by the history checker. */
function invariantFor({ guarantee }: ZooBug): { readonly rule: string } {
  return guarantee === 'saved writes stay' ? raft.leaderCompleteness : raft.electionSafety;
}

/** With `untilRead`, the run continues after a lost write until a client's read reveals the loss. */
function createScenario(
  bug: ZooBug,
  getRecorder: GetRecorder,
  writeIndexes: WriteIndexes,
  untilRead: boolean,
): Scenario<RaftTypes> {
  const options = createRaftOptions({ getRecorder, bug: createBugInjection(bug, writeIndexes, untilRead) });
  return scenario<RaftTypes>({
    name: scenarioName(bug, untilRead),
    replicas: (_, members = 5) => raft(members, { timing: TIMING, ...options }),
    // A replica that detects corrupt data may stop.
    mayStop: true,
    clients: bug.guarantee === 'reads are up to date' ? 5 : 3,
    latency: LATENCY,
    timeScaleUs: TIMING.electionTimeoutUs * (bug.faults === 'Figure 8' ? 10 : 1),
    thinkUs: TIMING.electionTimeoutUs * 2,
  })
    .workload(SINGLE_KEY_WORKLOAD)
    .faults(...FAULT_MIXES[bug.faults])
    .always(untilRead ? ONLY_LINEARIZABILITY : invariantFor(bug))
    .check(consistent());
}

/** Returns the hooks and rule overrides that inject the bug into each replica. */
function createBugInjection({ id }: ZooBug, writeIndexes: WriteIndexes, untilRead: boolean): Instrumentation['bug'] {
  const caughtBy = BUGS.find((bug) => bug.id === id)?.caughtBy;
  const bug = (caughtBy !== undefined && 'raft' in caughtBy && caughtBy.raft) || {};
  const outbox = (inner: Outbox<RaftMessage>): Outbox<RaftMessage> =>
    recordWrites(bug.outbox?.(inner) ?? splitAppendsByTerm(inner), writeIndexes);
  const hooks = { ...createEmptyBugHooks<RaftMessage, RaftRules>(), ...bug };
  const replica: typeof hooks.replica = (inner, ...rest) =>
    hooks.replica(untilRead ? forgetCommitOnRestart(inner) : inner, ...rest);
  return { ...hooks, rules: { ...BASIC_RAFT_RULES, ...bug.rules }, outbox, replica };
}

/**
 * Makes a member forget its commit index on restart, as in the paper. Polder's members persist that index. They would
 * detect the attempt to overwrite a committed write and halt, even after a restart, so no client would see the bug.
 */
function forgetCommitOnRestart(replica: Replica<RaftMessage>): Replica<RaftMessage> {
  const step = replica.step.bind(replica);
  replica.step = (nowUs, event) =>
    step(nowUs, event.type === 'start' ? { ...event, recovered: { ...event.recovered, chosenIndex: 0 } } : event);
  return replica;
}

/** Whether the cluster view can show the violation. Two leaders are only visible if both are still leading. */
function isViolationVisible({ simulation }: AnyRun, report: RunReport, writeIndexes: WriteIndexes): boolean {
  const { violation } = report;
  if (violation?.rule === 'Election Safety') {
    return (violation.details?.members ?? []).every((id) => simulation.member(id).status()?.leads === true);
  }
  return violation?.rule !== 'Leader Completeness' || findLostWrites(report, writeIndexes).length > 0;
}

function findLostWrites(report: RunReport, writeIndexes: WriteIndexes): unknown[] {
  const lostIndex = report.violation?.details?.index ?? Number.POSITIVE_INFINITY;
  return findLostValues(report, writeIndexes, (index) => index >= lostIndex);
}

export const bugScenario: BugScenario = {
  createScenario: (...args) => createScenario(...args) as unknown as AnyScenario,
  isViolationVisible,
  findLostWrites,
};
