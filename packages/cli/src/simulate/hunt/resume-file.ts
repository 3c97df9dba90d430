/**
 * Saves the progress of a campaign (a search over many seeds by `polder hunt`), so that a stopped or killed campaign
 * can be resumed.
 */
import { existsSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import type { CampaignReport } from '@polder/core/simulation';
import { CommandError, ExitCode, messageOf, systemReason } from '../../exit-code.ts';
import { makeDirectory } from '../../files/make-directory.ts';
import { replaceFile } from '../../files/replace-file.ts';
import { readTextFile } from '../../files/text-file.ts';
import type { Part } from './part.ts';
import type { SeedRange } from './seed-ledger.ts';

const VERSION = 1;

/**
 * Identifies a campaign. Results of two invocations of `polder hunt` may be combined only if both ran the same scenario
 * with the same code.
 */
export interface CampaignIdentity {
  /** The flags that choose the scenario. */
  readonly scenario: string;
  /** A fingerprint of the code's behaviour: the hash of one simulated run. */
  readonly hash: string;
  /** The seed of the run from which `hash` was computed. */
  readonly hashOfSeed: number;
}

/** `part` identifies the shard of the campaign, and is absent if the campaign is not sharded. */
type ShardIdentity = CampaignIdentity & { readonly part?: Part };

export interface CampaignProgress {
  /** The finished seeds. */
  readonly done: readonly SeedRange[];
  readonly report: CampaignReport;
  /** The wall-clock time of all invocations so far. */
  readonly realMs: number;
}

export type ResumeFile = ShardIdentity &
  CampaignProgress & { readonly polder: 'hunt'; readonly version: typeof VERSION };

/** Returns null if there is no file yet. If the file is invalid, throws the error that `createError` returns. */
export function readResumeFile(path: string, createError = resumeError): ResumeFile | null {
  if (!existsSync(path)) return null;
  let saved: Partial<ResumeFile>;
  try {
    saved = JSON.parse(readTextFile(path)) as Partial<ResumeFile>;
  } catch (cause) {
    throw createError(path, messageOf(cause));
  }
  if (saved?.polder !== 'hunt') throw createError(path, 'it was not written by "polder hunt --resume" or "--part"');
  if (saved.version !== VERSION) throw createError(path, `it has version ${String(saved.version)}, not ${VERSION}`);
  const isComplete = Array.isArray(saved.done) && typeof saved.report === 'object' && Number.isFinite(saved.realMs);
  if (!isComplete || typeof saved.hash !== 'string') throw createError(path, 'parts of it are missing');
  return saved as ResumeFile;
}

/** Throws a `CommandError` if the file belongs to another campaign. */
export function assertSameCampaign(path: string, saved: ShardIdentity, current: ShardIdentity): void {
  if (saved.scenario !== current.scenario)
    throw resumeError(path, `it belongs to another campaign, with ${saved.scenario}`);
  if (JSON.stringify(saved.part) !== JSON.stringify(current.part)) {
    throw resumeError(path, `it belongs to ${describePart(saved.part)}, not to ${describePart(current.part)}`);
  }
  if (saved.hash === current.hash) return;
  throw resumeError(path, `the code has changed since it was saved: seed ${saved.hashOfSeed} runs differently`);
}

/** Writes the file atomically, by renaming a temporary one. Creates its directory. */
export function writeResumeFile(path: string, identity: ShardIdentity, progress: CampaignProgress): void {
  const saved: ResumeFile = { polder: 'hunt', version: VERSION, ...identity, ...progress };
  const temporaryPath = `${path}.${process.pid}.tmp`;
  try {
    makeDirectory(dirname(path));
    writeFileSync(temporaryPath, `${JSON.stringify(saved, null, 1)}\n`, { flush: true });
    replaceFile(temporaryPath, path);
  } catch (cause) {
    const problem = `Cannot save the progress in ${path}: ${systemReason(cause)}`;
    throw new CommandError(ExitCode.unknown, `${problem}. Choose a writable file with --resume.`, { cause });
  }
}

function describePart(part: Part | undefined): string {
  if (part === undefined) return 'a whole campaign';
  const { index, count, whole } = part;
  return `part ${index}/${count} of --from ${whole.from} --seeds ${whole.seeds}`;
}

function resumeError(path: string, reason: string): CommandError {
  return new CommandError(ExitCode.usage, `Cannot resume from ${path}: ${reason}. To start again, use another file.`);
}
