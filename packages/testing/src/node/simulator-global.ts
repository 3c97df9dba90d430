/** `globalThis.polder`, the only API that exists in the simulator but not in real Node. */
import type { Json } from '@polder/core/simulation/internal';
import type { Host } from '../runtime/host.ts';
import type { ClientObserver } from './client-observer.ts';
import type { ProcessClusters } from './process-clusters.ts';

/** What the faults need to know about a member of a replicated system. */
interface Role {
  /** Whether faults that target a leader may choose this member. Default: false. */
  readonly leads?: boolean;
  /** Faults damage no disk before every member has been ready, and a rolling restart waits for all. Default: true. */
  readonly ready?: boolean;
}

/** The simulator's API for programs. Write `globalThis.polder?.expose(…)`, which does nothing in real Node. */
export interface Simulator {
  /**
   * Exposes the member's state to checks and to the options `always`, `settled` and `leads`. The function is called
   * after every event of the member. It must return plain JSON and have no side effects.
   */
  expose(state: () => unknown): void;
  /** Tells the faults whether this member leads and is ready. Checks do not see it. The function must have no side effects. */
  exposeRole(role: () => Role): void;
  /**
   * Records that the code reached a named coverage point. Add `sometimes(name, hasOccurred(name))` to the scenario to
   * require that at least one seed reaches this point.
   */
  reached(name: string): void;
}

declare global {
  var polder: Simulator | undefined;
}

/**
 * Creates the `polder` global for one incarnation of a member (from a start to the next crash). The returned `state`
 * and `role` functions read what the program has exposed.
 */
export function createSimulatorGlobal(
  host: Host,
  clientObserver: ClientObserver,
): {
  readonly polder: Simulator;
  readonly state: () => Json;
  readonly role: () => Role;
} {
  let getRole = (): Role => ({});
  let getExposedState: () => unknown = () => null;
  const polder: Simulator & { readonly clientObserver: ClientObserver; observeCluster: ProcessClusters['observe'] } = {
    clientObserver,
    observeCluster: (identity, name) => clientObserver.clusters.observe(identity, name),
    expose: (state) => {
      if (typeof state === 'function') getExposedState = state;
      else throw new TypeError('polder.expose needs a function that returns the state, such as `() => ({ count })`.');
    },
    exposeRole: (role) => {
      if (typeof role === 'function') getRole = role;
      else throw new TypeError('polder.exposeRole needs a function, such as `() => ({ leads, ready })`.');
    },
    reached: (name) => {
      if (typeof name === 'string' && name !== '') host.mark(name);
      else throw new TypeError('polder.reached needs the name of a coverage point, such as "a retry".');
    },
  };
  return { polder, state: () => getExposedState() as Json, role: () => getRole() };
}
