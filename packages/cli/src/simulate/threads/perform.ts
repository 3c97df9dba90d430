/** Runs a job on the current thread. */
import { assert, defined, unreachable } from '@polder/core/internal';
import { BUGS, type Bug, detect } from '@polder/core/protocols/internal';
import { emptyReport } from '@polder/core/simulation/internal';
import { investigate, narrateRun, record, replay } from '@polder/testing';
import { runSeedRange } from '@polder/testing/internal';
import { CommandError, ExitCode } from '../../exit-code.ts';
import { replayTrace } from '../replay/play.ts';
import { loadScenario } from '../scenarios.ts';
import { narrate } from '../sim/narrator.ts';
import type { BugExplanation, DetectionResult, Job, JobType, Result, Update } from './jobs.ts';

/** Problems that the user can fix are thrown as a `CommandError` or a `PolderError`. */
export async function performJob(job: Job, emit: (update: Update<JobType>) => void): Promise<Result<JobType>> {
  switch (job.type) {
    case 'describe':
      return describeScenario(job);
    case 'seeds':
      return runSeeds(job);
    case 'record':
      return record(await loadScenario(job.source), job.seed);
    case 'candidate':
      return replay(await loadScenario(job.source), job.trace);
    case 'story':
      return narrateRun(await loadScenario(job.source), job.seed, job.trace);
    case 'replay':
      return replayTrace(await loadScenario(job.source), job.trace, job.withStory);
    case 'detect':
      return detectBug(job, emit);
    case 'explain':
      return explainBug(job, emit);
    case 'narrate':
      return narrate(job, emit);
    default:
      return unreachable(job);
  }
}

async function describeScenario({ source, seedToHash }: Job<'describe'>): Promise<Result<'describe'>> {
  const scenario = await loadScenario(source);
  const hash = seedToHash === null ? '' : (await record(scenario, seedToHash)).hash;
  const { replicas } = scenario.spec.options;
  const { members, canBeSaved = true } = typeof replicas === 'function' ? replicas(1) : replicas;
  return { emptyReport: emptyReport(scenario.spec), hash, members, canRewind: canBeSaved };
}

async function runSeeds({ source, from, seeds: count }: Job<'seeds'>): Promise<Result<'seeds'>> {
  const scenario = await loadScenario(source);
  let completedCount = 0;
  const onSeed = ({ violation }: { readonly violation: unknown }): boolean => {
    completedCount++;
    return violation === null;
  };
  try {
    return await runSeedRange(scenario, { from, seeds: count, onSeed });
  } catch (error) {
    // The user can fix a `PolderError`. Any other error is a bug, so include its stack trace.
    const isUserError = error instanceof Error && error.name === 'PolderError';
    const details = error instanceof Error ? ((isUserError ? null : error.stack) ?? error.message) : String(error);
    throw new CommandError(ExitCode.unknown, `Seed ${from + completedCount} could not run: ${details}`, {
      cause: error,
    });
  }
}

function findBug(id: string): Bug {
  const bug = BUGS.find((candidate) => candidate.id === id);
  if (bug === undefined) throw new CommandError(ExitCode.usage, `Unknown bug "${id}".`);
  return bug;
}

async function explainBug(
  { bug, seed, forMs }: Job<'explain'>,
  emit: (update: Update<'explain'>) => void,
): Promise<BugExplanation> {
  const reproduction = defined(findBug(bug).reproduction, 'every bug of the zoo can be reproduced');
  if (reproduction.type === 'schedule') return { type: 'schedule', story: reproduction.describeSeed(seed) };
  const { scenario } = reproduction;
  const { trace } = await record(scenario, seed);
  assert(trace !== null, 'a failing seed has a trace');
  const { steps: _, ...finding } = await investigate(scenario, trace, {
    forMs,
    onProgress: emit,
  });
  return { type: 'search', ...finding };
}

function detectBug(
  { bug: id, from, seeds: count }: Job<'detect'>,
  emit: (update: Update<'detect'>) => void,
): DetectionResult {
  const bug = findBug(id);
  const startedMs = performance.now();
  const onSeed = (seedsTried: number): boolean => {
    emit({ seedsTried });
    return true;
  };
  const { caught, seeds: seedsTried, seed, violation } = detect(bug, { from, seeds: count, onSeed });
  return { caught, seedsTried, seed, violation, seconds: (performance.now() - startedMs) / 1_000 };
}
