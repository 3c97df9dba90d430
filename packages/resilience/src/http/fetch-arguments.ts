/**
 * Copies the arguments passed to `fetch`. The standard `fetch` reads them at call time (Fetch Standard, 5.4), but this
 * package's wrapper may send the request later, and more than once. The copies keep their original types, because they
 * may be passed to any implementation of `fetch`. Validation is left to that implementation.
 */
import { formatValue } from '../base/options.ts';

type Fields = Record<PropertyKey, unknown>;

/** A private copy of the arguments of one `fetch` call. */
export interface FetchArguments {
  readonly input: string | URL | Request;
  readonly init: RequestInit;
  readonly method: string;
  readonly signal: AbortSignal | undefined;
  /** False if the body is a stream, which can be sent only once. */
  readonly isReplayable: boolean;
  /**
   * Keeps the caller's `Request` alive. If it were garbage collected, its signal would stop following the caller's
   * controller.
   */
  readonly original: Request | null;
}

/** The members of `RequestInit` that are converted to strings. */
const STRING_INIT_KEYS =
  'method referrer referrerPolicy mode credentials cache redirect integrity duplex priority'.split(' ');
/**
 * `fetch` reads these members even if they are inherited, as when a `Request` is passed as `init`. `dispatcher` is
 * specific to undici.
 */
const INIT_KEYS = [...STRING_INIT_KEYS, 'headers', 'body', 'keepalive', 'signal', 'window', 'dispatcher'];

/**
 * Copies the arguments of a `fetch` call, except the `ignored` members of `init`. Like `fetch`, it fails with a
 * `TypeError` if an argument cannot be converted.
 */
export function copyFetchArguments(
  input: unknown,
  callerInit?: unknown,
  ignored: readonly string[] = [],
): FetchArguments {
  const original = getStringTag(input) === 'Request' ? (input as Request) : null;
  const target =
    original ?? (getStringTag(input) === 'URL' ? constructSameClass<URL>(input, input) : `${input as string}`);
  const { signal = original?.signal, ...init } = copyInit(callerInit, ignored);
  if (signal !== undefined && signal !== null && typeof (signal as Fields)['addEventListener'] !== 'function') {
    throw createTypeError(
      `Invalid value for signal: ${formatValue(signal)}. Use an AbortSignal, such as controller.signal.`,
    );
  }
  const usesRequestBody = (init['body'] ?? null) === null && (original?.body ?? null) !== null;
  // Take ownership of the body, as `fetch` does: constructing a new Request consumes the original's body.
  const request = usesRequestBody && original instanceof Request ? new Request(original) : original;
  if (original !== null) {
    // Preserve the referrer explicitly. `fetch` resets it if `init` has any member, and each attempt adds a signal to
    // `init`.
    if (INIT_KEYS.every((name) => (callerInit as Fields | null | undefined)?.[name] === undefined)) {
      const { referrer, referrerPolicy } =
        original instanceof Request && !usesRequestBody ? new Request(original) : (request as Request);
      Object.assign(init, { referrer, referrerPolicy });
    }
    if (init['headers'] === undefined) init['headers'] = copyHeaders(original.headers);
  }
  return {
    input: request ?? target,
    init,
    method: init['method'] === undefined ? (original?.method ?? 'GET') : `${init['method'] as string}`,
    signal: (signal ?? undefined) as AbortSignal | undefined,
    isReplayable: !usesRequestBody && !isStream(init['body']),
    original,
  };
}

/** Copies `init`, including non-standard members for other implementations, such as node-fetch's `agent`. */
function copyInit(callerInit: unknown, ignoredKeys: readonly string[]): Fields {
  const init: Fields = {};
  if (callerInit === undefined || callerInit === null) return init;
  if (!isObject(callerInit))
    throw createTypeError(
      `Invalid value for init: ${formatValue(callerInit)}. Use an object, as in fetch(url, { method: 'POST' }).`,
    );
  for (const name of new Set([...INIT_KEYS, ...Object.keys(callerInit)])) {
    const value = ignoredKeys.includes(name) ? undefined : callerInit[name];
    if (value === undefined) continue;
    if (name === 'headers') init[name] = copyHeaders(value);
    else if (name === 'body') init[name] = copyBody(value);
    else init[name] = STRING_INIT_KEYS.includes(name) ? stringifyIfObject(value) : value;
  }
  return init;
}

function copyHeaders(headers: unknown): unknown {
  if (!isObject(headers)) return headers;
  if (getStringTag(headers) === 'Headers') return constructSameClass(headers, headers);
  if (isIterable(headers))
    return Array.from(headers, (pair) => (isIterable(pair) ? Array.from(pair, stringifyIfObject) : pair));
  const record = { ...headers };
  for (const name of Object.keys(record)) record[name] = stringifyIfObject(record[name]);
  return record;
}

function copyBody(body: unknown): unknown {
  if (!isObject(body) || isStream(body)) return body;
  // The `slice` of a Buffer does not copy.
  if (body instanceof Uint8Array) return Uint8Array.prototype.slice.call(body);
  if (ArrayBuffer.isView(body)) return new Uint8Array(body.buffer, body.byteOffset, body.byteLength).slice();
  switch (getStringTag(body)) {
    case 'Blob':
    case 'File':
      return body;
    case 'ArrayBuffer':
    case 'SharedArrayBuffer':
      return (body as object as ArrayBuffer).slice(0);
    case 'URLSearchParams':
      return constructSameClass(body, body);
    case 'FormData': {
      const form = constructSameClass<{ append(name: string, value: unknown): void }>(body);
      for (const [name, value] of body as object as Iterable<[string, unknown]>) form.append(name, value);
      return form;
    }
    default:
      return stringifyIfObject(body);
  }
}

function isStream(body: unknown): boolean {
  return isObject(body) && (Symbol.asyncIterator in body || 'getReader' in body || 'pipe' in body);
}

/**
 * Creates an instance of the same class as `template`, because a `fetch` implementation may accept only its own
 * classes.
 */
function constructSameClass<T>(template: unknown, ...parameters: unknown[]): T {
  let prototype = Object.getPrototypeOf(template) as Fields;
  // Walk up to the base class, such as `Headers`, because a subclass's constructor may take different parameters.
  while (!Object.hasOwn(prototype, Symbol.toStringTag)) prototype = Object.getPrototypeOf(prototype) as Fields;
  return new (prototype.constructor as new (...args: unknown[]) => T)(...parameters);
}

function stringifyIfObject(value: unknown): unknown {
  return isObject(value) ? `${value as unknown as string}` : value;
}

function isObject(value: unknown): value is Fields {
  return Object(value) === value;
}

function isIterable(value: unknown): value is Iterable<unknown> {
  return isObject(value) && typeof value[Symbol.iterator] === 'function';
}

function getStringTag(value: unknown): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1);
}

function createTypeError(message: string): TypeError {
  return Object.assign(new TypeError(message), { code: 'MISCONFIGURED' });
}
