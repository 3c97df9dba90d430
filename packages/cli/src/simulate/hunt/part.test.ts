import { join } from 'node:path';
import { type CampaignReport, emptyReport, type FoundViolation, generalRaft } from '@polder/core/simulation';
import { temporaryDirectory } from '@polder/test-support/directories';
import fc from 'fast-check';
import { beforeEach, expect, test } from 'vitest';
import { mergeParts } from './merge.ts';
import { type Part, partFlag, partOf } from './part.ts';
import { writeResumeFile } from './resume-file.ts';

let directory: string;

beforeEach(() => {
  directory = temporaryDirectory();
});

test('the parts of a campaign have each of its seeds once', () => {
  fc.assert(
    fc.property(fc.integer({ min: 0, max: 50 }), fc.integer({ min: 1, max: 40 }), fc.nat(200), (from, count, more) => {
      const seeds = count + more;
      const parts = Array.from({ length: count }, (_, i) => partOf({ index: i + 1, count }, { from, seeds }));
      const run = parts.flatMap((part) => Array.from({ length: part.seeds }, (_, i) => part.from + i));
      expect(run).toEqual(Array.from({ length: seeds }, (_, i) => from + i));
      expect(parts.every((part) => part.seeds > 0)).toBe(true);
    }),
  );
});

test('rejects parts that do not exist, and campaigns without a number of seeds', () => {
  expect(partFlag('3/16')).toEqual({ index: 3, count: 16 });
  for (const text of ['0/4', '5/4', '3', '3/', '1/4/2', '-1/4', '1/99999']) {
    expect(() => partFlag(text), text).toThrow('such as 3/16');
  }
  expect(() => partOf({ index: 1, count: 4 }, { from: 1 })).toThrow('needs --seeds');
  expect(() => partOf({ index: 1, count: 4 }, { from: 1, seeds: 3 })).toThrow('at least 4 seeds');
});

const WHOLE = { from: 1, seeds: 40 };
const EMPTY: CampaignReport = { ...emptyReport(generalRaft().spec), sometimes: {} };

interface Written {
  readonly index: number;
  readonly name?: string;
  readonly hash?: string;
  readonly source?: string;
  readonly scenario?: string;
  readonly whole?: Part['whole'];
  readonly seeds?: number;
  readonly violations?: readonly FoundViolation[];
}

/** Writes the result of one of four parts, and returns its path. */
function result({
  index,
  name = String(index),
  hash = 'abc',
  whole = WHOLE,
  violations = [],
  ...more
}: Written): string {
  const path = join(directory, `part-${name}.json`);
  const part = partOf({ index, count: 4 }, whole);
  const { seeds = part.seeds, scenario = 'raft', source = 'a.ts' } = more;
  const report = { ...EMPTY, scenario, seeds, events: 100 * seeds, violations };
  const done = [[part.from, part.from + seeds - 1]] as const;
  const identity = { scenario: `--scenario ${source}`, hash, hashOfSeed: 1, part };
  writeResumeFile(path, identity, { done, report, realMs: 1_000 });
  return path;
}

function merged(...paths: string[]): { code: number; report: Record<string, unknown>; said: string } {
  const [out, said]: string[][] = [[], []];
  const terminal = {
    data: (text: string) => void out?.push(text),
    bytes: () => {},
    progress: (text: string) => void said?.push(text),
    style: (_: unknown, text: string) => text,
  };
  const code = mergeParts(paths, { json: true }, terminal);
  return { code, report: JSON.parse(out?.join('') ?? ''), said: said?.join('\n') ?? '' };
}

test('joins the results of all parts, wherever their machines keep the scenario', () => {
  const { code, report, said } = merged(
    ...[3, 1, 4, 2].map((index) => result({ index, source: `/machine-${index}/a.ts` })),
  );
  expect(report).toMatchObject({ seeds: 40, events: 4_000, violations: [], missing: [], foreign: [] });
  expect([code, said]).toEqual([0, '']);
});

test('names missing, unfinished and foreign parts, and does not call such a campaign clean', () => {
  expect(merged(result({ index: 1 }), result({ index: 3 }))).toMatchObject({
    code: 2,
    said: 'Missing: part 2, 4 of 4.',
  });
  const all = [1, 2, 3].map((index) => result({ index }));
  expect(merged(...all, result({ index: 4, seeds: 7 }))).toMatchObject({
    code: 2,
    said: 'Not finished: part 4 ran 7 of 10 seeds.',
  });
  for (const [other, why] of [
    [{ scenario: 'paxos' }, 'it ran the scenario paxos, not raft'],
    [{ hash: 'other' }, 'it ran other code, in which seed 1 runs differently'],
    [
      { whole: { from: 41, seeds: 40 } },
      'it is one of 4 parts of --from 41 --seeds 40, not one of 4 parts of --from 1',
    ],
  ] as const) {
    const { code, report, said } = merged(result({ index: 4, ...other }), ...all);
    expect(report).toMatchObject({ seeds: 30, missing: [4] });
    expect(said).toContain(why);
    expect(code).toBe(2);
  }
});

test('counts a part once that ran twice', () => {
  const again = result({ index: 2, name: '2-again', seeds: 4 });
  const { code, report, said } = merged(again, ...[1, 2, 3, 4].map((index) => result({ index })));
  expect(report).toMatchObject({ seeds: 40, repeated: [again] });
  expect(said).toContain('another file has the same part');
  expect(code).toBe(0);
});

test('a violation decides, also when the part that found it ended there, and when others are missing', () => {
  const violation = (seed: number): FoundViolation => ({
    seed,
    rule: 'Election Safety',
    sentence: 'two leaders',
    atUs: 1,
  });
  const found = result({ index: 3, seeds: 5, violations: [violation(25)] });
  const { code, report, said } = merged(found, result({ index: 2, violations: [violation(12)] }));
  expect(report).toMatchObject({ violations: [{ seed: 12 }, { seed: 25 }], unfinished: [] });
  expect(said).toContain('polder hunt --scenario a.ts --seeds 1 --from 12');
  expect(code).toBe(1);
});

test('quotes what a file says about its scenario in the command that reproduces a seed', () => {
  const violations = [{ seed: 3, rule: 'Election Safety', sentence: 'two leaders', atUs: 1 }];
  const { said } = merged(result({ index: 1, source: 'my dir/$(id).ts --export two', violations }));
  expect(said).toContain("polder hunt --scenario 'my dir/$(id).ts' --export two --seeds 1 --from 3");
});

test('rejects files that no part wrote', () => {
  expect(() => merged(join(directory, 'nowhere.json'))).toThrow('it does not exist');
  const whole = join(directory, 'whole.json');
  writeResumeFile(
    whole,
    { scenario: '--protocol raft', hash: 'abc', hashOfSeed: 1 },
    { done: [], report: EMPTY, realMs: 1 },
  );
  expect(() => merged(whole)).toThrow('it is the progress of a whole campaign');
});
