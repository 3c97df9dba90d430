/** The HTTP API of the lab's Live view: all paths below `/live/`. */
import { randomBytes, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { text as readText } from 'node:stream/consumers';
import { ClientError, type EtcdClient } from '@polder/client/etcd';
import type { LocatedCluster } from '../../cluster/locate.ts';
import { CommandError, messageOf } from '../../exit-code.ts';
import { parseAction, performAction } from './actions.ts';
import { ClusterPoller } from './cluster-poller.ts';
import { parseKey } from './key-text.ts';
import { listKeys, listLeases, readHistory } from './keys.ts';
import { LiveError, otherClusterError, Visitor } from './visitor.ts';

/**
 * The header that carries the secret. Forms and links cannot send it, and cross-origin requests need a CORS preflight.
 */
export const SECRET_HEADER = 'x-polder-lab';
const MAX_STREAMS = 32;
const MAX_QUERIES = 8;
const MAX_ACTION_BYTES = 65_536;
/**
 * Streams are closed after this time, and the page reconnects with its credentials. Revoked credentials therefore stop
 * working, without the server having to store them.
 */
const STREAM_LIFETIME_MS = 300_000;

const QUERIES: Readonly<Record<string, (client: EtcdClient, params: URLSearchParams, signal: AbortSignal) => unknown>> =
  {
    '/live/keys': (client, params, signal) =>
      listKeys(
        client,
        parseKey(decodeBase64Url(params.get('prefix'))),
        params.has('from') ? decodeBase64Url(params.get('from')) : null,
        signal,
      ),
    '/live/key': (client, params, signal) =>
      readHistory(client, decodeBase64Url(params.get('key')), Number(params.get('before')) || null, signal),
    '/live/leases': (client, params, signal) =>
      listLeases(client, parseKey(decodeBase64Url(params.get('prefix'))), params.get('from') ?? '', signal),
  };

export class LiveView {
  /**
   * The access secret, which is part of the URL that the command prints. Other programs on this machine can reach the
   * port, but they cannot stop members without the secret.
   */
  readonly secret = randomBytes(24).toString('base64url');
  readonly #locateCluster: () => LocatedCluster;
  readonly #poller: ClusterPoller;
  readonly #streams = new Set<ServerResponse>();
  #queriesInFlight = 0;

  constructor(locateCluster: () => LocatedCluster) {
    this.#locateCluster = locateCluster;
    this.#poller = new ClusterPoller(locateCluster);
  }

  /** `headers` are added to every response. */
  async serve(
    request: IncomingMessage,
    response: ServerResponse,
    headers: Readonly<Record<string, string>>,
  ): Promise<void> {
    const respond = (status: number, body: object): void => {
      if (response.headersSent || response.destroyed) return void response.destroy();
      response.writeHead(status, { ...headers, 'content-type': 'application/json', 'cache-control': 'no-store' });
      response.end(JSON.stringify(body));
    };
    try {
      const url = new URL(request.url ?? '/', 'http://localhost');
      if (!this.#isValidSecret(request.headers[SECRET_HEADER]))
        throw new LiveError(403, 'Open this page at the address that the command printed.');
      const method = url.pathname === '/live/act' ? 'POST' : 'GET';
      if (request.method !== method) throw new LiveError(405, `Use ${method}.`);
      const cluster = this.#locateCluster();
      const { discovery } = this.#poller;
      const visitor = new Visitor(discovery.withTrustedMembers(cluster), discovery.clusterIds, request);
      if (url.pathname === '/live/state') return await this.#stream(visitor, response, headers);
      if (url.pathname === '/live/act') {
        const action = parseAction(await readBody(request));
        if (action === null) throw new LiveError(400, 'Invalid action.');
        await visitor.authenticate();
        await performAction(cluster, discovery, visitor, action);
        this.#poller.pollNow();
        return respond(200, {});
      }
      respond(200, (await this.#query(url, visitor, response)) as object);
    } catch (error) {
      respond(toHttpStatus(error), { error: describeError(error) });
    }
  }

  #isValidSecret(secret: string | string[] | undefined): boolean {
    const [actual, expected] = [Buffer.from(String(secret)), Buffer.from(this.secret)];
    return actual.length === expected.length && timingSafeEqual(actual, expected);
  }

  close(): void {
    for (const stream of this.#streams) stream.destroy();
  }

  async #query(url: URL, visitor: Visitor, response: ServerResponse): Promise<unknown> {
    const query = QUERIES[url.pathname];
    if (query === undefined) throw new LiveError(404, 'There is no such path.');
    if (this.#queriesInFlight >= MAX_QUERIES) throw new LiveError(503, 'Too many concurrent requests. Try again.');
    this.#queriesInFlight++;
    const disconnectController = new AbortController();
    response.once('close', () => disconnectController.abort());
    let client: EtcdClient | null = null;
    try {
      await visitor.authenticate();
      client = visitor.createEtcdClient();
      return await query(client, url.searchParams, disconnectController.signal);
    } catch (error) {
      const isUnanswered = error instanceof ClientError && error.code === 'NoAnswer';
      throw isUnanswered && this.#poller.discovery.isOtherClusterAnswering ? otherClusterError() : error;
    } finally {
      client?.close();
      this.#queriesInFlight--;
    }
  }

  /** Sends the state about once a second, as server-sent events. */
  async #stream(visitor: Visitor, response: ServerResponse, headers: Readonly<Record<string, string>>): Promise<void> {
    if (this.#streams.size >= MAX_STREAMS)
      throw new LiveError(503, 'Too many pages are watching this cluster. Close some of them.');
    this.#streams.add(response);
    response.once('close', () => this.#streams.delete(response));
    try {
      await visitor.authenticate();
    } catch (error) {
      this.#streams.delete(response);
      throw error;
    }
    if (response.destroyed) return;
    response.writeHead(200, { ...headers, 'content-type': 'text/event-stream', 'cache-control': 'no-store' });
    response.flushHeaders();
    // The closures must not capture the visitor, or its password would stay in memory for the lifetime of the stream.
    const { isAnonymous } = visitor;
    const unsubscribe = this.#poller.subscribe({
      // Under backpressure, drop updates instead of buffering them. That is safe, because each update contains the full
      // state.
      onState: (state) => {
        if (!response.writableNeedDrain && !response.writableEnded)
          response.write(`data: ${JSON.stringify(state)}\n\n`);
      },
      onLoginRequired: () => {
        if (isAnonymous) response.end();
      },
    });
    const timer = setTimeout(() => response.destroy(), STREAM_LIFETIME_MS);
    response.once('close', () => {
      clearTimeout(timer);
      unsubscribe();
    });
  }
}

function decodeBase64Url(encoded: string | null): Buffer {
  return Buffer.from(encoded ?? '', 'base64url');
}

async function readBody(request: IncomingMessage): Promise<string> {
  if (!(Number(request.headers['content-length']) <= MAX_ACTION_BYTES))
    throw new LiveError(413, 'The request body is too large.');
  return readText(request);
}

function toHttpStatus(error: unknown): number {
  if (error instanceof LiveError) return error.status;
  if (!(error instanceof ClientError)) return 409;
  return error.code === 'Unauthenticated' ? 401 : error.code === 'PermissionDenied' ? 403 : 503;
}

function describeError(error: unknown): string {
  if (error instanceof LiveError || error instanceof CommandError) return error.message;
  if (!(error instanceof ClientError)) return messageOf(error);
  switch (error.code) {
    case 'PermissionDenied':
      return 'This user may not read these keys. Enter a prefix that the user has access to.';
    case 'Unauthenticated':
      return 'The user or the password is wrong.';
    case 'NoAnswer':
    case 'NoLeader':
    case 'Timeout':
      return 'Reads are unavailable: a quorum of the voters must run and reach each other.';
    default:
      return error.message;
  }
}
