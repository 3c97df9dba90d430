/** Reads the status, the method and the retries from the results and errors of HTTP clients. */
import { asFields, causeChain, type Fields } from '../base/fields.ts';
import { warnOnce } from '../base/warnings.ts';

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

/** Whether the error shows that its client library retried the request. Warns once for each library that does. */
export function wasRetriedByLibrary(error: unknown): boolean {
  for (const { $metadata, request, options, data, retries, name, response } of causeChain(error)) {
    const libraries: readonly (readonly [string, string, unknown])[] = [
      ['The AWS SDK', 'set its option maxAttempts to 1', asFields($metadata)['attempts']],
      ['got', 'set its option retry to { limit: 0 }', retriesToAttempts(asFields(request)['retryCount'])],
      ['ky', 'set its option retry to 0', inferKyAttempts(asFields(options), response)],
      ['undici', 'do not use its RetryAgent', name === 'RequestRetryError' ? asFields(data)['count'] : undefined],
      ['superagent', 'do not call .retry()', retriesToAttempts(retries)],
    ];
    for (const [libraryName, remedy, attempts] of libraries) {
      if (typeof attempts === 'number' && attempts > 1) {
        warnOfOwnRetries(libraryName, attempts, remedy);
        return true;
      }
    }
  }
  return false;
}

function warnOfOwnRetries(libraryName: string, attempts: number, remedy: string): void {
  warnOnce(
    'POLDER_CLIENT_RETRIES',
    libraryName,
    `${libraryName} made ${attempts} requests within a single attempt, so retry() does not retry the call. To let retry() decide, ${remedy}.`,
  );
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

const uploadErrors = new WeakSet<object>();

/** Remembers an error that the request's own Node stream has caused, as when a forwarded upload is cancelled. */
export function noteIfUploadFailed(error: unknown, init: unknown): void {
  const { errored } = asFields(asFields(init)['body']);
  if ([...causeChain(error)].includes(errored as Fields)) uploadErrors.add(error as object);
}

/** Whether the caller's side has ended the request. axios reports a time limit in its signal in the same way. */
export function isCancelledByCaller(error: object): boolean {
  const { code, config } = error as Fields;
  const { reason } = asFields(asFields(config)['signal']);
  return uploadErrors.has(error) || (code === 'ERR_CANCELED' && asFields(reason)['name'] === 'AbortError');
}
