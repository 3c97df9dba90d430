/**
 * RESP 2 and 3, the Redis protocol. Keys, values and replies are binary data. The code in this folder represents them
 * as latin1 strings (one character per byte), so that string comparison matches Redis's byte order.
 */

/** A reply. A string is a bulk string, and a number is an integer. */
export type Reply =
  | null
  | string
  | number
  | bigint
  | Reply[]
  | { readonly type: 'status' | 'error' | 'text'; readonly text: string }
  | { readonly type: 'double'; readonly value: number }
  | { readonly type: 'nullArray' }
  | { readonly type: 'set' | 'push'; readonly items: Reply[] }
  /**
   * RESP 3 encodes `map` and `streams` as maps, and `scores` as an array of pairs. RESP 2 encodes `streams` as an array
   * of pairs, and the other two as flat arrays.
   */
  | { readonly type: 'map' | 'streams' | 'scores'; readonly pairs: [Reply, Reply][] };

export type RespVersion = 2 | 3;

export const OK = statusReply('OK');
export const NULL_ARRAY: Reply = { type: 'nullArray' };

export function statusReply(text: string): Reply {
  return { type: 'status', text };
}

export function doubleReply(value: number): Reply {
  return { type: 'double', value };
}

/** An error that the client gets as its reply. The message begins with a code such as `ERR`. */
export class ReplyError extends Error {}

export function fail(message: string, code = 'ERR'): never {
  throw new ReplyError(`${code} ${message}`);
}

/** Converts the top level of a reply to a type that RESP 2 supports. */
export function toResp2(reply: Reply): Reply {
  if (reply === null || typeof reply !== 'object' || Array.isArray(reply)) return reply;
  if ('items' in reply) return reply.items;
  if ('pairs' in reply) return reply.type === 'streams' ? reply.pairs : reply.pairs.flat(1);
  if (reply.type === 'double') return formatNumber(reply.value, 17);
  return reply.type === 'text' ? reply.text : reply;
}

export function encode(rawReply: Reply, version: RespVersion): string {
  const reply = version === 2 ? toResp2(rawReply) : rawReply;
  const encodeAll = (items: readonly Reply[]): string => items.map((item) => encode(item, version)).join('');
  if (reply === null) return version === 2 ? '$-1\r\n' : '_\r\n';
  if (typeof reply === 'string') return `$${reply.length}\r\n${reply}\r\n`;
  if (typeof reply !== 'object') return `:${reply}\r\n`;
  if (Array.isArray(reply)) return `*${reply.length}\r\n${encodeAll(reply)}`;
  switch (reply.type) {
    case 'status':
    case 'error':
      return `${reply.type === 'status' ? '+' : '-'}${reply.text.replace(/[\r\n]/g, ' ')}\r\n`;
    case 'text':
      return `=${reply.text.length + 4}\r\ntxt:${reply.text}\r\n`;
    case 'double':
      return `,${formatNumber(reply.value, 17)}\r\n`;
    case 'nullArray':
      return version === 2 ? '*-1\r\n' : '_\r\n';
    case 'set':
    case 'push':
      return `${reply.type === 'set' ? '~' : '>'}${reply.items.length}\r\n${encodeAll(reply.items)}`;
    case 'scores':
      return encode(reply.pairs, version);
    case 'map':
    case 'streams':
      return `%${reply.pairs.length}\r\n${encodeAll(reply.pairs.flat(1))}`;
    default:
      return reply satisfies never;
  }
}

/**
 * A parsed RESP message. `kind` is its type character. `content` is an array for aggregates, and null for a null value.
 */
export interface Message {
  readonly kind: string;
  readonly content: string | null | readonly Message[];
  /** The offset of the first byte after the message. */
  readonly end: number;
}

/** Parses the message at `from`. */
export function decode(bytes: string, from: number): Message | 'incomplete' | 'malformed' {
  if (from >= bytes.length) return 'incomplete';
  const kind = bytes.charAt(from);
  if (!'+-:,#_$=*~>%'.includes(kind)) return 'malformed';
  const lineEnd = bytes.indexOf('\r\n', from);
  if (lineEnd < 0) return 'incomplete';
  const line = bytes.slice(from + 1, lineEnd);
  let end = lineEnd + 2;
  if ('+-:,#'.includes(kind)) return { kind, content: line, end };
  if (kind === '_' || line === '-1') return { kind, content: null, end };
  if (!/^\d{1,9}$/.test(line)) return 'malformed';
  const length = Number(line);
  if (kind === '$' || kind === '=') {
    if (end + length + 2 > bytes.length) return 'incomplete';
    return { kind, content: bytes.slice(end, end + length), end: end + length + 2 };
  }
  const content: Message[] = [];
  while (content.length < (kind === '%' ? 2 * length : length)) {
    const item = decode(bytes, end);
    if (typeof item === 'string') return item;
    content.push(item);
    end = item.end;
  }
  return { kind, content, end };
}

/** Returns a command's name and arguments, or null if the message is not a command. */
export function parseCommand({ kind, content }: Message): string[] | null {
  if (kind !== '*' || content === null || typeof content === 'string') return null;
  const isCommand = content.every((word) => word.kind === '$' && word.content !== null);
  return isCommand ? content.map((word) => word.content as string) : null;
}

/** Formats a number like C's `%.Ng`. Redis uses 17 significant digits, and Lua uses 14. */
export function formatNumber(value: number, digits: number): string {
  if (!Number.isFinite(value)) return Number.isNaN(value) ? 'nan' : value > 0 ? 'inf' : '-inf';
  if (Object.is(value, -0)) return '-0';
  if (Number.isSafeInteger(value) && Math.abs(value) < 10 ** digits) return String(value);
  // JavaScript rounds half up, whereas C rounds half to even.
  // oxlint-disable-next-line oxc/number-arg-out-of-range -- The language allows 100 digits.
  const exact = value.toExponential(99);
  const isEvenTie = new RegExp(`^-?\\d\\.\\d{${digits - 2}}[02468]50*e`).test(exact);
  const rounded = isEvenTie ? exact.replace(/50*e/, 'e') : value.toExponential(digits - 1);
  const [, sign, mantissa = '', power] = /^(-?)([\d.]+)e(.+)$/.exec(rounded) ?? [];
  const [digitString, exponent] = [mantissa.replace('.', ''), Number(power)];
  const insertPoint = (text: string, position: number): string =>
    `${sign}${text.slice(0, position)}${`.${text.slice(position)}`.replace(/\.?0*$/, '')}`;
  if (exponent < -4 || exponent >= digits) {
    return `${insertPoint(digitString, 1)}e${exponent < 0 ? '-' : '+'}${String(Math.abs(exponent)).padStart(2, '0')}`;
  }
  return exponent < 0 ? insertPoint('0'.repeat(-exponent) + digitString, 1) : insertPoint(digitString, exponent + 1);
}
