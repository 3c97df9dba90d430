/** Compares the registers with another checkout and with CouchDB. Both sides run at once, and take turns. */
import { Cluster } from '../kv/cluster.ts';
import { type LoadSummary, measureAlternating, summarize } from '../kv/kv.ts';
import { LoadGenerator, type Slice } from '../kv/load.ts';
import type { RequestTemplate } from '../kv/template.ts';
import { formatInteger, markdownTable } from '../markdown.ts';
import { Http1Connection } from '../rest/http1-connection.ts';
import { createDatabase } from './couchdb.ts';
import { createPolderRequests } from './requests.ts';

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

export function compareWithCheckout(other: string, clusterCount: number): Promise<Comparison[]> {
  return compare(['eventual write', 'eventual read'], clusterCount, async (isOwn) => {
    const cluster = await Cluster.start({ name: 'polder', members: MEMBERS, checkout: isOwn ? undefined : other });
    return LoadGenerator.start({ ...DATASET, cluster, createRequests: createPolderRequests });
  });
}

export function compareWithCouchDb(): Promise<Comparison[]> {
  return compare(HTTP_OPERATIONS, 1, async (isOwn) => {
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

/** The first operation also fills the store. Several clusters average out how V8 happens to optimize a process. */
async function compare<Operation extends string>(
  operations: readonly [Operation, ...Operation[]],
  clusterCount: number,
  start: (isOwn: boolean) => Promise<LoadGenerator<Operation>>,
): Promise<Comparison[]> {
  const rows = operations.map((operation) => ({ operation, own: [] as Slice[], other: [] as Slice[] }));
  for (let i = 0; i < clusterCount; i++) {
    const generators = [await start(true), await start(false)];
    for (const generator of generators) await generator.preloadKeys(operations[0]);
    for (const row of rows) {
      const measures = generators.map((generator) => (ms: number) => generator.run(row.operation, CALLERS, ms));
      await measureAlternating(measures, WARM_UP);
      const [own = [], other = []] = await measureAlternating(measures, PLAN);
      row.own.push(...own);
      row.other.push(...other);
    }
    for (const generator of generators) {
      generator.close();
      await generator.cluster.stop();
    }
  }
  return rows.map(({ operation, own, other }) => ({ operation, own: summarize(own), other: summarize(other) }));
}

export function formatComparisonTable(otherName: string, rows: readonly Comparison[]): string {
  return markdownTable(
    [`${CALLERS} callers`, 'requests/s', otherName, 'throughput ratio', 'CPU ratio'],
    rows.map(({ operation, own, other }) => [
      operation,
      formatInteger(own.opsPerSecond),
      formatInteger(other.opsPerSecond),
      (own.opsPerSecond / other.opsPerSecond).toFixed(2),
      (own.serverCpuUs / other.serverCpuUs).toFixed(2),
    ]),
  );
}
