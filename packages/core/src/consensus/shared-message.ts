/** The messages that Raft and Paxos have in common. */
import type { NotAMemberMessage } from './cluster-identity.ts';
import { bytes, list, type MessageFields, record, varint } from './codecs.ts';
import { MAX_LIST_LENGTH, originCodec } from './entry-codec.ts';
import type { Proposal } from './proposals.ts';
import type { RegistrationMessage } from './registration.ts';

export type SharedMessage =
  /** A ReadIndex request. `boot` is the sender's incarnation number, and `batch` numbers its batches of reads. */
  | { readonly type: 'readIndex'; readonly boot: number; readonly batch: number }
  | { readonly type: 'readIndexReply'; readonly boot: number; readonly batch: number; readonly index: number }
  | { readonly type: 'forward'; readonly proposals: readonly Proposal[] }
  /** Asks the leader for a snapshot at `minIndex` or later, because the sender's store is damaged. */
  | { readonly type: 'needSnapshot'; readonly minIndex: number }
  | RegistrationMessage
  | NotAMemberMessage;

export const SHARED_FIELDS: MessageFields<SharedMessage> = {
  readIndex: { boot: varint, batch: varint },
  readIndexReply: { boot: varint, batch: varint, index: varint },
  forward: { proposals: list(record<Proposal>({ origin: originCodec, command: bytes }), MAX_LIST_LENGTH) },
  needSnapshot: { minIndex: varint },
  register: {},
  registered: { directory: varint },
  refused: { directory: varint },
  stranger: { directory: varint, number: varint },
};
