/**
 * Raft's messages and their encoding. The names map to the paper's Figures 2 and 13 as follows:
 * - `append` is AppendEntries. Its `previousIndex` is prevLogIndex, and its `commitIndex` is leaderCommit.
 * - `appended` and `conflict` are the success and failure replies to AppendEntries.
 * - `snapshotChunk` is InstallSnapshot.
 */
import { bool, bytes, messages, varint } from '../codecs.ts';
import { checkConsecutive, entriesCodec } from '../entry-codec.ts';
import type { RegistrationMessage } from '../registration.ts';
import type { Codec, Entry } from '../replica.ts';
import { SHARED_FIELDS, type SharedMessage } from '../shared-message.ts';

export type RaftMessage =
  | {
      readonly type: 'requestVote';
      readonly term: number;
      /** Asks whether the peer *would* vote, without changing its state (dissertation §9.6). */
      readonly preVote: boolean;
      /** Set in a leadership transfer, so that members vote despite a live leader (dissertation §4.2.3). */
      readonly transfer: boolean;
      readonly lastLogIndex: number;
      readonly lastLogTerm: number;
    }
  | { readonly type: 'voteReply'; readonly term: number; readonly preVote: boolean; readonly granted: boolean }
  /** A vote from a member whose log is suspect (../suspect-log.ts). */
  | { readonly type: 'suspectVoteReply'; readonly term: number; readonly preVote: boolean; readonly granted: boolean }
  | {
      readonly type: 'append';
      readonly term: number;
      readonly previousIndex: number;
      readonly previousTerm: number;
      readonly entries: readonly Entry[];
      readonly commitIndex: number;
      /**
       * The heartbeat round, echoed in the reply. Replies from a majority prove that the sender was still the leader
       * when the round began (dissertation §6.4).
       */
      readonly round: number;
    }
  | { readonly type: 'appended'; readonly term: number; readonly round: number; readonly matchIndex: number }
  | {
      readonly type: 'conflict';
      readonly term: number;
      readonly round: number;
      readonly previousIndex: number;
      /**
       * `hintTerm` is the term of the conflicting entry, and `hintIndex` is the follower's first index in that term. If
       * `hintTerm` is 0, the follower's log ends just before `hintIndex`.
       */
      readonly hintTerm: number;
      readonly hintIndex: number;
    }
  | {
      readonly type: 'snapshotChunk';
      readonly term: number;
      readonly index: number;
      readonly snapshotTerm: number;
      readonly offset: number;
      readonly data: Uint8Array;
      readonly done: boolean;
    }
  | {
      readonly type: 'snapshotReply';
      readonly term: number;
      readonly index: number;
      readonly nextOffset: number;
      readonly installed: boolean;
    }
  | { readonly type: 'timeoutNow'; readonly term: number }
  /** Asks for a committed configuration at `index` or later, because the sender's was in its damaged store. */
  | { readonly type: 'needConfiguration'; readonly index: number; readonly logTerm: number }
  /** The configuration in force at the committed entry with this index and term. */
  | { readonly type: 'configuration'; readonly index: number; readonly logTerm: number; readonly data: Uint8Array }
  | SharedMessage
  /** A committed configuration has permanently removed the receiver. */
  | { readonly type: 'removed' };

export type MessageOf<T extends RaftMessage['type']> = Extract<RaftMessage, { type: T }>;

/** The messages that only registered members exchange. (`stranger` tells its receiver that it is not a member.) */
export type PeerMessage = Exclude<RaftMessage, RegistrationMessage | { type: 'removed' | 'stranger' }>;

/** A message type's index in this list is its wire tag. In a frame, it follows the sender's data directory ID. */
export const RAFT_MESSAGE_TYPES = [
  'requestVote',
  'voteReply',
  'append',
  'appended',
  'conflict',
  'snapshotChunk',
  'snapshotReply',
  'readIndex',
  'readIndexReply',
  'forward',
  'timeoutNow',
  'register',
  'registered',
  'refused',
  'removed',
  'stranger',
  'needSnapshot',
  'suspectVoteReply',
  'needConfiguration',
  'configuration',
] as const satisfies readonly RaftMessage['type'][];

const codec = messages<RaftMessage>(RAFT_MESSAGE_TYPES, {
  ...SHARED_FIELDS,
  requestVote: { term: varint, preVote: bool, transfer: bool, lastLogIndex: varint, lastLogTerm: varint },
  voteReply: { term: varint, preVote: bool, granted: bool },
  suspectVoteReply: { term: varint, preVote: bool, granted: bool },
  append: {
    term: varint,
    previousIndex: varint,
    previousTerm: varint,
    commitIndex: varint,
    round: varint,
    entries: entriesCodec,
  },
  appended: { term: varint, round: varint, matchIndex: varint },
  conflict: { term: varint, round: varint, previousIndex: varint, hintTerm: varint, hintIndex: varint },
  snapshotChunk: { term: varint, index: varint, snapshotTerm: varint, offset: varint, done: bool, data: bytes },
  snapshotReply: { term: varint, index: varint, nextOffset: varint, installed: bool },
  timeoutNow: { term: varint },
  needConfiguration: { index: varint, logTerm: varint },
  configuration: { index: varint, logTerm: varint, data: bytes },
  removed: {},
});

export const raftCodec: Codec<RaftMessage> = {
  encode: (writer, message) => codec.encode(writer, message),
  decode: (reader) => {
    const message = codec.decode(reader);
    if (message.type === 'append') checkConsecutive(message.entries, message.previousIndex + 1);
    return message;
  },
};
