/** Which run is shown. */
/**
 * Protocols that the page can run, with the numbers of members that people can choose. Of those that are `plain`, the
 * page shows messages and states as text, because it does not know what they mean.
 */
export const PROTOCOLS = {
  raft: { name: 'Raft', members: [3, 5, 7], isPlain: false },
  paxos: { name: 'Paxos', members: [3, 5, 7], isPlain: false },
  pbft: { name: 'PBFT', members: [4], isPlain: false },
  registers: { name: 'Registers', members: [3, 5], isPlain: true },
  /** The scenario of `polder lab --scenario`, which decides how many members it has. */
  own: { name: 'Your scenario', members: [], isPlain: true },
} as const satisfies Record<string, { name: string; members: readonly number[]; isPlain: boolean }>;

export type ProtocolId = keyof typeof PROTOCOLS;

export interface Setup {
  readonly protocol: ProtocolId;
  readonly members: number;
  readonly seed: number;
  /**
   * What happens by itself. `calm`: nothing, so that people can break it. `hunt`: what `polder hunt` does with this
   * seed. `trace-…`: what the packed trace names; see trace-link.ts.
   */
  readonly course: 'calm' | 'hunt' | `trace-${string}`;
  /** A mistake of the zoo that all members of Raft make, by its ID in `BUGS`. */
  readonly bug?: string;
  /** Whether the members keep the rule that they break in this trace of the zoo. Links never say so. */
  readonly keepsRule?: true;
  /** The name of the scenario, if the protocol is `own`. */
  readonly scenario?: string;
  readonly variant?: Variant;
}

/**
 * Calm clusters of Raft that lessons and the dare need. In them, a run continues after a broken promise, to show what follows.
 * `full-messages`: a message carries writes of one term only, as if it had no space for more. `leases`: leaders answer
 * reads under a lease. `joining`: three members start, and the others wait to be added. `dare`: two
 * clients write in turn.
 */
export const VARIANTS = ['full-messages', 'leases', 'joining', 'dare'] as const;
export type Variant = (typeof VARIANTS)[number];

export const FIRST_SETUP: Setup = { protocol: 'raft', members: 5, seed: 14, course: 'calm' };

export function titleOf({ protocol, scenario }: Pick<Setup, 'protocol' | 'scenario'>): string {
  return scenario ?? PROTOCOLS[protocol].name;
}
