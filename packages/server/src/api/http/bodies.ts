/** Reads the bodies of plain HTTP requests, and sends responses. */
import { decodeStrictUtf8 } from '../../base/unicode.ts';
import type { HttpRequest, HttpResponse } from './exchange.ts';

const MAX_BODY_BYTES = 64 * 1024;

/**
 * Returns the body, or null after sending an error response. To prevent CSRF, the request must have the JSON content
 * type, which web pages cannot send cross-origin without a preflight.
 */
export async function readJsonBody(
  request: HttpRequest,
  response: HttpResponse,
  maxBytes = MAX_BODY_BYTES,
): Promise<string | null> {
  if (!(request.headers['content-type'] ?? '').startsWith('application/json')) {
    request.resume();
    sendJson(response, 415, { error: 'send content-type: application/json' });
    return null;
  }
  const body = await readBody(request, maxBytes);
  if (body === null) {
    sendJson(response, 413, { error: `send at most ${maxBytes} bytes` });
    return null;
  }
  const text = decodeStrictUtf8(body);
  if (text === null) sendJson(response, 400, { error: 'the body is not valid UTF-8: send JSON in UTF-8' });
  return text;
}

async function readBody(request: HttpRequest, maxBytes: number): Promise<Uint8Array | null> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of request as AsyncIterable<Uint8Array>) {
    length += chunk.length;
    if (length > maxBytes) return null;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

export function sendJson(response: HttpResponse, code: number, value: unknown): void {
  send(response, code, 'application/json', `${JSON.stringify(value)}\n`);
}

export function send(response: HttpResponse, code: number, type: string, body: string): void {
  response.writeHead(code, { 'content-type': type, 'content-length': Buffer.byteLength(body) });
  response.end(body);
}

/** Resolves when the client can take more data, or when its connection is closed. */
export function waitForDrain(response: HttpResponse): Promise<void> {
  // The connection may have closed while the caller produced its data.
  if (response.destroyed) return Promise.resolve();
  return new Promise((resolve) => {
    const done = (): void => {
      response.off('drain', done);
      response.off('close', done);
      resolve();
    };
    response.on('drain', done);
    response.on('close', done);
  });
}
