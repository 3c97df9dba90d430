/** Limits processes as a container's CPU quota does, without needing control groups. It needs Linux. */
import { openSync, readdirSync, readSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Worker, workerData } from 'node:worker_threads';

/** The default period of Linux's bandwidth control. */
const PERIOD_MS = 100;
const MIN_POLL_MS = 2;

interface Quota {
  readonly pids: readonly number[];
  readonly quotaMs: number;
}

/** Gives all threads of each process together this share of one core, until the process ends. */
export function limitCpu(pids: readonly number[], cores: number): void {
  const quota: Quota = { pids, quotaMs: cores * PERIOD_MS };
  new Worker(new URL(import.meta.url), { workerData: { quota } }).unref();
}

/** Returns a function that reads the process's CPU time. Unlike `stat`, `schedstat` is finer than 10 ms. */
function openCpuMeter(pid: number): () => number {
  const buffer = Buffer.alloc(64);
  const threads = new Map<string, { readonly file: number; usedMs: number }>();
  return () => {
    for (const id of readdirSync(`/proc/${pid}/task`)) {
      try {
        const thread = threads.get(id) ?? { file: openSync(`/proc/${pid}/task/${id}/schedstat`, 'r'), usedMs: 0 };
        threads.set(id, thread);
        const length = readSync(thread.file, buffer, 0, buffer.length, 0);
        thread.usedMs = Number.parseInt(buffer.toString('latin1', 0, length), 10) / 1e6;
      } catch {
        // The thread has just ended.
      }
    }
    return [...threads.values()].reduce((sum, { usedMs }) => sum + usedMs, 0);
  };
}

/** Rejects once the process has ended. */
async function enforce(pid: number, quotaMs: number): Promise<never> {
  const readUsedMs = openCpuMeter(pid);
  let limitMs = readUsedMs();
  for (let endMs = performance.now() + PERIOD_MS; ; endMs += PERIOD_MS) {
    // Unused time lapses, and an overrun is taken from the next period.
    limitMs = Math.min(limitMs, readUsedMs()) + quotaMs;
    while (performance.now() < endMs) {
      const leftMs = limitMs - readUsedMs();
      process.kill(pid, leftMs > 0 ? 'SIGCONT' : 'SIGSTOP');
      await sleep(Math.max(MIN_POLL_MS, Math.min(leftMs > 0 ? leftMs : PERIOD_MS, endMs - performance.now())));
    }
  }
}

const quota = (workerData as { quota?: Quota } | null)?.quota;
if (quota !== undefined) await Promise.allSettled(quota.pids.map((pid) => enforce(pid, quota.quotaMs)));
