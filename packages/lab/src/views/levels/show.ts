/** Playback of the registers: the moments since the last action. */
import { signal } from '@preact/signals';
import { formatPlan, type Plan } from './acts.ts';
import type { Waits } from './quorums.ts';
import type { ToPage } from './worker.ts';
import type { Moment } from './world.ts';

/** The moments since the last act of the plan. The worker adds more while they are shown. */
export const moments = signal<readonly Moment[]>([]);
/** Which of them is shown. */
export const at = signal(0);
export const isPlaying = signal(true);
export const waits = signal<(Waits & { readonly members: number }) | null>(null);

let worker: Worker | null = null;
let [id, asked] = [0, ''];

/** Plays a plan, unless it is the one that is shown. */
export function play(plan: Plan): void {
  // The quorum sizes do not affect the registers.
  const text = formatPlan({ ...plan, reads: 1, writes: 1 });
  if (text === asked) return;
  worker ??= startWorker();
  asked = text;
  worker.postMessage({ id: ++id, plan });
}

function startWorker(): Worker {
  const started = new Worker(new URL('./worker.ts', import.meta.url), { type: 'module' });
  started.addEventListener('message', ({ data }: MessageEvent<ToPage>) => {
    if (data.type === 'waits') waits.value = { ...data.waits, members: data.members };
    else if (data.id === id) add(data.moment);
  });
  return started;
}

let shownId = 0;

function add(moment: Moment): void {
  // The last picture stays until the first moment of the new plan is there.
  const isNew = shownId !== id;
  shownId = id;
  moments.value = isNew ? [moment] : [...moments.value, moment];
  if (isNew) at.value = 0;
}

/** Shows another moment, and stops there. */
export function step(by: 1 | -1): void {
  isPlaying.value = false;
  at.value = Math.max(0, Math.min(moments.value.length - 1, at.value + by));
}

/** Returns the time since the last action at which a new one would happen. */
export function nowUs(): number {
  const moment = moments.value[at.value];
  const isLast = at.value >= moments.value.length - 1;
  return Math.round((moment?.sinceUs ?? 0) + (isLast ? SETTLED_US : 0));
}

/** After the last moment, what is still in flight arrives first. */
const SETTLED_US = 50_000;
