/** Chooses the run that a view shows when the URL does not specify a time. */
import { DARE_SETUP } from './dare.ts';
import type { Setup } from './setup.ts';
import type { RunStore } from './store.ts';

/**
 * Switching views keeps the run, with two exceptions: the Dare (the lab's opening challenge) needs its own clients, and
 * the Cluster view drops scheduled changes.
 */
export function enterView(run: RunStore, view: string, urlSetup: Setup): void {
  const hasRun = run.scene.peek() !== null;
  const isDare = run.setup.peek().variant === 'dare';
  if (view === 'dare') {
    if (!hasRun || !isDare)
      run.openNewRun(urlSetup.variant === 'dare' ? urlSetup : { ...DARE_SETUP, seed: urlSetup.seed });
  } else if (!hasRun || (view === 'cluster' && isDare)) run.openNewRun(urlSetup);
  else if (view === 'cluster') run.discardFutureChanges();
}
