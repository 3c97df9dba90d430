/** Computes the guarantees and latencies of read and write quorums (R and W of N replicas). */
import { missProbability } from '@polder/core/protocols/internal';
import { WarsTrials } from '@polder/core/simulation';
import { LATENCY } from './register-cluster.ts';

/** The median latency in microseconds for each quorum size, starting with one replica. */
export interface Latencies {
  readonly readUs: readonly number[];
  readonly writeUs: readonly number[];
}

const TRIALS = 4_000;

/** Measures request latencies on this view's network. The replica that a client contacts responds immediately. */
export function measureLatencies(members: number): Latencies {
  // The message delays of the WARS model (Bailis et al., "Probabilistically Bounded Staleness"):
  // write (w), acknowledgement (a), read (r) and read response (s).
  const localReplica = { w: [], a: [], r: [], s: [] };
  const remoteReplica = { w: [LATENCY], a: [LATENCY], r: [LATENCY], s: [LATENCY] };
  const replicas = Array.from({ length: members }, (_, i) => (i === 0 ? localReplica : remoteReplica));
  const trials = new WarsTrials({ replicas, trials: TRIALS, seed: 1 });
  const sizes = replicas.map((_, i) => i + 1);
  return {
    readUs: sizes.map((size) => trials.readUs(size, 0.5)),
    writeUs: sizes.map((size) => trials.writeUs(size, 0.5)),
  };
}

export interface QuorumCell {
  /** R, the size of the read quorum. */
  readonly reads: number;
  /** W, the size of the write quorum. */
  readonly writes: number;
  /** Whether every read quorum overlaps the write quorum. */
  readonly alwaysOverlaps: boolean;
  /** The percentage of reads that miss a write, assuming that only W replicas have the write. */
  readonly missPercent: number;
}

/** Returns all combinations of quorum sizes: one row per R, with W from left to right. */
export function quorumCells(members: number): QuorumCell[][] {
  const sizes = Array.from({ length: members }, (_, i) => i + 1);
  return sizes.map((reads) =>
    sizes.map((writes) => {
      const exactPercent = 100 * missProbability({ n: members, r: reads, w: writes });
      return { reads, writes, alwaysOverlaps: reads + writes > members, missPercent: Math.round(exactPercent) };
    }),
  );
}

export function describeQuorums(members: number, reads: number, writes: number): { headline: string; detail: string } {
  const cell = quorumCells(members)[reads - 1]?.[writes - 1];
  // Non-breaking spaces keep each formula on one line.
  const sum = `R + W = ${reads + writes}`.replaceAll(' ', '\u00a0');
  const replicaCountText = `N\u00a0=\u00a0${members}`;
  if (cell === undefined || cell.alwaysOverlaps) {
    return {
      headline: 'Every read finds the newest write.',
      detail: `${sum} is more than ${replicaCountText}, so each read asks at least one replica that has the write.`,
    };
  }
  return {
    headline: `${cell.missPercent} of 100 reads can miss the newest write.`,
    detail: `${sum} is not more than ${replicaCountText}, so a read may ask only replicas that do not have it yet.`,
  };
}
