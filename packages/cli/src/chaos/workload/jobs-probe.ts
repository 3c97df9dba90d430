/// <reference lib="es2024.promise" />
/** Measures one worker's round-trip latency, so that the liveness check can discount stalls of the machine or store. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Store } from '@polder/client';
import { PROBE_EVERY_MS, type Probe } from './jobs-liveness.ts';
import { expectTransient } from './jobs-retry.ts';
import type { WorkloadProcess } from './workload.ts';

const PROBES_PREFIX = 'chaos/probes/';
const TIMEOUT_MS = 1_000;

/**
 * Runs probes until `signal` aborts. Each probe writes a key and waits for its watch event. This tests both paths that
 * a worker depends on, because requests and watches may use different members.
 */
export async function runProbes(
  store: Store,
  worker: string,
  { record }: WorkloadProcess,
  signal: AbortSignal,
): Promise<void> {
  const key = `${PROBES_PREFIX}${worker}`;
  const watchController = new AbortController();
  let lastEventRevision = 0;
  let onEvent = (): void => undefined;
  const watch = async (): Promise<void> => {
    try {
      for await (const { revision } of store.watch(key, { signal: watchController.signal })) {
        lastEventRevision = revision;
        onEvent();
      }
    } catch (error) {
      if (!watchController.signal.aborted) throw error;
    }
  };
  const roundTrip = async (): Promise<boolean> => {
    try {
      const echo = Promise.withResolvers<void>();
      onEvent = echo.resolve;
      const { revision } = await store.put(key, '', { timeout: TIMEOUT_MS });
      const timer = setTimeout(echo.resolve, TIMEOUT_MS);
      await echo.promise;
      clearTimeout(timer);
      return lastEventRevision >= revision;
    } catch (error) {
      expectTransient(error);
      return false;
    }
  };
  const probeLoop = async (): Promise<void> => {
    record('info', 'probe', { worker, isOk: true, wallMs: Date.now() } satisfies Probe);
    while (!signal.aborted) {
      await sleep(PROBE_EVERY_MS);
      const isOk = await roundTrip();
      record('info', 'probe', { worker, isOk, wallMs: Date.now() } satisfies Probe);
    }
    watchController.abort();
  };
  await Promise.all([watch(), probeLoop()]);
}
