/** Which run a view shows when its address names no moment. */
import { DARE_SETUP } from './dare.ts';
import type { Setup } from './setup.ts';
import type { RunStore } from './store.ts';

/**
 * A link to another view keeps the run. But only the dare has Ann and Ben, and in the cluster only the visitor breaks
 * things. `named` is the setup in the address.
 */
export function enter(run: RunStore, view: string, named: Setup): void {
  const isShown = run.scene.peek() !== null;
  const isDare = run.setup.peek().variant === 'dare';
  if (view === 'dare') {
    if (!isShown || !isDare) run.begin(named.variant === 'dare' ? named : { ...DARE_SETUP, seed: named.seed });
  } else if (!isShown || (view === 'cluster' && isDare)) run.begin(named);
  else if (view === 'cluster') run.dropFuture();
}
