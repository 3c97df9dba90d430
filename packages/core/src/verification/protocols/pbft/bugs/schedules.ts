/** Hand-written schedules for PBFT. Each returns a description of the violation, or null. */

import type { Vote } from '../../../../consensus/pbft/index.ts';
import type { Recording } from '../../zoo/recording.ts';
import { CLIENT, MS } from '../manual-cluster.ts';
import type { PbftSimulationOptions } from '../types.ts';
import { withByzantinePrimary } from './recorded-cluster.ts';

/** A faulty primary serves one client well and ignores another. */
export function starvedClient({ rules = {} }: PbftSimulationOptions, recording?: Recording): string | null {
  const four = withByzantinePrimary(rules, recording);
  const proofs = four.proofs(1);
  four.tell(four.request(CLIENT, 1, 'starved', 1));
  for (let sequence = 1; four.status(2).view === 0 && sequence <= 60; sequence++) {
    const batch = [four.request(CLIENT + 1, sequence, 'x', sequence)];
    const vote = { type: 'prePrepare', member: 1, view: 0, sequence, digest: proofs.digestOf(batch) } as const;
    const prePrepare = proofs.sign<Vote>(vote);
    four.tell({ type: 'proposal', prePrepare, batch });
    four.tell(proofs.sign<Vote>({ ...vote, type: 'commit' }));
    four.run(40 * MS);
  }
  if (four.status(2).view > 0) return null;
  return `a client has waited for ${four.nowUs / MS} ms, while a faulty primary serves another one`;
}

/**
 * Two of four members know of a request and leave the view of its silent primary. They need the third correct member
 * for a quorum.
 */
export function unawareMember({ rules = {} }: PbftSimulationOptions, recording?: Recording): string | null {
  const four = withByzantinePrimary(rules, recording);
  four.tell(four.request(CLIENT, 1, 'x', 1), [2, 3]);
  four.run(600 * MS);
  if (four.answers(CLIENT, 1).size > 0) return null;
  return 'two members have left for another view 200 ms ago, and wait for one that has no reason of its own to leave';
}
