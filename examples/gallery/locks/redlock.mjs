/** The worker from the example `../../simulation/print-service.ts`, using a real Redis instead of a fake one. */
import { setTimeout as sleep } from 'node:timers/promises';
import Redis from 'ioredis';
import Redlock from 'redlock';

const redlock = new Redlock([new Redis(23_346, '127.0.0.1').on('error', () => {})], { retryCount: -1 });
let interrupted = null;
globalThis.polder?.expose(() => interrupted);

for (;;) {
  await redlock.using(['printer'], 1_000, async (signal) => {
    await sleep(400);
    if (signal.aborted) interrupted = `interrupted: ${signal.error.message}`;
  });
}
