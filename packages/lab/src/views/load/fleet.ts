/** The fleet that the page shows. A worker recomputes it when the settings change. */

import type { FleetSample } from '@polder/resilience/fleet';
import { signal } from '@preact/signals';
import { fleetOf, formatSettings, type Settings } from './settings.ts';

export interface Shown {
  readonly settings: Settings;
  readonly samples: readonly FleetSample[];
  /** The samples before the last change, or null. */
  readonly before: readonly FleetSample[] | null;
}

export const shown = signal<Shown | null>(null);

let worker: Worker | null = null;
/** The settings that the worker is computing, and those requested since. */
let [busy, wanted]: [Settings | null, Settings | null] = [null, null];

/** Shows the fleet with these settings soon. While a slider moves, only the latest ones are computed. */
export function show(settings: Settings): void {
  if (shown.peek() !== null && busy === null && isSame(shown.peek()?.settings, settings)) return;
  wanted = settings;
  if (busy === null) compute();
}

function compute(): void {
  if (wanted === null) return;
  worker ??= startWorker();
  [busy, wanted] = [wanted, null];
  worker.postMessage(fleetOf(busy));
}

function startWorker(): Worker {
  const started = new Worker(new URL('./worker.ts', import.meta.url), { type: 'module' });
  started.addEventListener('message', ({ data }: MessageEvent<readonly FleetSample[]>) => {
    const last = shown.peek();
    if (busy !== null) shown.value = { settings: busy, samples: data, before: last?.samples ?? null };
    busy = null;
    compute();
  });
  return started;
}

function isSame(a: Settings | undefined, b: Settings): boolean {
  return a !== undefined && formatSettings(a) === formatSettings(b);
}
