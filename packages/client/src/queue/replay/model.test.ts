/**
 * A model test of the contract of workflows. Random handlers get messages and cancellations, while their workers are absent,
 * late or killed. `test/hunt/queue/workflows/oracle.ts` says what each handler must see. The clocks agree and the clients'
 * requests take no time, so the oracle knows exactly when each message was sent.
 */
import { seedCount } from '@polder/test-support/seeds';
import { expect, test } from 'vitest';
import { Random } from '../../../test/hunt/queue/random.ts';
import type { Harness } from '../../../test/hunt/queue/workflows/model.ts';
import { ACTIVE_MS, Workload } from '../../../test/hunt/queue/workflows/workload.ts';
import { VirtualClock } from '../../../test/virtual-clock.ts';
import { HOUR, SECOND, startQueues } from '../../../test/virtual-queues.ts';

const SEEDS = Array.from({ length: seedCount({ sample: 5, full: 300 }) }, (_, index) => index + 1);
const ROOT_COUNT = 12;
const ATTEMPTS = 3;

test.each(SEEDS)('each handler sees what the contract says (Q14 to Q21; seed %i)', async (seed) => {
  const { clock, store, connect, warnings, listKeys } = startQueues();
  const random = new Random(new VirtualClock(seed));
  const trace: { readonly text: string; readonly subject: unknown }[] = [];
  const violations: string[] = [];
  const harness: Harness = {
    random,
    clock,
    maxSkewMs: 0,
    log: (text, subject) => void trace.push({ text: `${clock.monotonicMs()} ms: ${text}`, subject }),
    reportViolation: (invariant, message, flow) => {
      const lines = trace.filter(({ subject }) => subject === undefined || subject === flow).map(({ text }) => text);
      violations.push([`Seed ${seed} violates ${invariant}. ${message}`, ...lines].join('\n'));
    },
    reach: () => undefined,
  };
  const workload = new Workload(harness, store, ROOT_COUNT, ATTEMPTS);
  workload.failureRate = random.pick([0, 0.2]);
  const startWorker = () => {
    const { client, store: workerStore } = connect();
    client.maxLatencyMs = random.pick([0, 5, 40]);
    const controller = new AbortController();
    const options = { signal: controller.signal, concurrency: random.pick([4, 16]), ttl: '2s' };
    const stopped = workload.work({ store: workerStore, clock: client.clock }, options);
    return { client, stop: () => (controller.abort(), stopped) };
  };

  const clients = workload.roots.map((root) => workload.runClient({ store, clock }, root));
  let worker = startWorker();
  while (clock.monotonicMs() < ACTIVE_MS) {
    await workload.poll();
    const fault = random.pick(['none', 'none', 'paused', 'stopped', 'killed']);
    if (fault === 'none') continue;
    const absentMs = random.between(1, ACTIVE_MS / 2);
    harness.log(`the worker is ${fault} for ${absentMs} ms`);
    if (fault === 'paused') worker.client.pause(absentMs);
    else if (fault === 'killed') worker.client.kill();
    else await worker.stop();
    await clock.sleep(absentMs);
    if (fault !== 'paused') worker = startWorker();
  }
  await workload.finish();
  expect(violations[0]).toBeUndefined();
  await Promise.all([...clients, worker.stop()]);

  // The results expire, and a last worker deletes them.
  clock.jump(3 * HOUR);
  worker = startWorker();
  await clock.sleep(3 * SECOND);
  await worker.stop();
  expect(await listKeys()).toEqual([]);
  // To a worker, its pause looks like a blocked event loop.
  expect(warnings.filter((warning) => !warning.startsWith('The event loop was blocked'))).toEqual([]);
});
