import { readFileSync, writeFileSync } from 'node:fs';
import { formatTable, tableRows } from '@polder/test-support/markdown';
import { afterAll, expect, test } from 'vitest';
import { measure } from './measure.ts';

const PAGE = new URL('README.md', import.meta.url);
const TOLERANCE = 0.1;
const isRewriting = process.env.POLDER_REWRITE_TABLE === '1';

const page = readFileSync(PAGE, 'utf8');
const [header, , ...rows] = tableRows(page);
const columns = header.slice(2);

function isWorse(column, measured, committed) {
  if (measured === '' || committed === '') return measured !== committed;
  if (column === 'workers') return Number(measured) < committed * (1 - TOLERANCE);
  return !(Number(measured) <= committed * (column === 'failed' ? 1 : 1 + TOLERANCE));
}

const format = (figure) => (figure === undefined ? '' : String(Number(figure.toPrecision(3))));

test.for(rows)('ordinary use costs no more than the table says: %s, %s', async (row) => {
  const [place, work, ...committed] = row;
  const figures = await measure(place, work);
  const measured = columns.map((column) => format(figures[column]));
  if (isRewriting) return void row.splice(2, Infinity, ...measured);
  const regressions = columns.flatMap((column, index) =>
    isWorse(column, measured[index], committed[index]) ? `${column}: ${measured[index]}, was ${committed[index]}` : [],
  );
  expect(regressions, 'Repair this, or rewrite the table and say why in the commit').toEqual([]);
});

afterAll(() => {
  if (isRewriting) writeFileSync(PAGE, page.replace(/(^\|.*\n)+/m, `${formatTable(header, rows)}\n`));
});
