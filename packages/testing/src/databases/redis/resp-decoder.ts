/** Decodes the traffic between programs and Redis into readable commands and replies, for failure reports. */
import type { ProgramAction } from '@polder/core/simulation/internal';
import { decode, type Message, parseCommand } from './resp.ts';

type SocketAction = Extract<ProgramAction<string | Uint8Array>, { type: 'socket' }>;

/** Commands that client libraries send automatically on connect. Reports omit them and their replies. */
const HANDSHAKE_COMMAND = /^(?:hello|auth|client|info)$/i;
const MAX_SCRIPT_CHARACTERS = 120;
const SHORT_SHA_CHARACTERS = 7;

/** One member's end of a connection that has carried Redis commands. */
interface Endpoint {
  /** Whether all commands so far belong to the handshake. */
  isInHandshake: boolean;
  /** The number of handshake commands that still await a reply. */
  pendingHandshakeReplies: number;
  /** Whether this end sends or receives the commands. */
  readonly commandDirection: SocketAction['action'];
  /** The buffered start of an incomplete message, for each direction. */
  readonly partialMessage: { send: string; receive: string };
}

/** Decodes RESP for failure reports. `decode` must be called for every socket action of a run, in order. */
export class RespDecoder {
  readonly #endpoints = new Map<string, Endpoint>();

  /**
   * Decodes the action's data. Returns the action unchanged if its connection does not speak RESP, and null if there is
   * nothing to show.
   */
  decode(socketAction: SocketAction): SocketAction | null {
    const { action, route, data } = socketAction;
    if (route === undefined || data === undefined || action === 'close') return socketAction;
    // A route names one direction of a connection. Reverse it for received data, so that both directions share a key.
    const endpointKey = action === 'send' ? route : route.split(' ').reverse().join(' ');
    const bytes = Buffer.from(data).toString('latin1');
    if (!this.#endpoints.has(endpointKey) && /^\*\d+\r\n\$\d+\r\n[a-z]+\r\n/i.test(bytes)) {
      this.#endpoints.set(endpointKey, {
        isInHandshake: true,
        pendingHandshakeReplies: 0,
        commandDirection: action,
        partialMessage: { send: '', receive: '' },
      });
    }
    const endpoint = this.#endpoints.get(endpointKey);
    if (endpoint === undefined) return socketAction;
    const descriptions: string[] = [];
    endpoint.partialMessage[action] += bytes;
    for (
      let message = decode(endpoint.partialMessage[action], 0);
      message !== 'incomplete';
      message = decode(endpoint.partialMessage[action], 0)
    ) {
      endpoint.partialMessage[action] =
        message === 'malformed' ? '' : endpoint.partialMessage[action].slice(message.end);
      if (message === 'malformed') return socketAction;
      const words = action === endpoint.commandDirection ? parseCommand(message) : null;
      if (words !== null) endpoint.isInHandshake &&= HANDSHAKE_COMMAND.test(words[0] ?? '');
      if (words !== null && endpoint.isInHandshake) endpoint.pendingHandshakeReplies++;
      else if (words === null && endpoint.pendingHandshakeReplies > 0) endpoint.pendingHandshakeReplies--;
      else descriptions.push(words === null ? formatReply(message) : formatCommand(words));
    }
    return descriptions.length === 0 ? null : { ...socketAction, data: descriptions.join('; ') };
  }
}

function formatCommand([rawName = '', ...args]: readonly string[]): string {
  const name = rawName.toUpperCase();
  const words = args.map(formatArgument);
  const [scriptOrSha = ''] = args;
  if (name === 'EVALSHA') words[0] = `${formatArgument(scriptOrSha.slice(0, SHORT_SHA_CHARACTERS))}…`;
  if (name === 'EVAL' && scriptOrSha.length > MAX_SCRIPT_CHARACTERS) {
    words[0] = `[a script of ${scriptOrSha.length} bytes]`;
  }
  return [name, ...words].join(' ');
}

function formatReply({ kind, content }: Message): string {
  if (content === null) return 'nil';
  if (typeof content !== 'string') return `[${content.map(formatReply).join(', ')}]`;
  return kind === '$' ? formatArgument(content) : Buffer.from(content, 'latin1').toString();
}

function formatArgument(bytes: string): string {
  const text = Buffer.from(bytes, 'latin1').toString();
  if (/\ufffd|[^\P{Cc}\s]/u.test(text)) return `[${bytes.length} bytes]`;
  return /^$|^nil$|\s/.test(text) ? JSON.stringify(text) : text;
}
