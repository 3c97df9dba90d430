/**
 * Loads a memory-limited member with a large data set, then kills and restarts it. `POLDER_BENCH_BYTES` sets the data
 * size (default 64 MiB), `POLDER_BENCH_VALUE_BYTES` the value size, and `POLDER_BENCH_HEAP_MIB` the heap limit (128).
 */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { ProcessMember } from '@polder/test-support/process-cluster';
import { Cluster } from './kv/cluster.ts';
import { Http2Connection } from './kv/http2-connection.ts';
import { createKvRequests } from './kv/requests.ts';

/** The value size affects disk usage: LMDB stores values above 2 kB in 4 kB overflow pages with a 24-byte header. */
const VALUE_BYTES = Number(process.env['POLDER_BENCH_VALUE_BYTES'] ?? 1_024);
const CALLERS = 64;
const SAMPLE_INTERVAL_MS = 200;
const READS = 10_000;

interface Memory {
  /** Anonymous memory: heap, buffers and generated code. */
  readonly anonymousBytes: number;
  /** File-backed pages of the store and of executables, which the kernel may reclaim. */
  readonly fileBytes: number;
}

export interface StorageReport {
  readonly dataBytes: number;
  readonly keys: number;
  readonly heapLimitBytes: number;
  readonly fillMs: number;
  readonly putsPerSecond: number;
  /** Peak memory during the fill. */
  readonly whileFilled: Memory;
  /** Time from the restart after kill -9 to the first response. */
  readonly restartMs: number;
  /** Mean latency of sequential linearizable reads of random keys after the restart. */
  readonly readUs: number;
  /** Memory after the restart and the reads. */
  readonly restarted: Memory;
  readonly storeBytes: number;
  readonly logBytes: number;
}

export async function benchStorage(progress: (line: string) => void): Promise<StorageReport> {
  const dataBytes = Number(process.env['POLDER_BENCH_BYTES'] ?? 64 * 1024 * 1024);
  const heapMib = Number(process.env['POLDER_BENCH_HEAP_MIB'] ?? 128);
  const keys = Math.ceil(dataBytes / VALUE_BYTES);
  process.env['POLDER_QUOTA_BYTES'] = String(4 * dataBytes + 2 ** 31);
  const nodeFlags = [`--max-old-space-size=${heapMib}`];
  const cluster = await Cluster.start({ name: 'polder', members: 1, nodeFlags });
  const [member] = cluster.members;
  if (member === undefined) throw new Error('the cluster has no member');
  progress(`filling ${keys} keys of ${VALUE_BYTES} bytes`);
  const startedMs = performance.now();
  const peakMemory = await measurePeakMemory(member, () => fill(member, keys, progress));
  const fillMs = performance.now() - startedMs;
  progress('killing and restarting the member');
  await killMember(member);
  const restartStartMs = performance.now();
  cluster.startMember(member);
  await cluster.waitUntilServing(member);
  const restartMs = performance.now() - restartStartMs;
  const readUs = await measureReadUs(member, keys);
  const finalMemory = readMemory(member);
  const report = {
    dataBytes: keys * VALUE_BYTES,
    keys,
    heapLimitBytes: heapMib * 1024 * 1024,
    fillMs,
    putsPerSecond: (keys * 1_000) / fillMs,
    whileFilled: peakMemory,
    restartMs,
    readUs,
    restarted: finalMemory,
    storeBytes: sumFileSizes(member, /^store-\d+-\d+$/),
    logBytes: sumFileSizes(member, /\.wal$/),
  };
  await cluster.stop();
  return report;
}

export function formatStorage(report: StorageReport): string {
  const formatMib = (bytes: number): string => `${(bytes / 1024 / 1024).toFixed(0)} MiB`;
  const formatMemory = ({ anonymousBytes, fileBytes }: Memory): string =>
    `${formatMib(anonymousBytes)} anonymous, ${formatMib(fileBytes)} file-backed`;
  return [
    `${formatMib(report.dataBytes)} in ${report.keys} keys, one member, heap limited to ${formatMib(report.heapLimitBytes)}`,
    `filled        ${(report.fillMs / 1_000).toFixed(1)} s, ${report.putsPerSecond.toFixed(0)} puts/s by ${CALLERS} callers`,
    `peak memory   ${formatMemory(report.whileFilled)}`,
    `on disk       store ${formatMib(report.storeBytes)}, log ${formatMib(report.logBytes)}`,
    `restart       ${(report.restartMs / 1_000).toFixed(2)} s from kill -9 to the first acknowledged write`,
    `reads         ${report.readUs.toFixed(0)} us each, random keys, sequential`,
    `final memory  ${formatMemory(report.restarted)}`,
  ].join('\n');
}

async function fill(member: ProcessMember, keyCount: number, progress: (line: string) => void): Promise<void> {
  const connection = await Http2Connection.connect(member.host, member.clientPort, () => undefined);
  const { path, buildRequest } = createKvRequests('put', Buffer.alloc(VALUE_BYTES, 'x'));
  let nextKey = 0;
  let failureCount = 0;
  const runCaller = async (): Promise<void> => {
    while (nextKey < keyCount) {
      const key = nextKey++;
      if (key % 100_000 === 0 && key > 0) progress(`${key} keys`);
      const responseSize = await new Promise<number | null>((resolve) =>
        connection.call(path, buildRequest(key), resolve),
      );
      if (responseSize === null) failureCount++;
    }
  };
  await Promise.all(Array.from({ length: CALLERS }, runCaller));
  connection.close();
  if (failureCount > 0) throw new Error(`${failureCount} puts failed`);
}

async function measureReadUs(member: ProcessMember, keyCount: number): Promise<number> {
  const connection = await Http2Connection.connect(member.host, member.clientPort, () => undefined);
  const { path, buildRequest } = createKvRequests('read', new Uint8Array(0));
  const startedMs = performance.now();
  for (let i = 0; i < READS; i++) {
    // Skip key 0, which the readiness probe overwrites.
    const key = 1 + ((i * 7_919_993) % (keyCount - 1));
    const responseSize = await new Promise<number | null>((resolve) =>
      connection.call(path, buildRequest(key), resolve),
    );
    if (responseSize === null) throw new Error(`the read of key ${key} failed`);
    if (responseSize < VALUE_BYTES) throw new Error(`key ${key} is missing`);
  }
  connection.close();
  return ((performance.now() - startedMs) * 1_000) / READS;
}

async function measurePeakMemory(member: ProcessMember, work: () => Promise<void>): Promise<Memory> {
  let peak: Memory = { anonymousBytes: 0, fileBytes: 0 };
  const timer = setInterval(() => {
    const sample = readMemory(member);
    if (sample.anonymousBytes > peak.anonymousBytes) peak = sample;
  }, SAMPLE_INTERVAL_MS);
  try {
    await work();
  } finally {
    clearInterval(timer);
  }
  return peak;
}

function readMemory({ child }: ProcessMember): Memory {
  const status = readFileSync(`/proc/${child?.pid}/status`, 'utf8');
  const readBytes = (field: string): number =>
    Number(new RegExp(`^${field}:\\s+(\\d+) kB$`, 'm').exec(status)?.[1] ?? 0) * 1_024;
  return { anonymousBytes: readBytes('RssAnon'), fileBytes: readBytes('RssFile') };
}

async function killMember({ child }: ProcessMember): Promise<void> {
  const exit = new Promise((resolve) => child?.once('exit', resolve));
  child?.kill('SIGKILL');
  await exit;
}

function sumFileSizes({ directory }: ProcessMember, namePattern: RegExp): number {
  return readdirSync(directory)
    .filter((file) => namePattern.test(file))
    .reduce((sum, file) => sum + statSync(join(directory, file)).size, 0);
}
