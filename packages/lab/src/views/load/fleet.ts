/**
 * The Load view simulates a fleet of clients. This module holds the result, which a worker recomputes when the settings
 * change.
 */

import type { FleetSample } from '@polder/resilience/fleet/internal';
import { signal } from '@preact/signals';
import { watchWorker } from '../controls/worker-failure.ts';
import { formatSettings, type Settings, toFleetOptions } from './settings.ts';

export interface FleetResult {
  readonly settings: Settings;
  readonly samples: readonly FleetSample[];
  /** The samples for the previous settings, or null. */
  readonly previousSamples: readonly FleetSample[] | null;
}

export const fleetResult = signal<FleetResult | null>(null);

let worker: Worker | null = null;
/** The settings that the worker is simulating, and the latest settings requested in the meantime. */
let [runningSettings, pendingSettings]: [Settings | null, Settings | null] = [null, null];

/** Whether `fleetResult` is missing, or belongs to other settings than these. */
export function isResultOutdated(settings: Settings): boolean {
  return !areSameSettings(fleetResult.value?.settings, settings);
}

/** Requests a recomputation with these settings. While a slider moves, only the latest settings are computed. */
export function requestSimulation(settings: Settings): void {
  if (
    fleetResult.peek() !== null &&
    runningSettings === null &&
    areSameSettings(fleetResult.peek()?.settings, settings)
  )
    return;
  pendingSettings = settings;
  if (runningSettings === null) startPendingSimulation();
}

function startPendingSimulation(): void {
  if (pendingSettings === null) return;
  worker ??= startWorker();
  [runningSettings, pendingSettings] = [pendingSettings, null];
  worker.postMessage(toFleetOptions(runningSettings));
}

function startWorker(): Worker {
  const newWorker = new Worker(new URL('./worker.ts', import.meta.url), { type: 'module' });
  watchWorker(newWorker, () => {
    worker = null;
    runningSettings = null;
  });
  newWorker.addEventListener('message', ({ data }: MessageEvent<readonly FleetSample[]>) => {
    const previousResult = fleetResult.peek();
    if (runningSettings !== null)
      fleetResult.value = {
        settings: runningSettings,
        samples: data,
        previousSamples: previousResult?.samples ?? null,
      };
    runningSettings = null;
    startPendingSimulation();
  });
  return newWorker;
}

function areSameSettings(a: Settings | undefined, b: Settings): boolean {
  return a !== undefined && formatSettings(a) === formatSettings(b);
}
