import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';

const CGROUP_V1_MEMORY = '/sys/fs/cgroup/memory';

/** Returns the memory limit of the container, or else the memory of the machine. */
export function memoryLimitBytes(): number {
  return Math.min(containerLimitBytes(), totalmem());
}

/**
 * Returns the memory limit of the container, or a huge number if there is none. Under cgroup v1, Node reports the lower of
 * the limit and the reservation, but a process may exceed its reservation.
 */
export function containerLimitBytes(read: (path: string) => string = readOrEmpty): number {
  // Without a limit, Node reports 0 or 2^64.
  const reportedBytes = process.constrainedMemory?.() || Infinity;
  if (reportedBytes > totalmem()) return reportedBytes;
  // Like libuv, this tries the process's own group first. In a container, that group is mounted as the root.
  const group = /^\d+:memory:(.*)$/m.exec(read('/proc/self/cgroup'))?.[1] ?? '';
  for (const directory of [CGROUP_V1_MEMORY + group, CGROUP_V1_MEMORY]) {
    const limitBytes = Number(read(`${directory}/memory.limit_in_bytes`));
    if (limitBytes > 0)
      return Number(read(`${directory}/memory.soft_limit_in_bytes`)) === reportedBytes ? limitBytes : reportedBytes;
  }
  return reportedBytes;
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
