/** Classifies the errors of service clients: HTTP, gRPC, GraphQL, the AWS SDK, and Polder's own stores. */

import type { OutcomeClass } from './classify.ts';

type Fields = Readonly<Record<string, unknown>>;

export function classifyServiceError(error: object): OutcomeClass | undefined {
  return classifyStoreError(error) ?? classifyGrpc(error) ?? classifyAws(error) ?? classifyGraphql(error);
}

// ── HTTP ───────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Returns the HTTP status of a response, or of an error that carries one (`status`, `statusCode`, `response.status`).
 */
export function getHttpStatus(value: unknown): number | undefined {
  const { status, statusCode, response } = asFields(value);
  if (typeof status === 'number') return status;
  if (typeof statusCode === 'number') return statusCode;
  return response === undefined || response === value ? undefined : getHttpStatus(response);
}

/** Like `getHttpStatus`, but also looks in AWS's metadata, Google's `code`, and the message. */
export function getErrorStatus(error: object, text: string): number | undefined {
  const { $metadata, code } = error as Fields;
  const { httpStatusCode } = asFields($metadata);
  if (typeof httpStatusCode === 'number') return httpStatusCode;
  const isStatus = typeof code === 'number' && code >= 400 && code < 600;
  return getHttpStatus(error) ?? (isStatus ? code : parseStatus(text));
}

/** `HTTP 404`, `HTTP/1.1 503`, `HTTP error! status: 500`, `status code 502`, `"status":504`. */
const STATUS_IN_TEXT = /(?:\bHTTP(?:\/[\d.]+)?(?: error)?|status(?: ?code)?["']?(?: of| was| is)?)[ :=(]+([45]\d\d)\b/i;

/** `404 Not Found`, as in a status line. */
const STATUS_WITH_REASON =
  /\b([45]\d\d) \(?(?:Bad Request|Unauthorized|Forbidden|Not Found|Conflict|Gone|Unprocessable|Too Many Requests|Internal Server Error|Bad Gateway|Service Unavailable|Gateway Time)/;

function parseStatus(text: string): number | undefined {
  const statusText = (STATUS_IN_TEXT.exec(text) ?? STATUS_WITH_REASON.exec(text))?.[1];
  return statusText === undefined ? undefined : Number(statusText);
}

const SAFE_METHODS = new Set(['GET', 'HEAD', 'OPTIONS']);

/** Whether the method is safe, so that a request can be retried (RFC 9110, 9.2.1). */
export function isSafeMethod(method: string): boolean {
  return SAFE_METHODS.has(method.toUpperCase());
}

/**
 * Whether the error belongs to a GET, HEAD or OPTIONS request. Errors of axios, got, ky and superagent carry the
 * method.
 */
export function isFromSafeRequest(error: unknown): boolean {
  for (const chainedError of causeChain(error)) {
    const { config, options, request, response } = chainedError;
    const methods = [config, options, request, asFields(response)['req']].map((each) => asFields(each)['method']);
    const method = methods.find((each) => typeof each === 'string');
    if (method !== undefined) return isSafeMethod(method);
  }
  return false;
}

/** Describes a client library that has already retried the failed request. */
export interface LibraryRetries {
  readonly libraryName: string;
  /** The number of requests, including the first. */
  readonly attempts: number;
  /** How to disable the library's retries. */
  readonly remedy: string;
}

/** Returns null unless the error shows that its client library retried the request. */
export function detectLibraryRetries(error: unknown): LibraryRetries | null {
  for (const { $metadata, request, options, data, retries, name, response } of causeChain(error)) {
    const libraries: readonly (readonly [string, string, unknown])[] = [
      ['The AWS SDK', 'set its option maxAttempts to 1', asFields($metadata)['attempts']],
      ['got', 'set its option retry to { limit: 0 }', retriesToAttempts(asFields(request)['retryCount'])],
      ['ky', 'set its option retry to 0', inferKyAttempts(asFields(options), response)],
      ['undici', 'do not use its RetryAgent', name === 'RequestRetryError' ? asFields(data)['count'] : undefined],
      ['superagent', 'do not call .retry()', retriesToAttempts(retries)],
    ];
    for (const [libraryName, remedy, attempts] of libraries) {
      if (typeof attempts === 'number' && attempts > 1) return { libraryName, attempts, remedy };
    }
  }
  return null;
}

function retriesToAttempts(retries: unknown): unknown {
  return typeof retries === 'number' ? retries + 1 : undefined;
}

/** Infers the number of attempts from ky's retry options, because ky does not report a count. */
function inferKyAttempts({ retry, method }: Fields, response: unknown): unknown {
  const { limit, methods, statusCodes } = asFields(retry);
  const listIncludes = (list: unknown, value: unknown): boolean => Array.isArray(list) && list.includes(value);
  const isRetried =
    listIncludes(methods, String(method).toLowerCase()) && listIncludes(statusCodes, getHttpStatus(response));
  return isRetried ? retriesToAttempts(limit) : undefined;
}

// ── gRPC ───────────────────────────────────────────────────────────────────────────────────────────────────────

/** Indexed by gRPC status code. */
const GRPC_CLASSES: readonly (readonly [string, OutcomeClass | undefined])[] = [
  ['OK', undefined],
  ['CANCELLED', 'aborted'],
  ['UNKNOWN', 'unknown'],
  ['INVALID_ARGUMENT', 'client'],
  ['DEADLINE_EXCEEDED', 'unknown'],
  ['NOT_FOUND', 'client'],
  ['ALREADY_EXISTS', 'client'],
  ['PERMISSION_DENIED', 'client'],
  ['RESOURCE_EXHAUSTED', 'limited'],
  ['FAILED_PRECONDITION', 'client'],
  ['ABORTED', 'conflict'],
  ['OUT_OF_RANGE', 'client'],
  ['UNIMPLEMENTED', 'client'],
  ['INTERNAL', 'unknown'],
  ['UNAVAILABLE', 'unavailable'],
  ['DATA_LOSS', 'unknown'],
  ['UNAUTHENTICATED', 'client'],
];

/**
 * Classifies errors of `@grpc/grpc-js` and Connect (numeric codes) and of protobuf-ts (code names). The error must have
 * `metadata` or `details`. That excludes DOMException, whose numeric codes mean something else.
 */
function classifyGrpc(error: object): OutcomeClass | undefined {
  const { code } = error as Fields;
  if (!('metadata' in error || 'details' in error)) return undefined;
  return GRPC_CLASSES.find(([name], index) => code === index || code === name)?.[1];
}

// ── AWS ────────────────────────────────────────────────────────────────────────────────────────────────────────

const AWS_THROTTLED =
  /Throttl|^TooManyRequests|^RequestLimitExceeded|^SlowDown$|^(Bandwidth|ProvisionedThroughput)\w*Exceeded/;
const AWS_CONFLICT = /^(TransactionConflict|TransactionInProgress|ConcurrentModification)/;

/** Classifies AWS SDK errors by name, because AWS uses status 400 even for throttling and conflicts. */
function classifyAws(error: object): OutcomeClass | undefined {
  if (!('$metadata' in error)) return undefined;
  const { name, $fault, $retryable, $metadata, CancellationReasons: reasons } = error as Fields;
  const names = [name, ...(Array.isArray(reasons) ? reasons.map((each) => asFields(each)['Code']) : [])].map(String);
  if (asFields($retryable)['throttling'] === true || names.some((each) => AWS_THROTTLED.test(each))) return 'limited';
  if (names.some((each) => AWS_CONFLICT.test(each))) return 'conflict';
  if (asFields($metadata)['httpStatusCode'] !== undefined) return undefined;
  return $fault === 'client' ? 'client' : $fault === 'server' ? 'unknown' : undefined;
}

// ── GraphQL ────────────────────────────────────────────────────────────────────────────────────────────────────

const GRAPHQL_CLASSES: readonly (readonly [RegExp, OutcomeClass])[] = [
  [/INTERNAL|UNEXPECTED|UNAVAILABLE|TIMEOUT/i, 'unknown'],
  [/THROTTLED|RATE_?LIMIT|TOO_?MANY/i, 'limited'],
  [/./, 'client'],
];

/**
 * GraphQL responds with 200 even if resolvers failed, so classify by error code. An error without a code is
 * inconclusive.
 */
function classifyGraphql(error: object): OutcomeClass | undefined {
  const { response, graphQLErrors, name, errors } = error as Fields;
  const { errors: responseErrors, status } = asFields(response);
  const errorList = responseErrors ?? graphQLErrors ?? (name === 'CombinedGraphQLErrors' ? errors : undefined);
  if (!Array.isArray(errorList) || errorList.length === 0 || (typeof status === 'number' && status >= 400))
    return undefined;
  const codes = errorList.map((each) => asFields(asFields(each)['extensions'])['code'] ?? asFields(each)['type']);
  if (codes.some((code) => typeof code !== 'string')) return 'unknown';
  return GRAPHQL_CLASSES.find(([pattern]) => codes.some((code) => pattern.test(code as string)))?.[1];
}

// ── Polder ─────────────────────────────────────────────────────────────────────────────────────────────────────

/** Codes of `notApplied` errors for which the store is at fault, not its caller. */
const STORE_FAULTS = new Set([
  ...['NoAnswer', 'NoLeader', 'NotLeader', 'NotApplied', 'NotTrusted', 'NoSpace', 'Timeout', 'Unknown'],
  // The registers' codes, first the client's and then a member's.
  ...['NoMajority', 'BehindToken', 'ClockDrift', 'NotUpgraded'],
  ...['TimedOut', 'NotJoined', 'Starting', 'Failed'],
]);

/** Errors of `@polder/client` and of embedded members say whether the call had an effect. */
function classifyStoreError(error: object): OutcomeClass | undefined {
  const { code, outcome, cause, isContended } = error as Fields;
  if (typeof code !== 'string' || (outcome !== 'notApplied' && outcome !== 'unknown')) return undefined;
  if (code === 'Aborted' || code === 'Cancelled')
    return asFields(cause)['name'] === 'TimeoutError' ? 'unknown' : 'aborted';
  if (code === 'Closed' || code === 'Stopped') return 'aborted';
  if (outcome === 'unknown') return 'unknown';
  if (code === 'TooManyRequests') return 'limited';
  // The call lost to another client, for example one that holds the requested lock or semaphore permits.
  if (code === 'Conflict' || code === 'Taken' || code === 'Contended' || isContended === true) return 'conflict';
  return STORE_FAULTS.has(code) ? 'refused' : 'client';
}

/** Whether a store's error promises that the call had no effect. It can speak only for its own attempt. */
export function claimsNoEffect(error: unknown): boolean {
  return asFields(error)['outcome'] === 'notApplied';
}

// ── reading fields ─────────────────────────────────────────────────────────────────────────────────────────────

/** Bounds the walk through an error's causes. */
const MAX_CAUSES = 10;

/** Yields the error and its causes. */
function* causeChain(error: unknown): Generator<Fields> {
  let current = error;
  for (let count = 0; count < MAX_CAUSES && typeof current === 'object' && current !== null; count++) {
    yield current as Fields;
    current = (current as Fields)['cause'];
  }
}

function asFields(value: unknown): Fields {
  return typeof value === 'object' && value !== null ? (value as Fields) : {};
}
