/** Two queues in virtual time, for the tests of workflows. */
import type { Job, WorkOptions } from '../src/store/types.ts';
import { startVirtualStore } from './virtual-store.ts';

export const SECOND = 1_000;
export const HOUR = 3_600 * SECOND;

export type Handler = (job: Job<unknown>) => unknown;

export function startQueues() {
  const world = startVirtualStore();
  const { store, clock } = world;
  /** Works on a queue for five seconds. */
  const work = async (handler: Handler, options: WorkOptions = {}, name = 'a') => {
    const stop = new AbortController();
    const defaults = { attempts: 1, signal: stop.signal, onEnd: () => undefined };
    const worker = store.queue(name).work(handler, { ...defaults, ...options });
    await clock.sleep(5 * SECOND);
    stop.abort();
    await worker;
  };
  const listKeys = async () =>
    (await store.range({ prefix: 'queues/' })).entries.filter(({ lease }) => lease === 0n).map(({ key }) => key);
  return { ...world, queue: store.queue('a'), children: store.queue('b'), work, listKeys };
}
