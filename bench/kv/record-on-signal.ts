/**
 * Preloaded into a member with `--import`. The first SIGUSR2 starts a CPU profile. The second writes the profile to the
 * directory given by `?directory=`. The profiler can take a second to start, so a `.begun` file is created once it is
 * running.
 */
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type CpuProfiler, startCpuProfiler } from './recording.ts';

const path = join(new URL(import.meta.url).searchParams.get('directory') ?? '.', String(process.pid));
let profiler: CpuProfiler | null = null;

async function onSignal(): Promise<void> {
  if (profiler === null) {
    profiler = await startCpuProfiler();
    writeFileSync(`${path}.begun`, '');
    return;
  }
  writeFileSync(`${path}.part`, await profiler.stop());
  renameSync(`${path}.part`, `${path}.cpuprofile`);
}

process.on('SIGUSR2', () => void onSignal());
