/** Requests to one particular member, as an operator's tools send them. */
import { setTimeout as sleep } from 'node:timers/promises';
import { oracle } from './current-oracle.ts';
import { CLIENT_PORT } from './hosts.ts';

const TIMEOUT_MS = 6_000;
export const RETRY_MS = 300;

export const toCredentials = (name) => ({ name, password: `${name}'s password` });

/** Resolves with the body and headers of a successful response. Otherwise throws an error with a code. */
export async function requestBytes(host, path, body, user = oracle.config.hasAuth ? 'root' : null) {
  const headers = {
    ...(body && { 'content-type': 'application/json' }),
    ...(user && { authorization: `Basic ${btoa(`${user}:${toCredentials(user).password}`)}` }),
  };
  try {
    const post = body && { method: 'POST', body: JSON.stringify(body) };
    const init = { headers, ...post, signal: AbortSignal.timeout(TIMEOUT_MS) };
    const response = await fetch(`http://${host}:${CLIENT_PORT}${path}`, init);
    const bytes = Buffer.from(await response.arrayBuffer());
    if (!response.ok) throw new Error(`${response.status} ${bytes.toString()}`);
    return { bytes, headers: response.headers };
  } catch (cause) {
    throw Object.assign(new Error(`${path} at ${host}: ${cause.message}`, { cause }), { code: 'RequestFailed' });
  }
}

/** Like `requestBytes`, but resolves with JSON or text. */
export async function request(...args) {
  const text = (await requestBytes(...args)).bytes.toString();
  return text.startsWith('{') ? JSON.parse(text) : text;
}

/** Repeats an operator's step at changing members until it succeeds, as the manual says. */
export async function retry(step) {
  for (;;) {
    try {
      return await step(oracle.pick(oracle.placedHosts));
    } catch (error) {
      oracle.auditProblem = error.message;
      oracle.note(`operator: ${error.message}`);
      await sleep(oracle.isHealed ? 1_000 : RETRY_MS);
    }
  }
}

/** Makes `retry` repeat its step unless the condition holds. */
export function expect(condition, problem) {
  if (!condition) throw new Error(problem);
}
