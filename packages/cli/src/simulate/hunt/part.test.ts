import { join } from 'node:path';
import { generalRaft } from '@polder/core/protocols/internal';
import type { CampaignReport, FoundViolation } from '@polder/core/simulation';
import { emptyReport } from '@polder/core/simulation/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import * as fc from 'fast-check';
import { beforeEach, expect, test } from 'vitest';
import { mergeParts } from './merge.ts';
import { type Part, parsePartFlag, resolvePart } from './part.ts';
import { writeResumeFile } from './resume-file.ts';

let directory: string;

beforeEach(() => {
  directory = temporaryDirectory();
});

test('the parts (shards) of a campaign cover each of its seeds exactly once', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 0, max: 50 }), fc.integer({ min: 1, max: 40 }), fc.nat(200), (from, count, extra) => {
      const seeds = count + extra;
      const parts = Array.from({ length: count }, (_, i) => resolvePart({ index: i + 1, count }, { from, seeds }));
      const coveredSeeds = parts.flatMap((part) => Array.from({ length: part.seeds }, (_, i) => part.from + i));
      expect(coveredSeeds).toEqual(Array.from({ length: seeds }, (_, i) => from + i));
      expect(parts.every((part) => part.seeds > 0)).toBe(true);
    }),
  );
});

test('rejects an invalid --part, and --part without enough --seeds', () => {
  expect(parsePartFlag('3/16')).toEqual({ index: 3, count: 16 });
  for (const text of ['0/4', '5/4', '3', '3/', '1/4/2', '-1/4', '1/99999']) {
    expect(() => parsePartFlag(text), text).toThrow('such as 3/16');
  }
  expect(() => resolvePart({ index: 1, count: 4 }, { from: 1 })).toThrow('needs --seeds');
  expect(() => resolvePart({ index: 1, count: 4 }, { from: 1, seeds: 3 })).toThrow('at least 4 seeds');
});

const ALL_SEEDS = { from: 1, seeds: 40 };
const EMPTY_REPORT: CampaignReport = { ...emptyReport(generalRaft().spec), sometimes: {} };

interface PartOptions {
  readonly index: number;
  readonly name?: string;
  readonly hash?: string;
  readonly source?: string;
  readonly scenario?: string;
  readonly whole?: Part['whole'];
  readonly seeds?: number;
  readonly violations?: readonly FoundViolation[];
}

/** Writes the result file of one part of a four-part campaign, and returns its path. */
function writePart({
  index,
  name = String(index),
  hash = 'abc',
  whole = ALL_SEEDS,
  violations = [],
  ...overrides
}: PartOptions): string {
  const path = join(directory, `part-${name}.json`);
  const part = resolvePart({ index, count: 4 }, whole);
  const { seeds = part.seeds, scenario = 'raft', source = 'a.ts' } = overrides;
  const report = { ...EMPTY_REPORT, scenario, seeds, events: 100 * seeds, violations };
  const completedRanges = [[part.from, part.from + seeds - 1]] as const;
  const identity = { scenario: `--scenario ${source}`, hash, hashOfSeed: 1, part };
  writeResumeFile(path, identity, { done: completedRanges, report, realMs: 1_000 });
  return path;
}

function merge(...paths: string[]): { code: number; report: Record<string, unknown>; stderr: string } {
  const [stdout, stderr]: string[][] = [[], []];
  const terminal = {
    data: (text: string) => void stdout?.push(text),
    bytes: () => {},
    progress: (text: string) => void stderr?.push(text),
    style: (_: unknown, text: string) => text,
  };
  const code = mergeParts(paths, { json: true }, terminal);
  return { code, report: JSON.parse(stdout?.join('') ?? ''), stderr: stderr?.join('\n') ?? '' };
}

test('merges the results of all parts, even if the scenario’s path differs', () => {
  const { code, report, stderr } = merge(
    ...[3, 1, 4, 2].map((index) => writePart({ index, source: `/machine-${index}/a.ts` })),
  );
  expect(report).toMatchObject({ seeds: 40, events: 4_000, violations: [], missing: [], foreign: [] });
  expect([code, stderr]).toEqual([0, '']);
});

test('reports parts that are missing, unfinished or from another campaign, and exits with 2', () => {
  expect(merge(writePart({ index: 1 }), writePart({ index: 3 }))).toMatchObject({
    code: 2,
    stderr: 'Missing: part 2, 4 of 4.',
  });
  const firstThree = [1, 2, 3].map((index) => writePart({ index }));
  expect(merge(...firstThree, writePart({ index: 4, seeds: 7 }))).toMatchObject({
    code: 2,
    stderr: 'Not finished: part 4 ran 7 of 10 seeds.',
  });
  for (const [overrides, reason] of [
    [{ scenario: 'paxos' }, 'it ran the scenario paxos, not raft'],
    [{ hash: 'other' }, 'it comes from different code, since seed 1 runs differently'],
    [
      { whole: { from: 41, seeds: 40 } },
      'it is one of 4 parts of --from 41 --seeds 40, not one of 4 parts of --from 1',
    ],
  ] as const) {
    const { code, report, stderr } = merge(writePart({ index: 4, ...overrides }), ...firstThree);
    expect(report).toMatchObject({ seeds: 30, missing: [4] });
    expect(stderr).toContain(reason);
    expect(code).toBe(2);
  }
});

test('deduplicates a part that ran twice', () => {
  const duplicate = writePart({ index: 2, name: '2-again', seeds: 4 });
  const { code, report, stderr } = merge(duplicate, ...[1, 2, 3, 4].map((index) => writePart({ index })));
  expect(report).toMatchObject({ seeds: 40, repeated: [duplicate] });
  expect(stderr).toContain('another file has the same part');
  expect(code).toBe(0);
});

test('exits with 1 on a violation, even if that part ended early and other parts are missing', () => {
  const violation = (seed: number): FoundViolation => ({
    seed,
    rule: 'Election Safety',
    sentence: 'two leaders',
    atUs: 1,
  });
  const failingPart = writePart({ index: 3, seeds: 5, violations: [violation(25)] });
  const { code, report, stderr } = merge(failingPart, writePart({ index: 2, violations: [violation(12)] }));
  expect(report).toMatchObject({ violations: [{ seed: 12 }, { seed: 25 }], unfinished: [] });
  expect(stderr).toContain('polder hunt --scenario a.ts --seeds 1 --from 12');
  expect(code).toBe(1);
});

test('shell-quotes the scenario flags in the command that reproduces a seed', () => {
  const violations = [{ seed: 3, rule: 'Election Safety', sentence: 'two leaders', atUs: 1 }];
  const { stderr } = merge(writePart({ index: 1, source: 'my dir/$(id).ts --export two', violations }));
  expect(stderr).toContain("polder hunt --scenario 'my dir/$(id).ts' --export two --seeds 1 --from 3");
});

test('rejects files that were not written by a --part run', () => {
  expect(() => merge(join(directory, 'nowhere.json'))).toThrow('it does not exist');
  const unshardedFile = join(directory, 'whole.json');
  writeResumeFile(
    unshardedFile,
    { scenario: '--protocol raft', hash: 'abc', hashOfSeed: 1 },
    { done: [], report: EMPTY_REPORT, realMs: 1 },
  );
  expect(() => merge(unshardedFile)).toThrow('it is the resume file of a whole campaign, not of a part');
});
