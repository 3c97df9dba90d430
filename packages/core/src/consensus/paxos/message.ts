/** Multi-Paxos's messages, named after "Paxos Made Simple" §2.2 and §3, and their encoding. */
import type { NotAMemberMessage } from '../cluster-identity.ts';
import { bool, bytes, list, messages, varint } from '../codecs.ts';
import { acceptedCodec, checkConsecutive, entriesCodec, MAX_LIST_LENGTH } from '../entry-codec.ts';
import type { RegistrationMessage } from '../registration.ts';
import type { AcceptedProposal, Codec, Entry } from '../replica.ts';
import { SHARED_FIELDS, type SharedMessage } from '../shared-message.ts';

export type MessageOf<T extends PaxosMessage['type']> = Extract<PaxosMessage, { type: T }>;

interface PromisePage {
  readonly ballot: number;
  readonly fromIndex: number;
  readonly accepted: readonly AcceptedProposal[];
  /** `accepted` is paginated. The candidate must request the next page from this index. 0 on the last page. */
  readonly nextIndex: number;
}

/** The messages exchanged only between registered members (those whose data directory id their peers have recorded). */
export type PeerMessage =
  /** Phase 1a, for all indexes from `fromIndex` on. */
  | {
      readonly type: 'prepare';
      readonly ballot: number;
      readonly fromIndex: number;
      /**
       * Nonzero during a leadership transfer: members then respond even if they have a live leader. With leader
       * leases enabled, the value is the outgoing leader's ballot. Otherwise it is 1.
       */
      readonly handover: number;
    }
  /** Phase 1b: the sender will accept nothing below `ballot`. It lists what it has accepted from `fromIndex` on. */
  | ({ readonly type: 'promise' } & PromisePage)
  /** A promise from a member whose log is suspect (../suspect-log.ts). */
  | ({ readonly type: 'suspectPromise' } & PromisePage)
  /** Phase 2a for consecutive entries. Without entries it is a heartbeat. */
  | {
      readonly type: 'accept';
      readonly ballot: number;
      readonly entries: readonly Entry[];
      /** Everything up to this index is chosen. */
      readonly chosenIndex: number;
      /**
       * The heartbeat round, echoed in the reply. Replies from a majority prove that there was no other leader when the
       * round began. 0 if no reply is needed.
       */
      readonly round: number;
    }
  /**
   * Phase 2b: the sender has accepted the entries `firstIndex` to `lastIndex` of one `accept` message. It also has
   * every entry up to `throughIndex`.
   */
  | {
      readonly type: 'accepted';
      readonly ballot: number;
      readonly round: number;
      readonly firstIndex: number;
      readonly lastIndex: number;
      readonly throughIndex: number;
    }
  /**
   * A rejection (NACK): the sender has promised `ballot`, which is higher than the receiver's ballot. `leader` is the
   * leader that the sender last heard from, or 0 if there was no recent contact.
   */
  | { readonly type: 'preempted'; readonly ballot: number; readonly leader: number }
  /** Rejects a prepare: the candidate needs entries that the sender has already compacted. */
  | { readonly type: 'behind'; readonly ballot: number }
  /** The leader asks the receiver to take over leadership. */
  | { readonly type: 'takeOver'; readonly ballot: number }
  | {
      readonly type: 'snapshotChunk';
      readonly ballot: number;
      readonly index: number;
      readonly snapshotTerm: number;
      readonly offset: number;
      readonly data: Uint8Array;
      readonly done: boolean;
    }
  | {
      readonly type: 'snapshotReply';
      readonly ballot: number;
      readonly index: number;
      readonly nextOffset: number;
      readonly installed: boolean;
    }
  | Exclude<SharedMessage, RegistrationMessage | NotAMemberMessage>;

export type PaxosMessage =
  | PeerMessage
  | RegistrationMessage
  | NotAMemberMessage
  /** A chosen (committed) configuration has permanently removed the receiver. */
  | { readonly type: 'removed' };

/**
 * The lowest type tag of Paxos messages. It is above all of Raft's tags, so a Raft member rejects every Paxos message.
 */
export const PAXOS_FIRST_TYPE = 32;

/**
 * A message's wire tag is `PAXOS_FIRST_TYPE` plus its index in this list. In a frame, the tag follows the sender's data
 * directory id.
 */
export const PAXOS_MESSAGE_TYPES = [
  'prepare',
  'promise',
  'accept',
  'accepted',
  'preempted',
  'behind',
  'takeOver',
  'snapshotChunk',
  'snapshotReply',
  'readIndex',
  'readIndexReply',
  'forward',
  'register',
  'registered',
  'refused',
  'removed',
  'stranger',
  'needSnapshot',
  'suspectPromise',
] as const satisfies readonly PaxosMessage['type'][];

const PROMISE_FIELDS = {
  ballot: varint,
  fromIndex: varint,
  nextIndex: varint,
  accepted: list(acceptedCodec, MAX_LIST_LENGTH),
};

const codec = messages<PaxosMessage>(
  PAXOS_MESSAGE_TYPES,
  {
    ...SHARED_FIELDS,
    prepare: { ballot: varint, fromIndex: varint, handover: varint },
    promise: PROMISE_FIELDS,
    suspectPromise: PROMISE_FIELDS,
    accept: { ballot: varint, chosenIndex: varint, round: varint, entries: entriesCodec },
    accepted: { ballot: varint, round: varint, firstIndex: varint, lastIndex: varint, throughIndex: varint },
    preempted: { ballot: varint, leader: varint },
    behind: { ballot: varint },
    takeOver: { ballot: varint },
    snapshotChunk: { ballot: varint, index: varint, snapshotTerm: varint, offset: varint, done: bool, data: bytes },
    snapshotReply: { ballot: varint, index: varint, nextOffset: varint, installed: bool },
    removed: {},
  },
  PAXOS_FIRST_TYPE,
);

export const paxosCodec: Codec<PaxosMessage> = {
  encode: (writer, message) => codec.encode(writer, message),
  decode: (reader) => {
    const message = codec.decode(reader);
    if (message.type === 'accept') checkConsecutive(message.entries, message.entries[0]?.index ?? 0);
    return message;
  },
};
