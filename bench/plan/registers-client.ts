/** An HTTP client for the members' register API. It sends requests sequentially and measures their latency. */
import { Agent, type IncomingMessage, request } from 'node:http';
import { json } from 'node:stream/consumers';
import type { ProcessMember } from '@polder/test-support/process-cluster';

const TIMEOUT_MS = 60_000;

export interface TimedResponse {
  readonly status: number;
  readonly ms: number;
  readonly body: Readonly<Record<string, unknown>>;
}

/** Keeps one connection to each member open. Idle connections do not keep the process alive. */
const agent = new Agent({ keepAlive: true, maxSockets: 1 });

/** Sends one request and times it. The measured time includes the client's own work. */
export async function callRegisters(
  { host, clientPort: port }: ProcessMember,
  operation: 'read' | 'write',
  fields: object,
): Promise<TimedResponse> {
  const bytes = Buffer.from(JSON.stringify(fields));
  const headers = { 'content-type': 'application/json', 'content-length': bytes.length };
  const path = `/polder/registers/${operation}`;
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const startMs = performance.now();
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request({ host, port, agent, path, method: 'POST', headers, signal }, resolve).once('error', reject).end(bytes);
  });
  const body = (await json(response)) as TimedResponse['body'];
  return { status: response.statusCode ?? 0, ms: performance.now() - startMs, body };
}
