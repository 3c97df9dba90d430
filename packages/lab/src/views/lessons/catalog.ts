/**
 * All lessons, in the order in which they build on each other. To add one, write its file in `lessons/`, list it here,
 * and run lessons.test.ts with `--update`. That test reports where a lesson's text does not match its simulated run.
 */
import type { AnyLesson } from './lesson.ts';
import { backoff } from './lessons/backoff.ts';
import { breaker } from './lessons/breaker.ts';
import { bulkheads } from './lessons/bulkheads.ts';
import { causality } from './lessons/causality.ts';
import { chaos } from './lessons/chaos.ts';
import { clocks } from './lessons/clocks.ts';
import { elections } from './lessons/elections.ts';
import { figure8 } from './lessons/figure8.ts';
import { levels } from './lessons/levels.ts';
import { membership } from './lessons/membership.ts';
import { partition } from './lessons/partition.ts';
import { paxos } from './lessons/paxos.ts';
import { pbft } from './lessons/pbft.ts';
import { quorums } from './lessons/quorums.ts';
import { reads } from './lessons/reads.ts';
import { replication } from './lessons/replication.ts';
import { retries } from './lessons/retries.ts';

export const LESSONS: readonly AnyLesson[] = [
  quorums,
  elections,
  replication,
  partition,
  figure8,
  reads,
  membership,
  paxos,
  pbft,
  clocks,
  causality,
  levels,
  retries,
  backoff,
  breaker,
  bulkheads,
  chaos,
];
