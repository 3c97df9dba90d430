/** Single-decree Paxos. Each server starts one ballot, to propose the first write request that it receives. */
import { INITIAL_VALUE, type RegisterMessage, type RegisterProtocol, type ServerStep } from './register-system.ts';

type Ballot = readonly [round: number, server: number];

interface Proposal {
  readonly request: number;
  readonly client: number;
  readonly value: string;
}

interface AcceptedProposal {
  readonly ballot: Ballot;
  readonly proposal: Proposal;
}

type PaxosMessage =
  | { readonly type: 'prepare'; readonly ballot: Ballot }
  | { readonly type: 'promise'; readonly ballot: Ballot; readonly accepted: AcceptedProposal | null }
  | { readonly type: 'accept' | 'decided'; readonly ballot: Ballot; readonly proposal: Proposal }
  | { readonly type: 'accepted'; readonly ballot: Ballot };

interface PaxosServer {
  readonly ballot: Ballot;
  readonly proposal: Proposal | null;
  /**
   * The promises (responses to `prepare`) received so far. Sorted by server, so that equal states have equal encodings.
   */
  readonly promises: readonly { readonly server: number; readonly accepted: AcceptedProposal | null }[];
  /** The servers that have accepted this server's proposal. */
  readonly acceptedBy: readonly number[];
  /** The last proposal that this server accepted as an acceptor. */
  readonly accepted: AcceptedProposal | null;
  readonly decided: boolean;
}

export interface PaxosRules {
  /** Paxos's rule P2c: returns the value that a ballot must propose, given what the majority had accepted. */
  readonly chooseProposal: (promises: readonly (AcceptedProposal | null)[], ownProposal: Proposal) => Proposal;
}

const compareBallots = (a: Ballot, b: Ballot) => a[0] - b[0] || a[1] - b[1];

export const PAXOS_RULES: PaxosRules = {
  chooseProposal: (promises, ownProposal) => {
    let highest: AcceptedProposal | null = null;
    for (const accepted of promises) {
      if (accepted !== null && (highest === null || compareBallots(accepted.ballot, highest.ballot) > 0))
        highest = accepted;
    }
    return highest?.proposal ?? ownProposal;
  },
};

type Message = RegisterMessage<PaxosMessage>;
type Step = ServerStep<PaxosServer, PaxosMessage> | null;

interface Context {
  readonly servers: number;
  readonly majority: number;
  readonly rules: PaxosRules;
}

export function paxos(servers: number, rules: PaxosRules = PAXOS_RULES): RegisterProtocol<PaxosServer, PaxosMessage> {
  const context = { servers, majority: Math.floor(servers / 2) + 1, rules };
  return {
    start: () => ({ ballot: [0, 0], proposal: null, promises: [], acceptedBy: [], accepted: null, decided: false }),
    receive: (id, server, from, message) => {
      if (server.decided) return receiveAfterDecision(server, from, message);
      if (message.type === 'internal') return onInternal(context, id, server, from, message.message);
      if (message.type !== 'put' || server.proposal !== null) return null;
      const ballot: Ballot = [server.ballot[0] + 1, id];
      const proposal = { request: message.request, client: from, value: message.value };
      const promises = [{ server: id, accepted: server.accepted }];
      return {
        server: { ...server, ballot, proposal, promises, acceptedBy: [] },
        sends: broadcast(context, id, { type: 'prepare', ballot }),
      };
    },
  };
}

function sendTo(server: number, message: PaxosMessage): { to: number; message: Message } {
  return { to: server, message: { type: 'internal', message } };
}

function broadcast({ servers }: Context, id: number, message: PaxosMessage) {
  const all = Array.from({ length: servers }, (_, server) => server);
  return all.filter((server) => server !== id).map((server) => sendTo(server, message));
}

function receiveAfterDecision(server: PaxosServer, from: number, message: Message): Step {
  if (message.type !== 'get') return null;
  const value = server.accepted?.proposal.value ?? INITIAL_VALUE;
  return { server, sends: [{ to: from, message: { type: 'getOk', request: message.request, value } }] };
}

function onInternal(context: Context, id: number, server: PaxosServer, from: number, message: PaxosMessage): Step {
  const { ballot } = message;
  const order = compareBallots(server.ballot, ballot);
  switch (message.type) {
    case 'prepare': {
      if (order >= 0) return null;
      const promise = sendTo(from, { type: 'promise', ballot, accepted: server.accepted });
      return { server: { ...server, ballot }, sends: [promise] };
    }
    case 'promise':
      return order === 0 ? onPromise(context, id, server, from, message) : null;
    case 'accept': {
      if (order > 0) return null;
      const accepted = { ballot, proposal: message.proposal };
      return { server: { ...server, ballot, accepted }, sends: [sendTo(from, { type: 'accepted', ballot })] };
    }
    case 'accepted':
      return order === 0 ? onAccepted(context, id, server, from, ballot) : null;
    case 'decided': {
      const accepted = { ballot, proposal: message.proposal };
      return { server: { ...server, ballot, accepted, decided: true }, sends: [] };
    }
  }
}

function onPromise(
  context: Context,
  id: number,
  server: PaxosServer,
  from: number,
  { ballot, accepted: lastAccepted }: Extract<PaxosMessage, { type: 'promise' }>,
): Step {
  const otherPromises = server.promises.filter((each) => each.server !== from);
  const promises = [...otherPromises, { server: from, accepted: lastAccepted }].sort((a, b) => a.server - b.server);
  if (promises.length !== context.majority || server.proposal === null) {
    return { server: { ...server, promises }, sends: [] };
  }
  const acceptedProposals = promises.map((each) => each.accepted);
  const proposal = context.rules.chooseProposal(acceptedProposals, server.proposal);
  return {
    server: { ...server, promises, proposal, accepted: { ballot, proposal }, acceptedBy: [id] },
    sends: broadcast(context, id, { type: 'accept', ballot, proposal }),
  };
}

function onAccepted(context: Context, id: number, server: PaxosServer, from: number, ballot: Ballot): Step {
  const acceptedBy = [...new Set([...server.acceptedBy, from])].sort((a, b) => a - b);
  const { proposal } = server;
  if (acceptedBy.length !== context.majority || proposal === null)
    return { server: { ...server, acceptedBy }, sends: [] };
  const putOk: Message = { type: 'putOk', request: proposal.request };
  return {
    server: { ...server, acceptedBy, decided: true },
    sends: [...broadcast(context, id, { type: 'decided', ballot, proposal }), { to: proposal.client, message: putOk }],
  };
}
