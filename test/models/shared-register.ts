/**
 * The shared register of Attiya, Bar-Noy and Dolev, "Sharing memory robustly in message-passing systems" (1995), with
 * several writers.
 */
import { INITIAL_VALUE, type RegisterMessage, type RegisterProtocol } from './register-system.ts';

/** A logical timestamp that orders the writes. The writing server's ID breaks ties. */
type Tag = readonly [count: number, server: number];

interface TaggedValue {
  readonly tag: Tag;
  readonly value: string;
}

/**
 * The query phase sends `query` and collects `answer`s. The record phase, which stores a value, sends `record` and
 * collects `recorded` acknowledgements. `request` is the ID of the client's request.
 */
type SharedMessage =
  | { readonly type: 'query'; readonly request: number }
  | ({ readonly type: 'answer' | 'record'; readonly request: number } & TaggedValue)
  | { readonly type: 'recorded'; readonly request: number };

type Phase =
  | {
      readonly type: 'query';
      readonly request: number;
      readonly client: number;
      /** The value to write, or null for a read. */
      readonly valueToWrite: string | null;
      readonly answers: readonly (TaggedValue & { readonly server: number })[];
    }
  | {
      readonly type: 'record';
      readonly request: number;
      readonly client: number;
      /** The value that a read will return, or null for a write. */
      readonly valueToReturn: string | null;
      /** The servers that have acknowledged the `record` message. */
      readonly ackedBy: readonly number[];
    };

interface SharedServer extends TaggedValue {
  readonly phase: Phase | null;
}

const compareTags = (a: Tag, b: Tag) => a[0] - b[0] || a[1] - b[1];

type Message = RegisterMessage<SharedMessage>;

const wrapInternal = (message: SharedMessage): Message => ({ type: 'internal', message });

const broadcast = (serverCount: number, id: number, message: SharedMessage) =>
  Array.from({ length: serverCount }, (_, to) => ({ to, message: wrapInternal(message) })).filter(
    ({ to }) => to !== id,
  );

/**
 * Runs once a majority has answered the query. A read writes back the value with the highest tag. A write stores its
 * new value under an even higher tag.
 */
function startRecordPhase(
  serverCount: number,
  id: number,
  server: SharedServer,
  phase: Extract<Phase, { type: 'query' }>,
) {
  const { request, client, valueToWrite } = phase;
  const newestAnswer = phase.answers.reduce((a, b) => (compareTags(b.tag, a.tag) > 0 ? b : a));
  const tag: Tag = valueToWrite === null ? newestAnswer.tag : [newestAnswer.tag[0] + 1, id];
  const value = valueToWrite ?? newestAnswer.value;
  const valueToReturn = valueToWrite === null ? value : null;
  const stored = compareTags(tag, server.tag) > 0 ? { tag, value } : { tag: server.tag, value: server.value };
  return {
    server: { ...stored, phase: { type: 'record' as const, request, client, valueToReturn, ackedBy: [id] } },
    sends: broadcast(serverCount, id, { type: 'record', request, tag, value }),
  };
}

export function sharedRegister(serverCount: number): RegisterProtocol<SharedServer, SharedMessage> {
  const majority = Math.floor(serverCount / 2) + 1;

  function onInternal(id: number, server: SharedServer, from: number, message: SharedMessage) {
    const { phase, tag, value } = server;
    const { request } = message;
    switch (message.type) {
      case 'query':
        return { server, sends: [{ to: from, message: wrapInternal({ type: 'answer', request, tag, value }) }] };
      case 'answer': {
        if (phase?.type !== 'query' || phase.request !== request) return null;
        const otherAnswers = phase.answers.filter((each) => each.server !== from);
        const answers = [...otherAnswers, { server: from, tag: message.tag, value: message.value }];
        const updatedPhase = { ...phase, answers: answers.sort((a, b) => a.server - b.server) };
        return answers.length === majority
          ? startRecordPhase(serverCount, id, server, updatedPhase)
          : { server: { ...server, phase: updatedPhase }, sends: [] };
      }
      case 'record': {
        const update = compareTags(message.tag, tag) > 0 ? { tag: message.tag, value: message.value } : {};
        const ack = wrapInternal({ type: 'recorded', request });
        return { server: { ...server, ...update }, sends: [{ to: from, message: ack }] };
      }
      case 'recorded': {
        if (phase?.type !== 'record' || phase.request !== request || phase.ackedBy.includes(from)) return null;
        const ackedBy = [...phase.ackedBy, from].sort((a, b) => a - b);
        if (ackedBy.length !== majority) return { server: { ...server, phase: { ...phase, ackedBy } }, sends: [] };
        const response: Message =
          phase.valueToReturn === null
            ? { type: 'putOk', request }
            : { type: 'getOk', request, value: phase.valueToReturn };
        return { server: { ...server, phase: null }, sends: [{ to: phase.client, message: response }] };
      }
    }
  }

  return {
    start: (id) => ({ tag: [0, id], value: INITIAL_VALUE, phase: null }),
    receive: (id, server, from, message) => {
      if (message.type === 'internal') return onInternal(id, server, from, message.message);
      if ((message.type !== 'put' && message.type !== 'get') || server.phase !== null) return null;
      const { request } = message;
      const answers = [{ server: id, tag: server.tag, value: server.value }];
      const valueToWrite = message.type === 'put' ? message.value : null;
      return {
        server: { ...server, phase: { type: 'query', request, client: from, valueToWrite, answers } },
        sends: broadcast(serverCount, id, { type: 'query', request }),
      };
    },
  };
}
