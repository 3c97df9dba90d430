/** Runs nodes that use the message protocol of Maelstrom (Jepsen's workbench) in the simulator. */
import { text, utf8 } from '@polder/core/base/internal';
import { type ClientOperation, type Json, ParticipantStorage } from '@polder/core/simulation/internal';
import { type Body, isDefinite } from '../maelstrom/message.ts';
import { MessageNode, type NodeProgram } from '../maelstrom/node.ts';
import { createGlobalsRunner } from './globals.ts';
import type { Host, Program, ProgramsOptions } from './host.ts';
import { type AsyncProtocol, checkProtocolOptions, type ProgramTypes, programs } from './protocol.ts';

/** Options of `nodes`. */
export interface NodesOptions<State>
  extends Omit<ProgramsOptions<Request, State>, 'start' | 'onlyPromises' | 'readable'> {
  /** What each node runs, from its start to its next crash. */
  readonly program: NodeProgram;
}

/**
 * A raw message or a client operation. An operation `{ f, key, value }` reaches the node as the request
 * `{ type: f, key, value }`.
 */
type Request = ClientOperation | Body;

/**
 * Creates a protocol to pass to `scenario`. Every member runs `program`.
 *
 * @param nodesOptions The protocol's name, the number of members, their program and their invariants.
 */
export function nodes<State = unknown>(nodesOptions: NodesOptions<State>): AsyncProtocol<ProgramTypes<Request>> {
  checkProtocolOptions(
    nodesOptions,
    'program',
    "nodes({ name: 'echo', members: 3, program: (node) => node.on('echo', …) })",
  );
  const { program, ...options } = nodesOptions;
  return programs<Request, State>({
    ...options,
    onlyPromises: true,
    sharesMemory: true,
    readable: (frame) => {
      const { type: _type, msg_id: _id, in_reply_to: _to, ...content }: Body = JSON.parse(text(frame));
      return content;
    },
    start: (host) => startNode(host, program),
  });
}

async function startNode(host: Host, program: NodeProgram): Promise<Program<Request>> {
  const { stored, save } = await openStorage(host);
  const requestValues = new Map<number, Json>();
  let readState: () => Json = () => null;
  const node = new MessageNode({
    stored,
    save,
    send: (_src, dest, body) => {
      if (dest === CLIENT) respondToClient(host, requestValues, body);
      else send(host, dest, body, receive);
    },
    setTimer: (afterMs, onExpired) => host.setTimer(Math.max(1, Math.round(afterMs * 1_000)), onExpired),
    onHandlerError: (_type, error) => {
      if (error instanceof Error && PROGRAMMING_ERRORS.has(error.name)) host.fail(error);
    },
    nowMs: () => host.nowUs() / 1_000,
    wallMs: () => host.wallMs(),
    draw: (bound) => host.draw(bound),
    expose: (getState) => (readState = getState),
  });
  const withSimulatedGlobals = createGlobalsRunner(host);
  const receive = (src: string, body: Body): void => withSimulatedGlobals(() => node.receive(src, body));
  [node.id, node.ids] = [toNodeId(host.member), host.members.map(toNodeId)];
  withSimulatedGlobals(() => program(node));
  receive('', { type: 'init', node_id: node.id, node_ids: node.ids });
  return {
    state: () => readState(),
    onFrame: (from, frame) => receive(toNodeId(from), JSON.parse(text(frame))),
    onOperation: (id, operation) => {
      const isRawMessage = 'type' in operation;
      requestValues.set(id, isRawMessage ? null : (operation as ClientOperation).value);
      receive(CLIENT, { ...(isRawMessage ? operation : toBody(operation as ClientOperation)), msg_id: id });
    },
  };
}

const CLIENT = 'c1';

/** Errors that indicate a bug in the program. Any other error from a handler gives the client an unknown outcome. */
const PROGRAMMING_ERRORS: ReadonlySet<string> = new Set([
  'AssertionError',
  'NotSimulated',
  'RangeError',
  'ReferenceError',
  'SyntaxError',
  'TypeError',
]);

function toNodeId(member: number): string {
  return `n${member}`;
}

function toBody({ f, key, value }: ClientOperation): Body {
  return { type: f, key, value };
}

function send(host: Host, dest: string, body: Body, receive: (src: string, body: Body) => void): void {
  const member = host.members.find((other) => toNodeId(other) === dest);
  if (member === undefined) {
    const names = host.members.map(toNodeId).join(', ');
    throw new RangeError(`there is no node ${dest}: the simulator has ${names}`);
  }
  if (member === host.member) host.setTimer(1, () => receive(dest, body));
  else host.send(member, utf8(JSON.stringify(body)), body.type);
}

/**
 * Converts a node's reply into the client's response. Normally responds with the reply's `value` field. If that field
 * is missing, responds with the reply's other fields. If the reply has no fields at all, echoes the operation's value.
 */
function respondToClient(
  host: Host,
  requestValues: Map<number, Json>,
  { type, in_reply_to: id = 0, ...fields }: Body,
): void {
  const { value = Object.keys(fields).length === 0 ? (requestValues.get(id) ?? null) : fields } = fields;
  requestValues.delete(id);
  if (type !== 'error') return host.answer(id, { completion: 'ok', value });
  const redirectTo = host.members.find((member) => toNodeId(member) === fields['ask']) ?? 0;
  host.answer(id, { completion: isDefinite(fields['code']) ? 'fail' : 'info', value: fields['text'], ask: redirectTo });
}

/** Reads the saved values from the disk. */
function openStorage(
  host: Host,
): Promise<{ stored: Readonly<Record<string, Json>>; save: (name: string, value: Json) => Promise<void> }> {
  return new Promise((resolveOpen) => {
    const pendingSaves: (() => void)[] = [];
    const save = (name: string, value: Json): Promise<void> =>
      new Promise((resolveSave) => {
        pendingSaves.push(resolveSave);
        host.note({ type: 'storing', name, value });
        storage.store(name, value);
      });
    const storage = new ParticipantStorage({
      submit: (operation) =>
        void host.submit(operation).then((result) => {
          try {
            storage.onDisk(result);
          } catch (error) {
            host.stop(error as Error);
          }
        }),
      onOpen: (stored) => {
        host.note({ type: 'callback', name: 'onStart', args: [stored] });
        resolveOpen({ stored, save });
      },
      onStored: (name) => {
        host.note({ type: 'callback', name: 'onStored', args: [name] });
        pendingSaves.shift()?.();
      },
    });
    storage.open();
  });
}
