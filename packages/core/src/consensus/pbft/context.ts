import type { WriteSequenceNumber } from '../replica.ts';
import type { PbftMessage } from './message.ts';
import type { Proofs } from './proofs.ts';
import type { PbftRecord } from './record.ts';
import type { PbftRules } from './rules.ts';

/** The state and services that all components of a PBFT replica share. */
export interface Context {
  readonly member: number;
  readonly proofs: Proofs;
  readonly rules: PbftRules;
  /** The distance between the low and high water marks (§4.3 of the PBFT paper). */
  readonly windowSize: number;
  readonly nowUs: () => number;
  readonly persist: (record: PbftRecord) => WriteSequenceNumber;
  readonly broadcast: (message: PbftMessage) => void;
}
