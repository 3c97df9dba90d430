/** Starts and stops V8's sampling profiler in this process. */
import { Session } from 'node:inspector/promises';

const INTERVAL_US = 500;

export interface CpuProfiler {
  /** Stops the profiler, and returns the profile as JSON. */
  stop(): Promise<string>;
}

export async function startCpuProfiler(): Promise<CpuProfiler> {
  const session = new Session();
  session.connect();
  await session.post('Profiler.enable');
  await session.post('Profiler.setSamplingInterval', { interval: INTERVAL_US });
  await session.post('Profiler.start');
  return {
    stop: async () => {
      const { profile } = await session.post('Profiler.stop');
      session.disconnect();
      return JSON.stringify(profile);
    },
  };
}
