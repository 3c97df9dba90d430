/**
 * The messages of members and clients, named as in §4 of the PBFT paper (Castro and Liskov, OSDI 1999). "TOCS" is the
 * paper's longer version of 2002.
 *
 * A signed message can serve as a proof for third parties. Unsigned messages are checked against a digest, or merely
 * ask for data.
 */

/** ⟨REQUEST, o, t, c⟩ (§4.1), signed by the client. */
export interface Request {
  readonly type: 'request';
  /** The client's ID, which is above all member IDs. */
  readonly client: number;
  /** Increases with each request from this client. */
  readonly timestamp: number;
  readonly operation: Uint8Array;
  readonly signature: Uint8Array;
}

interface SignedByMember {
  readonly member: number;
  readonly signature: Uint8Array;
}

/** ⟨PRE-PREPARE, v, n, d⟩, ⟨PREPARE, v, n, d, i⟩, ⟨COMMIT, v, n, d, i⟩ (§4.2). */
export interface Vote extends SignedByMember {
  readonly type: 'prePrepare' | 'prepare' | 'commit';
  readonly view: number;
  readonly sequence: number;
  /** Digest of the batch. */
  readonly digest: string;
}

/** ⟨CHECKPOINT, n, d, i⟩ (§4.3). */
export interface Checkpoint extends SignedByMember {
  readonly type: 'checkpoint';
  readonly sequence: number;
  /** Digest of the state (see snapshot.ts). */
  readonly digest: string;
}

/**
 * Proves that a batch is prepared (§4.2). It holds the primary's pre-prepare and enough matching prepares for a quorum.
 */
export interface Certificate {
  readonly prePrepare: Vote;
  readonly prepares: readonly Vote[];
}

/** ⟨VIEW-CHANGE, v + 1, n, C, P, i⟩ (§4.4). */
export interface ViewChange extends SignedByMember {
  readonly type: 'viewChange';
  /** The next view. */
  readonly view: number;
  /** Sequence number of the sender's last stable checkpoint. */
  readonly stable: number;
  /** C, the proof for the checkpoint at `stable`. Empty if `stable` is 0 (the initial state). */
  readonly proof: readonly Checkpoint[];
  /** P, the certificates of the prepared batches above `stable`, ordered by sequence number. */
  readonly prepared: readonly Certificate[];
}

/** ⟨NEW-VIEW, v + 1, V, O⟩ (§4.4). */
export interface NewView extends SignedByMember {
  readonly type: 'newView';
  readonly view: number;
  readonly viewChanges: readonly ViewChange[];
  readonly prePrepares: readonly Vote[];
}

/** ⟨REPLY, v, t, c, i, r⟩ (§4.1). */
export interface Reply extends SignedByMember {
  readonly type: 'reply';
  readonly view: number;
  readonly client: number;
  readonly timestamp: number;
  readonly result: Uint8Array;
}

/**
 * Reports that the sender's connection to the primary has closed, and that the primary has been silent ever since. This
 * message is not in the paper.
 */
export interface Suspicion extends SignedByMember {
  readonly type: 'suspicion';
  readonly view: number;
  /** The last sequence number that the member has executed. A quorum of suspicions must agree on it. */
  readonly executed: number;
}

/** The messages that members sign. */
export type Statement = Vote | Checkpoint | ViewChange | NewView | Reply | Suspicion;

/** Reports a member's progress (TOCS §5.2). Members that are ahead retransmit what the sender lacks. */
export interface Status {
  readonly type: 'status';
  readonly view: number;
  /** False while the sender waits for a new view. */
  readonly active: boolean;
  /** The last sequence number that the sender has executed. */
  readonly executed: number;
  /** Sequence number of the sender's last stable checkpoint. */
  readonly stable: number;
  /** Digests of the batches and snapshot parts that the sender requests from the receiver. */
  readonly missing: readonly string[];
}

export type PbftMessage =
  | Request
  | { readonly type: 'proposal'; readonly prePrepare: Vote; readonly batch: readonly Request[] }
  | Vote
  | Checkpoint
  | ViewChange
  | NewView
  /** A committed batch, with a quorum of commit votes as proof (§4.2). */
  | { readonly type: 'committed'; readonly commits: readonly Vote[]; readonly batch: readonly Request[] }
  /** Proves that a checkpoint is stable (§4.3). */
  | { readonly type: 'stable'; readonly proof: readonly Checkpoint[] }
  /** A batch or snapshot part that the receiver requested by digest. */
  | { readonly type: 'content'; readonly bytes: Uint8Array }
  | Status
  | Suspicion
  /** Proves that a quorum suspects the primary of a view. */
  | { readonly type: 'suspected'; readonly proof: readonly Suspicion[] };

/** A message without its signature. */
export type Unsigned<S extends Statement | Request> = S extends unknown ? Omit<S, 'signature'> : never;

/** A message type's index in this list is its wire tag. */
export const PBFT_MESSAGE_TYPES = [
  'request',
  'proposal',
  'prePrepare',
  'prepare',
  'commit',
  'checkpoint',
  'viewChange',
  'newView',
  'committed',
  'stable',
  'content',
  'status',
  'reply',
  'suspicion',
  'suspected',
] as const;
