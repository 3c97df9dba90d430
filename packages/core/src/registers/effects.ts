/** The events that a replica receives and the effects that it requests. It has no other contact with the world. */

import type { Membership } from '../consensus/epochs.ts';
import type { Mark } from '../consensus/replica.ts';
import type { RegisterMessage } from './message.ts';
import type { RegisterRecord } from './record.ts';
import type { RegisterOutcome, RegisterRequest } from './request.ts';

export interface Moment {
  /** Never goes back; used for timeouts. */
  readonly monotonicUs: number;
  /** May jump; used for tags, within limits. */
  readonly wallMs: number;
}

export type RegisterEvent =
  /** `boot`: the number of starts of this directory, including this one. `records`: its log. */
  | { readonly type: 'start'; readonly boot: number; readonly records: readonly RegisterRecord[] }
  /** `directory`: the sender's data directory. `addressee`: the receiver's, as the sender knows it. */
  | {
      readonly type: 'receive';
      readonly from: number;
      /** The sender's epoch. */
      readonly epoch: number;
      readonly directory: number;
      readonly addressee: number;
      readonly message: RegisterMessage;
    }
  | { readonly type: 'request'; readonly id: number; readonly request: RegisterRequest }
  /** The caller stops waiting. It still gets an answer, at once. */
  | { readonly type: 'cancel'; readonly id: number }
  | { readonly type: 'tick' }
  /** The cluster has decided on other members. */
  | { readonly type: 'move'; readonly membership: Membership }
  /** The log has failed for good. Every request in progress gets an answer that is true at this moment. */
  | { readonly type: 'failed' }
  | { readonly type: 'persisted'; readonly mark: Mark };

export type RegisterEffect =
  /** `addressee`: the data directory that may read the message; 0: any. */
  | {
      readonly type: 'send';
      readonly to: number;
      /** The sender's epoch. */
      readonly epoch: number;
      readonly addressee: number;
      readonly message: RegisterMessage;
      readonly after: Mark;
    }
  | { readonly type: 'persist'; readonly mark: Mark; readonly record: RegisterRecord }
  | { readonly type: 'answer'; readonly id: number; readonly outcome: RegisterOutcome; readonly after: Mark };

export interface RegisterOutbox {
  put(effect: RegisterEffect): void;
}
