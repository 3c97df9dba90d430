import type { Outbox, RaftMessage, RaftRules, Replica } from '@polder/core';
import {
  BUGS,
  consistent,
  noSabotage,
  type RaftTypes,
  type RunReport,
  raft,
  type Scenario,
  scenario,
} from '@polder/core/simulation';
import { type AnyScenario, type Inside, LATENCY, type Tap, TIMING } from '../../../engine/engine.ts';
import { oneTermEach } from '../../../engine/one-term-each.ts';
import { optionsOf } from '../../../engine/raft.ts';
import type { AnyRun } from '../../../engine/recorder.ts';
import type { Mistake } from '../mistakes.ts';
import { ONLY_ANSWERS, type Staging, scenarioName, type Written } from '../stagings.ts';
import { lostValues, noting, ONE_KEY, SLOW_DISKS } from './store.ts';
import { TROUBLE } from './trouble.ts';

/**
 * Raft without the additions of the dissertation, which hide some of the mistakes: members vote without being asked
 * first whether they would, and although they hear a leader.
 */
const AS_IN_THE_PAPER: Partial<RaftRules> = {
  asksFirst: () => false,
  sticksToLeader: () => false,
  waitsOutLeases: () => false,
  checksQuorum: () => false,
};

/** Only a promise that a person can see being broken. The checker of the clients' history finds old answers. */
function ruleOf({ promised }: Mistake): { readonly rule: string } {
  return promised === 'saved writes stay' ? raft.leaderCompleteness : raft.electionSafety;
}

function scenarioOf(mistake: Mistake, tap: Tap, written: Written, goesOn: boolean): Scenario<RaftTypes> {
  const options = optionsOf({ tap, mistake: sabotageOf(mistake, written, goesOn) });
  return scenario<RaftTypes>({
    name: scenarioName(mistake, goesOn),
    replicas: (_, members = 5) => raft(members, { timing: TIMING, ...options }),
    // A replica that notices that its data are wrong may stop.
    mayStop: true,
    clients: mistake.promised === 'reads are up to date' ? 5 : 3,
    latency: LATENCY,
    ...(mistake.trouble === 'power' ? { diskSpeed: SLOW_DISKS } : {}),
    paceUs: TIMING.electionTimeoutUs * (mistake.trouble === 'Figure 8' ? 10 : 1),
    thinkUs: TIMING.electionTimeoutUs * 2,
  })
    .workload(ONE_KEY)
    .faults(...TROUBLE[mistake.trouble])
    .always(goesOn ? ONLY_ANSWERS : ruleOf(mistake))
    .check(consistent());
}

/** Returns what the mistake changes in each replica. */
function sabotageOf({ id }: Mistake, written: Written, goesOn: boolean): Inside['mistake'] {
  const caughtBy = BUGS.find((bug) => bug.id === id)?.caughtBy;
  const mistake = (caughtBy !== undefined && 'raft' in caughtBy && caughtBy.raft) || {};
  const outbox = (inner: Outbox<RaftMessage>): Outbox<RaftMessage> =>
    noting(mistake.outbox?.(inner) ?? oneTermEach(inner), written);
  const broken = { ...noSabotage<RaftMessage, RaftRules>(), ...mistake };
  const replica: typeof broken.replica = (inner, ...rest) => broken.replica(goesOn ? forgetful(inner) : inner, ...rest);
  return { ...broken, rules: { ...AS_IN_THE_PAPER, ...mistake.rules }, outbox, replica };
}

/**
 * As in the paper, a member forgets at a restart how much is committed. Polder's members remember it, and would stop
 * again and again rather than replace a saved write.
 */
function forgetful(replica: Replica<RaftMessage>): Replica<RaftMessage> {
  const step = replica.step.bind(replica);
  replica.step = (nowUs, event) =>
    step(nowUs, event.type === 'start' ? { ...event, recovered: { ...event.recovered, chosenIndex: 0 } } : event);
  return replica;
}

/** Two leaders are seen if both still lead. */
function isSeen({ simulation }: AnyRun, report: RunReport, written: Written): boolean {
  const { violation } = report;
  if (violation?.rule === 'Election Safety') {
    return (violation.details?.members ?? []).every((id) => simulation.member(id).status()?.leads === true);
  }
  return violation?.rule !== 'Leader Completeness' || lostWrites(report, written).length > 0;
}

function lostWrites(report: RunReport, written: Written): unknown[] {
  const lost = report.violation?.details?.index ?? Number.POSITIVE_INFINITY;
  return lostValues(report, written, (index) => index >= lost);
}

export const staging: Staging = {
  scenarioOf: (...parts) => scenarioOf(...parts) as unknown as AnyScenario,
  isSeen,
  lostWrites,
};
