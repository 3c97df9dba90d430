/** Detects hangs in a scenario's code. */
import { setTimeout } from 'node:timers/promises';
import type { Worker } from 'node:worker_threads';
import { sampleThread, type ThreadSample } from './inspect-thread.ts';

/** Delay before a busy thread is first sampled. It doubles after each sample, because sampling slows the thread. */
const FIRST_SAMPLE_MS = 3_000;
/** The timeout for one sample. It rarely expires, because the debugger can pause running JavaScript immediately. */
const SAMPLE_TIMEOUT_MS = 5_000;

/**
 * Watches a thread until the signal aborts. Returns a message if two consecutive samples find the thread in the same
 * call. The thread writes its current step to `stepCounter`, and is sampled only when the counter stops advancing.
 */
export async function detectHang(worker: Worker, stepCounter: Int32Array, signal: AbortSignal): Promise<string | null> {
  let lastSample: ThreadSample | null = null;
  let lastStep: number | undefined;
  let waitMs = FIRST_SAMPLE_MS;
  for (;;) {
    const step = stepCounter[0];
    await setTimeout(waitMs, undefined, { signal, ref: false }).catch(() => {});
    if (signal.aborted) return null;
    if (step === 0 || stepCounter[0] !== step) continue;
    const sample: ThreadSample | null = await sampleThread(worker, SAMPLE_TIMEOUT_MS);
    if (signal.aborted) return null;
    const isUnchanged =
      sample !== null && sample.seed === lastSample?.seed && sample.step === lastSample.step && step === lastStep;
    if (isUnchanged) return describeHang(sample, waitMs);
    [lastSample, lastStep] = [sample, step];
    waitMs *= 2;
  }
}

function describeHang({ seed, member, callback, location }: ThreadSample, durationMs: number): string {
  const culprit = callback === '' ? 'a function of the scenario' : `member ${member}'s callback ${callback}`;
  return `${seed === null ? 'The scenario' : `Seed ${seed}`} hangs: ${culprit} has not returned for ${durationMs / 1_000} s${location === '' ? '' : `, at ${location}`}.`;
}
