import { expect, test } from 'vitest';
import { startVirtualStore } from '../../../test/virtual-store.ts';
import type { ScheduledRun } from '../../store/types.ts';

const MINUTE = 60_000;

/** Starts a graceful schedule whose runs take a minute, and then a successor in another process. */
async function startSchedules(finish = (): void => undefined) {
  const { store, connect, clock } = startVirtualStore();
  const events: string[] = [];
  const stop = new AbortController();
  const work = async ({ signal }: ScheduledRun): Promise<void> => {
    await clock.sleep(MINUTE, signal);
    events.push(signal.aborted ? 'interrupted' : 'finished');
    finish();
  };
  const onError = (error: unknown): void => void events.push(String(error));
  void store
    .schedule('a', work, { every: '1h', graceful: true, signal: stop.signal, onError })
    .then(() => void events.push('stopped'));
  await clock.sleep(1_000);
  void connect().store.schedule('a', () => events.push('successor'), { every: '1h' });
  return { store, clock, events, stop };
}

test('a graceful stop keeps the lease until the run has finished, and nobody repeats the run', async () => {
  const { clock, events, stop } = await startSchedules();
  stop.abort();
  await clock.sleep(30 * MINUTE);
  expect(events).toEqual(['finished', 'stopped']);
  await clock.sleep(40 * MINUTE);
  expect(events).toEqual(['finished', 'stopped', 'successor']);
});

test('a graceful stop between runs neither waits for the next run nor starts it', async () => {
  const { clock, events, stop } = await startSchedules();
  await clock.sleep(2 * MINUTE);
  stop.abort();
  await clock.sleep(2 * MINUTE);
  expect(events).toEqual(['finished', 'stopped']);
});

test('a run that fails during a graceful stop is reported, and left to another process', async () => {
  const { clock, events, stop } = await startSchedules(() => {
    throw new Error('disk full');
  });
  stop.abort();
  await clock.sleep(2 * MINUTE);
  expect(events.toSorted()).toEqual(['Error: disk full', 'finished', 'stopped', 'successor']);
});

test('closing the store interrupts a run during a graceful stop', async () => {
  const { store, clock, events, stop } = await startSchedules();
  stop.abort();
  await clock.sleep(1_000);
  await store.close();
  await clock.sleep(2 * MINUTE);
  expect(events.toSorted()).toEqual(['interrupted', 'stopped', 'successor']);
});
