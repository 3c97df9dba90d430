/**
 * A closed-loop load generator that works with every benchmarked store. A *caller* is a simulated client with one
 * request in flight. Callers share connections.
 */

import type { ProcessMember } from '@polder/test-support/process-cluster';
import type { Cluster } from './cluster.ts';
import type { Connection } from './connection.ts';
import { Http2Connection } from './http2-connection.ts';
import type { RequestTemplate } from './template.ts';

const CONNECTIONS = 16;
const MAX_LATENCY_SAMPLES = 4_000_000;
const PRELOAD_CALLERS = 256;
/** Maximum bytes in flight while keys are preloaded, so that no request takes seconds. */
const PRELOAD_BYTES = 4 * 1024 * 1024;

/** The measurements of one time slice of load. "Loader" is the load generator. */
export interface Slice {
  readonly seconds: number;
  readonly latenciesMs: Float64Array;
  /** CPU time of all members. */
  readonly serverCpuMs: number;
  readonly loaderCpuMs: number;
}

export type RequestFactory<Operation extends string> = (operation: Operation, value: Uint8Array) => RequestTemplate;

export interface LoadOptions<Operation extends string> {
  readonly cluster: Cluster;
  /** Builds the requests of an operation. */
  readonly createRequests: RequestFactory<Operation>;
  readonly keys: number;
  readonly valueBytes: number;
  /** Opens a connection to a member. Default: gRPC. */
  readonly connect?: (member: ProcessMember) => Connection | Promise<Connection>;
  /** Number of connections. Default: 16. */
  readonly connections?: number;
}

export class LoadGenerator<Operation extends string> {
  readonly cluster: Cluster;
  readonly #createRequests: RequestFactory<Operation>;
  readonly #keyCount: number;
  readonly #value: Uint8Array;
  readonly #connections: readonly Connection[];
  #nextKeyIndex = 0;
  #sliceCount = 0;

  private constructor(options: LoadOptions<Operation>, connections: readonly Connection[]) {
    this.cluster = options.cluster;
    this.#createRequests = options.createRequests;
    this.#keyCount = options.keys;
    this.#value = new Uint8Array(options.valueBytes).fill(0x61);
    this.#connections = connections;
  }

  static async start<Operation extends string>(options: LoadOptions<Operation>): Promise<LoadGenerator<Operation>> {
    const { members } = options.cluster;
    const { connect = connectGrpc } = options;
    const connections: Connection[] = [];
    for (let i = 0; i < (options.connections ?? CONNECTIONS); i++) {
      const member = members[i % members.length];
      if (member === undefined) throw new Error('the cluster has no members');
      connections.push(await connect(member));
    }
    return new LoadGenerator(options, connections);
  }

  /** Writes every key once, so that reads find them. */
  async preloadKeys(writeOperation: Operation): Promise<void> {
    const { path, buildRequest } = this.#createRequests(writeOperation, this.#value);
    let next = 0;
    const callers = Math.min(PRELOAD_CALLERS, Math.ceil(PRELOAD_BYTES / this.#value.length));
    await this.#runCallers(callers, (connection, finish) => {
      const writeNextKey = (): void => {
        if (next >= this.#keyCount) return finish(null);
        connection.call(path, buildRequest(next++), (bytes) => {
          if (bytes === null) finish(new Error(`${this.cluster.name} rejected a ${writeOperation}`));
          else writeNextKey();
        });
      };
      writeNextKey();
    });
  }

  /** Measures one time slice. A failed request ends the benchmark, so that errors never count as throughput. */
  async run(operation: Operation, callers: number, durationMs: number): Promise<Slice> {
    const { path, minResponseBytes, buildRequest } = this.#createRequests(operation, this.#value);
    const latenciesMs = new Float64Array(MAX_LATENCY_SAMPLES);
    let count = 0;
    const serverCpuBefore = this.cluster.cpuMs();
    const ownCpuBefore = process.cpuUsage();
    const startMs = performance.now();
    const endMs = startMs + durationMs;
    await this.#runCallers(callers, (connection, finish) => {
      let sentMs = startMs;
      const onResponse = (bytes: number | null): void => {
        if (bytes === null || bytes < minResponseBytes) {
          return finish(new Error(`${this.cluster.name} failed a ${operation}: ${bytes ?? 'no'} response bytes`));
        }
        const nowMs = performance.now();
        latenciesMs[count++] = nowMs - sentMs;
        if (nowMs >= endMs) return finish(null);
        sentMs = nowMs;
        connection.call(path, buildRequest(this.#nextKeyIndex++ % this.#keyCount), onResponse);
      };
      connection.call(path, buildRequest(this.#nextKeyIndex++ % this.#keyCount), onResponse);
    });
    const seconds = (performance.now() - startMs) / 1_000;
    const { user, system } = process.cpuUsage(ownCpuBefore);
    const serverCpuMs = this.cluster.cpuMs() - serverCpuBefore;
    return { seconds, latenciesMs: latenciesMs.slice(0, count), serverCpuMs, loaderCpuMs: (user + system) / 1_000 };
  }

  close(): void {
    for (const connection of this.#connections) connection.close();
  }

  /**
   * Runs the callers concurrently. Each slice starts at a different connection, so that a single caller reaches every
   * member over time.
   */
  #runCallers(
    callers: number,
    start: (connection: Connection, finish: (error: Error | null) => void) => void,
  ): Promise<void> {
    const offset = this.#sliceCount++;
    return new Promise((resolve, reject) => {
      let runningCallers = callers;
      for (let caller = 0; caller < callers; caller++) {
        const connection = this.#connections[(caller + offset) % this.#connections.length];
        if (connection === undefined) throw new Error('the load generator has no connections');
        start(connection, (error) => {
          if (error !== null) reject(error);
          else if (--runningCallers === 0) resolve();
        });
      }
    });
  }
}

function connectGrpc({ host, clientPort }: ProcessMember): Promise<Connection> {
  return Http2Connection.connect(host, clientPort, () => undefined);
}
