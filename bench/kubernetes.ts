/**
 * Replays the workload of a Kubernetes API server with about 1,000 nodes, at typical rates, and checks each response.
 * The workload includes paginated lists at a fixed revision, compare-and-set transactions, watches with progress
 * notifications, leases and compactions.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { createMessage, EtcdClient, type EtcdRequest, prefixRangeEnd } from '@polder/client/etcd';
import {
  type Compare,
  PutRequest,
  RangeRequest,
  type RequestOp,
  Compare_CompareResult as Result,
  Compare_CompareTarget as Target,
  WatchCreateRequest,
  WatchRequest,
  type WatchResponse,
} from '@polder/client/generated/etcdserverpb/rpc';
import type { KeyValue } from '@polder/client/generated/mvccpb/kv';
import { GrpcClient } from '@polder/client/grpc/client';
import { decodeWatchResponse } from '@polder/client/grpc/fast-decoders';
import { Cluster } from './kv/cluster.ts';

const MEMBERS = 3;
const OBJECTS = 10_000;
const OBJECT_BYTES = 1_000;
const PAGE_SIZE = 500;
const NODES = 1_000;
const WATCHES = 200;
const IDLE_WATCHES = 100;
/** Nodes renew their lease object every 10 s. */
const RENEWALS_PER_SECOND = NODES / 10;
const CHANGES_PER_SECOND = 10;
const LIST_EVERY_MS = 10_000;
const COMPACT_EVERY_MS = 5 * 60_000;
const EVENT_TTL_S = 3_600n;
const CATCH_UP_TIMEOUT_MS = 120_000;

export interface KubernetesReport {
  readonly minutes: number;
  readonly calls: Readonly<Record<string, { count: number; p50Ms: number; p99Ms: number; maxMs: number }>>;
  readonly watches: number;
  readonly events: number;
  readonly progressNotifications: number;
  readonly residentBytesBefore: readonly number[];
  readonly residentBytesAfter: readonly number[];
  /** Consistency violations, that is, incorrect responses. There must be none. */
  readonly faults: readonly string[];
  /** Requests that failed or timed out. */
  readonly failures: readonly string[];
}

const encoder = new TextEncoder();
const podKey = (n: number): Uint8Array => encoder.encode(`/registry/pods/default/pod-${String(n).padStart(5, '0')}`);
const nodeLeaseKey = (n: number): Uint8Array => encoder.encode(`/registry/leases/kube-node-lease/node-${n}`);

class ApiServer {
  readonly violations: string[] = [];
  /** Requests that failed or timed out, possibly just because the machine is overloaded. */
  readonly failures: string[] = [];
  readonly durations = new Map<string, number[]>();
  readonly #client: EtcdClient;
  /** The last known revision of each object, as in an API server's cache. */
  readonly #revisions = new Map<string, bigint>();
  /** Objects whose last write has an unknown outcome. */
  readonly #uncertainKeys = new Set<string>();

  constructor(endpoints: readonly string[]) {
    this.#client = new EtcdClient(endpoints);
  }

  close(): void {
    this.#client.close();
  }

  async measure<Result>(kind: string, call: () => Promise<Result>): Promise<Result | null> {
    const startMs = performance.now();
    try {
      const result = await call();
      this.durations.set(kind, [...(this.durations.get(kind) ?? []).slice(-99_999), performance.now() - startMs]);
      return result;
    } catch (error) {
      this.failures.push(`${kind}: ${error instanceof Error ? error.message : String(error)}`);
      return null;
    }
  }

  /**
   * Creates or replaces an object with compare-and-set. The expected revision is the last known one, or 0 for a new
   * object.
   */
  async write(kind: string, key: Uint8Array, lease = 0n): Promise<void> {
    const name = Buffer.from(key).toString();
    const knownRevision = this.#revisions.get(name) ?? 0n;
    const value = encoder.encode('x'.repeat(OBJECT_BYTES));
    const txnResponse = await this.measure(kind, () =>
      this.#client.call('write', 'txn', {
        compare: [compareRevision(key, knownRevision)],
        success: [{ request: { $case: 'requestPut', value: createMessage(PutRequest, { key, value, lease }) } }],
        failure: [rangeOp(key)],
      }),
    );
    if (txnResponse === null) {
      this.#uncertainKeys.add(name);
      return;
    }
    const wasUncertain = this.#uncertainKeys.delete(name);
    if (txnResponse.succeeded) {
      this.#revisions.set(name, txnResponse.header?.revision ?? 0n);
      return;
    }
    // There is no other writer, so a conflict is a violation unless the previous write's outcome was unknown. Like the
    // API server, continue from the revision in the response.
    if (!wasUncertain) this.violations.push(`${kind}: ${name} was not at revision ${knownRevision}`);
    const response = txnResponse.responses[0]?.response;
    const currentObject = response?.$case === 'responseRange' ? response.value.kvs[0] : undefined;
    this.#revisions.set(name, currentObject?.modRevision ?? 0n);
  }

  /**
   * Lists all objects page by page, at the revision of the first page. Returns the sum of their versions (the total
   * number of writes), or null if a request failed.
   */
  async list(): Promise<number | null> {
    const prefix = encoder.encode('/registry/pods/');
    const rangeEnd = prefixRangeEnd(prefix);
    let [key, revision, objectCount, writes] = [prefix, 0n, 0, 0];
    const seenKeys = new Set<string>();
    for (;;) {
      const request: Partial<EtcdRequest<'range'>> = { key, rangeEnd, limit: BigInt(PAGE_SIZE), revision };
      const page = await this.measure('list page', () => this.#client.call('read', 'range', request));
      if (page === null) return null;
      revision ||= page.header?.revision ?? 0n;
      for (const pair of page.kvs) this.#checkListedObject(pair, revision, seenKeys);
      objectCount += page.kvs.length;
      writes += page.kvs.reduce((sum, { version }) => sum + Number(version), 0);
      const last = page.kvs.at(-1);
      if (!page.more || last === undefined) break;
      key = Buffer.concat([last.key, new Uint8Array(1)]);
    }
    if (objectCount !== OBJECTS) this.violations.push(`list: ${objectCount} objects instead of ${OBJECTS}`);
    return writes;
  }

  #checkListedObject({ key, modRevision }: KeyValue, revision: bigint, seenKeys: Set<string>): void {
    const name = Buffer.from(key).toString();
    if (modRevision > revision) this.violations.push(`list: ${name} is newer than the revision of the list`);
    if (seenKeys.has(name)) this.violations.push(`list: ${name} was listed twice`);
    seenKeys.add(name);
  }

  /** Returns the total number of writes to the objects, retrying the list until every page succeeds. */
  async countWrites(): Promise<number> {
    for (;;) {
      const writes = await this.list();
      if (writes !== null) return writes;
    }
  }

  async grantLease(): Promise<bigint> {
    const response = await this.measure('lease grant', () =>
      this.#client.call('write', 'leaseGrant', { TTL: EVENT_TTL_S }),
    );
    return response?.ID ?? 0n;
  }

  async checkNodeLeaseCount(): Promise<void> {
    const key = encoder.encode('/registry/leases/');
    const request = { key, rangeEnd: prefixRangeEnd(key), countOnly: true };
    const response = await this.measure('count', () => this.#client.call('read', 'range', request));
    if (response !== null && response.count !== BigInt(NODES))
      this.violations.push(`count: ${response.count} instead of ${NODES}`);
  }

  async fetchRevision(): Promise<bigint> {
    const response = await this.measure('get', () => this.#client.call('read', 'range', { key: podKey(0) }));
    return response?.header?.revision ?? 0n;
  }

  async compact(revision: bigint): Promise<void> {
    await this.measure('compact', () => this.#client.call('write', 'compact', { revision }));
  }
}

function compareRevision(key: Uint8Array, modRevision: bigint): Compare {
  const targetUnion = { $case: 'modRevision', value: modRevision } as const;
  return { key, rangeEnd: new Uint8Array(0), result: Result.EQUAL, target: Target.MOD, targetUnion };
}

function rangeOp(key: Uint8Array): RequestOp {
  return { request: { $case: 'requestRange', value: createMessage(RangeRequest, { key }) } };
}

/** A watch on one resource type. It must report every change exactly once and in order. */
class Watch {
  eventCount = 0;
  progressCount = 0;
  revision = 0n;
  readonly #prefix: Uint8Array;
  readonly #violations: string[];

  constructor(resource: string, violations: string[]) {
    this.#prefix = encoder.encode(`/registry/${resource}/`);
    this.#violations = violations;
  }

  async run(client: GrpcClient, startRevision: bigint, signal: AbortSignal): Promise<void> {
    const key = this.#prefix;
    const createRequest = createMessage(WatchCreateRequest, {
      key,
      rangeEnd: prefixRangeEnd(key),
      startRevision,
      prevKv: true,
      progressNotify: true,
    });
    const request = { requestUnion: { $case: 'createRequest', value: createRequest } } as const;
    const metadata = { hasleader: 'true' };
    const message = WatchRequest.encode(request).finish();
    try {
      for await (const bytes of client.stream('/etcdserverpb.Watch/Watch', message, { signal, metadata }))
        this.#onResponse(decodeWatchResponse(bytes));
      if (!signal.aborted) this.#violations.push('watch: ended unexpectedly');
    } catch (error) {
      this.#violations.push(`watch: ${String(error)}`);
    }
  }

  #onResponse({ events, created, canceled, header }: WatchResponse): void {
    if (canceled) this.#violations.push('watch: canceled');
    if (events.length === 0 && !created) this.progressCount++;
    for (const { kv } of events) {
      const revision = kv?.modRevision ?? 0n;
      if (revision <= this.revision) this.#violations.push(`watch: revision ${revision} after ${this.revision}`);
      this.revision = revision;
    }
    this.eventCount += events.length;
    if (events.length === 0 && (header?.revision ?? 0n) < this.revision)
      this.#violations.push('watch: progress regressed');
  }
}

export async function benchKubernetes(
  progress: (line: string) => void,
  quick: boolean,
  minutes = quick ? 1 : 60,
): Promise<KubernetesReport> {
  const flags = ['--watch-progress-notify-interval', '5s'];
  const cluster = await Cluster.start({ name: 'polder', members: MEMBERS, getExtraFlags: () => flags });
  const endpoints = cluster.members.map(({ host, clientPort }) => `${host}:${clientPort}`);
  const server = new ApiServer(endpoints);
  for (let n = 0; n < OBJECTS; n += 50) await runConcurrently(50, (i) => server.write('create', podKey(n + i)));
  for (let n = 0; n < NODES; n += 50) await runConcurrently(50, (i) => server.write('create', nodeLeaseKey(n + i)));
  progress(`${OBJECTS} objects and ${NODES} node leases are stored`);

  const stopController = new AbortController();
  const startRevision = (await server.fetchRevision()) + 1n;
  const watches = Array.from({ length: WATCHES }, () => new Watch('pods', server.violations));
  // Most resources rarely change, so their watches get only progress notifications.
  const idleWatches = Array.from({ length: IDLE_WATCHES }, () => new Watch('configmaps', server.violations));
  const clients = await Promise.all(
    cluster.members.map(({ host, clientPort }) => GrpcClient.connect(host, clientPort, 10_000)),
  );
  const watchTasks = [...watches, ...idleWatches].map((watch, i) =>
    watch.run(clients[i % MEMBERS] as GrpcClient, startRevision, stopController.signal),
  );
  const residentBytesBefore = cluster.residentBytes();
  const writesBefore = await server.countWrites();
  await runWorkload(server, minutes, progress);
  // Derive the number of changes from the objects' version counters, so that writes with a lost response count too.
  const podChanges = (await server.countWrites()) - writesBefore;

  // Give the watches time to catch up, because the machine may be overloaded.
  const endMs = performance.now() + CATCH_UP_TIMEOUT_MS;
  while (watches.some(({ eventCount }) => eventCount < podChanges) && performance.now() < endMs) await sleep(100);
  const incompleteWatches = watches.filter(({ eventCount }) => eventCount !== podChanges);
  if (incompleteWatches.length > 0)
    server.violations.push(`${incompleteWatches.length} watches did not report exactly ${podChanges} changes`);
  const faultyIdleWatches = idleWatches.filter((watch) => watch.progressCount === 0 || watch.eventCount > 0);
  if (faultyIdleWatches.length > 0)
    server.violations.push(
      `${faultyIdleWatches.length} idle watches either got events or got no progress notification`,
    );
  const residentBytesAfter = cluster.residentBytes();
  stopController.abort();
  await Promise.all(watchTasks);
  await Promise.all(clients.map((client) => client.close()));
  server.close();
  await cluster.stop();
  return {
    minutes,
    calls: Object.fromEntries([...server.durations].map(([kind, list]) => [kind, summarize(list)])),
    watches: WATCHES + IDLE_WATCHES,
    events: watches.reduce((sum, { eventCount }) => sum + eventCount, 0),
    progressNotifications: idleWatches.reduce((sum, each) => sum + each.progressCount, 0),
    residentBytesBefore,
    residentBytesAfter,
    faults: server.violations,
    failures: server.failures,
  };
}

/**
 * Issues one second's worth of requests per iteration. If the members are slow, an iteration takes longer than a
 * second.
 */
async function runWorkload(server: ApiServer, minutes: number, progress: (line: string) => void): Promise<void> {
  const startMs = performance.now();
  const endMs = startMs + minutes * 60_000;
  const lease = await server.grantLease();
  let [iterationCount, nextListMs, nextCompactionMs, compactTo] = [
    0,
    0,
    startMs + COMPACT_EVERY_MS,
    await server.fetchRevision(),
  ];
  let listing: Promise<unknown> = Promise.resolve();
  while (performance.now() < endMs) {
    const firstRenewal = iterationCount * RENEWALS_PER_SECOND;
    await Promise.all([
      runConcurrently(RENEWALS_PER_SECOND, (i) => server.write('renew node', nodeLeaseKey((firstRenewal + i) % NODES))),
      runConcurrently(CHANGES_PER_SECOND, (i) =>
        server.write('update', podKey((iterationCount * CHANGES_PER_SECOND + i) % OBJECTS)),
      ),
      server.write('event', encoder.encode(`/registry/events/default/event-${iterationCount}`), lease),
      server.checkNodeLeaseCount(),
    ]);
    if (performance.now() > nextListMs) {
      await listing;
      listing = server.list();
      nextListMs = performance.now() + LIST_EVERY_MS;
    }
    if (performance.now() > nextCompactionMs) {
      // Compact up to the revision that was current five minutes ago.
      await server.compact(compactTo);
      compactTo = await server.fetchRevision();
      nextCompactionMs += COMPACT_EVERY_MS;
      progress(
        `${((performance.now() - startMs) / 60_000).toFixed(0)} min, ${server.violations.length} violations, ${server.failures.length} failed calls`,
      );
    }
    iterationCount++;
    await sleep(Math.max(0, startMs + iterationCount * 1_000 - performance.now()));
  }
  await listing;
}

async function runConcurrently(count: number, task: (i: number) => Promise<unknown>): Promise<void> {
  await Promise.all(Array.from({ length: count }, (_, i) => task(i)));
}

function summarize(durations: readonly number[]): KubernetesReport['calls'][string] {
  const sorted = durations.toSorted((a, b) => a - b);
  const quantileMs = (fraction: number): number =>
    Math.round((sorted[Math.floor(fraction * (sorted.length - 1))] ?? 0) * 10) / 10;
  return { count: sorted.length, p50Ms: quantileMs(0.5), p99Ms: quantileMs(0.99), maxMs: quantileMs(1) };
}

export function formatKubernetes(report: KubernetesReport): string {
  const rows = Object.entries(report.calls).map(
    ([kind, { count, p50Ms, p99Ms, maxMs }]) =>
      `${kind.padEnd(12)} ${String(count).padStart(8)} calls  p50 ${p50Ms} ms  p99 ${p99Ms} ms  max ${maxMs} ms`,
  );
  const formatMebibytes = (list: readonly number[]): string =>
    list.map((each) => (each / 1_048_576).toFixed(0)).join(', ');
  return [
    `${report.minutes} minutes as a Kubernetes API server`,
    ...rows,
    `${report.watches} watches: ${report.events} events, ${report.progressNotifications} progress notifications`,
    `memory of the members in MiB: ${formatMebibytes(report.residentBytesBefore)}, then ${formatMebibytes(report.residentBytesAfter)}`,
    `${report.failures.length} calls failed${report.failures.length === 0 ? '' : `, first: ${report.failures[0]}`}`,
    report.faults.length === 0
      ? 'no wrong answers'
      : `${report.faults.length} wrong answers, first: ${report.faults.slice(0, 5).join('; ')}`,
  ].join('\n');
}
