/** `polder hunt`: runs a campaign (a search over many seeds) on several threads, and saves the violations. */
import { existsSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { isAbsolute, relative } from 'node:path';
import type { CampaignReport, FoundViolation } from '@polder/core/simulation';
import { addReports, reproducibleViolations } from '@polder/core/simulation/internal';
import { CommandError, ExitCode, messageOf } from '../../exit-code.ts';
import { polderCommand, shellQuote } from '../../shell-command.ts';
import type { Terminal } from '../../terminal.ts';
import { ProgressLine } from '../progress-line.ts';
import { resolveScenarioSource, type ScenarioFlags, type ScenarioSource, toScenarioFlags } from '../scenarios.ts';
import type { Result } from '../threads/jobs.ts';
import { ThreadPool } from '../threads/thread-pool.ts';
import { Interrupted, type WorkerThread, withThreads } from '../threads/worker-thread.ts';
import { Campaign } from './campaign.ts';
import { Findings, firstPerRule, reportPath, type SavedFinding, writeReportPage } from './findings.ts';
import {
  formatFinding,
  formatHuntJson,
  formatHuntSummary,
  formatProgress,
  type HuntProgress,
  type HuntResult,
  lacksCoverage,
} from './hunt-text.ts';
import { formatMergeAdvice, type Part, type PartSelector, partResultPath, resolvePart } from './part.ts';
import { assertSameCampaign, type CampaignProgress, readResumeFile, writeResumeFile } from './resume-file.ts';

export interface HuntFlags extends ScenarioFlags {
  readonly seeds?: number;
  /** The wall-clock time limit for the search, in milliseconds. */
  readonly for?: number;
  /** The first seed. */
  readonly from: number;
  readonly threads?: number;
  readonly out: string;
  readonly keepGoing?: boolean;
  /** The wall-clock time limit for shrinking one trace, in milliseconds. */
  readonly shrinkFor: number;
  readonly resume?: string;
  /** The shard of the seeds to run, such as 3/16. */
  readonly part?: PartSelector;
  readonly json?: boolean;
}

/**
 * Returns 1 if there is a violation or the coverage is insufficient, and 0 otherwise. Throws a `CommandError` if
 * the hunt cannot run.
 */
export async function hunt(flags: HuntFlags, terminal: Terminal, signal: AbortSignal): Promise<ExitCode> {
  if (flags.seeds === undefined && flags.for === undefined) {
    throw new CommandError(ExitCode.usage, 'The hunt has no limit. Set one, such as --seeds 1000 or --for 10m.');
  }
  const source = resolveScenarioSource(flags);
  const shard = flags.part === undefined ? undefined : resolvePart(flags.part, flags);
  const { seeds = Number.POSITIVE_INFINITY } = shard ?? flags;
  const threadCount = Math.min(flags.threads ?? availableParallelism(), seeds);
  const result = await withThreads(threadCount, signal, (threads) =>
    new Hunt(flags, shard, source, terminal, signal).run(threads),
  );
  terminal.data(flags.json === true ? formatHuntJson(result) : formatHuntSummary(result));
  if (shard !== undefined) terminal.progress(formatMergeAdvice(shard, flags));
  // Coverage is not checked per shard: an expected event may occur only in other shards.
  const isInconclusive = shard === undefined && lacksCoverage(result.report);
  return result.report.violations.length > 0 || isInconclusive ? ExitCode.failure : ExitCode.ok;
}

class Hunt {
  readonly #flags: HuntFlags;
  readonly #shard: Part | undefined;
  readonly #source: ScenarioSource;
  readonly #terminal: Terminal;
  readonly #signal: AbortSignal;
  readonly #findings: Findings;
  /** Whether the scenario's runs can be rewound, which `polder lab` requires. */
  #canRewind = false;

  constructor(
    flags: HuntFlags,
    shard: Part | undefined,
    source: ScenarioSource,
    terminal: Terminal,
    signal: AbortSignal,
  ) {
    this.#flags = flags;
    this.#shard = shard;
    this.#source = source;
    this.#terminal = terminal;
    this.#signal = signal;
    const { out: directory, keepGoing: savesTracePerRule = false, shrinkFor: shrinkLimitMs } = flags;
    this.#findings = new Findings({ source, directory, savesTracePerRule, shrinkLimitMs, terminal, signal });
  }

  async run(threads: readonly WorkerThread[]): Promise<HuntResult> {
    const [firstThread] = threads;
    const { earlierProgress, save } = await this.#loadProgress(firstThread as WorkerThread);
    const { from, seeds = Number.POSITIVE_INFINITY } = this.#shard ?? this.#flags;
    const campaign = new Campaign({
      source: this.#source,
      from,
      seeds,
      timeLimitMs: this.#flags.for ?? Number.POSITIVE_INFINITY,
      keepGoing: this.#flags.keepGoing ?? false,
      earlierProgress,
      onChunk: save,
      onViolation: (violation, thread) => this.#findings.record(violation, thread, (text) => progressLine.print(text)),
    });
    const progressLine: ProgressLine = new ProgressLine(this.#terminal, (isTty) =>
      formatProgress(measureProgress(campaign.progress, earlierProgress, { ...this.#flags, seeds }), isTty),
    );
    try {
      await campaign.run(threads);
    } finally {
      progressLine.end();
    }
    const { report, realMs } = campaign.progress;
    const { failure } = campaign;
    if (failure === null) save(campaign.progress);
    else if (report.violations.length === 0) throw failure;
    else this.#terminal.progress(`The search stopped early: ${messageOf(failure)}`);
    const earlierFailingSeeds = new Set(earlierProgress.report.violations.map(({ seed }) => seed));
    const pool = new ThreadPool(threads, this.#flags.threads ?? availableParallelism(), this.#signal);
    const findings = await this.#shrinkAndReport(
      this.#selectViolations(report, earlierFailingSeeds),
      earlierFailingSeeds,
      pool,
    ).finally(() => pool.terminate());
    return {
      report,
      realSeconds: realMs / 1_000,
      threads: threads.length,
      interrupted: campaign.wasInterrupted || this.#signal.aborted,
      findings,
      ...(failure === null ? {} : { failure: messageOf(failure) }),
    };
  }

  /** Returns the progress from the --resume file, and a function that saves new progress. */
  async #loadProgress(
    thread: WorkerThread,
  ): Promise<{ earlierProgress: CampaignProgress; save: (progress: CampaignProgress) => void }> {
    const { resume, from } = this.#flags;
    const shard = this.#shard;
    const saved = resume === undefined ? null : readResumeFile(resume);
    const path = resume ?? (shard === undefined ? undefined : partResultPath(shard, this.#flags.out));
    // The hash of one seed's run identifies the scenario, so that a resumed campaign can detect a change.
    const hashedSeed = saved?.hashOfSeed ?? from;
    let description: Result<'describe'>;
    try {
      const seedToHash = path === undefined ? null : hashedSeed;
      description = await thread.run<'describe'>({ type: 'describe', source: this.#source, seedToHash });
    } catch (error) {
      if (error instanceof Interrupted) throw new CommandError(ExitCode.unknown, 'Interrupted before the first seed.');
      throw error;
    }
    const { emptyReport, hash, canRewind } = description;
    this.#canRewind = canRewind;
    const emptyProgress: CampaignProgress = { done: [], report: emptyReport, realMs: 0 };
    if (path === undefined) return { earlierProgress: emptyProgress, save: () => {} };
    const identity = {
      scenario: toScenarioFlags(this.#source).join(' '),
      hash,
      hashOfSeed: hashedSeed,
      ...(shard && { part: shard }),
    };
    if (saved !== null) assertSameCampaign(path, saved, identity);
    const earlierProgress =
      saved === null ? emptyProgress : { ...saved, report: addReports(emptyReport, saved.report) };
    const save = (progress: CampaignProgress): void => writeResumeFile(path, identity, progress);
    // An unwritable file must end the hunt before it has a result to lose.
    save(earlierProgress);
    return { earlierProgress, save };
  }

  /**
   * Chooses the violations to shrink: one per invariant with --keep-going, otherwise just one. Skips violations that an
   * earlier session (a run of this command with the same --resume file) has already shrunk and reported.
   */
  #selectViolations(report: CampaignReport, earlierFailingSeeds: ReadonlySet<number>): readonly FoundViolation[] {
    const violations = reproducibleViolations(report);
    // An earlier session may have ended before it had shrunk a trace. The HTML report is written last, so its existence
    // shows that shrinking has finished.
    const needsReport = (violation: FoundViolation): boolean => {
      const file = this.#findings.tracePath(violation);
      return !earlierFailingSeeds.has(violation.seed) || !existsSync(file) || !existsSync(reportPath(file));
    };
    if (this.#flags.keepGoing === true) return firstPerRule(violations).filter(needsReport);
    const newViolations = violations.filter(({ seed }) => !earlierFailingSeeds.has(seed));
    return [...newViolations, ...violations.filter(needsReport)].slice(0, 1);
  }

  async #shrinkAndReport(
    violations: readonly FoundViolation[],
    earlierFailingSeeds: ReadonlySet<number>,
    pool: ThreadPool,
  ): Promise<SavedFinding[]> {
    const findings: SavedFinding[] = [];
    for (const violation of violations) {
      const finding = await this.#findings.explain(violation, pool);
      if (finding === 'notReproduced') this.#onNotReproduced(violation, earlierFailingSeeds.has(violation.seed));
      if (finding === null || finding === 'notReproduced') continue;
      findings.push(finding);
      const replayCommand = this.#commandFor('replay', finding.file);
      const labCommand = this.#canRewind ? this.#commandFor('lab', finding.file) : null;
      const hints = [
        `Replay it with: ${replayCommand}`,
        ...(labCommand === null ? [] : [`Change what happens with: ${labCommand}`]),
      ];
      const page = writeReportPage(finding, hints);
      if (this.#flags.json !== true)
        this.#terminal.data(formatFinding(finding, { page, replay: replayCommand, lab: labCommand }));
    }
    return findings;
  }

  /**
   * Handles a seed that no longer fails. If it failed in an earlier session, the code may have been fixed since;
   * otherwise the scenario is nondeterministic.
   */
  #onNotReproduced({ seed, rule }: FoundViolation, isFromEarlierSession: boolean): void {
    if (!isFromEarlierSession) {
      const advice = 'a scenario must use only the random numbers that it is given, and keep no state between seeds';
      throw new CommandError(
        ExitCode.unknown,
        `Seed ${seed} had a violation that a second run did not reproduce: ${advice}.`,
      );
    }
    this.#terminal.progress(`Seed ${seed} violated "${rule}" in an earlier session, but passes with the current code.`);
  }

  #commandFor(command: 'replay' | 'lab', file: string): string {
    const { type } = this.#source;
    const words = [command, file, ...(type === 'file' ? toScenarioFlags(this.#source) : [])];
    return `${polderCommand()} ${words.map(quotePath).join(' ')}`;
  }
}

function measureProgress(
  { report, realMs }: CampaignProgress,
  earlierProgress: CampaignProgress,
  flags: Pick<HuntFlags, 'for'> & { readonly seeds: number },
): HuntProgress {
  const sessionMs = realMs - earlierProgress.realMs;
  const session = {
    seeds: report.seeds - earlierProgress.report.seeds,
    events: report.events - earlierProgress.report.events,
    simulatedUs: report.simulatedUs - earlierProgress.report.simulatedUs,
  };
  const completedFraction = Math.max(report.seeds / flags.seeds, sessionMs / (flags.for ?? Number.POSITIVE_INFINITY));
  return { report, session, sessionMs, completedFraction };
}

/** Shortens a path relative to the working directory, and quotes it for a shell. */
function quotePath(word: string): string {
  const relativePath = isAbsolute(word) ? relative('.', word) : word;
  const shortest = relativePath.length < word.length ? relativePath : word;
  return shellQuote(shortest);
}
