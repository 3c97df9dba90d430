/** What the page needs of a protocol. Each is loaded only when a run uses it. */
import type { Latency, ProtocolTypes, RaftSimulationOptions, Scenario, Spec } from '@polder/core/simulation';
import type { Language, Recorder } from './recorder.ts';

/** Returns the recorder that listens at this moment, or null while nobody does. */
export type Tap = () => Recorder | null;

/** What the page puts into the members: its tap, and for people who look for bugs a mistake of the zoo. */
export interface Inside {
  readonly tap: Tap;
  readonly mistake: RaftSimulationOptions['sabotage'];
}

export type AnyScenario = Scenario<ProtocolTypes>;
export type AnySpec = Spec<ProtocolTypes>;

export type Campaigns = Readonly<Record<string, (inside: Inside) => AnyScenario>>;

export interface Engine extends Language {
  /** A calm cluster for people to break, slow enough to watch. */
  readonly cluster: (members: number, inside: Inside) => AnySpec;
  /** Whether the clients of that cluster ask by themselves, because people do not know what its members understand. */
  readonly hasOwnClients?: boolean;
  /** The scenarios of `polder hunt`, by their names in traces. The first one is the general campaign. */
  readonly campaigns: () => Promise<Campaigns>;
}

/** Number of clients of a calm cluster. Each write has its own, so that none gives up another's. */
export const CLIENTS = 16;

/** Times of a calm cluster, with the proportions of a real one: members wait much longer than messages need. */
export const TIMING = {
  electionTimeoutUs: 120_000,
  electionSpreadUs: 240_000,
  heartbeatUs: 40_000,
  proposalTimeoutUs: 1_000_000,
} as const;
export const LATENCY: Latency = { type: 'uniform', minUs: 10_000, maxUs: 16_000 };
