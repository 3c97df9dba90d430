/** Playback state of the Consistency view: the moments since the user's last action. */
import { signal } from '@preact/signals';
import { formatPlan, type Plan } from './acts.ts';
import type { Latencies } from './quorums.ts';
import type { ToPage } from './worker.ts';
import type { Moment } from './world.ts';

/** The moments since the plan's last action. The worker adds more during playback. */
export const moments = signal<readonly Moment[]>([]);
/** The index of the moment that is shown. */
export const momentIndex = signal(0);
export const isPlaying = signal(true);
export const waits = signal<(Latencies & { readonly members: number }) | null>(null);

let worker: Worker | null = null;
let [id, requestedPlan] = [0, ''];

/** Starts playing a plan, unless it was already requested. */
export function play(plan: Plan): void {
  // The quorum sizes do not affect the registers.
  const text = formatPlan({ ...plan, reads: 1, writes: 1 });
  if (text === requestedPlan) return;
  worker ??= startWorker();
  requestedPlan = text;
  worker.postMessage({ id: ++id, plan });
}

function startWorker(): Worker {
  const created = new Worker(new URL('./worker.ts', import.meta.url), { type: 'module' });
  created.addEventListener('message', ({ data }: MessageEvent<ToPage>) => {
    if (data.type === 'waits') waits.value = { ...data.waits, members: data.members };
    else if (data.id === id) add(data.moment);
  });
  return created;
}

let shownId = 0;

function add(moment: Moment): void {
  // The old picture stays until the first moment of the new plan arrives.
  const isNew = shownId !== id;
  shownId = id;
  moments.value = isNew ? [moment] : [...moments.value, moment];
  if (isNew) momentIndex.value = 0;
}

/** Steps to the next or previous moment, and pauses. */
export function step(by: 1 | -1): void {
  isPlaying.value = false;
  momentIndex.value = Math.max(0, Math.min(moments.value.length - 1, momentIndex.value + by));
}

/** Returns the time between the last action and one that the user would add now. */
export function nowUs(): number {
  const moment = moments.value[momentIndex.value];
  const isLast = momentIndex.value >= moments.value.length - 1;
  return Math.round((moment?.sinceUs ?? 0) + (isLast ? SETTLED_US : 0));
}

/** The delay of an action added after the last moment, which lets messages in flight arrive first. */
const SETTLED_US = 50_000;
