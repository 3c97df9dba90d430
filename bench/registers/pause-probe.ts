/**
 * Preloaded into a member with `--import` and `--expose-gc`. A *pause* is the CPU time of the main thread between two
 * ticks of a short timer, so time that other processes take does not count. On SIGUSR2, the probe writes its figures
 * since the previous signal to the directory given by `?directory=`.
 */
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { constants, PerformanceObserver } from 'node:perf_hooks';

const TICK_MS = 2;
const MIN_RECORDED_PAUSE_MS = 10;

export interface ProbeReport {
  readonly pauseMs: number;
  /** The longest pause that included a full garbage collection. */
  readonly fullGcPauseMs: number;
  /** Live bytes in the heap and in array buffers. */
  readonly heapBytes: number;
}

const path = join(new URL(import.meta.url).searchParams.get('directory') ?? '.', String(process.pid));
const pauses: { fromMs: number; toMs: number; cpuMs: number }[] = [];
const fullGcStartsMs: number[] = [];
let lastTick = readClocks();

function readClocks(): { wallMs: number; cpuMs: number } {
  const { user, system } = process.threadCpuUsage();
  return { wallMs: performance.now(), cpuMs: (user + system) / 1_000 };
}

function findLongestPause(hasFullGc: boolean): number {
  return pauses
    .filter(({ fromMs, toMs }) => fullGcStartsMs.some((ms) => ms >= fromMs && ms < toMs) === hasFullGc)
    .reduce((longest, { cpuMs }) => Math.max(longest, cpuMs), 0);
}

setInterval(() => {
  const tick = readClocks();
  const cpuMs = tick.cpuMs - lastTick.cpuMs;
  if (cpuMs >= MIN_RECORDED_PAUSE_MS) pauses.push({ fromMs: lastTick.wallMs, toMs: tick.wallMs, cpuMs });
  lastTick = tick;
}, TICK_MS).unref();

new PerformanceObserver((list) => {
  for (const entry of list.getEntries()) {
    const { detail } = entry.toJSON() as { detail: { kind: number } };
    if (detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR) fullGcStartsMs.push(entry.startTime);
  }
}).observe({ type: 'gc' });

process.on('SIGUSR2', () => {
  globalThis.gc?.();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  const report: ProbeReport = {
    pauseMs: findLongestPause(false),
    fullGcPauseMs: findLongestPause(true),
    heapBytes: heapUsed + arrayBuffers,
  };
  writeFileSync(`${path}.part`, JSON.stringify(report));
  renameSync(`${path}.part`, `${path}.json`);
  pauses.length = 0;
  lastTick = readClocks();
});
