/** The fleet simulation that the page shows. A worker recomputes it when the settings change. */

import type { FleetSample } from '@polder/resilience/fleet';
import { signal } from '@preact/signals';
import { formatSettings, type Settings, toFleetOptions } from './settings.ts';

export interface FleetResult {
  readonly settings: Settings;
  readonly samples: readonly FleetSample[];
  /** The samples before the last change, or null. */
  readonly before: readonly FleetSample[] | null;
}

export const shown = signal<FleetResult | null>(null);

let worker: Worker | null = null;
/** The settings that the worker is computing, and those requested since. */
let [computing, pending]: [Settings | null, Settings | null] = [null, null];

/** Requests a recomputation with these settings. While a slider moves, only the latest settings are computed. */
export function show(settings: Settings): void {
  if (shown.peek() !== null && computing === null && isSame(shown.peek()?.settings, settings)) return;
  pending = settings;
  if (computing === null) compute();
}

function compute(): void {
  if (pending === null) return;
  worker ??= startWorker();
  [computing, pending] = [pending, null];
  worker.postMessage(toFleetOptions(computing));
}

function startWorker(): Worker {
  const created = new Worker(new URL('./worker.ts', import.meta.url), { type: 'module' });
  created.addEventListener('message', ({ data }: MessageEvent<readonly FleetSample[]>) => {
    const last = shown.peek();
    if (computing !== null) shown.value = { settings: computing, samples: data, before: last?.samples ?? null };
    computing = null;
    compute();
  });
  return created;
}

function isSame(a: Settings | undefined, b: Settings): boolean {
  return a !== undefined && formatSettings(a) === formatSettings(b);
}
