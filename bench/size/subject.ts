/** A single-member store with many keys, and the requests that the benchmark sends to it. */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { isAlive, type ProcessMember } from '@polder/test-support/process-cluster';
import { Cluster, type ComparedStore } from '../kv/cluster.ts';
import { Http2Connection } from '../kv/http2-connection.ts';
import { bytesField, varintField } from '../kv/protobuf.ts';
import { WatchStream } from './watches.ts';

const VALUE = Buffer.alloc(100, 0x61);
const PREFIX = 'size/';
/** The exclusive end of the prefix's key range. */
const RANGE_END = 'size0';
/** Polder and etcd both allow at most 128 operations per transaction by default. */
const PUTS_PER_TXN = 100;
const FILL_CONCURRENCY = 8;
const STOP_TIMEOUT_MS = 20_000;
/** Pause between the small probe puts that run concurrently with an operation. */
const PROBE_PAUSE_MS = 2;
const SAMPLE_INTERVAL_MS = 50;

export interface Cost {
  readonly ms: number;
  readonly cpuMs: number;
  /** Highest resident memory. */
  readonly residentBytes: number;
  /** Maximum latency of a concurrent probe put. */
  readonly putMs: number;
}

export interface RangeFields {
  readonly limit?: number;
  readonly revision?: number;
  readonly countOnly?: boolean;
}

export function formatKey(keyIndex: number): string {
  return PREFIX + String(keyIndex).padStart(8, '0');
}

export class StoreUnderTest {
  readonly name: ComparedStore;
  readonly #cluster: Cluster;
  #connection: Http2Connection;
  #probeConnection: Http2Connection;

  private constructor(
    name: ComparedStore,
    cluster: Cluster,
    connection: Http2Connection,
    probeConnection: Http2Connection,
  ) {
    this.name = name;
    this.#cluster = cluster;
    this.#connection = connection;
    this.#probeConnection = probeConnection;
  }

  static async start(name: ComparedStore): Promise<StoreUnderTest> {
    const cluster = await Cluster.start({ name, members: 1 });
    return new StoreUnderTest(name, cluster, await connectToMember(cluster), await connectToMember(cluster));
  }

  get #member(): ProcessMember {
    return this.#cluster.members[0] as ProcessMember;
  }

  // ── requests ──────────────────────────────────────────────────────────────────────────────────────────────

  /** Sends a request. Throws if it fails, or if the response is shorter than `minBytes`. */
  async #call(path: string, fields: readonly Uint8Array[], minBytes = 1): Promise<void> {
    const connection = this.#connection;
    const bytes = await new Promise<number | null>((resolve) => {
      connection.call(`/etcdserverpb.${path}`, Buffer.concat(fields), resolve);
    });
    if (bytes === null || bytes < minBytes) throw new Error(`${path} responded with ${bytes ?? 'no'} bytes`);
  }

  /**
   * Writes the keys with indexes 0, `step`, 2 * `step` and so on below `end`, in transactions of `PUTS_PER_TXN` puts.
   */
  async fill(end: number, step = 1): Promise<void> {
    let next = 0;
    const runFiller = async (): Promise<void> => {
      while (next < end) {
        const puts: Uint8Array[] = [];
        for (; puts.length < PUTS_PER_TXN && next < end; next += step) {
          const put = Buffer.concat([bytesField(1, Buffer.from(formatKey(next))), bytesField(2, VALUE)]);
          puts.push(bytesField(2, bytesField(2, put)));
        }
        await this.#call('KV/Txn', puts);
      }
    };
    await Promise.all(Array.from({ length: FILL_CONCURRENCY }, runFiller));
  }

  /** Puts keys under a prefix that no watch covers, with `callers` concurrent callers. */
  async putUnwatchedKeys(count: number, callers: number): Promise<void> {
    let next = 0;
    const runCaller = async (): Promise<void> => {
      while (next < count) {
        await this.#call('KV/Put', [bytesField(1, Buffer.from(`elsewhere/${next++ % 100}`)), bytesField(2, VALUE)]);
      }
    };
    await Promise.all(Array.from({ length: callers }, runCaller));
  }

  /** Reads the keys starting at index `from`. The response must contain at least `minKeys` keys. */
  async range(from: number, minKeys: number, { limit = 0, revision = 0, countOnly }: RangeFields = {}): Promise<void> {
    const fields = [...encodeKeyRange(from), varintField(3, limit), varintField(4, revision)];
    if (countOnly === true) fields.push(varintField(9, 1));
    await this.#call('KV/Range', fields, 1 + minKeys * VALUE.length);
  }

  async delete(from: number, to: number): Promise<void> {
    await this.#call('KV/DeleteRange', encodeKeyRange(from, to));
  }

  /** Resolves when the old versions are removed. */
  async compact(revision: number): Promise<void> {
    await this.#call('KV/Compact', [varintField(1, revision), varintField(2, 1)]);
  }

  async backup(minKeys: number): Promise<void> {
    await this.#call('Maintenance/Snapshot', [], minKeys * VALUE.length);
  }

  /** Returns the store's current revision. */
  async fetchRevision(): Promise<number> {
    const { host, clientPort } = this.#member;
    const body = JSON.stringify({ key: Buffer.from('none').toString('base64') });
    const response = await fetch(`http://${host}:${clientPort}/v3/kv/range`, { method: 'POST', body });
    const { header } = (await response.json()) as { header: { revision: string } };
    return Number(header.revision);
  }

  openWatchStream(): WatchStream {
    return new WatchStream(this.#member.host, this.#member.clientPort);
  }

  /**
   * Opens `count` watches on all keys, starting at a past revision. Resolves when each has received `eventsPerWatch`
   * events.
   */
  async resumeWatches(count: number, startRevision: number, eventsPerWatch: number): Promise<void> {
    const watches = this.openWatchStream();
    try {
      for (let i = 0; i < count; i++) watches.create({ key: PREFIX, rangeEnd: RANGE_END, startRevision });
      await watches.waitUntil(() => watches.eventCount >= count * eventsPerWatch);
    } finally {
      watches.close();
    }
  }

  // ── measuring ─────────────────────────────────────────────────────────────────────────────────────────────

  /** Measures an operation while another client keeps putting a small value. */
  async measure(operation: () => Promise<void>): Promise<Cost> {
    let isDone = false;
    let putMs = 0;
    const probeLoop = (async () => {
      while (!isDone) {
        const startMs = performance.now();
        await this.#probe();
        putMs = Math.max(putMs, performance.now() - startMs);
        await sleep(PROBE_PAUSE_MS);
      }
    })();
    let residentBytes = this.#residentBytes();
    const sampler = setInterval(() => {
      residentBytes = Math.max(residentBytes, this.#residentBytes());
    }, SAMPLE_INTERVAL_MS);
    const [cpuBeforeMs, startMs] = [this.#cluster.cpuMs(), performance.now()];
    try {
      await operation();
      const ms = performance.now() - startMs;
      const cost = { ms, cpuMs: this.#cluster.cpuMs() - cpuBeforeMs };
      isDone = true;
      await probeLoop;
      return { ...cost, residentBytes: Math.max(residentBytes, this.#residentBytes()), putMs };
    } finally {
      isDone = true;
      clearInterval(sampler);
    }
  }

  async #probe(): Promise<void> {
    const put = Buffer.concat([bytesField(1, Buffer.from('probe')), bytesField(2, Buffer.from('x'))]);
    const bytes = await new Promise((resolve) => this.#probeConnection.call('/etcdserverpb.KV/Put', put, resolve));
    // The put fails when the store is stopped after a timeout. Pause to avoid a busy loop.
    if (bytes === null) await sleep(SAMPLE_INTERVAL_MS);
  }

  #residentBytes(): number {
    return isAlive(this.#member) ? (this.#cluster.residentBytes()[0] ?? 0) : 0;
  }

  // ── starting and stopping ─────────────────────────────────────────────────────────────────────────────────

  /** Restarts the member, and measures the time from process start to the first acknowledged put. */
  async restart(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<Cost> {
    const { child } = this.#member;
    if (child !== null && isAlive(this.#member)) {
      const exited = once(child, 'exit');
      child.kill(signal);
      await Promise.race([exited, sleep(STOP_TIMEOUT_MS, undefined, { ref: false })]);
      if (isAlive(this.#member)) child.kill('SIGKILL');
      await exited;
    }
    const startMs = performance.now();
    this.#cluster.startMember(this.#member);
    await this.#cluster.waitUntilServing(this.#member);
    const ms = performance.now() - startMs;
    await this.#connect();
    return { ms, cpuMs: this.#cluster.cpuMs(), residentBytes: this.#residentBytes(), putMs: ms };
  }

  /** Restarts the store after a timeout, because it may still be busy with the timed-out operation. */
  async recover(): Promise<void> {
    try {
      await this.restart('SIGKILL');
    } catch {
      // A large store may need more time to start on a busy machine.
      await this.#cluster.waitUntilServing(this.#member);
      await this.#connect();
    }
  }

  async #connect(): Promise<void> {
    this.#connection = await connectToMember(this.#cluster);
    this.#probeConnection = await connectToMember(this.#cluster);
  }

  async stop(): Promise<void> {
    this.#connection.close();
    this.#probeConnection.close();
    await this.#cluster.stop();
  }
}

function encodeKeyRange(from: number, to?: number): Uint8Array[] {
  return [
    bytesField(1, Buffer.from(formatKey(from))),
    bytesField(2, Buffer.from(to === undefined ? RANGE_END : formatKey(to))),
  ];
}

async function connectToMember({ members }: Cluster): Promise<Http2Connection> {
  const { host, clientPort } = members[0] as ProcessMember;
  return Http2Connection.connect(host, clientPort, () => undefined);
}
