/** Helpers shared by the scenarios in this folder. */
import type { Json } from '@polder/core/simulation';
import type { Client } from '@polder/testing';

export const VALID = { result: 'valid', sentence: '' } as const;

export function invalid(sentence: string): { result: 'invalid'; sentence: string } {
  return { result: 'invalid', sentence };
}

/**
 * Sends a request such as `GET /path` to the member that the client uses. Throws on a 5xx status, because the request's
 * outcome is then unknown.
 */
export async function call<Body = Json>(
  { fetch }: Client,
  requestLine: string,
  body?: Json,
): Promise<{ status: number; body: Body }> {
  const [method = 'GET', path] = requestLine.split(' ');
  const content = { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
  const response = await fetch(`http://localhost:3000${path}`, { method, ...(body !== undefined && content) });
  const [{ status }, text] = [response, await response.text()];
  if (status >= 500) throw new Error(`status ${status}`);
  return { status, body: JSON.parse(text || 'null') };
}
