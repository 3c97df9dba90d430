/** Recognises how client libraries report a refused or lost connection, and an unreadable response. */

/** These codes prove that the request was never sent. */
const NOT_SENT_CODES = new Set([
  'ECONNREFUSED',
  'ENOTFOUND',
  'EAI_AGAIN',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'UND_ERR_CONNECT_TIMEOUT',
  'CONNECT_TIMEOUT', // postgres.js
  // Bun
  'ConnectionRefused',
  'FailedToOpenSocket',
]);

/** These codes mean that the connection broke, possibly after the request was executed. */
const CONNECTION_LOST_CODES = new Set([
  'ECONNRESET',
  'ECONNABORTED',
  'EPIPE',
  'EPROTO',
  'ETIMEDOUT',
  'ESOCKETTIMEDOUT',
  'ERR_CANCELED', // axios, also when its signal timed out
  'ERR_BODY_PARSE_FAILURE', // the `got` package
  'ERR_HTTP2_GOAWAY_SESSION',
  'ERR_HTTP2_SESSION_ERROR',
  'ERR_HTTP2_STREAM_CANCEL',
  'ERR_HTTP2_STREAM_ERROR',
  'ERR_STREAM_PREMATURE_CLOSE',
  'UND_ERR_BODY_TIMEOUT',
  'UND_ERR_CLOSED',
  'UND_ERR_DESTROYED',
  'UND_ERR_HEADERS_OVERFLOW',
  'UND_ERR_HEADERS_TIMEOUT',
  'UND_ERR_RES_CONTENT_LENGTH_MISMATCH',
  'UND_ERR_RES_EXCEEDED_MAX_SIZE',
  'UND_ERR_SOCKET',
  'CONNECTION_CLOSED', // postgres.js
  'CONNECTION_DESTROYED',
  'CONNECTION_ENDED',
  'ConnectionClosed', // Bun
  'PROTOCOL_CONNECTION_LOST', // mysql2
  'PROTOCOL_SEQUENCE_TIMEOUT',
  'ECONNCLOSED', // tedious
  'ESOCKET',
  'ETIMEOUT',
]);

/** Parser errors of node:http and undici, and decompression errors. */
const UNREADABLE_RESPONSE_CODE = /^(HPE_|Z_)/;

const NOT_SENT_NAMES = new Set(['MongoServerSelectionError', 'MongoPoolClearedError']);
const CONNECTION_LOST_NAMES = new Set([
  'TimeoutError',
  'HTTPParserError',
  'MaxRetriesPerRequestError',
  'MongoNetworkError',
  'MongoNetworkTimeoutError',
  'MongoWriteConcernError',
  'PoolClearedOnNetworkError',
]);

/**
 * These messages prove that the request was never sent. They come from sources that set no error code (system calls,
 * pg-pool, Deno, Safari). Only exact phrases match, because a wrapper's generic "could not connect" proves nothing.
 */
const NOT_SENT_TEXT = new RegExp(
  [
    String.raw`\b(connect|getaddrinfo|query[A-Z]\w*) E[A-Z_]+\b`,
    'before secure TLS connection was established',
    'NGHTTP2_REFUSED_STREAM',
    'timeout exceeded when trying to connect',
    'terminated due to connection timeout',
    String.raw`client error \(Connect\)`,
    'error trying to connect:',
    '^Could not connect to the server',
    '^A server with the specified hostname could not be found',
  ].join('|'),
);

/** The messages that `fetch` uses in each runtime for a missing or truncated response. Most arrive in a TypeError. */
const FETCH_FAILED = new RegExp(
  `^(${[
    'fetch failed', // Node
    'terminated$',
    'Failed to fetch', // Chromium
    '(A )?network error',
    'NetworkError when attempting', // Firefox
    'Error in (input|body) stream',
    'Load failed', // Safari
    'The network connection was lost',
    'The Internet connection appears to be offline',
    'The request timed out',
    'error sending request', // Deno
    'error reading a body from connection',
    'error decoding response body',
    'Network request (failed|timed out)', // React Native
    'Network connection lost', // Cloudflare
  ].join('|')})`,
);

const DISCONNECT_VERBS = String.raw`(terminat|clos|lost\b|reset\b|abort|broke|interrupt|drop|ended\b|hang up|hung up)`;
const CONNECTION_LOST_TEXT = new RegExp(
  [
    String.raw`\b(connection|socket)\b.{0,60}\b${DISCONNECT_VERBS}`,
    String.raw`\b${DISCONNECT_VERBS}\w*\b.{0,30}\b(connection|socket)\b`,
    'DEADLINE_EXCEEDED|other side closed|network error|broken pipe|premature close',
    String.raw`\b(ECONNRESET|EPIPE)\b`,
    'invalid json (received|response)',
    String.raw`\b(command|query read|request|response|socket) time(d |-)?out`,
  ].join('|'),
  'i',
);

/** Matches JSON parse errors, as caused by an HTML page or a truncated response. The second pattern is Safari's. */
const BAD_JSON = /JSON|^The string did not match the expected pattern/;

/** Returns `refused` if the request was never sent, and `unknown` if it may have been executed. */
export function classifyConnectionError(name: unknown, code: unknown, text: string): 'refused' | 'unknown' | undefined {
  if (NOT_SENT_TEXT.test(text)) return 'refused';
  if (typeof code === 'string') {
    if (NOT_SENT_CODES.has(code)) return 'refused';
    if (CONNECTION_LOST_CODES.has(code) || UNREADABLE_RESPONSE_CODE.test(code)) return 'unknown';
  }
  if (typeof name !== 'string') return undefined;
  if (NOT_SENT_NAMES.has(name)) return 'refused';
  return CONNECTION_LOST_NAMES.has(name) ? 'unknown' : undefined;
}

/**
 * Whether the message describes a lost connection. `isProgrammingError` means that the error's type, such as TypeError,
 * suggests a bug. Such an error may mention a connection by coincidence, so only the known `fetch` messages count.
 */
export function mentionsLostConnection(text: string, isProgrammingError: boolean): boolean {
  return FETCH_FAILED.test(text) || (!isProgrammingError && CONNECTION_LOST_TEXT.test(text));
}

/** Error codes for invalid requests and redirects, which undici's `fetch` reports as if they were network errors. */
const INVALID_REQUEST_CODE = /^UND_ERR_(INVALID_ARG|NOT_SUPPORTED|REQ_CONTENT_LENGTH_MISMATCH)$/;
const INVALID_REQUEST_TEXT =
  /^(unknown scheme|bad port|unexpected redirect|not implemented|about scheme|invalid method)/;

/** Whether `fetch` failed because of invalid arguments. A retry would then fail in the same way. */
export function isInvalidRequest(cause: unknown): boolean {
  const { code, message } = (cause ?? {}) as { readonly code?: unknown; readonly message?: unknown };
  return INVALID_REQUEST_CODE.test(String(code)) || INVALID_REQUEST_TEXT.test(String(message));
}

export function isBadJson(name: unknown, text: string): boolean {
  return name === 'SyntaxError' && BAD_JSON.test(text);
}
