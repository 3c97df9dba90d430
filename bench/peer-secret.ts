/** Measures puts at the leaders of two clusters in turn, of which one has a peer secret. */
import { randomBytes } from 'node:crypto';
import { callsPerSecond } from './callers.ts';
import { type EmbeddedCluster, startEmbeddedCluster } from './embedded-cluster.ts';
import { median } from './kv/kv.ts';
import { formatInteger, markdownTable } from './markdown.ts';

const WORKLOADS = [
  { callers: 1, valueBytes: 256 },
  { callers: 64, valueBytes: 256 },
  { callers: 4, valueBytes: 16_384 },
] as const;
const ROUNDS = 7;
const SLICE_MS = 500;
const WARM_UP_MS = 4_000;

interface Row {
  readonly callers: number;
  readonly valueBytes: number;
  /** The median of the rounds' ratios. */
  readonly ratio: number;
}

export async function benchPeerSecret(): Promise<Row[]> {
  await using clusters = new AsyncDisposableStack();
  const stop = (cluster: EmbeddedCluster): Promise<void> => cluster.stop();
  const open = clusters.adopt(await startEmbeddedCluster('store'), stop);
  const peerSecret = randomBytes(32).toString('hex');
  const secret = clusters.adopt(await startEmbeddedCluster('store', '', { peerSecret }), stop);
  const rows: Row[] = [];
  for (const { callers, valueBytes } of WORKLOADS) {
    const value = randomBytes(valueBytes);
    const measure = ({ leader }: EmbeddedCluster, durationMs: number): Promise<number> =>
      callsPerSecond(() => leader.write(value), callers, durationMs);
    if (rows.length === 0) for (const cluster of [open, secret]) await measure(cluster, WARM_UP_MS);
    const ratios: number[] = [];
    while (ratios.length < ROUNDS) ratios.push((await measure(secret, SLICE_MS)) / (await measure(open, SLICE_MS)));
    rows.push({ callers, valueBytes, ratio: median(ratios) });
  }
  return rows;
}

export function formatPeerSecret(rows: readonly Row[]): string {
  return markdownTable(
    ['callers', 'value, bytes', 'puts with / without the secret'],
    rows.map(({ callers, valueBytes, ratio }) => [formatInteger(callers), formatInteger(valueBytes), ratio.toFixed(2)]),
  );
}
