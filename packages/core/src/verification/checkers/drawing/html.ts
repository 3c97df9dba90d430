/** Lays out a history as a chart and embeds the chart in an HTML page. */

import { type Chart, ChartBuilder, type ChartSpan, type ChartTone } from '../../../clocks/chart.ts';
import { drawChartSvg, escapeMarkup } from '../../../clocks/chart-drawing.ts';
import { checkHistoryDrawing } from '../arguments.ts';
import { clientOf } from '../history.ts';
import { formatClient, formatDuration, formatFullLabel, formatMilliseconds, plural, toPrintable } from './describe.ts';
import { type Excerpt, selectExcerpt } from './excerpt.ts';
import type { DrawnOperation, FaultKind, FaultSpan, HistoryDrawing } from './history-drawing.ts';
import { drawSpaceTimeSvg } from './space-time.ts';
import { drawText } from './text.ts';

const DEFAULT_MAX_OPERATIONS = 300;
const MAX_ORDER_ITEMS = 200;

const STYLE = `:root { color-scheme: light dark; }
body { margin: 0 auto; padding: 16px 32px 48px; max-width: 1500px; background: light-dark(#fff, #0f171d); font: 15px/1.5 system-ui, sans-serif; }
h1 { font-size: 24px; } h2 { font-size: 17px; } figure, pre { margin: 0; overflow-x: auto; }
.verdict { padding: 8px 16px; border-left: 4px solid light-dark(#b84300, #ff9259); }
th { padding-right: 16px; font-weight: 400; text-align: right; vertical-align: top; white-space: nowrap; }`;

/**
 * Draws a history as a self-contained HTML file. It shows a lane of operations for each client, a lane of faults and
 * leadership periods for each member, the violation, and the longest legal order. Keys and values are always escaped.
 */
export function drawHtml(drawing: HistoryDrawing): string {
  checkHistoryDrawing(drawing, 'drawHtml');
  const { operations, violation, notes = [], faults = [], story } = drawing;
  const { chart, times } = layOut(drawing, selectExcerpt(drawing, drawing.maxOperations ?? DEFAULT_MAX_OPERATIONS));
  const title = escapeText(story?.title ?? (violation === undefined ? 'A history' : 'No order explains this history'));
  const verdict = violation?.sentence ?? story?.sentence;
  const processCount = new Set(operations.map(({ process }) => process)).size;
  const summary = [
    plural(operations.length, 'operation'),
    processCount === 1 ? '1 process' : `${processCount} processes`,
    plural(faults.length, 'fault'),
  ];
  const omissionNote =
    chart.bars.length === operations.length ? '' : `The ${chart.bars.length} most relevant are drawn. `;
  const body = [
    `<h1>${title}</h1>`,
    `<p>${summary.join(', ')}. ${omissionNote}Time runs from top to bottom. Events are evenly spaced, because only their order matters.</p>`,
    verdict === undefined ? '' : `<p class="verdict">${escapeText(verdict)}</p>`,
    violation === undefined ? '' : `<p>${linkTo(violation.operation, 'Jump to the first error')}</p>`,
    renderNarrative(drawing),
    `<figure>${drawChartSvg(chart, { title: 'Operations and faults in order of time', times, idPrefix: 'operation' })}</figure>`,
    renderLongestOrder(drawing, chart),
    ...notes.map((note) => `<p>${escapeText(note)}</p>`),
    `<details><summary>Text version</summary><pre>${escapeMarkup(drawText({ ...drawing, widthColumns: 100 }))}</pre></details>`,
  ];
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>${title}</title>
<style>${STYLE}</style>
</head>
<body>
${body.filter((part) => part !== '').join('\n')}
</body>
</html>
`;
}

function renderNarrative({ story }: HistoryDrawing): string {
  if (story === undefined) return '';
  const rows = story.moments.map(
    ({ atUs, text }) => `<tr><th>${formatMilliseconds(atUs)}</th><td>${escapeText(text)}</td></tr>`,
  );
  return `<h2>What happened</h2><table>${rows.join('\n')}</table>
<h2>The messages between the members</h2><figure>${drawSpaceTimeSvg(story.diagram)}</figure>
<h2>What the clients saw</h2>`;
}

function renderLongestOrder({ violation }: HistoryDrawing, { marks }: Chart): string {
  const order = violation?.longestOrder ?? [];
  if (order.length === 0) return '';
  const omittedCount = Math.max(0, order.length - MAX_ORDER_ITEMS);
  const drawnIds = new Set(marks.map(({ id }) => id));
  const items = order.slice(omittedCount).map((operation) => {
    const label = `${escapeText(formatFullLabel(operation))} (${escapeText(formatClient(operation))})`;
    return `<li>${drawnIds.has(operation.invokedAt) ? linkTo(operation, label) : label}</li>`;
  });
  return `<h2>The longest legal order</h2><p>This order explains every response so far, but no continuation explains the marked operation.</p>
<ol start="${omittedCount + 1}">${items.join('\n')}</ol>`;
}

function linkTo({ invokedAt }: DrawnOperation, html: string): string {
  return `<a href="#operation-${invokedAt}">${html}</a>`;
}

function escapeText(text: string): string {
  return escapeMarkup(toPrintable(text));
}

/** A fault, or a period during which a member was the leader. */
type Span = Omit<FaultSpan, 'kind'> & { readonly type: ChartSpan['type']; readonly name: string };

const SPAN_TYPES: { readonly [kind in FaultKind]?: ChartSpan['type'] } = {
  down: 'down',
  paused: 'paused',
  partitioned: 'cut',
};
const TONES: { readonly [outcome in DrawnOperation['outcome']]: ChartTone } = {
  ok: 'plain',
  fail: 'plain',
  info: 'unknown',
};

/**
 * Returns the chart and the time of each row. Every operation or span gets one row for its start and one for its end.
 */
function layOut(drawing: HistoryDrawing, { rows, leaders, faults, axis }: Excerpt): { chart: Chart; times: string[] } {
  const operations = rows.flatMap((row) => (row.type === 'operation' ? row.operation : []));
  const spans: Span[] = [
    ...leaders.map(({ member, term, fromUs, toUs }): Span => {
      const label = `leads, term ${term}`;
      return { fromUs, toUs, members: [member], type: 'leads', label, name: `m${member} ${label}` };
    }),
    ...faults.map((span): Span => ({ ...span, type: SPAN_TYPES[span.kind] ?? 'fault', name: span.label })),
  ];
  const formatLaneNames = (letter: string, numbers: readonly number[]): string[] =>
    [...new Set(numbers)].sort((a, b) => a - b).map((number) => `${letter}${number}`);
  const laneNames = [
    ...(spans.some(({ members }) => members.length === 0) ? ['all'] : []),
    ...formatLaneNames(
      'm',
      spans.flatMap(({ members }) => members),
    ),
  ];
  const builder = new ChartBuilder();
  for (const name of laneNames) builder.lanes.push({ name, type: 'process' });
  const clientLanes = addClientLanes(builder, operations);
  // Several spans may begin or end at the same position on the time axis, and each needs a row.
  const endpoints = [
    ...spans.flatMap((span) => {
      const start = { item: span, rank: axis.rankOfBoundary(span.fromUs), atUs: span.fromUs };
      if (span.toUs === null || span.toUs === span.fromUs) return [start];
      return [start, { item: span, rank: axis.rankOfBoundary(span.toUs), atUs: span.toUs }];
    }),
    ...operations.flatMap((item) =>
      [item.invokedAt, item.completedAt].filter(Number.isFinite).map((position) => {
        return { item, rank: axis.rankOfEvent(position), atUs: drawing.timesUs?.[position] ?? 0 };
      }),
    ),
  ].sort((a, b) => a.rank - b.rank || a.atUs - b.atUs);
  const rowsByItem = new Map<Span | DrawnOperation, number[]>();
  for (const [x, { item }] of endpoints.entries()) rowsByItem.set(item, [...(rowsByItem.get(item) ?? []), x]);
  const getRows = (item: Span | DrawnOperation): number[] => rowsByItem.get(item) ?? [];
  for (const span of spans) {
    const lanes = span.members.length === 0 ? [0] : span.members.map((member) => laneNames.indexOf(`m${member}`));
    addSpan(builder, span, lanes, getRows(span), endpoints.length);
  }
  // An operation of unknown outcome never completes, so its bar ends just before the process's next operation.
  const nextRows = new Map<number, number>();
  for (const operation of operations.toReversed()) {
    const { process, invokedAt, outcome } = operation;
    const [startRow = 0, endRow = (nextRows.get(process) ?? endpoints.length + 1) - 1] = getRows(operation);
    nextRows.set(process, startRow);
    const description = describeOperation(operation, drawing);
    const from = builder.mark({ id: invokedAt, lane: clientLanes.get(process) ?? 0, x: startRow, ...description });
    builder.bar(from, -1, endRow, description.label, outcome);
  }
  const times = drawing.timesUs === undefined ? [] : endpoints.map(({ atUs }) => formatDuration(atUs));
  return { chart: builder.finish(endpoints.length, null), times };
}

function addSpan(
  builder: ChartBuilder,
  span: Span,
  lanes: number[],
  [startRow = 0, endRow]: number[],
  rowCount: number,
): void {
  const { fromUs, toUs, members, type } = span;
  const who = members.length === 0 ? 'all' : members.map((member) => `member ${member}`).join(', ');
  const until = toUs === null ? 'to the end' : `to ${formatDuration(toUs)}`;
  const when = toUs === fromUs ? `at ${formatDuration(fromUs)}` : `from ${formatDuration(fromUs)} ${until}`;
  const text = toPrintable(`${who}: ${span.label}, ${when}.`);
  const name = toPrintable(span.name);
  const tone = type === 'leads' ? 'lead' : 'fault';
  for (const [i, lane] of lanes.entries()) {
    builder.mark({ id: -1, lane, x: startRow, label: i === 0 ? name : '', text, tone });
    if (toUs !== fromUs) builder.spans.push({ lane, x: startRow, endX: endRow ?? rowCount, type });
    const endLabel = type === 'leads' ? `m${members[0]} no longer leads` : `end of ${name}`;
    if (endRow !== undefined) builder.mark({ id: -1, lane, x: endRow, label: i === 0 ? endLabel : '', text, tone });
  }
}

function describeOperation(
  operation: DrawnOperation,
  { violation, timesUs }: HistoryDrawing,
): { label: string; text: string; tone: ChartTone } {
  const { invokedAt, completedAt, outcome } = operation;
  const formatPosition = (position: number): string => {
    const timeUs = timesUs?.[position];
    return timeUs === undefined ? `event ${position}` : `${formatDuration(timeUs)} (event ${position})`;
  };
  const completionText = outcome === 'info' ? 'outcome unknown' : `returned at ${formatPosition(completedAt)}`;
  const orderIndex = violation?.longestOrder?.findIndex((each) => each.invokedAt === invokedAt) ?? -1;
  const isViolation = violation?.operation.invokedAt === invokedAt;
  const verdict = isViolation ? ` First operation that cannot be linearized: ${toPrintable(violation.sentence)}` : '';
  return {
    label: `${formatClient(operation)} ${formatFullLabel(operation)}${orderIndex < 0 ? '' : ` (number ${orderIndex + 1} in the legal order)`}`,
    text: `Process ${toPrintable(String(clientOf(operation)))}: ${formatFullLabel(operation)}. Invoked at ${formatPosition(invokedAt)}, ${completionText}.${verdict}`,
    tone: isViolation ? 'bad' : TONES[outcome],
  };
}

/**
 * Adds the client lanes, and returns them by process number. Labels cannot identify lanes, because a client may have
 * the same name as a member.
 */
function addClientLanes(builder: ChartBuilder, operations: readonly DrawnOperation[]): Map<number, number> {
  const lanes = new Map<number, number>();
  for (const operation of operations.toSorted((a, b) => a.process - b.process)) {
    if (lanes.has(operation.process)) continue;
    lanes.set(operation.process, builder.lanes.push({ name: formatClient(operation), type: 'client' }) - 1);
  }
  return lanes;
}
