/** The file that the Runs view shows. It stays open while the user visits other views. */

import { decodeText } from '@polder/core/internal';
import { formatAddress } from '../../run/address.ts';
import type { Plan } from '../../run/messages.ts';
import { findCodePath } from '../../run/own-scenario.ts';
import { setupTitle } from '../../run/setup.ts';
import type { RunStore } from '../../run/store.ts';
import { traceToSetup } from '../../run/trace-link.ts';
import { timeAt } from './axis.ts';
import { FileViewer, type ReaderWorker } from './files.ts';
import type { OpenRequest } from './opened-file.ts';

export const fileViewer = new FileViewer(
  () => new Worker(new URL('./worker.ts', import.meta.url), { type: 'module' }) as unknown as ReaderWorker,
);

/** Returns the replay plan of the open file, together with the selected time. Returns null if the file is not a run. */
export async function currentPlan(): Promise<{ readonly plan: Plan; readonly atUs: number } | null> {
  const { openRequest } = fileViewer;
  const openedFile = fileViewer.openedFile.peek();
  if (openRequest === null || openedFile?.told == null || openedFile.plan === null) return null;
  const plan = openedFile.plan ?? (await buildPlan(openRequest));
  const clock = fileViewer.chart.peek()?.clock ?? null;
  const { from, to } = fileViewer.window.peek();
  const x = fileViewer.currentMark.peek()?.x ?? (from + to) / 2;
  return { plan, atUs: clock === null ? 0 : timeAt(clock, x) };
}

async function buildPlan({ source, bug, ownScenario }: OpenRequest): Promise<Plan> {
  const isFile = source instanceof Uint8Array;
  const setup = isFile ? await traceToSetup(decodeText(source), ownScenario) : source.setup;
  return { setup: bug === null ? setup : { ...setup, bug }, changes: isFile ? [] : source.changes, original: null };
}

/**
 * Returns a shareable URL for the run, or '' if the file is not a run. Histories and logs get no link, so that they
 * never leave this browser.
 */
export async function currentLink(): Promise<string> {
  const planAndTime = await currentPlan();
  return planAndTime === null
    ? ''
    : formatAddress({ view: 'runs', ...planAndTime, selection: '', runHash: '', viewState: '' });
}

/**
 * Builds the request that makes the worker replay the page's current run. An open-ended run is replayed only up to the
 * current playback time.
 */
export function createReplayRequest(run: RunStore): OpenRequest {
  const { setup, changes } = run.plan;
  const { faultSource, seed } = setup;
  const title = setupTitle(setup);
  const name = faultSource.startsWith('trace-')
    ? `${title}, a trace`
    : `${title}, seed ${seed}${faultSource === 'hunt' ? ' of polder hunt' : ''}`;
  // A run without generated faults is open-ended. The extra microsecond includes all events at the current
  // time.
  const untilUs = faultSource === 'none' ? run.atUs.peek() + 1 : null;
  const pastChanges = changes.filter(({ atUs }) => untilUs === null || atUs <= untilUs);
  return {
    name,
    source: { setup, scenarioPath: findCodePath(setup), changes: pastChanges, untilUs },
    bug: null,
    ownScenario: null,
  };
}
