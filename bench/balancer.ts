/** `npm run bench -- balancer`: measures call latency with 100 backends, of which one is slow and one fails. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { balancer } from '@polder/client/balancer';
import { track, untrack } from './kv/tracked-resources.ts';
import { formatCompact, formatInteger, formatQuotient, markdownTable } from './markdown.ts';

const BACKENDS = 100;
const CALLERS = 10;
/** Think time between a caller's requests. Without it, the benchmark would be CPU-bound. */
const THINK_TIME_MS = 10;
const ROUNDS = 6;
/** One round for each order of the subjects. */
const QUICK_ROUNDS = 3;
const ROUND_MS = 2_000;

type Call = () => Promise<unknown>;

export interface BalancerRow {
  readonly subject: string;
  readonly calls: number;
  /** Latency percentiles of the successful calls. */
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly p999Ms: number;
  readonly failed: number;
}

export async function benchBalancer(progress: (line: string) => void, quick: boolean): Promise<BalancerRow[]> {
  const createPoolCall = await loadUndiciPool();
  const backends = await startBackends();
  try {
    const subjects = new Map<string, Call>([
      ['@polder/client/balancer', createBalancedCall(backends.addresses)],
      ['round robin, fetch', createRoundRobinCall(backends.addresses)],
      ['undici BalancedPool', createPoolCall(backends.addresses)],
    ]);
    const results = new Map(
      [...subjects.keys()].map((subject) => [subject, { latenciesMs: [] as number[], failed: 0 }]),
    );
    // The first round warms up. Each round rotates the order of the subjects, so that load spikes affect all of them.
    for (let round = 0; round <= (quick ? QUICK_ROUNDS : ROUNDS); round++) {
      const rotation = round % subjects.size;
      const order = [...subjects].slice(rotation).concat([...subjects].slice(0, rotation));
      for (const [subject, call] of order) {
        progress(`balancer: ${subject}, round ${round}`);
        const { latenciesMs, failed } = await runLoad(call);
        const result = results.get(subject);
        if (round === 0 || result === undefined) continue;
        for (const latencyMs of latenciesMs) result.latenciesMs.push(latencyMs);
        result.failed += failed;
      }
    }
    return Array.from(results, ([subject, { latenciesMs, failed }]) => summarize(subject, latenciesMs, failed));
  } finally {
    await backends.stop();
  }
}

/** Formats the Markdown table for README.md. The first row is Polder's. */
export function formatBalancer(rows: readonly BalancerRow[]): string {
  const [polder] = rows;
  const header = ['balancer', 'calls', 'p50, ms', 'p99, ms', 'p99.9, ms', 'failed, %', 'Polder / peer: calls', 'p99'];
  const lines = rows.map((row) => [
    row.subject,
    formatInteger(row.calls),
    ...[row.p50Ms, row.p99Ms, row.p999Ms].map(formatCompact),
    ((100 * row.failed) / row.calls).toFixed(2),
    ...(['calls', 'p99Ms'] as const).map((metric) =>
      row === polder ? '' : formatQuotient(polder?.[metric], row[metric]),
    ),
  ]);
  return markdownTable(header, lines);
}

function createBalancedCall(addresses: readonly string[]): Call {
  const api = balancer(addresses);
  return async () => (await api.fetch('/')).text();
}

function createRoundRobinCall(addresses: readonly string[]): Call {
  let next = 0;
  return async () => (await fetch(`${addresses[next++ % addresses.length]}/`)).text();
}

async function loadUndiciPool(): Promise<(addresses: readonly string[]) => Call> {
  const { BalancedPool } = await import('undici').catch((cause: unknown) => {
    throw new Error(
      'This benchmark compares with undici, which is not installed. Add it with: npm install --save-dev undici',
      { cause },
    );
  });
  return (addresses) => {
    const pool = new BalancedPool([...addresses]);
    return async () => (await pool.request({ path: '/', method: 'GET' })).body.text();
  };
}

/** Runs one round of closed-loop load: each caller makes its calls sequentially. */
async function runLoad(call: Call): Promise<{ latenciesMs: readonly number[]; failed: number }> {
  const latenciesMs: number[] = [];
  let failed = 0;
  const endMs = performance.now() + ROUND_MS;
  const runCaller = async (): Promise<void> => {
    for (let startMs = performance.now(); startMs < endMs; startMs = performance.now()) {
      try {
        await call();
        latenciesMs.push(performance.now() - startMs);
      } catch {
        failed++;
      }
      await sleep(THINK_TIME_MS);
    }
  };
  await Promise.all(Array.from({ length: CALLERS }, runCaller));
  return { latenciesMs, failed };
}

function summarize(subject: string, latenciesMs: number[], failed: number): BalancerRow {
  const sorted = latenciesMs.sort((left, right) => left - right);
  const percentile = (fraction: number): number => sorted[Math.ceil(fraction * sorted.length) - 1] ?? Number.NaN;
  return {
    subject,
    calls: sorted.length + failed,
    p50Ms: percentile(0.5),
    p99Ms: percentile(0.99),
    p999Ms: percentile(0.999),
    failed,
  };
}

async function startBackends(): Promise<{ addresses: readonly string[]; stop(): Promise<void> }> {
  const program = fileURLToPath(new URL('balancer-backends.ts', import.meta.url));
  const child = spawn(process.execPath, [program, String(BACKENDS)], { stdio: ['pipe', 'pipe', 'inherit'] });
  const exit = once(child, 'exit');
  const handle = {
    stop: async (): Promise<void> => {
      child.stdin.end();
      await exit;
      untrack(handle);
    },
    kill: (): void => void child.kill('SIGKILL'),
  };
  track(handle);
  const [line] = (await once(createInterface(child.stdout), 'line')) as [string];
  return { addresses: JSON.parse(line) as string[], stop: handle.stop };
}
