/** Sends requests to one member's JSON gateway, with `fetch`. */

import { GrpcCode, GrpcError } from '../../grpc/status.ts';
import { concatBytes } from '../../support/concat-bytes.ts';
import { LinkedController } from '../../support/linked-controller.ts';
import { type SocketAddress, toSocketAddress } from '../../support/socket-address.ts';
import type { MemberCallOptions } from '../http2/member-connection.ts';
import type { User } from '../remote/connect-options.ts';
import type { Connection } from '../remote/connections.ts';
import { classifyFailure, findOtherClusterError, isAuthDisabled } from '../remote/failure.ts';
import { INSTANCE_HEADER, OtherClusterError, type OwnCluster } from '../remote/own-cluster.ts';
import { decodeJson, encodeJson } from './json.ts';

const PROBE_TIMEOUT_MS = 2_000;
const LOGIN_TIMEOUT_MS = 5_000;
/** How often an open watch probes its member's health. A dead connection may otherwise stay open for minutes. */
const PROBE_INTERVAL_MS = 10_000;
const FIRST_KEY = new Uint8Array([0]);
const NEWLINE = 10;
/** Every response begins with its header, whose first field is the cluster's id. So this many bytes contain the id. */
const CLUSTER_ID_BYTES = 128;
const TEXT_DECODER = new TextDecoder();

type Headers = Readonly<Record<string, string>>;

export class Gateway implements Connection {
  readonly url: string;
  readonly endpoint: SocketAddress;
  /**
   * Set when a request gets no response. The member must then pass a health probe before it is used again. This flag
   * stands in for a closed connection, because `fetch` does not expose its connections.
   */
  isUnreachable = false;
  readonly #user: User | undefined;
  readonly #cluster: OwnCluster;
  #authHeaders: Promise<Headers> | null = null;

  constructor(url: string, user: User | undefined, cluster: OwnCluster) {
    this.url = url;
    this.endpoint = toSocketAddress(new URL(url));
    this.#user = user;
    this.#cluster = cluster;
  }

  get isPolder(): boolean {
    return this.#cluster.isPolder;
  }

  async call(method: string, message: Uint8Array, { timeoutMs, signal }: MemberCallOptions, isRead: boolean) {
    const authHeaders = this.#getAuthHeaders();
    const headers = await authHeaders;
    // A partitioned member may never respond, so a read reserves half of its timeout for a retry on another member.
    const headersTimeoutMs = isRead ? Math.max(PROBE_TIMEOUT_MS, timeoutMs / 2) : timeoutMs;
    try {
      return await this.#post(toGatewayPath(method), message, headers, { timeoutMs, headersTimeoutMs, signal });
    } catch (error) {
      // Drop a rejected token, unless another call has already replaced it with a new one.
      if (
        error instanceof GrpcError &&
        classifyFailure(error).remedy === 'newLogin' &&
        authHeaders === this.#authHeaders
      )
        this.invalidateToken();
      throw error;
    }
  }

  async *stream(method: string, message: Uint8Array, signal: AbortSignal): AsyncGenerator<Uint8Array, void, void> {
    const headers = await this.#getAuthHeaders();
    const streamController = new LinkedController(signal);
    const probeTimer = setInterval(
      () => void this.checkHealth(PROBE_INTERVAL_MS).catch((error) => streamController.abort(error)),
      PROBE_INTERVAL_MS,
    );
    try {
      yield* this.#fetchLines(toGatewayPath(method), message, headers, streamController.signal);
    } catch (error) {
      if (signal.aborted) return;
      throw this.#toGrpcError(error);
    } finally {
      clearInterval(probeTimer);
      streamController.release();
      streamController.abort();
    }
  }

  invalidateToken(): void {
    this.#authHeaders = null;
  }

  /** Throws a GrpcError unless the member has a leader and accepts the user's credentials. */
  async checkHealth(timeoutMs = PROBE_TIMEOUT_MS): Promise<void> {
    // The URL may lead elsewhere than at the last login. A new login makes this check itself.
    if (this.#user !== undefined && this.#authHeaders !== null) await this.#checkCluster(timeoutMs);
    try {
      await this.call('/etcdserverpb.KV/Range', encodeJson({ key: FIRST_KEY, countOnly: true }), { timeoutMs }, true);
    } catch (error) {
      const code = error instanceof GrpcError ? classifyFailure(error).code : null;
      // This error ends the client's loops, so it counts only if it comes from its own cluster.
      if (code === 'Unauthenticated' && this.#user === undefined) await this.#checkCluster(timeoutMs);
      // A permission error means that authentication has succeeded.
      if (code !== 'PermissionDenied') throw error;
    }
  }

  /**
   * Throws if the client knows its cluster, and the member does not show that it belongs to it. Sends no credentials.
   * The status comes first, because a proxy may buffer a watch. But only a watch is answered for everybody by every etcd.
   */
  async #checkCluster(timeoutMs: number): Promise<void> {
    if (!this.#cluster.isKnown) return;
    const deadline = AbortSignal.timeout(timeoutMs);
    const checkController = new LinkedController(deadline);
    const readFirstLine = (path: string, request: object) =>
      this.#fetchLines(path, encodeJson(request), {}, checkController.signal).next();
    try {
      await this.#post('maintenance/status', encodeJson({}), {}, { timeoutMs, headersTimeoutMs: timeoutMs }).catch(
        (error) => {
          if (error instanceof OtherClusterError) throw error;
          return readFirstLine('watch', { createRequest: { key: FIRST_KEY } });
        },
      );
    } catch (cause) {
      // Another cluster's status code could falsely suggest that the credentials are invalid.
      const reason = this.#toGrpcError(cause).message;
      const advice = cause instanceof OtherClusterError ? '' : ' (a login needs /v3/maintenance/status or /v3/watch)';
      throw new GrpcError(GrpcCode.unavailable, reason + advice, { neverSent: true, cause });
    } finally {
      checkController.release();
      checkController.abort();
    }
  }

  /** `fetch` may reach another server with any request. */
  #checkResponder({ headers }: Response, body: Uint8Array): Uint8Array {
    const [, id = 0] = /"cluster_id":\s*"(\d+)"/.exec(TEXT_DECODER.decode(body.subarray(0, CLUSTER_ID_BYTES))) ?? [];
    const ids = { clusterId: BigInt(id), instanceId: headers.get(INSTANCE_HEADER) ?? undefined };
    const error = this.#cluster.checkResponder(this.url, ids);
    if (error === undefined) return body;
    this.isUnreachable = true;
    throw error;
  }

  #getAuthHeaders(): Promise<Headers> {
    this.#authHeaders ??= this.#logIn();
    return this.#authHeaders;
  }

  async #logIn(): Promise<Headers> {
    if (this.#user === undefined) return {};
    const limits = { timeoutMs: LOGIN_TIMEOUT_MS, headersTimeoutMs: LOGIN_TIMEOUT_MS };
    try {
      await this.#checkCluster(LOGIN_TIMEOUT_MS);
      const { name, password } = this.#user;
      const body = await this.#post('auth/authenticate', encodeJson({ name, password }), {}, limits);
      return { authorization: String(decodeJson(body)['token']) };
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      if (isAuthDisabled(error)) return {};
      this.#authHeaders = null;
      if (classifyFailure(error).isRejected) throw error;
      // The login's outcome is unknown, but the request that needed the login was certainly never sent.
      throw new GrpcError(error.code, error.message, { neverSent: true, cause: error });
    }
  }

  async #post(
    path: string,
    message: Uint8Array,
    headers: Headers,
    { timeoutMs, headersTimeoutMs, signal }: MemberCallOptions & { readonly headersTimeoutMs: number },
  ): Promise<Uint8Array> {
    const requestController = new LinkedController(signal);
    const abortAfter = (ms: number, code: number, text: string) =>
      setTimeout(() => {
        this.isUnreachable = true;
        requestController.abort(new GrpcError(code, text));
      }, ms);
    const deadlineTimer = abortAfter(
      timeoutMs,
      GrpcCode.deadlineExceeded,
      `no response within ${Math.round(timeoutMs)} ms`,
    );
    const headersTimer = abortAfter(headersTimeoutMs, GrpcCode.unavailable, 'the member is unresponsive');
    try {
      const response = await this.#fetch(path, message, headers, requestController.signal);
      clearTimeout(headersTimer);
      return this.#checkResponder(response, new Uint8Array(await response.arrayBuffer()));
    } catch (error) {
      throw this.#toGrpcError(error);
    } finally {
      clearTimeout(deadlineTimer);
      clearTimeout(headersTimer);
      requestController.release();
    }
  }

  async *#fetchLines(path: string, message: Uint8Array, headers: Headers, signal: AbortSignal) {
    const response = await this.#fetch(path, message, headers, signal);
    if (response.body === null) return;
    for await (const line of readLines(response.body.getReader())) yield this.#checkResponder(response, line);
  }

  async #fetch(path: string, message: Uint8Array, headers: Headers, signal: AbortSignal): Promise<Response> {
    const body = message as Uint8Array<ArrayBuffer>;
    // A header would need the consent of each server and proxy in a CORS preflight.
    const query = this.#cluster.isKnown ? `?${new URLSearchParams(this.#cluster.metadata)}` : '';
    const response = await fetch(`${this.url}/v3/${path}${query}`, {
      method: 'POST',
      body,
      headers,
      signal,
      cache: 'no-store',
    });
    if (response.ok) return response;
    const rejection = parseErrorBody(await response.text());
    if (rejection !== null) throw findOtherClusterError(this.url, rejection.message) ?? rejection;
    this.isUnreachable = true;
    throw new GrpcError(GrpcCode.unavailable, `${this.url} responded with status ${response.status}`);
  }

  /** Wraps a `fetch` failure. The message can only guess the cause, because browsers hide it from the page. */
  #toGrpcError(cause: unknown): GrpcError {
    if (cause instanceof GrpcError) return cause;
    this.isUnreachable = true;
    const text = `no response from ${this.url}: perhaps it is down, or does not allow this page (--cors)`;
    return new GrpcError(GrpcCode.unavailable, text, { cause });
  }
}

/** Returns the path below `/v3/` for a KV or Watch method. */
function toGatewayPath(method: string): string {
  const name = method.slice(method.lastIndexOf('/') + 1).toLowerCase();
  return name === 'watch' ? name : `kv/${name}`;
}

/** Parses a gateway error. Returns null if the body has another format, such as a proxy's error page. */
export function parseErrorBody(text: string): GrpcError | null {
  try {
    const { code, message } = JSON.parse(text) as { readonly code?: unknown; readonly message?: unknown };
    return typeof code === 'number' ? new GrpcError(code, String(message)) : null;
  } catch {
    return null;
  }
}

async function* readLines(reader: ReadableStreamDefaultReader<Uint8Array>): AsyncGenerator<Uint8Array, void, void> {
  let parts: Uint8Array[] = [];
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return;
    let rest = value;
    for (let end = rest.indexOf(NEWLINE); end >= 0; end = rest.indexOf(NEWLINE)) {
      yield concatBytes([...parts, rest.subarray(0, end)]);
      parts = [];
      rest = rest.subarray(end + 1);
    }
    if (rest.length > 0) parts.push(rest);
  }
}
