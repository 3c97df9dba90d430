import { readdirSync, readFileSync } from 'node:fs';
import { performance } from 'node:perf_hooks';
import type { MetricSource } from './exposition.ts';

/**
 * Metrics of this process, with the names that Prometheus' own clients use. Values that the system does not provide are
 * omitted.
 */
export const writeProcessMetrics: MetricSource = (out) => {
  const { user, system } = process.cpuUsage();
  const { rss, heapUsed } = process.memoryUsage();
  out.counter('process_cpu_seconds_total', 'CPU time used, in seconds.', (user + system) / 1e6);
  out.gauge('process_resident_memory_bytes', 'Resident memory.', rss);
  out.gauge('process_start_time_seconds', 'Process start time, in Unix seconds.', performance.timeOrigin / 1_000);
  out.gauge('nodejs_heap_size_used_bytes', 'The part of the JavaScript heap that is in use.', heapUsed);
  out.counter(
    'polder_event_loop_busy_seconds_total',
    'Total busy time of the event loop. A rate near 1 means that all requests are delayed.',
    performance.eventLoopUtilization().active / 1_000,
  );
  const openFileCount = countOpenFiles();
  if (openFileCount !== null) {
    out.gauge('process_open_fds', 'Open file descriptors.', openFileCount);
    out.gauge('os_fd_used', 'Open file descriptors.', openFileCount);
  }
  const limit = openFilesLimit();
  if (limit !== null) {
    out.gauge('process_max_fds', 'Maximum number of open file descriptors.', limit);
    out.gauge('os_fd_limit', 'Maximum number of open file descriptors.', limit);
  }
};

function countOpenFiles(): number | null {
  try {
    return readdirSync('/proc/self/fd').length - 1; // excludes the descriptor that lists the directory
  } catch {
    return null;
  }
}

/** Returns the maximum number of open files, or null if the system does not report it. */
export function openFilesLimit(): number | null {
  try {
    const match = /^Max open files\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'));
    return match === null ? null : Number(match[1]);
  } catch {
    return null;
  }
}
