import type { StatsFs } from 'node:fs';
import fs from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { type MockInstance, onTestFinished, vi } from 'vitest';

/** Makes `statfs` report `disk` until the test ends. */
export function stubStatfs(disk: Pick<StatsFs, 'bsize' | 'blocks' | 'bavail'>): MockInstance {
  const statfs = vi.spyOn(fs, 'statfs').mockResolvedValue(disk as StatsFs);
  syncBuiltinESMExports();
  onTestFinished(() => {
    statfs.mockRestore();
    syncBuiltinESMExports();
  });
  return statfs;
}
