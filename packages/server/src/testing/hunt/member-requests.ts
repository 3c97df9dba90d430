/** Requests to one particular member, as an operator's tools send them. */
import { CLIENT_PORT } from './hosts.ts';

const TIMEOUT_MS = 6_000;

/** Resolves with the JSON of a successful response. Otherwise throws an error with a code. */
export async function request(host, path, body) {
  const post = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
  try {
    const init = { ...(body && post), signal: AbortSignal.timeout(TIMEOUT_MS) };
    const response = await fetch(`http://${host}:${CLIENT_PORT}${path}`, init);
    const text = await response.text();
    if (!response.ok) throw new Error(`${response.status} ${text}`);
    return text.startsWith('{') ? JSON.parse(text) : text;
  } catch (cause) {
    throw Object.assign(new Error(`${path} at ${host}: ${cause.message}`, { cause }), { code: 'RequestFailed' });
  }
}
