/**
 * The events that a replica receives and the effects that it emits. The replica performs no I/O itself. In both types,
 * `mark` is the write sequence number of a log record, and an epoch is a version number of the membership.
 */

import type { Membership } from '../consensus/epochs.ts';
import type { WriteSequenceNumber } from '../consensus/replica.ts';
import type { RegisterMessage } from './message.ts';
import type { RegisterRecord } from './record.ts';
import type { RegisterOutcome, RegisterRequest } from './request.ts';

export interface ClockReadings {
  /** Monotonic time, which never decreases. Used for timeouts. */
  readonly monotonicUs: number;
  /** Wall-clock time, which may jump. Used to timestamp writes, as long as the clock stays within the drift limit. */
  readonly wallMs: number;
}

export type RegisterEvent =
  /**
   * Starts the replica. `boot` is the incarnation number: how many times the member has started on this data directory,
   * including this start. `records` is the part of the log that was not passed to `replay`. With `isLogSuspect`, a
   * damaged tail was truncated. The host must repeat that at each start, until the replica's `isLogSuspect` is false.
   */
  | {
      readonly type: 'start';
      readonly boot: number;
      readonly records: readonly RegisterRecord[];
      readonly isLogSuspect?: boolean;
    }
  /** A message has arrived from a peer. */
  | {
      readonly type: 'receive';
      readonly from: number;
      /** The sender's epoch. */
      readonly epoch: number;
      /** The ID of the sender's data directory. */
      readonly directory: number;
      /** The ID of the receiver's data directory, as far as the sender knows. */
      readonly addressee: number;
      readonly message: RegisterMessage;
    }
  | { readonly type: 'request'; readonly id: number; readonly request: RegisterRequest }
  /** Cancels a request. The caller still gets a response, immediately. */
  | { readonly type: 'cancel'; readonly id: number }
  | { readonly type: 'tick' }
  /** A membership change: the cluster has committed `membership`. */
  | { readonly type: 'move'; readonly membership: Membership }
  /** Has no effect, like the option `rulesVersion`. */
  | { readonly type: 'upgrade' }
  /** Starts a pull from every peer. `peerProgress` says when it has finished. */
  | { readonly type: 'sync' }
  /** The log has failed permanently. Every request in flight fails as `NotApplied` or `Unknown`. */
  | { readonly type: 'failed' }
  /** All log records up to `mark` are durable. */
  | { readonly type: 'persisted'; readonly mark: WriteSequenceNumber };

export type RegisterEffect =
  /** Sends a message to member `to`. */
  | {
      readonly type: 'send';
      readonly to: number;
      /** The sender's epoch. */
      readonly epoch: number;
      /** The receiver processes the message only if its data directory has this ID. 0 matches any directory. */
      readonly addressee: number;
      readonly message: RegisterMessage;
      /** The write sequence number that must be durable before the message is sent. */
      readonly after: WriteSequenceNumber;
    }
  | { readonly type: 'persist'; readonly mark: WriteSequenceNumber; readonly record: RegisterRecord }
  /** Sends the response to the request `id`. */
  | {
      readonly type: 'answer';
      readonly id: number;
      readonly outcome: RegisterOutcome;
      /** The write sequence number that must be durable before the response is sent. */
      readonly after: WriteSequenceNumber;
    };

export interface RegisterOutbox {
  put(effect: RegisterEffect): void;
}
