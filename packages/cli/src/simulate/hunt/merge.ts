/** `polder hunt merge`: merges the results of a campaign's parts (shards). */
import { addReports, type CampaignReport } from '@polder/core/simulation';
import { CommandError, ExitCode } from '../../exit-code.ts';
import { polderCommand, shellWord } from '../../shell-word.ts';
import type { Terminal } from '../../terminal.ts';
import { plural } from '../duration.ts';
import { splitFlags } from '../scenarios.ts';
import { type HuntResult, huntJson, huntSummary, missedExpectations } from './hunt-text.ts';
import type { Part } from './part.ts';
import { type ResumeFile, readResumeFile } from './resume-file.ts';

interface PartFile extends ResumeFile {
  readonly path: string;
  readonly part: Part;
}

/** Parts that are missing, incomplete or excluded from the merge. */
interface MergeProblems {
  readonly missing: readonly number[];
  /** Files of other campaigns, with the reason. */
  readonly foreign: readonly string[];
  /** Duplicate files for one part. */
  readonly repeated: readonly string[];
  /** Parts that ended before their last seed, although they found nothing. */
  readonly unfinished: readonly string[];
}

/** Returns 1 for a violation, else 2 if seeds are missing, else what `polder hunt` returns for the whole campaign. */
export function mergeParts(paths: readonly string[], flags: { readonly json?: boolean }, terminal: Terminal): ExitCode {
  const { own, doubts } = selectParts(paths.map(readPart));
  const report = own.map((file) => file.report).reduce((sum, each) => addReports(sum, each));
  const violations = [...report.violations].sort((a, b) => a.seed - b.seed);
  const result: HuntResult = {
    report: { ...report, violations },
    realSeconds: own.reduce((sum, { realMs }) => sum + realMs, 0) / 1_000,
    threads: null,
    interrupted: false,
    findings: [],
  };
  terminal.data(
    flags.json === true ? JSON.stringify({ ...JSON.parse(huntJson(result)), ...doubts }) : huntSummary(result),
  );
  for (const line of formatProblems(doubts, own)) terminal.progress(line);
  for (const line of formatRerunHint(result.report, own[0] as PartFile)) terminal.progress(line);
  if (violations.length > 0) return ExitCode.failure;
  const { repeated: _, ...serious } = doubts;
  if (Object.values(serious).some((list) => list.length > 0)) return ExitCode.unknown;
  return missedExpectations(result.report).length > 0 ? ExitCode.failure : ExitCode.ok;
}

function readPart(path: string): PartFile {
  const saved = readResumeFile(path, unreadable);
  if (saved === null) throw unreadable(path, 'it does not exist');
  const { part } = saved;
  if (part === undefined) throw unreadable(path, 'it is the progress of a whole campaign');
  return { ...saved, part, path };
}

function unreadable(path: string, why: string): CommandError {
  return new CommandError(
    ExitCode.unknown,
    `Cannot merge ${path}: ${why}. Give the files that "polder hunt --part" wrote.`,
  );
}

/** Chooses the campaign to which most files belong, and one file for each of its parts. */
function selectParts(files: readonly PartFile[]): { own: PartFile[]; doubts: MergeProblems } {
  const sameAs = (file: PartFile): PartFile[] => files.filter((other) => campaignOf(other) === campaignOf(file));
  const main = files.map(sameAs).reduce((max, each) => (each.length > max.length ? each : max));
  const first = main[0] as PartFile;
  // A part that ran twice counts once, with the file that has more seeds.
  const own = [...new Set(main.map(({ part }) => part.index))].map((index) =>
    main
      .filter(({ part }) => part.index === index)
      .reduce((best, each) => (each.report.seeds > best.report.seeds ? each : best)),
  );
  own.sort((a, b) => a.part.index - b.part.index);
  const there = new Set(own.map(({ part }) => part.index));
  return {
    own,
    doubts: {
      missing: Array.from({ length: first.part.count }, (_, i) => i + 1).filter((index) => !there.has(index)),
      foreign: files.filter((file) => !main.includes(file)).map((file) => `${file.path}: ${differenceOf(file, first)}`),
      repeated: main.filter((file) => !own.includes(file)).map(({ path }) => path),
      unfinished: own
        .filter(({ report, part }) => report.violations.length === 0 && report.seeds < part.seeds)
        .map(({ part, report }) => `part ${part.index} ran ${report.seeds} of ${plural(part.seeds, 'seed')}`),
    },
  };
}

/** Does not compare paths, because machines may keep the same scenario in different places. */
function campaignOf({ report, hash, part: { count, whole } }: PartFile): string {
  return JSON.stringify([report.scenario, hash, count, whole.from, whole.seeds]);
}

function differenceOf(file: PartFile, first: PartFile): string {
  if (file.report.scenario !== first.report.scenario) {
    return `it ran the scenario ${file.report.scenario}, not ${first.report.scenario}`;
  }
  const seedsOf = ({ part: { count, whole } }: PartFile): string =>
    `one of ${plural(count, 'part')} of --from ${whole.from} --seeds ${whole.seeds}`;
  if (seedsOf(file) !== seedsOf(first)) return `it is ${seedsOf(file)}, not ${seedsOf(first)}`;
  return `it ran other code, in which seed ${file.hashOfSeed} runs differently`;
}

function formatProblems({ missing, foreign, repeated, unfinished }: MergeProblems, own: readonly PartFile[]): string[] {
  const count = own[0]?.part.count ?? 0;
  return [
    ...(missing.length === 0 ? [] : [`Missing: part ${missing.join(', ')} of ${count}.`]),
    ...foreign.map((file) => `Skipped, because it belongs to another campaign: ${file}.`),
    ...repeated.map((path) => `Skipped, because another file has the same part: ${path}.`),
    ...unfinished.map((part) => `Not finished: ${part}.`),
  ];
}

/** Prints a command that reproduces the first violation, because the traces may be on machines that no longer exist. */
function formatRerunHint({ violations }: CampaignReport, { scenario }: PartFile): string[] {
  const [first] = violations;
  if (first === undefined) return [];
  const flags = splitFlags(scenario).map(shellWord).join(' ');
  return [`Run it again: ${polderCommand()} hunt ${flags} --seeds 1 --from ${shellWord(String(first.seed))}`];
}
