/** Runs nodes that speak Maelstrom's messages in the simulator. */
import { text, utf8 } from '@polder/core/base';
import { type Intent, type Json, ParticipantStorage } from '@polder/core/simulator';
import { type Body, isDefinite } from '../maelstrom/message.ts';
import { MessageNode, type NodeProgram } from '../maelstrom/node.ts';
import { globalsOf } from './globals.ts';
import type { Host, Program, ProgramsOptions } from './host.ts';
import { type AsyncProtocol, checkProtocolOptions, type ProgramTypes, programs } from './protocol.ts';

/** Options of `nodes`. */
export interface NodesOptions<State>
  extends Omit<ProgramsOptions<Request, State>, 'start' | 'onlyPromises' | 'readable'> {
  /** What each node runs, from its start to its next crash. */
  readonly program: NodeProgram;
}

/** A raw message, or a client operation, which arrives as a request of type `f` with the fields `key` and `value`. */
type Request = Intent | Body;

/** Creates a protocol whose members run this program, for `scenario`. */
export function nodes<State = unknown>(given: NodesOptions<State>): AsyncProtocol<ProgramTypes<Request>> {
  checkProtocolOptions(given, 'program', "nodes({ name: 'echo', members: 3, program: (node) => node.on('echo', …) })");
  const { program, ...options } = given;
  return programs<Request, State>({
    ...options,
    onlyPromises: true,
    readable: (frame) => {
      const { type: _type, msg_id: _id, in_reply_to: _to, ...content }: Body = JSON.parse(text(frame));
      return content;
    },
    start: (host) => start(host, program),
  });
}

async function start(host: Host, program: NodeProgram): Promise<Program<Request>> {
  const { stored, save } = await open(host);
  const asked = new Map<number, Json>();
  let state: () => Json = () => null;
  const node = new MessageNode({
    stored,
    save,
    send: (_src, dest, body) => {
      if (dest === CLIENT) answer(host, asked, body);
      else send(host, dest, body, receive);
    },
    setTimer: (afterMs, expired) => host.setTimer(Math.max(1, Math.round(afterMs * 1_000)), expired),
    failed: (_type, error) => {
      if (error instanceof Error && PROGRAMMING_ERRORS.has(error.name)) host.fail(error);
    },
    nowMs: () => host.nowUs() / 1_000,
    wallMs: () => host.wallMs(),
    draw: (bound) => host.draw(bound),
    expose: (shown) => (state = shown),
  });
  const within = globalsOf(host);
  const receive = (src: string, body: Body): void => within(() => node.receive(src, body));
  [node.id, node.ids] = [nameOf(host.member), host.members.map(nameOf)];
  within(() => program(node));
  receive('', { type: 'init', node_id: node.id, node_ids: node.ids });
  return {
    state: () => state(),
    onFrame: (from, frame) => receive(nameOf(from), JSON.parse(text(frame))),
    onOperation: (id, operation) => {
      const isBody = 'type' in operation;
      asked.set(id, isBody ? null : (operation as Intent).value);
      receive(CLIENT, { ...(isBody ? operation : bodyOf(operation as Intent)), msg_id: id });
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

function nameOf(member: number): string {
  return `n${member}`;
}

function bodyOf({ f, key, value }: Intent): Body {
  return { type: f, key, value };
}

function send(host: Host, dest: string, body: Body, receive: (src: string, body: Body) => void): void {
  const member = host.members.find((other) => nameOf(other) === dest);
  if (member === undefined) {
    const names = host.members.map(nameOf).join(', ');
    throw new RangeError(`there is no node ${dest}: the simulator has ${names}`);
  }
  if (member === host.member) host.setTimer(1, () => receive(dest, body));
  else host.send(member, utf8(JSON.stringify(body)), body.type);
}

/**
 * Answers a client with the reply's `value`. If the reply has none, the answer is all its fields, or the operation's
 * own value if there are no fields.
 */
function answer(host: Host, asked: Map<number, Json>, { type, in_reply_to: id = 0, ...fields }: Body): void {
  const { value = Object.keys(fields).length === 0 ? (asked.get(id) ?? null) : fields } = fields;
  asked.delete(id);
  if (type !== 'error') return host.answer(id, { completion: 'ok', value });
  const ask = host.members.find((member) => nameOf(member) === fields['ask']) ?? 0;
  host.answer(id, { completion: isDefinite(fields['code']) ? 'fail' : 'info', value: fields['text'], ask });
}

/** Reads the saved values from the disk. */
function open(
  host: Host,
): Promise<{ stored: Readonly<Record<string, Json>>; save: (name: string, value: Json) => Promise<void> }> {
  return new Promise((opened) => {
    const saving: (() => void)[] = [];
    const save = (name: string, value: Json): Promise<void> =>
      new Promise((saved) => {
        saving.push(saved);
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
        opened({ stored, save });
      },
      onStored: (name) => {
        host.note({ type: 'callback', name: 'onStored', args: [name] });
        saving.shift()?.();
      },
    });
    storage.open();
  });
}
