/**
 * `polder hunt merge`: merges the results of a sharded campaign. A campaign runs one scenario with many seeds, and each
 * part (shard) runs some of those seeds.
 */

import type { CampaignReport } from '@polder/core/simulation';
import { addReports } from '@polder/core/simulation/internal';
import { CommandError, ExitCode } from '../../exit-code.ts';
import { expandWildcards } from '../../files/wildcards.ts';
import { pluralize } from '../../format-count.ts';
import { polderCommand, shellQuote } from '../../shell-command.ts';
import type { Terminal } from '../../terminal.ts';
import { splitFlags } from '../scenarios.ts';
import { formatHuntJson, formatHuntSummary, type HuntResult, lacksCoverage } from './hunt-text.ts';
import type { Part } from './part.ts';
import { type ResumeFile, readResumeFile } from './resume-file.ts';

interface PartFile extends ResumeFile {
  readonly path: string;
  readonly part: Part;
}

/** Parts that are missing, incomplete or excluded from the merge. */
interface MergeProblems {
  /** The indexes of the parts that have no file. */
  readonly missing: readonly number[];
  /** Files of other campaigns, with the reason. */
  readonly foreign: readonly string[];
  /** Duplicate files for one part. */
  readonly repeated: readonly string[];
  /** Parts that ended before their last seed without finding a violation. */
  readonly unfinished: readonly string[];
}

/**
 * Returns 1 if there is a violation, or 2 if seeds are missing. Otherwise returns the exit code that `polder hunt`
 * would return for the whole campaign.
 */
export function mergeParts(paths: readonly string[], flags: { readonly json?: boolean }, terminal: Terminal): ExitCode {
  const { selected, problems } = selectParts(paths.flatMap(expandWildcards).map(readPart));
  const report = selected.map((file) => file.report).reduce((sum, each) => addReports(sum, each));
  const violations = [...report.violations].sort((a, b) => a.seed - b.seed);
  const result: HuntResult = {
    report: { ...report, violations },
    realSeconds: selected.reduce((sum, { realMs }) => sum + realMs, 0) / 1_000,
    threads: null,
    interrupted: false,
    findings: [],
  };
  terminal.data(
    flags.json === true
      ? JSON.stringify({ ...JSON.parse(formatHuntJson(result)), ...problems })
      : formatHuntSummary(result),
  );
  for (const line of formatProblems(problems, selected)) terminal.progress(line);
  for (const line of formatRerunHint(result.report, selected[0] as PartFile)) terminal.progress(line);
  if (violations.length > 0) return ExitCode.failure;
  const { repeated: _, ...blockingProblems } = problems;
  if (Object.values(blockingProblems).some((list) => list.length > 0)) return ExitCode.unknown;
  return lacksCoverage(result.report) ? ExitCode.failure : ExitCode.ok;
}

function readPart(path: string): PartFile {
  const saved = readResumeFile(path, mergeError);
  if (saved === null) throw mergeError(path, 'it does not exist');
  const { part } = saved;
  if (part === undefined) throw mergeError(path, 'it is the resume file of a whole campaign, not of a part');
  return { ...saved, part, path };
}

function mergeError(path: string, reason: string): CommandError {
  return new CommandError(
    ExitCode.usage,
    `Cannot merge ${path}: ${reason}. Pass the files that "polder hunt --part" wrote.`,
  );
}

/** Chooses the campaign to which most files belong, and one file for each of its parts. */
function selectParts(files: readonly PartFile[]): { selected: PartFile[]; problems: MergeProblems } {
  const filesOfSameCampaign = (file: PartFile): PartFile[] =>
    files.filter((other) => campaignKey(other) === campaignKey(file));
  const campaignFiles = files.map(filesOfSameCampaign).reduce((max, each) => (each.length > max.length ? each : max));
  const first = campaignFiles[0] as PartFile;
  // If a part ran twice, keep only the file that covers more seeds.
  const selected = [...new Set(campaignFiles.map(({ part }) => part.index))].map((index) =>
    campaignFiles
      .filter(({ part }) => part.index === index)
      .reduce((best, each) => (each.report.seeds > best.report.seeds ? each : best)),
  );
  selected.sort((a, b) => a.part.index - b.part.index);
  const presentIndexes = new Set(selected.map(({ part }) => part.index));
  return {
    selected,
    problems: {
      missing: Array.from({ length: first.part.count }, (_, i) => i + 1).filter((index) => !presentIndexes.has(index)),
      foreign: files
        .filter((file) => !campaignFiles.includes(file))
        .map((file) => `${file.path}: ${describeDifference(file, first)}`),
      repeated: campaignFiles.filter((file) => !selected.includes(file)).map(({ path }) => path),
      unfinished: selected
        .filter(({ report, part }) => report.violations.length === 0 && report.seeds < part.seeds)
        .map(({ part, report }) => `part ${part.index} ran ${report.seeds} of ${pluralize(part.seeds, 'seed')}`),
    },
  };
}

/**
 * Returns a key that identifies the file's campaign. It omits paths, because the scenario's path may differ between
 * machines.
 */
function campaignKey({ report, hash, part: { count, whole } }: PartFile): string {
  return JSON.stringify([report.scenario, hash, count, whole.from, whole.seeds]);
}

function describeDifference(file: PartFile, first: PartFile): string {
  if (file.report.scenario !== first.report.scenario) {
    return `it ran the scenario ${file.report.scenario}, not ${first.report.scenario}`;
  }
  const describeSeeds = ({ part: { count, whole } }: PartFile): string =>
    `one of ${pluralize(count, 'part')} of --from ${whole.from} --seeds ${whole.seeds}`;
  if (describeSeeds(file) !== describeSeeds(first)) return `it is ${describeSeeds(file)}, not ${describeSeeds(first)}`;
  return `it comes from different code, since seed ${file.hashOfSeed} runs differently`;
}

function formatProblems(
  { missing, foreign, repeated, unfinished }: MergeProblems,
  selected: readonly PartFile[],
): string[] {
  const count = selected[0]?.part.count ?? 0;
  return [
    ...(missing.length === 0 ? [] : [`Missing: part ${missing.join(', ')} of ${count}.`]),
    ...foreign.map((file) => `Skipped, because it belongs to another campaign: ${file}.`),
    ...repeated.map((path) => `Skipped, because another file has the same part: ${path}.`),
    ...unfinished.map((part) => `Not finished: ${part}.`),
  ];
}

/**
 * Returns a command that reproduces the first violation from its seed. It does not use the saved trace, which may be on
 * a machine that no longer exists.
 */
function formatRerunHint({ violations }: CampaignReport, { scenario }: PartFile): string[] {
  const [first] = violations;
  if (first === undefined) return [];
  const flags = splitFlags(scenario).map(shellQuote).join(' ');
  return [`Run it again: ${polderCommand()} hunt ${flags} --seeds 1 --from ${shellQuote(String(first.seed))}`];
}
