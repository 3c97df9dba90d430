/** Writes of a worker that arrive after its job was rescued by another worker have no effect. */
import { expect, onTestFinished, test } from 'vitest';
import { embeddedStore } from '../in-process.ts';
import { put } from '../operations.ts';
import { isEmpty } from '../testing/queue-promises.test-support.ts';
import { VirtualClock } from '../testing/virtual-clock.ts';
import { type VirtualProcess, VirtualServer } from '../testing/virtual-server.ts';
import { withRecipes } from './index.ts';

type Request = Parameters<VirtualProcess['propose']>[0];

/** A worker claims a job, fails it, and is cut off with that write in flight. Another worker completes the job. */
async function rescueJob() {
  const clock = new VirtualClock(1);
  const server = new VirtualServer(clock);
  const storeOf = (process: VirtualProcess) =>
    withRecipes(embeddedStore(process, { clock: process.clock }), process.clock);
  const [stale, healthy] = [server.connect(), server.connect()];
  const store = storeOf(healthy);
  const stop = new AbortController();
  const inFlight: Request[] = [];
  const fences: Parameters<typeof store.txn>[0][number][] = [];
  await store.queue('mail').add('letter');

  const failAndGetCutOff = storeOf(stale)
    .queue('mail')
    .work(
      ({ held }) => {
        fences.push(held);
        stale.faultOf = (request) => {
          if (request.type === 'txn') inFlight.push(request);
          return 'refused';
        };
        throw new Error('The attempt fails.');
      },
      { signal: stop.signal },
    );
  while (inFlight.length === 0) await clock.sleep(10);
  stale.cut();
  const complete = store.queue('mail').work(() => undefined, { signal: stop.signal });
  while (!(await isEmpty(store))) await clock.sleep(1_000);
  const delayed = [...inFlight];
  stop.abort();
  await complete;
  onTestFinished(async () => {
    stale.faultOf = () => 'none';
    stale.heal();
    await failAndGetCutOff;
    clock.stop();
  });
  return { store, fences, deliver: () => Promise.all(delayed.map((request) => healthy.propose(request))) };
}

test('a late write of a failed attempt does not requeue a completed job', async () => {
  const { store, deliver } = await rescueJob();
  await deliver();
  expect(await isEmpty(store)).toBe(true);
});

test('the condition `held` of the first attempt no longer holds', async () => {
  const { store, fences } = await rescueJob();
  expect(fences).toHaveLength(1);
  expect(await store.txn(fences, [put('result', 'stale')])).toMatchObject({ succeeded: false });
});
