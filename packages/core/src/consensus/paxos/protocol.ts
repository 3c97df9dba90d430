import type { LogProtocol } from '../log-protocol.ts';
import { PAXOS_FIRST_TYPE, PAXOS_MESSAGE_TYPES, type PaxosMessage, paxosCodec } from './message.ts';
import { Paxos } from './paxos.ts';
import { PAXOS_RULES, type PaxosRules } from './rules.ts';

export const PAXOS: LogProtocol<PaxosMessage, PaxosRules> = {
  codec: paxosCodec,
  messageTypes: PAXOS_MESSAGE_TYPES,
  firstMessageTypeCode: PAXOS_FIRST_TYPE,
  rules: PAXOS_RULES,
  newReplica: (options, outbox) => new Paxos(options, outbox),
  describeMessage,
};

function describeMessage(message: PaxosMessage): string {
  const ballot = 'ballot' in message ? ` of ballot ${message.ballot}` : '';
  switch (message.type) {
    case 'accept':
      return message.entries.length === 0 ? `heartbeat${ballot}` : `accept of ${message.entries.length}${ballot}`;
    case 'forward':
      return `forward of ${message.proposals.length}`;
    default:
      return `${message.type}${ballot}`;
  }
}
