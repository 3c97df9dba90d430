/** Chooses the run that a view shows when the URL does not specify a time. */

import type { Address } from './address.ts';
import { DARE_SETUP } from './dare.ts';
import type { RunStore } from './store.ts';

/**
 * Switching views keeps the run, with two exceptions: the Dare (the lab's opening challenge) needs its own clients, and
 * the Cluster view drops scheduled changes.
 */
export function enterView(run: RunStore, view: string, { plan, namesRun }: Address): void {
  const urlSetup = plan.setup;
  const hasRun = run.scene.peek() !== null && namesRun !== true;
  const isDare = run.setup.peek().variant === 'dare';
  if (view === 'dare') {
    if (!hasRun || !isDare)
      run.openNewRun(urlSetup.variant === 'dare' ? urlSetup : { ...DARE_SETUP, seed: urlSetup.seed });
  } else if (!hasRun || (view === 'cluster' && isDare)) run.openNewRun(urlSetup);
  else if (view === 'cluster') run.discardFutureChanges();
}
