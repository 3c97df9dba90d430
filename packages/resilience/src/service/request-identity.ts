/** Decides which requests with the same key may share a response, through `coalesce` or `staleCache`. */
import { isSafeMethod } from '../base/service-error.ts';
import type { RequestIdentity } from '../pipeline/call.ts';
import type { FetchArguments } from './fetch-arguments.ts';

/** `cacheable` is the caller's option, if given. */
export function identifyRequest(request: FetchArguments, cacheable: boolean | undefined): RequestIdentity {
  const method = request.method.toUpperCase();
  const { body, headers } = request.init as { readonly body?: unknown; readonly headers?: unknown };
  const isQuery = cacheable === true || isSafeMethod(method);
  const content = isQuery && cacheable !== false && request.isReplayable ? serializeBody(body) : null;
  return {
    variant: content === null ? null : method === 'GET' ? '' : `${method} ${content}`,
    mayChangeResource: !isQuery,
    getHeader: (name) => findHeader(headers, name),
  };
}

/** Returns null for a body that cannot be compared without reading it, such as a `Blob` or `FormData`. */
function serializeBody(body: unknown): string | null {
  if (body === undefined || body === null) return '';
  if (typeof body !== 'object') return `text ${body as string}`;
  const tag = (body as { readonly [Symbol.toStringTag]?: unknown })[Symbol.toStringTag];
  if (tag === 'URLSearchParams') return `form ${body as unknown as string}`;
  // `copyFetchArguments` has turned every other view into a Uint8Array.
  if (tag === 'Uint8Array' || tag === 'ArrayBuffer') return `bytes ${new Uint8Array(body as ArrayBuffer).join()}`;
  return null;
}

function findHeader(headers: unknown, name: string): string | undefined {
  if (typeof headers !== 'object' || headers === null) return undefined;
  const pairs = Symbol.iterator in headers ? [...(headers as Iterable<unknown[]>)] : Object.entries(headers);
  const values = pairs.filter((pair) => String(pair[0]).toLowerCase() === name).map((pair) => String(pair[1]).trim());
  return values.length === 0 ? undefined : values.join(', ');
}
