import type { Outbox, PaxosMessage } from '@polder/core';
import {
  consistent,
  noSabotage,
  PAXOS_BUGS,
  type PaxosSimulationOptions,
  paxos,
  type RunReport,
  scenario,
} from '@polder/core/simulation';
import { type AnyScenario, LATENCY, type Tap, TIMING } from '../../../engine/engine.ts';
import { optionsOf } from '../../../engine/paxos.ts';
import type { Mistake } from '../mistakes.ts';
import { ONLY_ANSWERS, type Staging, scenarioName, type Written } from '../stagings.ts';
import { lostValues, noting, ONE_KEY, SLOW_DISKS, WRITES } from './store.ts';
import { TROUBLE } from './trouble.ts';

type Rules = NonNullable<PaxosSimulationOptions['sabotage']>['rules'];

/** Additions to the papers, which hide some of the mistakes. */
const AS_IN_THE_PAPERS: Rules = { sticksToLeader: () => false, checksQuorum: () => false };

/** The entry with which a leader opens its ballot is compared as it should be. Losing that harms nobody, but ends the run. */
const COMPARED: Rules = { binds: (told, known) => known.entry.origin !== null || told.ballot > known.ballot };

function rulesOf({ id }: Mistake): Rules {
  return id === 'm4-last-answer-wins' ? COMPARED : (PAXOS_BUGS.find((bug) => bug.id === id)?.change.rules ?? {});
}

/** No other promises: a person could not see that they are broken. */
const RULE = { rule: 'One value chosen' };

function scenarioOf(mistake: Mistake, tap: Tap, written: Written, goesOn: boolean): AnyScenario {
  const outbox = (inner: Outbox<PaxosMessage>): Outbox<PaxosMessage> => noting(inner, written);
  const broken = {
    ...noSabotage<PaxosMessage, Rules>(),
    rules: { ...AS_IN_THE_PAPERS, ...rulesOf(mistake) },
    outbox,
  };
  return scenario({
    name: scenarioName(mistake, goesOn),
    replicas: (_, members = 5) => paxos(members, { timing: TIMING, ...optionsOf(tap, broken) }),
    mayStop: true,
    clients: 5,
    latency: LATENCY,
    ...(mistake.trouble === 'power' ? { diskSpeed: SLOW_DISKS } : {}),
    paceUs: TIMING.electionTimeoutUs,
    thinkUs: TIMING.electionTimeoutUs,
  })
    .workload(mistake.promised === 'saved writes stay' ? WRITES : ONE_KEY)
    .faults(...TROUBLE[mistake.trouble])
    .always(goesOn ? ONLY_ANSWERS : RULE)
    .check(consistent()) as unknown as AnyScenario;
}

function isSeen(_: unknown, report: RunReport, written: Written): boolean {
  if (report.violation?.rule !== RULE.rule) return true;
  // A violation without a ballot was found by the final sweep, so it has no moment that the view could show.
  if (report.violation.details?.term === undefined) return false;
  return lostWrites(report, written).length > 0;
}

function lostWrites(report: RunReport, written: Written): unknown[] {
  if (report.violation?.rule !== RULE.rule) return [];
  const lost = report.violation.details?.index;
  return lostValues(report, written, (index) => index === lost);
}

export const staging: Staging = { scenarioOf, isSeen, lostWrites };
