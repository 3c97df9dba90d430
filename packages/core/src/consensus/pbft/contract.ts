/**
 * The interface between PBFT and its host. As in `consensus/replica.ts`, they interact only through events (input) and
 * effects (output). SPEC.md explains why PBFT needs its own interface.
 */
import type { WriteSequenceNumber } from '../replica.ts';
import type { PbftMessage, Reply } from './message.ts';
import type { PbftRecord } from './record.ts';

/**
 * Hashes, signs and verifies messages. Each member holds its own private key. It knows only the public keys of this
 * cluster's members and clients.
 */
export interface Signer {
  /** Returns a collision-resistant hash of at most 64 characters. */
  digest(bytes: Uint8Array): string;
  /** Returns a signature of at most 128 bytes. */
  sign(bytes: Uint8Array): Uint8Array;
  /** Returns whether the signature is valid. Returns false if no key is known for `signerId`. */
  verify(signerId: number, bytes: Uint8Array, signature: Uint8Array): boolean;
}

/** The replicated service. It must be deterministic, and equal states must give equal snapshots. */
export interface Service {
  /** Executes an operation signed by `client`. Must not throw, whatever the client sends. */
  execute(operation: Uint8Array, client: number): Uint8Array;
  snapshot(): Uint8Array;
  /** Replaces the state with a snapshot taken by a correct member. */
  install(snapshot: Uint8Array): void;
}

/** An executed request and its result. */
export interface ExecutedRequest {
  readonly client: number;
  readonly timestamp: number;
  readonly result: Uint8Array;
}

export type PbftEvent =
  /** `records` are the records recovered from the log, oldest first. */
  | { readonly type: 'start'; readonly records: readonly PbftRecord[] }
  /** `from` is the sender according to the connection. Only signatures prove who wrote a message. */
  | { readonly type: 'receive'; readonly from: number; readonly message: PbftMessage }
  /** All records up to this write sequence number are durable. */
  | { readonly type: 'persisted'; readonly mark: WriteSequenceNumber }
  /** The connection to a member has closed, so its process may have died. */
  | { readonly type: 'unreachable'; readonly peer: number }
  | { readonly type: 'tick' }
  /**
   * Ends a batch of events. The primary puts all requests from the batch into one proposal (PBFT's TOCS paper, §5.1.4).
   */
  | { readonly type: 'flush' };

/**
 * The output of PBFT. `mark` is a record's write sequence number. `after` is a durability barrier: the host must hold
 * the message back until all records up to that number are durable.
 */
export type PbftEffect =
  | { readonly type: 'send'; readonly to: number; readonly message: PbftMessage; readonly after: WriteSequenceNumber }
  /** Sends a reply to the client `reply.client`. */
  | { readonly type: 'reply'; readonly reply: Reply; readonly after: WriteSequenceNumber }
  /** An `image` record is a snapshot of the log: earlier records may be deleted once it is durable. */
  | { readonly type: 'persist'; readonly mark: WriteSequenceNumber; readonly record: PbftRecord }
  /** Tells observers that this member executed a batch. `requests` omits duplicates. */
  | {
      readonly type: 'executed';
      readonly sequence: number;
      readonly digest: string;
      readonly requests: readonly ExecutedRequest[];
    };

export interface PbftOutbox {
  put(effect: PbftEffect): void;
}

export interface PbftStatus {
  readonly view: number;
  /** False while this member waits for a new view. */
  readonly active: boolean;
  readonly primary: number;
  /** The primary that the other members follow, even if this member has left their view. 0 if none is known. */
  readonly followed: number;
  /** Sequence number of the last executed batch. */
  readonly executed: number;
  /** Sequence number of the last stable checkpoint. */
  readonly stable: number;
  /** The highest sequence number for which this member stores anything. */
  readonly highest: number;
  /** Number of known requests that this member has not executed yet. */
  readonly waiting: number;
  /** Number of state transfers that this member has received. */
  readonly transfers: number;
}
