/**
 * A model of a replicated register with its servers and clients. Each client writes once and then reads once. The
 * network reorders messages but neither drops nor duplicates them. The model follows the actor examples of the
 * stateright model checker, whose state counts are published.
 *
 * A state consists of the actors, the messages in flight and the history. A message is not delivered if its receiver
 * would ignore it.
 */
import type { Model } from '@polder/core/protocols/internal';

export type RegisterMessage<Internal> =
  | { readonly type: 'put'; readonly request: number; readonly value: string }
  | { readonly type: 'get'; readonly request: number }
  | { readonly type: 'putOk'; readonly request: number }
  | { readonly type: 'getOk'; readonly request: number; readonly value: string }
  | { readonly type: 'internal'; readonly message: Internal };

export interface Envelope<Internal> {
  readonly from: number;
  readonly to: number;
  readonly message: RegisterMessage<Internal>;
}

export interface ServerStep<Server, Internal> {
  readonly server: Server;
  /** The messages that the server sends in this step. */
  readonly sends: readonly { readonly to: number; readonly message: RegisterMessage<Internal> }[];
}

export interface RegisterProtocol<Server, Internal> {
  start(id: number): Server;
  /** Returns null if the server ignores the message. */
  receive(
    id: number,
    server: Server,
    from: number,
    message: RegisterMessage<Internal>,
  ): ServerStep<Server, Internal> | null;
}

interface Call {
  /** The value to write, or null for a read. */
  readonly value: string | null;
  /** How many calls each client had completed when this call began. */
  readonly after: readonly number[];
}

interface Client {
  /** The ID of the request whose response the client awaits, or 0. */
  readonly pendingRequestId: number;
  /** The call in progress, if any. */
  readonly pendingCall: Call | null;
  /** The completed calls. `answer` is the value that a read returned, or null for a write. */
  readonly completed: readonly (Call & { readonly answer: string | null })[];
}

export interface RegisterState<Server> {
  readonly servers: readonly Server[];
  readonly clients: readonly Client[];
  /** The encoded messages in flight, sorted. The same message may occur more than once. */
  readonly network: readonly string[];
}

export const INITIAL_VALUE = '';

export function registerSystem<Server, Internal>(
  protocol: RegisterProtocol<Server, Internal>,
  serverCount: number,
  clientCount: number,
): Model<RegisterState<Server>, Envelope<Internal>> {
  return {
    initial: () => [createInitialState(protocol, serverCount, clientCount)],
    actions: ({ network }) => network.filter((text, i) => text !== network[i - 1]).map(parse<Internal>),
    next: (state, envelope) => {
      const index = state.network.indexOf(encode(envelope));
      const stateWithoutMessage = { ...state, network: state.network.filter((_, i) => i !== index) };
      return envelope.to < serverCount
        ? deliverToServer(protocol, stateWithoutMessage, envelope)
        : deliverToClient(stateWithoutMessage, envelope);
    },
    encode,
    describe: ({ from, to, message }) =>
      `${from} → ${to}: ${encode(message.type === 'internal' ? message.message : message)}`,
    always: [
      {
        name: 'linearizable',
        sentence: 'no order of the calls explains the responses that the clients got',
        holds: ({ clients }) => isLinearizable(clients),
      },
    ],
    sometimes: [
      {
        name: 'value chosen',
        reached: ({ network }) =>
          network
            .map((text) => parse<Internal>(text).message)
            .some((message) => message.type === 'getOk' && message.value !== INITIAL_VALUE),
      },
    ],
  };
}

/** Returns the initial state, in which every client has sent its write. */
function createInitialState<Server, Internal>(
  protocol: RegisterProtocol<Server, Internal>,
  serverCount: number,
  clientCount: number,
): RegisterState<Server> {
  const ids = Array.from({ length: clientCount }, (_, i) => serverCount + i);
  const valueForClient = (id: number) => String.fromCharCode(65 + id - serverCount);
  return {
    servers: Array.from({ length: serverCount }, (_, id) => protocol.start(id)),
    clients: ids.map((id) => ({
      pendingRequestId: id,
      pendingCall: { value: valueForClient(id), after: ids.map(() => 0) },
      completed: [],
    })),
    network: withMessages<Internal>(
      [],
      ids.map((id) => ({
        from: id,
        to: id % serverCount,
        message: { type: 'put', request: id, value: valueForClient(id) },
      })),
    ),
  };
}

function deliverToServer<Server, Internal>(
  protocol: RegisterProtocol<Server, Internal>,
  state: RegisterState<Server>,
  { from, to, message }: Envelope<Internal>,
): RegisterState<Server> | null {
  const step = protocol.receive(to, state.servers[to] as Server, from, message);
  if (step === null) return null;
  const servers = state.servers.map((server, id) => (id === to ? step.server : server));
  const sends = step.sends.map((send) => ({ from: to, ...send }));
  return { ...state, servers, network: withMessages(state.network, sends) };
}

/**
 * Delivers a message to a client. Once its write completes, the client reads from the next server. Once its read
 * completes, the client is done.
 */
function deliverToClient<Server, Internal>(
  state: RegisterState<Server>,
  { to, message }: Envelope<Internal>,
): RegisterState<Server> | null {
  const clientIndex = to - state.servers.length;
  const client = state.clients[clientIndex] as Client;
  if (client.pendingCall === null || !('request' in message) || message.request !== client.pendingRequestId)
    return null;
  const answer = message.type === 'getOk' ? message.value : null;
  const idleClient: Client = {
    pendingRequestId: 0,
    pendingCall: null,
    completed: [...client.completed, { ...client.pendingCall, answer }],
  };
  const replaceClient = (replacement: Client) =>
    state.clients.map((each, i) => (i === clientIndex ? replacement : each));
  if (message.type === 'getOk') return { ...state, clients: replaceClient(idleClient) };
  const after = replaceClient(idleClient).map((each) => each.completed.length);
  const readingClient: Client = { ...idleClient, pendingRequestId: 2 * to, pendingCall: { value: null, after } };
  const server = (to + 1) % state.servers.length;
  const get: Envelope<Internal> = { from: to, to: server, message: { type: 'get', request: 2 * to } };
  return { ...state, clients: replaceClient(readingClient), network: withMessages(state.network, [get]) };
}

function withMessages<Internal>(network: readonly string[], envelopes: readonly Envelope<Internal>[]): string[] {
  return [...network, ...envelopes.map(encode)].sort();
}

function parse<Internal>(text: string): Envelope<Internal> {
  return JSON.parse(text) as Envelope<Internal>;
}

function encode(value: unknown): string {
  return JSON.stringify(value);
}

function isLinearizable(clients: readonly Client[]): boolean {
  const search = (linearizedCounts: readonly number[], value: string): boolean => {
    if (clients.every((client, i) => (linearizedCounts[i] as number) >= client.completed.length)) return true;
    return clients.some((client, i) => {
      const callIndex = linearizedCounts[i] as number;
      const call = client.completed[callIndex] ?? (callIndex === client.completed.length ? client.pendingCall : null);
      if (call === null || call.after.some((count, j) => j !== i && (linearizedCounts[j] as number) < count))
        return false;
      const completedCall = client.completed[callIndex];
      if (call.value === null && completedCall !== undefined && completedCall.answer !== value) return false;
      return search(
        linearizedCounts.map((count, j) => (j === i ? count + 1 : count)),
        call.value ?? value,
      );
    });
  };
  return search(
    clients.map(() => 0),
    INITIAL_VALUE,
  );
}
