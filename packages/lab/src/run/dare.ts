/** Constants of the Dare (the lab's opening challenge) that the engine and the page share. */
import type { Setup } from './setup.ts';

/** The clients, by process number. Each client has a home member, and stays on that member's side of a partition. */
export const WRITERS = [
  { name: 'Ann', getHomeMember: (memberCount: number): number => memberCount },
  { name: 'Ben', getHomeMember: (memberCount: number): number => Math.min(2, memberCount) },
] as const;

export const DARE_SETUP: Setup = { protocol: 'raft', members: 5, seed: 14, faultSource: 'none', variant: 'dare' };

/** The injected bug that visitors can switch on. */
export const DARE_BUG = 's1-confirms-before-copying';
