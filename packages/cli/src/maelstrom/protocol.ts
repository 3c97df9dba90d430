/** Maelstrom's wire protocol: one JSON message per line. See the protocol page of Maelstrom's documentation. */
import { isExactNumber, parseExactJson } from '@polder/core/internal';
import { ErrorCode } from '@polder/testing/maelstrom';

export interface Body {
  readonly type: string;
  readonly msg_id?: number;
  readonly in_reply_to?: number;
  readonly [field: string]: unknown;
}

export interface Message {
  readonly src: string;
  readonly dest: string;
  readonly body: Body;
}

/** The names of Maelstrom's errors, such as `key-does-not-exist`, by their codes. */
const ERROR_NAMES: ReadonlyMap<number, string> = new Map(
  Object.entries(ErrorCode).map(([name, code]) => [code, name.replace(/[A-Z]/g, '-$&').toLowerCase()]),
);

/** Whether the error is definite: the operation has not happened, and never will. Unknown codes are indefinite. */
export function isDefinite(code: number): boolean {
  return ERROR_NAMES.has(code) && code !== ErrorCode.timeout && code !== ErrorCode.crash;
}

export function errorName(code: number): string {
  return ERROR_NAMES.get(code) ?? 'unnamed';
}

export function errorBody(code: number, text: string): Body {
  return { type: 'error', code, text };
}

export type ParsedLine =
  | { readonly type: 'message'; readonly message: Message }
  /** `problem` completes the sentence "The node wrote a line that …". */
  | { readonly type: 'invalid'; readonly problem: string };

const MESSAGE_SHAPE = '{"src": ..., "dest": ..., "body": {"type": ...}}';

/**
 * Parses a line written by the node `writer`. The `src` may be a client, because nodes may forward a client's message
 * unchanged.
 */
export function parseLine(line: string, writer: string): ParsedLine {
  let value: unknown;
  try {
    value = parseExactJson(line);
  } catch {
    return invalidLine(`is not JSON; expected one message ${MESSAGE_SHAPE} per line, and logs on standard error`);
  }
  if (!isObject(value)) return invalidLine(`is not an object; expected ${MESSAGE_SHAPE}`);
  const { src, dest, body } = value;
  if (typeof src !== 'string' || (src !== writer && !isClient(src))) {
    return invalidLine(`has the src ${JSON.stringify(src)}; expected its own id "${writer}", or that of a client`);
  }
  if (typeof dest !== 'string') return invalidLine('has no dest; expected the id of a node, client or service');
  if (!isObject(body)) return invalidLine(`has no body; expected ${MESSAGE_SHAPE}`);
  if (typeof body['type'] !== 'string') return invalidLine('has a body without a type; expected a string');
  for (const field of ['msg_id', 'in_reply_to']) {
    const id = body[field];
    if (id !== undefined && !Number.isSafeInteger(id)) return invalidLine(`has a ${field} that is not an integer`);
  }
  return { type: 'message', message: { src, dest, body: body as Body } };
}

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Client IDs have the form c0, c1, and so on. */
export function isClient(id: string): boolean {
  return /^c\d+$/.test(id);
}

function invalidLine(problem: string): ParsedLine {
  return { type: 'invalid', problem };
}

/** Returns the same string for equal JSON values, regardless of the order of their keys. */
export function canonicalJson(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(canonicalJson).join(',')}]`;
  if (!isObject(value) || isExactNumber(value)) return JSON.stringify(value) ?? 'null';
  const fields = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return `{${fields.map(([name, field]) => `${JSON.stringify(name)}:${canonicalJson(field)}`).join(',')}}`;
}
