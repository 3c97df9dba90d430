import type { LogProtocol } from '../log-protocol.ts';
import { RAFT_MESSAGE_TYPES, type RaftMessage, raftCodec } from './message.ts';
import { Raft } from './raft.ts';
import { RAFT_RULES, type RaftRules } from './rules.ts';

export const RAFT: LogProtocol<RaftMessage, RaftRules> = {
  codec: raftCodec,
  messageTypes: RAFT_MESSAGE_TYPES,
  firstMessageTypeCode: 0,
  rules: RAFT_RULES,
  newReplica: (options, outbox) => new Raft(options, outbox),
  describeMessage,
};

function describeMessage(message: RaftMessage): string {
  const term = 'term' in message ? ` of term ${message.term}` : '';
  switch (message.type) {
    case 'append':
      return message.entries.length === 0 ? `heartbeat${term}` : `append of ${message.entries.length}${term}`;
    case 'forward':
      return `forward of ${message.proposals.length}`;
    case 'requestVote':
      return `${message.preVote ? 'pre-vote request' : 'vote request'}${term}`;
    case 'voteReply':
      return `${message.granted ? 'vote' : 'refusal'}${message.preVote ? ' (pre-vote)' : ''}${term}`;
    default:
      return `${message.type}${term}`;
  }
}
