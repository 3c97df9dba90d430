/** Writes a comparison as a table: a row for each figure, a column for each protocol, and beside it what the papers say. */
import { type Compared, OBSERVED_US, TROUBLES } from '@polder/core/simulation';

/** Measured and expected numbers agree if they differ by less than a tenth. */
const TOLERANCE = 0.1;

export function comparisonTable(all: readonly Compared[], markdown: boolean): string {
  const rows: [string, (of: Compared) => string][] = [
    ['members', ({ members }) => String(members)],
    ['tolerates', ({ theory }) => theory?.tolerates ?? '-'],
    ['messages per write', ({ commit, theory }) => beside(commit.messages, theory?.messages, theory?.formula)],
    ['message delays per write', ({ commit, theory }) => beside(commit.delays, theory?.delays)],
    ['bytes per write of 256 bytes', ({ commit }) => String(Math.round(commit.bytes))],
    ['disk syncs per write', ({ commit }) => short(commit.syncs)],
    ['one data centre: median, p99', ({ lan }) => `${ms(lan.p50Us)}, ${ms(lan.p99Us)}`],
    ['regions: median, p99', ({ regions }) => `${ms(regions.p50Us)}, ${ms(regions.p99Us)}`],
    ...TROUBLES.map((trouble): [string, (of: Compared) => string] => [
      `longest silence when ${trouble}`,
      ({ outagesUs }) => (outagesUs[trouble] < OBSERVED_US ? ms(outagesUs[trouble]) : 'no answer any more'),
    ]),
    [
      'messages per write, by members',
      ({ growth }) => growth.map(({ members, messages }) => `${members}: ${Math.round(messages)}`).join(', '),
    ],
  ];
  const table = [['', ...all.map(({ name }) => name)], ...rows.map(([title, of]) => [title, ...all.map(of)])];
  return markdown ? inMarkdown(table) : inColumns(table);
}

/** Formats a measured number next to the one that the papers predict. */
function beside(measured: number, expected: number | undefined, formula = ''): string {
  if (expected === undefined) return short(measured);
  const agrees = Math.abs(measured - expected) <= expected * TOLERANCE;
  const why = formula === '' ? String(expected) : `${formula} = ${expected}`;
  return `${short(measured)} (${agrees ? 'as expected' : 'expected'}: ${why})`;
}

function short(value: number): string {
  return String(Number(value.toFixed(1)));
}

function ms(us: number): string {
  return `${us < 10_000 ? (us / 1_000).toFixed(1) : Math.round(us / 1_000)} ms`;
}

function inMarkdown([head = [], ...rows]: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return [line(head), `|${'---|'.repeat(head.length)}`, ...rows.map(line)].join('\n');
}

/** Lists the protocols one below the other, because the cells are too wide for columns. */
function inColumns([head = [], ...rows]: readonly (readonly string[])[]): string {
  const width = Math.max(...rows.map(([title = '']) => title.length));
  return head
    .slice(1)
    .map((name, i) => [name, ...rows.map((row) => `  ${(row[0] ?? '').padEnd(width)}  ${row[i + 1]}`)].join('\n'))
    .join('\n\n');
}
