/** The events that a replica receives and the effects that it emits. It performs no I/O itself. */

import type { Membership } from '../consensus/epochs.ts';
import type { WriteSequenceNumber } from '../consensus/replica.ts';
import type { RegisterMessage } from './message.ts';
import type { RegisterRecord } from './record.ts';
import type { RegisterOutcome, RegisterRequest } from './request.ts';

export interface ClockReadings {
  /** Monotonic time, which never decreases. Used for timeouts. */
  readonly monotonicUs: number;
  /** Wall-clock time, which may jump. Used for tags, within the drift limit. */
  readonly wallMs: number;
}

export type RegisterEvent =
  /**
   * `boot`: how many times the member has started on this data directory, including now. `records`: the contents of its
   * log.
   */
  | { readonly type: 'start'; readonly boot: number; readonly records: readonly RegisterRecord[] }
  /** `directory`: the sender's data directory ID. `addressee`: the receiver's directory ID, as the sender knows it. */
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
  /** Cancels a request. The caller still gets a response, immediately. */
  | { readonly type: 'cancel'; readonly id: number }
  | { readonly type: 'tick' }
  /** The cluster has committed a new membership. */
  | { readonly type: 'move'; readonly membership: Membership }
  /** The log has failed permanently. Every request in flight fails as `NotApplied` or `Unknown`. */
  | { readonly type: 'failed' }
  | { readonly type: 'persisted'; readonly mark: WriteSequenceNumber };

export type RegisterEffect =
  /** `addressee`: the only data directory that may process the message, or 0 for any. */
  | {
      readonly type: 'send';
      readonly to: number;
      /** The sender's epoch. */
      readonly epoch: number;
      readonly addressee: number;
      readonly message: RegisterMessage;
      /** The write sequence number that must be durable before the message is sent. */
      readonly after: WriteSequenceNumber;
    }
  | { readonly type: 'persist'; readonly mark: WriteSequenceNumber; readonly record: RegisterRecord }
  | {
      readonly type: 'answer';
      readonly id: number;
      readonly outcome: RegisterOutcome;
      readonly after: WriteSequenceNumber;
    };

export interface RegisterOutbox {
  put(effect: RegisterEffect): void;
}
