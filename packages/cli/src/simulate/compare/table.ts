/** Formats a comparison as a table: a row per metric and a column per protocol, with the papers' predictions. */
import { OBSERVATION_WINDOW_US, OUTAGE_FAULTS, type ProtocolMeasurements } from '@polder/core/protocols/internal';

/** The relative tolerance within which a measurement matches the prediction. */
const TOLERANCE = 0.1;

export function formatComparison(results: readonly ProtocolMeasurements[], markdown: boolean): string {
  const rows: [string, (result: ProtocolMeasurements) => string][] = [
    ['members', ({ members }) => String(members)],
    ['tolerates', ({ theory }) => theory?.tolerates ?? '-'],
    [
      'messages per write',
      ({ commit, theory }) => formatWithExpected(commit.messages, theory?.messages, theory?.formula),
    ],
    ['message delays per write', ({ commit, theory }) => formatWithExpected(commit.delays, theory?.delays)],
    ['bytes per write of 256 bytes', ({ commit }) => String(Math.round(commit.bytes))],
    ['disk syncs per write', ({ commit }) => formatToTenths(commit.syncs)],
    ['one data centre: median, p99', ({ lan }) => `${formatMs(lan.p50Us)}, ${formatMs(lan.p99Us)}`],
    ['regions: median, p99', ({ regions }) => `${formatMs(regions.p50Us)}, ${formatMs(regions.p99Us)}`],
    // The gap between anybody's writes hides what the slow member's own clients suffer, so it is only in the JSON.
    ...OUTAGE_FAULTS.filter((fault) => fault !== 'one member is slow').map(
      (fault): [string, (result: ProtocolMeasurements) => string] => [
        `longest outage when ${fault}`,
        ({ outagesUs }) => (outagesUs[fault] < OBSERVATION_WINDOW_US ? formatMs(outagesUs[fault]) : 'never recovers'),
      ],
    ),
    [
      'messages per write, by cluster size',
      ({ growth }) => growth.map(({ members, messages }) => `${members}: ${Math.round(messages)}`).join(', '),
    ],
  ];
  const table = [
    ['', ...results.map(({ name }) => name)],
    ...rows.map(([title, formatCell]) => [title, ...results.map(formatCell)]),
  ];
  return markdown ? toMarkdown(table) : toPlainText(table);
}

/** Formats a measured number next to the one that the papers predict. */
function formatWithExpected(measured: number, expected: number | undefined, formula = ''): string {
  if (expected === undefined) return formatToTenths(measured);
  const isAsExpected = Math.abs(measured - expected) <= expected * TOLERANCE;
  const derivation = formula === '' ? String(expected) : `${formula} = ${expected}`;
  return `${formatToTenths(measured)} (${isAsExpected ? 'as expected' : 'expected'}: ${derivation})`;
}

function formatToTenths(value: number): string {
  return String(Number(value.toFixed(1)));
}

function formatMs(us: number): string {
  return `${us < 10_000 ? (us / 1_000).toFixed(1) : Math.round(us / 1_000)} ms`;
}

function toMarkdown([head = [], ...rows]: readonly (readonly string[])[]): string {
  const formatRow = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return [formatRow(head), `|${'---|'.repeat(head.length)}`, ...rows.map(formatRow)].join('\n');
}

/** Lists the protocols one below the other, because the cells are too wide for columns. */
function toPlainText([head = [], ...rows]: readonly (readonly string[])[]): string {
  const width = Math.max(...rows.map(([title = '']) => title.length));
  return head
    .slice(1)
    .map((name, i) => [name, ...rows.map((row) => `  ${(row[0] ?? '').padEnd(width)}  ${row[i + 1]}`)].join('\n'))
    .join('\n\n');
}
