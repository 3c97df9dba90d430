/**
 * Runs a campaign: one scenario over many seeds, spread across threads. Each idle thread claims the next chunk of
 * seeds.
 */

import type { CampaignReport, FoundViolation } from '@polder/core/simulation';
import { addReports, reproducibleViolations } from '@polder/core/simulation/internal';
import type { ScenarioSource } from '../scenarios.ts';
import { Interrupted, type WorkerThread } from '../threads/worker-thread.ts';
import type { CampaignProgress } from './resume-file.ts';
import { SeedLedger } from './seed-ledger.ts';

export interface CampaignOptions {
  readonly source: ScenarioSource;
  /** The first seed. */
  readonly from: number;
  /** The number of seeds to run, or Infinity if only time limits the campaign. */
  readonly seeds: number;
  /** The time limit after which no new seed starts. */
  readonly timeLimitMs: number;
  /** Whether to continue after the first violation. */
  readonly keepGoing: boolean;
  /** The progress that was saved before the campaign was resumed. */
  readonly earlierProgress: CampaignProgress;
  readonly onChunk: (progress: CampaignProgress) => void;
  /** Called as soon as a seed has a violation. The callback may use the thread until its promise settles. */
  readonly onViolation: (violation: FoundViolation, thread: WorkerThread) => Promise<void>;
}

/** The target duration of a chunk of seeds: long enough to keep the overhead low, short enough to stop promptly. */
const TARGET_CHUNK_MS = 300;
const MAX_CHUNK_SEEDS = 250;

export class Campaign {
  readonly #options: CampaignOptions;
  readonly #ledger: SeedLedger;
  readonly #startedMs = performance.now();
  #report: CampaignReport;
  #hasFoundViolation = false;
  #wasInterrupted = false;
  #failure: Error | null = null;

  constructor(options: CampaignOptions) {
    this.#options = options;
    this.#ledger = new SeedLedger(options.from, options.seeds, options.earlierProgress.done);
    this.#report = options.earlierProgress.report;
  }

  get wasInterrupted(): boolean {
    return this.#wasInterrupted;
  }

  /**
   * Why the campaign ended early, for example because a seed could not run. Earlier results are still in `progress`.
   */
  get failure(): Error | null {
    return this.#failure;
  }

  get progress(): CampaignProgress {
    const realMs = this.#options.earlierProgress.realMs + this.#elapsedMs();
    return { done: this.#ledger.doneRanges, report: this.#report, realMs };
  }

  /** Ends after the last seed, after the time limit, after a violation or a failure, or when the threads are terminated. */
  async run(threads: readonly WorkerThread[]): Promise<void> {
    const onError = (error: Error): void => {
      if (error instanceof Interrupted) this.#wasInterrupted = true;
      else this.#failure ??= error;
    };
    await Promise.all(threads.map((thread) => this.#runThread(thread, threads.length).catch(onError)));
    const violations = [...this.#report.violations].sort((a, b) => a.seed - b.seed);
    this.#report = { ...this.#report, violations };
  }

  async #runThread(thread: WorkerThread, threadCount: number): Promise<void> {
    const { source, keepGoing, onChunk, onViolation } = this.#options;
    let msPerSeed = TARGET_CHUNK_MS;
    let chunk = this.#claimChunk(msPerSeed, threadCount);
    while (chunk !== null) {
      const startedMs = performance.now();
      const report = await thread.run<'seeds'>({ type: 'seeds', source, ...chunk });
      msPerSeed = (performance.now() - startedMs) / Math.max(1, report.seeds);
      this.#report = addReports(this.#report, report);
      this.#ledger.markDone(chunk.from, report.seeds);
      // Other threads still finish their chunks, so the lowest failing seed is found regardless of the thread count.
      if (report.violations.length > 0 && !keepGoing) this.#hasFoundViolation = true;
      onChunk(this.progress);
      for (const violation of reproducibleViolations(report)) await onViolation(violation, thread);
      // A thread returns as soon as it finds a violation, so that a crash in a later seed cannot lose the finding. The
      // chunk may therefore still have seeds that have not run.
      const remainder = { from: chunk.from + report.seeds, seeds: chunk.seeds - report.seeds };
      chunk = keepGoing && remainder.seeds > 0 ? remainder : this.#claimChunk(msPerSeed, threadCount);
    }
  }

  #claimChunk(msPerSeed: number, threadCount: number): { readonly from: number; readonly seeds: number } | null {
    if (this.#hasFoundViolation || this.#failure !== null || this.#elapsedMs() >= this.#options.timeLimitMs)
      return null;
    // Chunks get smaller towards the end, so that all threads finish at about the same time.
    const fairShare = Math.ceil(this.#ledger.pendingCount / (2 * threadCount));
    return this.#ledger.claim(Math.min(Math.round(TARGET_CHUNK_MS / msPerSeed), fairShare, MAX_CHUNK_SEEDS));
  }

  #elapsedMs(): number {
    return performance.now() - this.#startedMs;
  }
}
