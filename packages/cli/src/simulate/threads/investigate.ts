/** Shrinks a trace on several threads. The search runs here, and idle threads replay its next candidates ahead of time. */
import type { RunReport, Trace } from '@polder/core/simulation';
import type { Finding, InvestigateOptions } from '@polder/testing';
import { investigateWith, type ScenarioRunner } from '@polder/testing/internal';
import type { ScenarioSource } from '../scenarios.ts';
import type { ThreadPool } from './thread-pool.ts';
import { Interrupted, ThreadFailure } from './worker-thread.ts';

type Pool = Pick<ThreadPool, 'run' | 'hasCapacity'>;

/**
 * Returns what `investigate` would, whatever the number of threads. Throws if a candidate that the search needs makes
 * its thread crash or hang. Replays that it no longer needs may still be running when it returns.
 */
export function investigateOnThreads(
  pool: Pool,
  source: ScenarioSource,
  trace: Trace,
  options: InvestigateOptions,
): Promise<Finding> {
  const replayer = new SpeculativeReplayer(pool, source);
  const runner: ScenarioRunner = {
    record: (seed) => pool.run<'record'>({ type: 'record', source, seed }),
    narrate: (seed, shrunk) => pool.run<'story'>({ type: 'story', source, seed, trace: shrunk }),
    replay: (candidate) => replayer.replay(candidate),
    onUpcoming: (candidates) => replayer.expect(candidates),
    onError: (error) => {
      if (error instanceof ThreadFailure || error instanceof Interrupted) throw error;
    },
  };
  return investigateWith(runner, trace, options);
}

class SpeculativeReplayer {
  readonly #pool: Pool;
  readonly #source: ScenarioSource;
  readonly #replays = new WeakMap<Trace, Promise<RunReport>>();
  /** Candidates that showed a violation. The search will probably accept one, and then drop those after it. */
  readonly #failingCandidates = new WeakSet<Trace>();
  #upcoming: Iterable<Trace> = [];

  constructor(pool: Pool, source: ScenarioSource) {
    this.#pool = pool;
    this.#source = source;
  }

  expect(candidates: Iterable<Trace>): void {
    this.#upcoming = candidates;
  }

  async replay(candidate: Trace): Promise<RunReport> {
    const report = this.#replays.get(candidate) ?? this.#start(candidate);
    this.#speculate();
    try {
      return await report;
    } finally {
      this.#upcoming = [];
    }
  }

  #speculate(): void {
    for (const candidate of this.#upcoming) {
      if (!this.#pool.hasCapacity || this.#failingCandidates.has(candidate)) return;
      if (!this.#replays.has(candidate)) void this.#start(candidate);
    }
  }

  #start(trace: Trace): Promise<RunReport> {
    const report = this.#pool.run<'candidate'>({ type: 'candidate', source: this.#source, trace });
    this.#replays.set(trace, report);
    report.then(
      ({ violation }) => {
        if (violation !== null) this.#failingCandidates.add(trace);
        this.#speculate();
      },
      // The error counts only if the search asks for this candidate.
      () => {},
    );
    return report;
  }
}
