/** The clusters that lessons need; see `VARIANTS` in run/setup.ts. */
import { createEmptyBugHooks } from '@polder/core/protocols/internal';
import type { RaftSimulationOptions } from '@polder/core/simulation';
import type { Variant } from '../run/setup.ts';
import type { AnySpec, Engine, Instrumentation } from './engine.ts';
import { createCluster, ONLY_ELECTION_SAFETY } from './raft.ts';
import { splitAppendsByTerm } from './split-appends.ts';

export const CLUSTERS: { readonly [variant in Exclude<Variant, 'dare'>]: Engine['createCluster'] } = {
  'full-messages': (members, instrumentation) =>
    createLenientCluster(members, {
      ...instrumentation,
      bug: { ...(instrumentation.bug ?? createEmptyBugHooks()), outbox: splitAppendsByTerm },
    }),
  leases: (members, instrumentation) => createLenientCluster(members, instrumentation, { leaseReads: true }),
  joining: (members, instrumentation) => createLenientCluster(members, instrumentation, { initial: 3 }),
};

/**
 * Creates a cluster that checks only Election Safety, which no lesson violates. Lessons violate other invariants on
 * purpose, and checking those would end the run.
 */
function createLenientCluster(
  members: number,
  instrumentation: Instrumentation,
  overrides?: RaftSimulationOptions,
): AnySpec {
  return { ...createCluster(members, instrumentation, overrides), rules: ONLY_ELECTION_SAFETY } as unknown as AnySpec;
}
