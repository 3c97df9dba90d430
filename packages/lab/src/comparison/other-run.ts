/**
 * Simulates the second of two side-by-side runs in a separate engine. The second run has no playback position
 * of its own. It follows the page's main run.
 */
import { effect } from '@preact/signals';
import type { Plan } from '../run/messages.ts';
import type { Recording } from '../run/recording.ts';
import { createWorkerStore } from '../run/start.ts';
import type { RunStore } from '../run/store.ts';

let otherStore: RunStore | null = null;
let openedKey = '';

/**
 * Returns the recording of this plan, or null until the simulation reaches `untilUs`. At that point the calling
 * component re-renders. There is only one second run at a time, so all views must request the same plan. Errors are
 * shown in `run.errorMessage`.
 */
export function getOtherRecording(run: RunStore, plan: Plan, untilUs: number): Recording | null {
  otherStore ??= createStore(run);
  const store = otherStore;
  const key = JSON.stringify([plan, untilUs]);
  const { recording } = store;
  if (key !== openedKey) {
    openedKey = key;
    // Signals must not change during rendering.
    queueMicrotask(() => store.open(plan, untilUs, ''));
    return null;
  }
  const isSamePlan = JSON.stringify(store.plan) === JSON.stringify(plan);
  return isSamePlan && store.scene.value !== null && recording !== null && isRecordedUntil(recording, untilUs)
    ? recording
    : null;
}

/** Whether a recording is complete up to this time. */
export function isRecordedUntil({ endUs, endReason }: Recording, untilUs: number): boolean {
  return endUs >= untilUs || endReason !== null;
}

function createStore(run: RunStore): RunStore {
  const store = createWorkerStore();
  effect(() => {
    if (store.errorMessage.value !== '') run.errorMessage.value = store.errorMessage.value;
  });
  return store;
}
