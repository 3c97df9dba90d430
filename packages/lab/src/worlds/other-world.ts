/** Runs the second world in its own engine. It has no playhead: views show it at the time of the page's run. */
import { effect } from '@preact/signals';
import type { Plan } from '../run/messages.ts';
import type { Recording } from '../run/recording.ts';
import { storeWithWorker } from '../run/start.ts';
import type { RunStore } from '../run/store.ts';

let other: RunStore | null = null;
let opened = '';

/**
 * Returns the recording of this plan, or null until it reaches `untilUs`; the calling component is then re-rendered.
 * There is one other world at a time, so all views must ask for the same one. Its failures become notices of `run`.
 */
export function otherWorld(run: RunStore, plan: Plan, untilUs: number): Recording | null {
  other ??= start(run);
  const store = other;
  const wanted = JSON.stringify([plan, untilUs]);
  const { recording } = store;
  if (wanted !== opened) {
    opened = wanted;
    // Signals must not change during rendering.
    queueMicrotask(() => store.open(plan, untilUs, ''));
    return null;
  }
  const isWanted = JSON.stringify(store.plan) === JSON.stringify(plan);
  return isWanted && store.scene.value !== null && recording !== null && isKnown(recording, untilUs) ? recording : null;
}

/** Whether a recording has everything until this time. */
export function isKnown({ endUs, ending }: Recording, untilUs: number): boolean {
  return endUs >= untilUs || ending !== null;
}

function start(run: RunStore): RunStore {
  const store = storeWithWorker();
  effect(() => {
    if (store.notice.value !== '') run.notice.value = store.notice.value;
  });
  return store;
}
