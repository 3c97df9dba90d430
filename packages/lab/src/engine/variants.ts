/** The clusters that lessons need; see `VARIANTS` in run/setup.ts. */
import { noSabotage, type RaftSimulationOptions } from '@polder/core/simulation';
import type { Variant } from '../run/setup.ts';
import type { AnySpec, Engine, Inside } from './engine.ts';
import { oneTermEach } from './one-term-each.ts';
import { clusterOf, ONLY_ELECTION_SAFETY } from './raft.ts';

export const CLUSTERS: { readonly [variant in Exclude<Variant, 'dare'>]: Engine['cluster'] } = {
  'full-messages': (members, inside) =>
    tolerant(members, { ...inside, mistake: { ...(inside.mistake ?? noSabotage()), outbox: oneTermEach } }),
  leases: (members, inside) => tolerant(members, inside, { leaseReads: true }),
  joining: (members, inside) => tolerant(members, inside, { initial: 3 }),
};

/** Checks only what no lesson breaks, because a broken promise ends a run. */
function tolerant(members: number, inside: Inside, special?: RaftSimulationOptions): AnySpec {
  return { ...clusterOf(members, inside, special), rules: ONLY_ELECTION_SAFETY } as unknown as AnySpec;
}
