/** Playback state of the Consistency view: the snapshots of the replicas since the user's last action. */
import { computed, signal } from '@preact/signals';
import { watchWorker } from '../controls/worker-failure.ts';
import { formatPlan, type Plan } from './actions.ts';
import type { Latencies } from './quorums.ts';
import type { RegisterSnapshot } from './register-cluster.ts';
import type { WorkerResponse } from './worker.ts';

/** The snapshots since the plan's last action. The worker adds more during playback. */
export const snapshots = signal<readonly RegisterSnapshot[]>([]);
/** The index of the displayed snapshot. */
export const snapshotIndex = signal(0);
export const isPlaying = signal(true);
export const latencies = signal<(Latencies & { readonly members: number }) | null>(null);

/** The displayed snapshot. Until the worker has reached that of a link, it is the newest. */
export const shownSnapshot = computed(() => snapshots.value[snapshotIndex.value] ?? snapshots.value.at(-1));

let firstIndex = 0;
let worker: Worker | null = null;
let [latestRequestId, requestedPlan] = [0, ''];

/** Starts playing a plan, unless it was already requested. With a `moment` that is not shown yet, it pauses there. */
export function play(plan: Plan, moment: number | null): void {
  // Ignores the quorum sizes when comparing plans, because they do not affect the simulation.
  const planKey = formatPlan({ ...plan, reads: 1, writes: 1 });
  if (moment !== null && (planKey !== requestedPlan || moment !== snapshotIndex.peek())) {
    isPlaying.value = false;
    snapshotIndex.value = moment;
  }
  if (planKey === requestedPlan) return;
  firstIndex = moment ?? 0;
  worker ??= startWorker();
  requestedPlan = planKey;
  worker.postMessage({ id: ++latestRequestId, plan });
}

function startWorker(): Worker {
  const newWorker = new Worker(new URL('./worker.ts', import.meta.url), { type: 'module' });
  watchWorker(newWorker, () => {
    worker = null;
    requestedPlan = '';
  });
  newWorker.addEventListener('message', ({ data }: MessageEvent<WorkerResponse>) => {
    if (data.type === 'latencies') latencies.value = { ...data.latencies, members: data.members };
    else if (data.id === latestRequestId) addSnapshot(data.snapshot);
  });
  return newWorker;
}

let shownRequestId = 0;

function addSnapshot(snapshot: RegisterSnapshot): void {
  // Keep showing the old snapshots until the new plan's first snapshot arrives.
  const isNewPlan = shownRequestId !== latestRequestId;
  shownRequestId = latestRequestId;
  snapshots.value = isNewPlan ? [snapshot] : [...snapshots.value, snapshot];
  if (isNewPlan) snapshotIndex.value = firstIndex;
}

/** Steps to the next or previous snapshot, and pauses. */
export function step(direction: 1 | -1): void {
  isPlaying.value = false;
  snapshotIndex.value = Math.max(0, Math.min(snapshots.value.length - 1, snapshotIndex.value + direction));
}

/** Returns the `afterUs` for an action added now: the time since the previous action. */
export function nextActionDelayUs(): number {
  const snapshot = shownSnapshot.value;
  const isLast = snapshotIndex.value >= snapshots.value.length - 1;
  return Math.round((snapshot?.elapsedUs ?? 0) + (isLast ? SETTLE_DELAY_US : 0));
}

/** Extra delay for an action added after the last snapshot, so that in-flight messages arrive first. */
const SETTLE_DELAY_US = 50_000;
