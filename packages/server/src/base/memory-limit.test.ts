import { expect, test, vi } from 'vitest';
import { containerLimitBytes } from './memory-limit.ts';

const ROOT = '/sys/fs/cgroup/memory';
const limits = (directory: string, limit: number, reservation: number) => ({
  '/proc/self/cgroup': '5:cpu,cpuacct:/other\n4:memory:/app\n',
  [`${directory}/memory.limit_in_bytes`]: `${limit}\n`,
  [`${directory}/memory.soft_limit_in_bytes`]: `${reservation}\n`,
});

test.each<[string, Record<string, string>, number]>([
  ["a container's reservation", limits(ROOT, 2_048, 128), 2_048],
  [
    "the reservation of the process's own group",
    { ...limits(ROOT, 9_999, 128), ...limits(`${ROOT}/app`, 512, 128) },
    512,
  ],
  ['a limit below the reservation', limits(ROOT, 128, 2_048), 128],
  ['a figure that is not the reservation', limits(ROOT, 2_048, 256), 128],
  ['a limit of cgroup v2', {}, 128],
])('if Node reports %s, the limit is the hard one', (_, files, expected) => {
  using _reported = vi.spyOn(process, 'constrainedMemory').mockReturnValue(128);
  expect(containerLimitBytes((path) => files[path] ?? '')).toBe(expected);
});
