/** Times each feature through each interface at three sizes, to find costs that grow faster than the job. */
import { fileURLToPath } from 'node:url';
import { runAlternating } from '../checkouts.ts';
import { formatCompact, formatInteger, formatQuotient, markdownTable } from '../markdown.ts';
import { type BenchOptions, selectNames } from '../options.ts';
import { FEATURES } from './catalogue.ts';
import { MAX_GROWTH } from './feature.ts';
import type { RowResult } from './subject.ts';

/** Other processes' time is counted in ticks of 10 ms, so a shorter trial says nothing about growth. */
const MIN_SECONDS = 0.03;

interface Row extends RowResult {
  readonly name: string;
  readonly other: RowResult | undefined;
}

export async function benchFeatures(
  _progress: unknown,
  quick: boolean,
  { rows, against }: BenchOptions,
): Promise<Row[]> {
  const names = selectNames([...FEATURES.keys()], rows, '--row');
  const [results = [], otherResults] = await runAlternating<RowResult>({
    modulePath: fileURLToPath(new URL('subject.ts', import.meta.url)),
    args: [quick ? 'quick' : 'full', ...names],
    otherCheckout: against,
    seedsPerRound: 1,
    warmUpRounds: 0,
    measuredRounds: names.length,
  });
  if (results.some(({ error }) => error !== null)) process.exitCode = 1;
  return results.map((result, index) => ({ name: names[index] as string, ...result, other: otherResults?.[index] }));
}

/** Returns the largest factor by which the cost of a unit grows from one size to the next. */
function findGrowth({ costs }: RowResult): number {
  const steps = costs.slice(1).map((cost, index) => ({ from: costs[index] as typeof cost, to: cost }));
  const reliableSteps = steps.filter(({ from }, index) => from.seconds >= MIN_SECONDS || index === steps.length - 1);
  return Math.max(0, ...reliableSteps.map(({ from, to }) => to.cpuUs / from.cpuUs));
}

function formatRow(row: Row): string[] {
  const { name, costs, other } = row;
  const [, , largest] = costs;
  const growth = findGrowth(row);
  const cells = [
    `\`${name}\``,
    `${formatInteger(100 * (FEATURES.get(name)?.size ?? 0))}`,
    FEATURES.get(name)?.unit ?? '',
    ...[0, 1, 2].map((index) => (costs[index] === undefined ? 'fails' : formatCompact(costs[index].cpuUs))),
    largest?.commits ? largest.commits.toFixed(2) : '',
    `${growth.toFixed(2)}${growth > MAX_GROWTH ? ' **grows**' : ''}`,
  ];
  if (other === undefined) return cells;
  const ratios = (['cpuUs', 'seconds'] as const).map((figure) =>
    formatQuotient(largest?.[figure], other.costs[2]?.[figure]),
  );
  return [...cells, ...(other.error === null ? ratios : ['other fails', ''])];
}

export function formatFeatures(rows: readonly Row[]): string {
  const header = ['feature', 'largest size', 'unit', 'µs at 1/100', 'µs at 1/10', 'µs', 'commits', 'growth'];
  if (rows[0]?.other !== undefined) header.push('CPU / other', 'time / other');
  const errors = rows.flatMap(({ name, error }) => (error === null ? [] : `\n${name} failed: ${error}`));
  return [markdownTable(header, rows.map(formatRow)), ...errors].join('\n');
}
