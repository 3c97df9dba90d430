/** Turns what programs and Redis write to each other into commands and replies that a story can quote. */
import type { ProgramAction } from '@polder/core/simulator';
import { decode, type Message, wordsOf } from './resp.ts';

type SocketAction = Extract<ProgramAction<string | Uint8Array>, { type: 'socket' }>;

/** What clients send by themselves when they connect. */
const HANDSHAKE = /^(?:hello|auth|client|info)$/i;
const LONGEST_SCRIPT_CHARACTERS = 120;
const SHORT_SHA_CHARACTERS = 7;

/** One member's end of a connection on which commands have been seen. */
interface End {
  /** Whether all commands so far belong to the handshake. */
  isGreeting: boolean;
  /** How many replies to those commands are still to come. */
  greetings: number;
  /** Which of the member's actions carry the commands. */
  readonly commands: SocketAction['action'];
  /** The beginning of a message whose rest has not come yet. */
  readonly rest: { send: string; receive: string };
}

/** Decodes RESP for stories. It must see each socket action of a run, in order. */
export class RespDecoder {
  readonly #ends = new Map<string, End>();

  /** Returns the action unchanged unless its connection speaks RESP. Returns null if it has nothing worth showing. */
  decode(deed: SocketAction): SocketAction | null {
    const { action, route, data } = deed;
    if (route === undefined || data === undefined || action === 'close') return deed;
    const name = action === 'send' ? route : route.split(' ').reverse().join(' ');
    const bytes = Buffer.from(data).toString('latin1');
    if (!this.#ends.has(name) && /^\*\d+\r\n\$\d+\r\n[a-z]+\r\n/i.test(bytes)) {
      this.#ends.set(name, { isGreeting: true, greetings: 0, commands: action, rest: { send: '', receive: '' } });
    }
    const end = this.#ends.get(name);
    if (end === undefined) return deed;
    const texts: string[] = [];
    end.rest[action] += bytes;
    for (let message = decode(end.rest[action], 0); message !== 'short'; message = decode(end.rest[action], 0)) {
      end.rest[action] = message === 'wrong' ? '' : end.rest[action].slice(message.end);
      if (message === 'wrong') return deed;
      const words = action === end.commands ? wordsOf(message) : null;
      if (words !== null) end.isGreeting &&= HANDSHAKE.test(words[0] ?? '');
      if (words !== null && end.isGreeting) end.greetings++;
      else if (words === null && end.greetings > 0) end.greetings--;
      else texts.push(words === null ? replyText(message) : commandText(words));
    }
    return texts.length === 0 ? null : { ...deed, data: texts.join('; ') };
  }
}

function commandText([given = '', ...args]: readonly string[]): string {
  const name = given.toUpperCase();
  const words = args.map(wordText);
  const [first = ''] = args;
  if (name === 'EVALSHA') words[0] = `${wordText(first.slice(0, SHORT_SHA_CHARACTERS))}…`;
  if (name === 'EVAL' && first.length > LONGEST_SCRIPT_CHARACTERS) {
    words[0] = `[a script of ${first.length} bytes]`;
  }
  return [name, ...words].join(' ');
}

function replyText({ kind, content }: Message): string {
  if (content === null) return 'nil';
  if (typeof content !== 'string') return `[${content.map(replyText).join(', ')}]`;
  return kind === '$' ? wordText(content) : Buffer.from(content, 'latin1').toString();
}

function wordText(bytes: string): string {
  const text = Buffer.from(bytes, 'latin1').toString();
  if (/\ufffd|[^\P{Cc}\s]/u.test(text)) return `[${bytes.length} bytes]`;
  return /^$|^nil$|\s/.test(text) ? JSON.stringify(text) : text;
}
