/** The command `flow` of `queue-process.ts`: jobs arrive one by one at a queue whose workers are mostly idle. */
import { setTimeout as sleep } from 'node:timers/promises';
import { waitFor } from '@polder/test-support/waiting';
import type { Flow } from './commands.ts';

export interface FlowValue {
  readonly text: string;
  /** The `performance.now()` of the call to `add`. */
  readonly addedMs?: number;
}

let latenciesMs: number[] = [];

export function onJobStarted({ addedMs }: FlowValue): void {
  if (addedMs !== undefined) latenciesMs.push(performance.now() - addedMs);
}

/** Adds jobs at a fixed rate, whether or not earlier ones have started. Resolves with the wait of each. */
export async function runFlow(
  { jobs, jobsPerSecond }: Flow,
  add: (addedMs: number) => Promise<unknown>,
): Promise<number[]> {
  latenciesMs = [];
  const startMs = performance.now();
  const adds: Promise<unknown>[] = [];
  while (adds.length < jobs) {
    await sleep(Math.max(0, startMs + (1_000 * adds.length) / jobsPerSecond - performance.now()));
    adds.push(add(performance.now()));
  }
  await Promise.all(adds);
  await waitFor('all jobs to start', () => latenciesMs.length >= jobs, { timeoutMs: 30_000, pollMs: 10 });
  return latenciesMs;
}
