/**
 * Shards a campaign (a search over many seeds) into parts, for any number of machines. Together the parts run each seed
 * exactly once.
 */
import { join } from 'node:path';
import { InvalidArgumentError } from 'commander';
import { CommandError, ExitCode, usageError } from '../../exit-code.ts';
import { makeDirectory } from '../../files/make-directory.ts';
import { polderCommand, shellQuote } from '../../shell-command.ts';

const MAX_PARTS = 10_000;

interface SeedRange {
  /** The first seed. */
  readonly from: number;
  /** The number of seeds. */
  readonly seeds: number;
}

export interface PartSelector {
  /** The 1-based index of the part. */
  readonly index: number;
  /** The total number of parts. */
  readonly count: number;
}

/** A part with its seeds. */
export interface Part extends PartSelector, SeedRange {
  /** The seed range of the whole campaign. */
  readonly whole: SeedRange;
}

/** Parses `3/16`. */
export function parsePartFlag(text: string): PartSelector {
  const [, index, count] = (/^(\d{1,5})\/(\d{1,5})$/.exec(text) ?? []).map(Number);
  if (index !== undefined && count !== undefined && index >= 1 && index <= count && count <= MAX_PARTS) {
    return { index, count };
  }
  throw new InvalidArgumentError(`It must be INDEX/COUNT, such as 3/16, with 1 <= INDEX <= COUNT <= ${MAX_PARTS}.`);
}

/** Computes the seed range of one part. Throws a `CommandError` if the campaign cannot be split into `count` parts. */
export function resolvePart(
  { index, count }: PartSelector,
  { from, seeds }: Partial<SeedRange> & Pick<SeedRange, 'from'>,
): Part {
  const name = `--part ${index}/${count}`;
  if (seeds === undefined) {
    throw usageError(
      `${name} needs --seeds, the number of seeds of all parts together, because each part runs its share.`,
    );
  }
  if (seeds < count)
    throw usageError(`${name} needs at least ${count} seeds, so that each part has one. Use fewer parts.`);
  const [firstOffset, endOffset] = [index - 1, index].map((partsBefore) =>
    Math.floor((partsBefore * seeds) / count),
  ) as [number, number];
  return { index, count, from: from + firstOffset, seeds: endOffset - firstOffset, whole: { from, seeds } };
}

/** Returns the file for the result of a part, and creates its directory. */
export function partResultPath({ index, count }: PartSelector, directory: string): string {
  try {
    makeDirectory(directory);
  } catch (cause) {
    throw new CommandError(ExitCode.usage, `Cannot create ${directory}. Choose another directory with --out.`, {
      cause,
    });
  }
  return join(directory, `part-${index}-of-${count}.json`);
}

/** Returns the hint that tells users how to merge the parts. */
export function formatMergeAdvice(
  part: PartSelector,
  { resume, out }: { readonly resume?: string; readonly out: string },
): string {
  const file = resume ?? partResultPath(part, out);
  // A POSIX shell expands only an unquoted `*`. On Windows, `hunt merge` expands it.
  const pattern =
    process.platform === 'win32' ? shellQuote(join(out, 'part-*.json')) : `${shellQuote(out)}/part-*.json`;
  return `The result of part ${part.index} of ${part.count} is ${file}. When all are done: ${polderCommand()} hunt merge ${pattern}`;
}
