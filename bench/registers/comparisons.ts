/** Compares the registers with CouchDB. Both sides run at once, and take turns. */
import { Cluster } from '../kv/cluster.ts';
import { type LoadSummary, measureAlternating, summarize } from '../kv/kv.ts';
import { LoadGenerator } from '../kv/load.ts';
import type { RequestTemplate } from '../kv/template.ts';
import { formatInteger, markdownTable } from '../markdown.ts';
import { createDatabase } from './couchdb.ts';
import { Http1Connection } from './http1-connection.ts';

const MEMBERS = 3;
const CALLERS = 64;
const DATASET = { keys: 5_000, valueBytes: 100 };
const WARM_UP = { rounds: 5, sliceMs: 1_000 };
const PLAN = { rounds: 7, sliceMs: 700 };
const HTTP_OPERATIONS = ['write, 1 copy', 'write, 2 copies', 'read, 1 copy'] as const;

type HttpOperation = (typeof HTTP_OPERATIONS)[number];

export interface Comparison {
  readonly operation: string;
  readonly own: LoadSummary;
  readonly other: LoadSummary;
}

export function compareWithCouchDb(): Promise<Comparison[]> {
  return compare(async (isOwn) => {
    const cluster = isOwn
      ? await Cluster.start({ name: 'polder', members: MEMBERS })
      : await Cluster.spawn({ name: 'couchdb', members: MEMBERS });
    if (!isOwn) await createDatabase(cluster, 'bench');
    // Every write creates a key, because CouchDB would need a read of the revision before an overwrite.
    let writeCount = 0;
    const createRequests = (operation: HttpOperation, bytes: Uint8Array): RequestTemplate => {
      const value = Buffer.from(bytes).toString();
      if (operation === 'read, 1 copy') {
        return {
          path: isOwn ? '/polder/registers/read' : 'GET /bench/',
          minResponseBytes: value.length,
          buildRequest: (index) => Buffer.from(isOwn ? `{"key":"k${index}"}` : `k${index}?r=1`),
        };
      }
      const copies = operation === 'write, 1 copy' ? 1 : 2;
      return {
        path: isOwn ? '/polder/registers/write' : `/bench?w=${copies}`,
        minResponseBytes: 1,
        buildRequest: () => {
          const key = `k${writeCount++}`;
          return Buffer.from(JSON.stringify(isOwn ? { key, value, copies } : { _id: key, value }));
        },
      };
    };
    return LoadGenerator.start({
      ...DATASET,
      cluster,
      createRequests,
      connections: CALLERS,
      connect: ({ host, clientPort }) => new Http1Connection(host, clientPort),
    });
  });
}

/** The first operation also fills the store. */
async function compare(start: (isOwn: boolean) => Promise<LoadGenerator<HttpOperation>>): Promise<Comparison[]> {
  const generators = [await start(true), await start(false)];
  for (const generator of generators) await generator.preloadKeys(HTTP_OPERATIONS[0]);
  const rows: Comparison[] = [];
  for (const operation of HTTP_OPERATIONS) {
    const measures = generators.map((generator) => (ms: number) => generator.run(operation, CALLERS, ms));
    await measureAlternating(measures, WARM_UP);
    const [own = [], other = []] = await measureAlternating(measures, PLAN);
    rows.push({ operation, own: summarize(own), other: summarize(other) });
  }
  for (const generator of generators) {
    generator.close();
    await generator.cluster.stop();
  }
  return rows;
}

export function formatComparisonTable(rows: readonly Comparison[]): string {
  return markdownTable(
    ['Polder / CouchDB', 'Polder/s', 'CouchDB/s', 'throughput', 'CPU'],
    rows.map(({ operation, own, other }) => [
      operation,
      formatInteger(own.opsPerSecond),
      formatInteger(other.opsPerSecond),
      (own.opsPerSecond / other.opsPerSecond).toFixed(2),
      (own.serverCpuUs / other.serverCpuUs).toFixed(2),
    ]),
  );
}
