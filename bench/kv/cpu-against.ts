/**
 * Compares the CPU time of small requests between this checkout and another built checkout. Each checkout runs a
 * one-member cluster. Both do the same work concurrently, so they see the same background load. The members are
 * embedded, so network overhead does not mask the cost of the store.
 */
import { execFile } from 'node:child_process';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { markdownTable } from '../markdown.ts';
import type { BenchOptions } from '../options.ts';
import { median } from './kv.ts';

const OPERATIONS = ['put', 'read'] as const;
const THIS_CHECKOUT = join(import.meta.dirname, '../..');
const MEMBER_SCRIPT = join(import.meta.dirname, 'cpu-against-member.ts');
const RUN_TIMEOUT_MS = 300_000;

type CpuUs = Readonly<Record<(typeof OPERATIONS)[number], number>>;

export interface CpuComparison {
  /**
   * Several pairs of processes are measured, because V8 optimizes each process differently. `here` is the result of
   * this checkout, and `there` that of the other checkout.
   */
  readonly pairs: readonly { readonly here: CpuUs; readonly there: CpuUs }[];
  /** The machine's load average at the end of the benchmark. */
  readonly load: number;
}

export async function benchCpuAgainst(
  progress: (line: string) => void,
  quick: boolean,
  { against }: BenchOptions,
): Promise<CpuComparison> {
  if (against === null) throw new Error('Specify the other checkout with --against CHECKOUT.');
  const pairs: CpuComparison['pairs'][number][] = [];
  while (pairs.length < (quick ? 5 : 15)) {
    const [here, there] = await Promise.all([measure(THIS_CHECKOUT), measure(against)]);
    pairs.push({ here, there });
    progress(`pair ${pairs.length}: ${JSON.stringify({ here, there })}`);
  }
  return { pairs, load: loadavg()[0] ?? 0 };
}

async function measure(checkout: string): Promise<CpuUs> {
  const { stdout } = await promisify(execFile)(process.execPath, [MEMBER_SCRIPT, checkout], {
    timeout: RUN_TIMEOUT_MS,
  });
  return JSON.parse(stdout) as CpuUs;
}

export function formatCpuAgainstTable({ pairs, load }: CpuComparison): string {
  const rows = OPERATIONS.map((operation) => {
    const mediansUs = (['here', 'there'] as const).map((side) => median(pairs.map((pair) => pair[side][operation])));
    const ratios = pairs.map(({ here, there }) => here[operation] / there[operation]);
    const ratioStats = [median(ratios), Math.min(...ratios), Math.max(...ratios)];
    return [
      `${operation}, 256 B`,
      ...mediansUs.map((each) => each.toFixed(1)),
      ...ratioStats.map((each) => each.toFixed(2)),
    ];
  });
  const table = markdownTable(['', 'this µs', 'other µs', 'median ratio', 'min', 'max'], rows);
  return `${table}\n\nFinal load average: ${load.toFixed(1)}`;
}
