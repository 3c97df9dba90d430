/** Decides whether a response to one request may answer another request, by its `Vary` header (RFC 9111, 4.1). */
import { getHeader, getProperty } from './response.ts';

interface RequestHeaders {
  getHeader(name: string): string | undefined;
}

/** The request headers that a response's `Vary` names, with their values. */
export type SelectingHeaders = readonly (readonly [name: string, value: string | undefined])[];

/** Returns null for `Vary: *`, which no other request matches. */
export function listSelectingHeaders(response: unknown, request: RequestHeaders | undefined): SelectingHeaders | null {
  const vary = getHeader(getProperty(response, 'headers'), 'vary');
  const names: readonly string[] = vary?.toLowerCase().match(/[^\s,]+/g) ?? [];
  return names.includes('*') ? null : names.map((name) => [name, request?.getHeader(name)]);
}

export function matchesSelectingHeaders(
  headers: SelectingHeaders | null,
  request: RequestHeaders | undefined,
): boolean {
  return headers?.every(([name, value]) => request?.getHeader(name) === value) ?? false;
}
