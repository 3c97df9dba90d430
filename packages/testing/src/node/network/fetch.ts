/** `fetch` on simulated connections, with the same headers, redirects, timeouts and errors as in Node. */
import * as http from 'node:http';
import { Readable } from 'node:stream';
import * as zlib from 'node:zlib';
import { nodeError } from '../errors.ts';
import { NotSimulated } from '../not-simulated.ts';
import type { Context } from './context.ts';
import { rejectOptions } from './error.ts';
import { agentClassOf, type Scheme } from './http.ts';
import { SimulatedResponse } from './response.ts';

const REDIRECTS = [301, 302, 303, 307, 308];
const REDIRECTS_MAX = 20;
const WITH_BODY = ['POST', 'PUT', 'PATCH'];
const WITHOUT_BODY = [101, 204, 205, 304];
const CONNECT_US = 10_000_000;
/** undici's `headersTimeout` and `bodyTimeout`. */
const IDLE_TIMEOUT_MS = 300_000;
const AGENT = { keepAlive: true, keepAliveMsecs: 60_000, scheduling: 'lifo', timeout: 4_000 } as const;

const UNSUPPORTED = {
  dispatcher: "it would use undici's connections; call undici's own `fetch` with it",
  integrity: 'the simulated `fetch` checks no hashes',
};

/** One request of a `fetch`. A redirect leads to another. */
interface Call {
  readonly url: URL;
  readonly method: string;
  /** The names are spelled as the program gave them. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer | ReadableStream<Uint8Array> | null;
  readonly signal: AbortSignal | null;
}

/** Returns the simulated `fetch`. */
export function fetchOf(context: Context): typeof fetch {
  const agents: Partial<Record<Scheme, http.Agent>> = {};
  const send = (call: Call): Promise<http.IncomingMessage> => {
    const scheme = call.url.protocol.slice(0, -1);
    if (scheme === 'data' || scheme === 'blob')
      throw new NotSimulated(`\`fetch\` of a ${scheme}: URL`, 'it only speaks HTTP');
    if (scheme !== 'http' && scheme !== 'https') throw new Error('unknown scheme');
    checkHeaders(call);
    agents[scheme] ??= new (agentClassOf(context, scheme))(AGENT);
    return exchange(call, agents[scheme], context);
  };
  return async function fetch(input, init) {
    rejectOptions('`fetch`', init ?? {}, UNSUPPORTED);
    // `Request` checks the arguments. The signal is left out, as only the connection needs it.
    const { signal = input instanceof Request ? input.signal : null, ...rest } = init ?? {};
    // `Request` would turn a string into a stream.
    const text = typeof rest.body === 'string' && WITH_BODY.includes(rest.method ?? '') ? rest.body : null;
    const asked = new Request(input, text === null || input instanceof Request ? rest : { ...rest, body: null });
    if (text !== null && !asked.headers.has('content-type'))
      asked.headers.set('content-type', 'text/plain;charset=UTF-8');
    signal?.throwIfAborted();
    let redirects = 0;
    try {
      let call: Call = {
        ...(await contentOf(asked, rest, context)),
        url: new URL(asked.url),
        method: asked.method,
        signal,
      };
      for (; ; redirects++) {
        const incoming = await send(call);
        const isRedirect = REDIRECTS.includes(incoming.statusCode ?? 0) && asked.redirect !== 'manual';
        const isFollowed = isRedirect && (incoming.headers.location !== undefined || asked.redirect === 'error');
        if (!isFollowed) return responseOf(incoming, call, redirects > 0);
        incoming.on('error', () => {}).resume();
        if (asked.redirect === 'error') throw new Error('unexpected redirect');
        if (redirects === REDIRECTS_MAX) throw new Error('redirect count exceeded');
        call = redirected(call, incoming);
      }
    } catch (error) {
      if (signal?.aborted) throw signal.reason;
      if (error instanceof NotSimulated) throw error;
      // A refused connection tells a scenario that the operation did not happen. After a redirect it may have.
      const cause =
        context.isClient && redirects > 0 ? new Error('after a redirect', { cause: error }) : causeOf(error);
      throw new TypeError('fetch failed', { cause });
    }
  };
}

async function contentOf(
  asked: Request,
  init: RequestInit,
  { host }: Context,
): Promise<Pick<Call, 'headers' | 'body'>> {
  const given = Array.isArray(init.headers) ? init.headers.map(([name]) => name) : Object.keys(init.headers ?? {});
  const names = [...new Set([...given.map((name) => String(name).toLowerCase()), ...asked.headers.keys()])];
  const spelled = (name: string): string => given.find((each) => each?.toLowerCase() === name) ?? name;
  const headers = Object.fromEntries(names.map((name) => [spelled(name), asked.headers.get(name) ?? '']));
  if (typeof init.body === 'string') return { headers, body: Buffer.from(init.body) };
  const isStream = typeof init.body === 'object' && init.body !== null && Symbol.asyncIterator in init.body;
  if (asked.body === null || isStream) return { headers, body: asked.body };
  const body = Buffer.from(await asked.arrayBuffer());
  const [, real] = /boundary=(----formdata-undici-\d+)/.exec(headers['content-type'] ?? '') ?? [];
  if (real === undefined) return { headers, body };
  // Node draws the boundary of a form from real random numbers.
  const drawn = real.replace(/\d/g, () => String(host.draw(10)));
  return {
    headers: { ...headers, 'content-type': `multipart/form-data; boundary=${drawn}` },
    body: Buffer.from(body.toString('latin1').replaceAll(real, drawn), 'latin1'),
  };
}

function redirected(call: Call, { statusCode, headers: { location = '' } }: http.IncomingMessage): Call {
  const url = new URL(location, call.url);
  if (!/^https?:$/.test(url.protocol)) throw new Error('URL scheme must be a HTTP(S) scheme');
  if (statusCode !== 303 && call.body instanceof ReadableStream) throw new Error('');
  const becomesGet = statusCode === 303 ? call.method !== 'HEAD' : Number(statusCode) <= 302 && call.method === 'POST';
  const isDropped = (name: string): boolean =>
    (becomesGet && /^content-(?:encoding|language|length|location|type)$/i.test(name)) ||
    (url.origin !== call.url.origin && /^(?:authorization|cookie|host|proxy-authorization)$/i.test(name));
  const headers = Object.fromEntries(Object.entries(call.headers).filter(([name]) => !isDropped(name)));
  return { ...call, url, headers, ...(becomesGet && { method: 'GET', body: null }) };
}

function headersOf({ url, method, headers, body }: Call): Record<string, string> {
  const length = Buffer.isBuffer(body) ? body.length : 0;
  const isFramed = length > 0 || WITH_BODY.includes(method);
  const defaults = {
    accept: '*/*',
    'accept-language': '*',
    'sec-fetch-mode': 'cors',
    'user-agent': 'node',
    'accept-encoding': url.protocol === 'https:' ? 'br, gzip, deflate' : 'gzip, deflate',
    ...(body instanceof ReadableStream
      ? { 'transfer-encoding': 'chunked' }
      : isFramed && { 'content-length': `${length}` }),
  };
  const given = Object.entries(headers).filter(([name]) => !/^host$/i.test(name));
  const names = given.map(([name]) => name.toLowerCase().replace('content-length', 'transfer-encoding'));
  const missing = Object.entries(defaults).filter(([name]) => !names.includes(name));
  return Object.fromEntries([['host', url.host], ['connection', 'keep-alive'], ...given, ...missing]);
}

/** Sends one request. Returns the response as soon as its headers have arrived; later errors go to its body. */
function exchange(call: Call, agent: http.Agent, { host }: Context): Promise<http.IncomingMessage> {
  const { url, method, body, signal } = call;
  signal?.throwIfAborted();
  return new Promise((resolve, reject) => {
    const sent = http.request(url, { method, headers: headersOf(call), agent, timeout: IDLE_TIMEOUT_MS });
    let response: http.IncomingMessage | null = null;
    const fail = (error: unknown): void => {
      reject(error);
      (response ?? sent).destroy(error as Error);
    };
    const abort = (): void => fail(signal?.reason);
    signal?.addEventListener('abort', abort, { once: true });
    sent.once('close', () => signal?.removeEventListener('abort', abort)).on('error', reject);
    sent.once('response', (incoming) => resolve((response = incoming)));
    sent.once('timeout', () => fail(undiciError(response === null ? 'Headers' : 'Body')));
    sent.once('socket', (socket) => {
      if (!socket.connecting) return;
      const cancel = host.setTimer(CONNECT_US, () => fail(undiciError('Connect')));
      socket.once('connect', cancel).once('close', cancel);
    });
    if (!(body instanceof ReadableStream)) return void sent.end(body);
    const source = Readable.fromWeb(body).on('error', fail);
    source.pipe(sent.once('close', () => source.destroy()));
  });
}

/** Throws as undici does for the headers that only it may set. Proxies meet this when they forward a request's own. */
function checkHeaders({ headers }: Call): void {
  for (const name of Object.keys(headers).map((each) => each.toLowerCase())) {
    if (name === 'expect') {
      throw Object.assign(new Error('expect header not supported'), {
        name: 'NotSupportedError',
        code: 'UND_ERR_NOT_SUPPORTED',
      });
    }
    if (['transfer-encoding', 'keep-alive', 'upgrade'].includes(name)) {
      throw Object.assign(new Error(`invalid ${name} header`), {
        name: 'InvalidArgumentError',
        code: 'UND_ERR_INVALID_ARG',
      });
    }
  }
}

function undiciError(stage: 'Connect' | 'Headers' | 'Body'): Error {
  const error = nodeError(`UND_ERR_${stage.toUpperCase()}_TIMEOUT`, `${stage} Timeout Error`);
  return Object.assign(error, { name: `${stage}TimeoutError` });
}

/** Maps an orderly close by the peer to undici's code. `node:http` distinguishes it from an RST only by its message. */
function causeOf(error: unknown): unknown {
  const { code, message } = (error ?? {}) as NodeJS.ErrnoException;
  if (code !== 'ECONNRESET' || !/^(?:socket hang up|aborted)$/.test(message)) return error;
  return Object.assign(nodeError('UND_ERR_SOCKET', 'other side closed'), { name: 'SocketError' });
}

function responseOf(incoming: http.IncomingMessage, call: Call, isRedirected: boolean): Response {
  const { statusCode: status = 500, statusMessage: statusText = '', rawHeaders } = incoming;
  const hasBody = !WITHOUT_BODY.includes(status) && call.method !== 'HEAD';
  const isWhole = incoming.complete && !incoming.destroyed && incoming.headers['content-encoding'] === undefined;
  let body: Uint8Array | ReadableStream<Uint8Array> | null = null;
  if (hasBody) body = isWhole ? new Uint8Array(incoming.read() ?? 0) : bodyOf(incoming, call.signal);
  if (!hasBody || isWhole) incoming.on('error', () => {}).resume();
  const answer = new SimulatedResponse(body, {
    status,
    statusText,
    url: call.url.href.replace(/#.*/, ''),
    isRedirected,
  });
  for (let at = 0; at < rawHeaders.length; at += 2)
    answer.headers.append(rawHeaders[at] ?? '', rawHeaders[at + 1] ?? '');
  return answer as unknown as Response;
}

function bodyOf(incoming: http.IncomingMessage, signal: AbortSignal | null): ReadableStream<Uint8Array> {
  const decode = decoderOf(incoming.headers['content-encoding']);
  let isCancelled = false;
  const start = (controller: ReadableStreamDefaultController<Uint8Array>): void => {
    incoming.on('data', (chunk: Buffer) => {
      try {
        const bytes = decode(chunk);
        if (bytes.length > 0 && !isCancelled) controller.enqueue(new Uint8Array(bytes));
      } catch (error) {
        incoming.destroy(error as Error);
      }
      if ((controller.desiredSize ?? 0) <= 0) incoming.pause();
    });
    incoming.on('end', () => isCancelled || controller.close());
    incoming.on('error', (error) =>
      controller.error(signal?.aborted ? signal.reason : new TypeError('terminated', { cause: causeOf(error) })),
    );
  };
  const cancel = (): void => {
    isCancelled = true;
    incoming.destroy();
  };
  const room = new ByteLengthQueuingStrategy({ highWaterMark: incoming.readableHighWaterMark });
  return new ReadableStream({ start, pull: () => void incoming.resume(), cancel }, room);
}

const UNFINISHED = { finishFlush: zlib.constants.Z_SYNC_FLUSH };
const DECODERS: Readonly<Record<string, (bytes: Buffer) => Buffer>> = {
  gzip: (bytes) => zlib.gunzipSync(bytes, UNFINISHED),
  deflate: (bytes) => (((bytes[0] ?? 0) & 15) === 8 ? zlib.inflateSync : zlib.inflateRawSync)(bytes, UNFINISHED),
  br: (bytes) => zlib.brotliDecompressSync(bytes, { finishFlush: zlib.constants.BROTLI_OPERATION_FLUSH }),
};

/**
 * Returns a function that decompresses the next chunk of a body. zlib's streams use real threads, so it decompresses
 * everything so far again.
 */
function decoderOf(encoding = ''): (chunk: Buffer) => Buffer {
  const names = encoding
    .toLowerCase()
    .replace('x-gzip', 'gzip')
    .split(/\s*,\s*/);
  if (!names.every((name) => Object.hasOwn(DECODERS, name))) return (chunk) => chunk;
  let packed = Buffer.alloc(0);
  let given = 0;
  return (chunk) => {
    packed = Buffer.concat([packed, chunk]);
    const added = names.reduceRight<Buffer>((bytes, name) => DECODERS[name]?.(bytes) ?? bytes, packed).subarray(given);
    given += added.length;
    return added;
  };
}
