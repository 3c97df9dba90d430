/** Tests that compare measured figures with a committed Markdown table. `test/README.md` has the rules, under "Sweeps". */
import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, expect, test } from 'vitest';
import { formatTable, tableRows } from './markdown.ts';

/** By column. A figure that does not apply to a situation is absent. */
export type Figures = Readonly<Record<string, number | undefined>>;

export interface Column {
  /** The worst figure that is not clearly worse than the committed one. */
  findLimit(committed: number, measured: Figures): number;
  readonly isMoreBetter?: boolean;
  /** Whether the two rows' figures in this column measure the same thing. Default: always. */
  isComparable?(committed: Figures, measured: Figures): boolean;
}

export interface Row {
  readonly figures: Figures;
  readonly reason: string;
}

type Columns = Readonly<Record<string, Column>>;

const ACCEPT_PREFIX = 'accept: ';

const isWorse = ({ isMoreBetter }: Column, figure: number, other: number): boolean =>
  isMoreBetter === true ? figure < other : figure > other;

/**
 * Returns the columns that are clearly worse, and the row with its improvements alone. A figure that is only slightly
 * worse keeps its committed value, so that small steps cannot add up.
 */
export function compareRow(columns: Columns, committed: Figures, measured: Figures) {
  const regressions: string[] = [];
  const improved = { ...committed };
  for (const [name, column] of Object.entries(columns)) {
    const before = committed[name];
    const now = measured[name];
    if (before === undefined || now === undefined || Number.isNaN(now)) {
      if (now !== before) regressions.push(name);
    } else if (column.isComparable?.(committed, measured) === false || !isWorse(column, now, before))
      improved[name] = now;
    else if (isWorse(column, now, column.findLimit(before, measured))) regressions.push(name);
  }
  return { regressions, improved };
}

/** Returns the row to commit, or null if it is clearly worse and nobody has accepted that. */
export function rewriteRow(columns: Columns, row: Row | undefined, measured: Figures): Row | null {
  if (row === undefined) return { figures: measured, reason: '' };
  const { regressions, improved } = compareRow(columns, row.figures, measured);
  const isAccepted = row.reason.startsWith(ACCEPT_PREFIX);
  // An acceptance that was not needed is dropped, or else it would cover the next regression.
  if (regressions.length === 0) return { figures: improved, reason: isAccepted ? '' : row.reason };
  if (!isAccepted) return null;
  const before = regressions.map((name) => `${name} ${row.figures[name] ?? 'none'}`).join(', ');
  return {
    figures: { ...improved, ...Object.fromEntries(regressions.map((name) => [name, measured[name]])) },
    reason: `${row.reason.slice(ACCEPT_PREFIX.length)} Before: ${before}.`,
  };
}

function readRows(page: string): Map<string, Row> {
  const [header = [], , ...lines] = tableRows(page);
  const toRow = (cells: string[]): Row => {
    const figures = cells.slice(1, -1).map((cell, index) => [header[index + 1], cell ? Number(cell) : undefined]);
    return { figures: Object.fromEntries(figures), reason: cells.at(-1) ?? '' };
  };
  return new Map(lines.map((cells) => [cells[0] ?? '', toRow(cells)]));
}

function formatRows(columns: Columns, rows: ReadonlyMap<string, Row>): string {
  const names = Object.keys(columns);
  const lines = [...rows].map(([situation, { figures, reason }]) => [
    situation,
    ...names.map((name) => String(figures[name] ?? '')),
    reason,
  ]);
  return formatTable(['situation', ...names, 'reason for a worse figure'], lines);
}

export interface Sweep<Situation> {
  /** A Markdown page whose only table has the figures. */
  readonly page: URL;
  readonly columns: Columns;
  /** With their names. */
  readonly situations: readonly (readonly [string, Situation])[];
  measure(situation: Situation): Promise<Figures>;
}

/** Declares a test for each situation. With `POLDER_REWRITE_FIGURES=1`, the tests also rewrite the page. */
export function testFigures<Situation>(title: string, sweep: Sweep<Situation>): void {
  const { page, columns, situations } = sweep;
  const isRewriting = process.env['POLDER_REWRITE_FIGURES'] === '1';
  const rows = readRows(readFileSync(page, 'utf8'));

  test.for(situations)(`${title}: %s`, async ([name, situation]) => {
    const measured = await sweep.measure(situation);
    const rewritten = isRewriting ? rewriteRow(columns, rows.get(name), measured) : null;
    if (rewritten !== null) return void rows.set(name, rewritten);
    const committed = rows.get(name)?.figures ?? {};
    expect(
      compareRow(columns, committed, measured).regressions.map(
        (column) => `${column}: ${measured[column]}, was ${committed[column]}`,
      ),
      `Repair this, or write "${ACCEPT_PREFIX}" and the reason into the row, and run "npm run sweeps"`,
    ).toEqual([]);
  });

  test(`${title}: each situation has one row, and each row a situation`, () => {
    expect([...rows.keys()].toSorted()).toEqual(situations.map(([name]) => name).toSorted());
  });

  afterAll(() => {
    if (isRewriting)
      writeFileSync(
        page,
        readFileSync(page, 'utf8').replace(/(^\|.*\n)+/m, () => `${formatRows(columns, rows)}\n`),
      );
  });
}

/** A time in a sweep. Failing is quick, so it is not compared with a run in which clearly more calls failed. */
export function createTimeColumn(factor: number, slackMs: number): Column {
  return {
    findLimit: (committedMs) => factor * committedMs + slackMs,
    isComparable: ({ failed: before = 0 }, { failed = 0, calls = 0 }) => before <= failed + 0.02 * calls,
  };
}
