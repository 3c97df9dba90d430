/**
 * Compares Polder's vector clocks with two npm libraries in one process. Each library gets the same clocks in its own
 * format. Results are cross-checked first, and consumed during measurement to prevent dead-code elimination. Neither
 * npm library distinguishes equal from concurrent clocks: `compare` returns 0 for both.
 */

import { VectorClock } from '@polder/core/clocks';
import { decodeVectorClock, encodeVectorClock } from '@polder/core/clocks/internal';
import * as vclock from '@thi.ng/vclock';
import vectorclock from 'vectorclock';
import { formatInteger, formatQuotient, markdownTable } from './markdown.ts';

const MEMBER_COUNTS = [3, 10, 100] as const;
const PAIRS = 400;
const FULL_PLAN = { warmUpRounds: 40, rounds: 160 } as const;
const QUICK_PLAN = { warmUpRounds: 20, rounds: 50 } as const;
/** Rounds are short, so that even on a busy machine some of them run uninterrupted. */
const ROUND_MS = 2;

type Operation = 'compare' | 'merge';
type Counts = Record<string, number>;

/**
 * The kinds of clock pairs:
 * - `one lineage`: both clocks have the same members, as they do if one was derived from the other.
 * - `other members`: the second clock lacks one member.
 * - `from the wire`: the second clock is decoded first. Polder decodes bytes, and the other libraries use JSON.parse.
 */
const KINDS = ['one lineage', 'other members', 'from the wire'] as const;
type Kind = (typeof KINDS)[number];

export interface ClockRow {
  readonly operation: Operation;
  readonly members: number;
  readonly kind: Kind;
  /** Nanoseconds per operation. The fastest round is reported, because background load can only add time. */
  readonly polderNs: number;
  readonly vectorclockNs: number;
  /** The same measurement for `@thi.ng/vclock`. */
  readonly thingNs: number;
}

/** Builds a pair of clocks. The pairs cycle through four relations: equal, before, after and concurrent. */
function buildClockPair(members: number, pairIndex: number, kind: Kind): [Counts, Counts] {
  const memberId = (i: number): string => `member-${String(i).padStart(3, '0')}`;
  const a: Counts = {};
  for (let i = 0; i < members; i++) a[memberId(i)] = 10 + ((i * 7 + pairIndex) % 50);
  const b = { ...a };
  const [first, last] = [memberId(0), memberId(members - 1)];
  if (pairIndex % 4 === 1 || pairIndex % 4 === 3) b[last] = (b[last] ?? 0) + 1;
  if (pairIndex % 4 === 2 || pairIndex % 4 === 3) a[first] = (a[first] ?? 0) + 1;
  if (kind === 'other members') delete b[memberId(members >> 1)];
  return [a, b];
}

/** Processes every pair once. The returned number keeps the work from being optimized away. */
type Pass = () => number;

function createPolderPass(pairs: readonly [Counts, Counts][], kind: Kind, operation: Operation): Pass {
  const clocks = pairs.map(
    ([a, b]) => [VectorClock.from(Object.entries(a)), VectorClock.from(Object.entries(b))] as const,
  );
  const messages = clocks.map(([a, b]) => [a, encodeVectorClock(b)] as const);
  return () => {
    let sum = 0;
    if (kind === 'from the wire') {
      if (operation === 'compare')
        for (const [a, bytes] of messages) sum += a.compare(decodeVectorClock(bytes, a)).length;
      else for (const [a, bytes] of messages) sum += a.merge(decodeVectorClock(bytes, a)).size;
    } else if (operation === 'compare') for (const [a, b] of clocks) sum += a.compare(b).length;
    else for (const [a, b] of clocks) sum += a.merge(b).size;
    return sum;
  };
}

interface ClockLibrary {
  readonly compare: (a: Counts, b: Counts) => number;
  readonly merge: (a: Counts, b: Counts) => Counts;
}

function createLibraryPass(
  library: ClockLibrary,
  pairs: readonly [Counts, Counts][],
  kind: Kind,
  operation: Operation,
): Pass {
  const { compare, merge } = library;
  const messages = pairs.map(([a, b]) => [a, JSON.stringify(b)] as const);
  return () => {
    let sum = 0;
    if (kind === 'from the wire') {
      if (operation === 'compare') for (const [a, text] of messages) sum += compare(a, JSON.parse(text) as Counts);
      else for (const [a, text] of messages) sum += merge(a, JSON.parse(text) as Counts)['member-000'] ?? 0;
    } else if (operation === 'compare') for (const [a, b] of pairs) sum += compare(a, b);
    else for (const [a, b] of pairs) sum += merge(a, b)['member-000'] ?? 0;
    return sum;
  };
}

function measureNs(pass: Pass, plan: typeof FULL_PLAN | typeof QUICK_PLAN): number {
  const nsPerOperation: number[] = [];
  let sink = 0;
  for (let round = 0; round < plan.warmUpRounds + plan.rounds; round++) {
    let passes = 0;
    const startMs = performance.now();
    while (performance.now() - startMs < ROUND_MS) {
      sink += pass();
      passes++;
    }
    if (round >= plan.warmUpRounds) nsPerOperation.push(((performance.now() - startMs) * 1e6) / (passes * PAIRS));
  }
  if (Number.isNaN(sink)) throw new Error('a benchmark computed nothing');
  return Math.min(...nsPerOperation);
}

function checkLibrariesAgree(pairs: readonly [Counts, Counts][]): void {
  const sign = { before: -1, after: 1, equal: 0, concurrent: 0 };
  for (const [a, b] of pairs) {
    const [x, y] = [VectorClock.from(Object.entries(a)), VectorClock.from(Object.entries(b))];
    const comparisons = [sign[x.compare(y)], vectorclock.compare(a, b), vclock.compare(a, b)];
    const merged = [
      x.merge(y),
      VectorClock.fromJson(vectorclock.merge(a, b)),
      VectorClock.fromJson(vclock.merge(a, b)),
    ];
    if (new Set(comparisons).size !== 1 || new Set(merged.map(String)).size !== 1)
      throw new Error('the libraries disagree');
  }
}

export function benchClocks(quick: boolean): ClockRow[] {
  const plan = quick ? QUICK_PLAN : FULL_PLAN;
  const rows: ClockRow[] = [];
  for (const operation of ['compare', 'merge'] as const) {
    for (const members of MEMBER_COUNTS) {
      for (const kind of KINDS) {
        const pairs = Array.from({ length: PAIRS }, (_, pair) => buildClockPair(members, pair, kind));
        checkLibrariesAgree(pairs);
        rows.push({
          operation,
          members,
          kind,
          polderNs: measureNs(createPolderPass(pairs, kind, operation), plan),
          vectorclockNs: measureNs(createLibraryPass(vectorclock, pairs, kind, operation), plan),
          thingNs: measureNs(createLibraryPass(vclock, pairs, kind, operation), plan),
        });
      }
    }
  }
  return rows;
}

/** Formats the Markdown table for README.md: Polder's time, and its ratio to each library's. */
export function formatClocks(rows: readonly ClockRow[]): string {
  const header = ['compare', 'merge'].flatMap((operation) => [
    `${operation}, ns`,
    '/ `vectorclock`',
    '/ `@thi.ng/vclock`',
  ]);
  const lines = KINDS.flatMap((kind) =>
    MEMBER_COUNTS.map((members) => [
      `${members} members, ${kind}`,
      ...rows
        .filter((row) => row.kind === kind && row.members === members)
        .flatMap(({ polderNs, vectorclockNs, thingNs }) => [
          formatInteger(polderNs),
          formatQuotient(polderNs, vectorclockNs),
          formatQuotient(polderNs, thingNs),
        ]),
    ]),
  );
  return markdownTable(['time, Polder / peer', ...header], lines);
}
