/** Chooses the run that a view shows when its address names no moment. */
import { DARE_SETUP } from './dare.ts';
import type { Setup } from './setup.ts';
import type { RunStore } from './store.ts';

/**
 * Switching views keeps the run, with two exceptions: the dare needs its own clients, and the Cluster view drops
 * scheduled changes. `named` is the setup in the address.
 */
export function enter(run: RunStore, view: string, named: Setup): void {
  const isShown = run.scene.peek() !== null;
  const isDare = run.setup.peek().variant === 'dare';
  if (view === 'dare') {
    if (!isShown || !isDare) run.begin(named.variant === 'dare' ? named : { ...DARE_SETUP, seed: named.seed });
  } else if (!isShown || (view === 'cluster' && isDare)) run.begin(named);
  else if (view === 'cluster') run.dropFuture();
}
