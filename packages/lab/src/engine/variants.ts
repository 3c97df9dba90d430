/** The clusters that lessons need; see `VARIANTS` in run/setup.ts. */
import { noSabotage, type RaftSimulationOptions } from '@polder/core/simulation';
import type { Variant } from '../run/setup.ts';
import type { AnySpec, Engine, Instrumentation } from './engine.ts';
import { oneTermEach } from './one-term-each.ts';
import { clusterOf, ONLY_ELECTION_SAFETY } from './raft.ts';

export const CLUSTERS: { readonly [variant in Exclude<Variant, 'dare'>]: Engine['cluster'] } = {
  'full-messages': (members, instrumentation) =>
    tolerant(members, { ...instrumentation, bug: { ...(instrumentation.bug ?? noSabotage()), outbox: oneTermEach } }),
  leases: (members, instrumentation) => tolerant(members, instrumentation, { leaseReads: true }),
  joining: (members, instrumentation) => tolerant(members, instrumentation, { initial: 3 }),
};

/** Checks only Election Safety, which no lesson violates, because a violation ends the run. */
function tolerant(members: number, instrumentation: Instrumentation, special?: RaftSimulationOptions): AnySpec {
  return { ...clusterOf(members, instrumentation, special), rules: ONLY_ELECTION_SAFETY } as unknown as AnySpec;
}
