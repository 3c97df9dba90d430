/** The parameters that identify a simulated run in the browser lab. */

/**
 * The protocols that the page can run, with the cluster sizes that users can choose. With `isShownAsText`, the page
 * shows messages and states as text, because it does not know their meaning.
 */
export const PROTOCOLS = {
  raft: { name: 'Raft', members: [3, 5, 7], isShownAsText: false },
  paxos: { name: 'Paxos', members: [3, 5, 7], isShownAsText: false },
  pbft: { name: 'PBFT', members: [4], isShownAsText: false },
  registers: { name: 'Registers', members: [3, 5], isShownAsText: true },
  /** The scenario passed to `polder lab --scenario`, which sets its own cluster size. */
  own: { name: 'Your scenario', members: [], isShownAsText: true },
} as const satisfies Record<string, { name: string; members: readonly number[]; isShownAsText: boolean }>;

export type ProtocolId = keyof typeof PROTOCOLS;

export interface Setup {
  readonly protocol: ProtocolId;
  readonly members: number;
  readonly seed: number;
  /**
   * The source of faults:
   * - `none`: no generated faults; the user injects them.
   * - `hunt`: the random faults that `polder hunt` generates for this seed.
   * - `trace-…`: the faults of the encoded trace (see trace-link.ts).
   */
  readonly faultSource: 'none' | 'hunt' | `trace-${string}`;
  /** A bug to inject into all Raft members, given by its ID in `BUGS` (the catalogue of injected bugs). */
  readonly bug?: string;
  /** Whether to replay a bug's trace without the bug, for comparison. Never encoded in shareable URLs. */
  readonly isBugDisabled?: true;
  /** The name of the scenario, if the protocol is `own`. */
  readonly scenario?: string;
  readonly variant?: Variant;
}

/**
 * Raft clusters for the lessons and the Dare (the lab's opening challenge). No random faults are generated for them.
 * Their runs continue after an invariant is violated, to show the consequences.
 *
 * - `full-messages`: each AppendEntries carries entries of only one term, as if a size limit had split the batch there.
 * - `leases`: leaders serve reads under a lease.
 * - `joining`: three members start, and the others wait to be added.
 * - `dare`: two clients take turns writing.
 */
export const VARIANTS = ['full-messages', 'leases', 'joining', 'dare'] as const;
export type Variant = (typeof VARIANTS)[number];

export const DEFAULT_SETUP: Setup = { protocol: 'raft', members: 5, seed: 14, faultSource: 'none' };

/** Whether the run's faults come from a search or a trace, and not only from the user. */
export function hasPlannedFaults({ faultSource }: Setup): boolean {
  return faultSource !== 'none';
}

export function setupTitle({ protocol, scenario }: Pick<Setup, 'protocol' | 'scenario'>): string {
  return scenario ?? PROTOCOLS[protocol].name;
}
