import type { Socket } from 'node:net';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import type { Exposition } from '../../metrics/exposition.ts';
import { openFilesLimit } from '../../metrics/process-metrics.ts';
import { connectionKey } from '../../transport/tls/server.ts';
import { send } from './bodies.ts';
import { type HttpRequest, type HttpResponse, requestPath } from './exchange.ts';
import { UNAUTHENTICATED_PATHS } from './routes.ts';

/** Default limit of client connections. Each costs about 40 KB of memory, and a file descriptor. */
export const MAX_CONNECTIONS = 32_768;
/**
 * Fraction of the process's file descriptors that connections may use. The rest is for the store, the log and the
 * peers.
 */
const FILE_DESCRIPTOR_FRACTION = 0.75;
/** Descriptors that no connection may use, whatever the options say. */
const RESERVED_DESCRIPTORS = 96;
/** Descriptors that connections may use even under a tiny limit. */
const MIN_DESCRIPTORS = 16;
/**
 * Sizes the pool of spare connections, which are accepted beyond the limit: `limit * fraction`, clamped to `min` and
 * `max`. Spare connections serve health checks and reject other requests. Without this pool, a supervisor's health
 * check would get no response, and the supervisor would kill a healthy member.
 */
const SPARE_CONNECTIONS = { min: 64, max: 1_024, fraction: 0.1 };
const LIMIT_EXEMPT_PATHS = [...UNAUTHENTICATED_PATHS, '/polder/status'];
/** The "limit reached" warning can fire again once the connection count drops below this share of the limit. */
const WARNING_RESET_RATIO = 0.9;

/** Counts client connections, and rejects requests on connections beyond the limit. */
export class ConnectionLimit {
  readonly sockets = new Set<Socket>();
  readonly #maxConnections: number;
  readonly #maxSpareConnections: number;
  readonly #onFull: (message: string) => void;
  /** Open connections beyond the limit, keyed by address, oldest first. */
  readonly #spareConnections = new Map<string, Socket>();
  #isFull = false;
  #rejectedCount = 0;

  constructor(
    onFull: (message: string) => void,
    max?: number,
    maxOpenFiles = openFilesLimit() ?? Number.POSITIVE_INFINITY,
  ) {
    this.#onFull = onFull;
    const wanted = max ?? Math.min(MAX_CONNECTIONS, Math.floor(maxOpenFiles * FILE_DESCRIPTOR_FRACTION));
    const available = Math.max(MIN_DESCRIPTORS, maxOpenFiles - RESERVED_DESCRIPTORS);
    const { fraction, ...bounds } = SPARE_CONNECTIONS;
    const wantedSpare = Math.max(bounds.min, Math.min(bounds.max, Math.floor(wanted * fraction)));
    this.#maxSpareConnections = Math.min(wantedSpare, Math.floor(available / 4));
    this.#maxConnections = Math.min(wanted, available - this.#maxSpareConnections);
    if (max !== undefined && max > this.#maxConnections)
      onFull(
        `the limit of ${maxOpenFiles} open files allows only ${this.#maxConnections} of the requested ${max} client connections; raise it with "ulimit -n"`,
      );
  }

  /** The error for a gRPC client beyond the limit. UNAVAILABLE makes clients try another member. */
  get limitError(): GrpcError {
    return new GrpcError(GrpcCode.unavailable, this.#limitMessage);
  }

  get #limitMessage(): string {
    return `This member has reached its maximum of ${this.#maxConnections} client connections. Use another member, or close some connections.`;
  }

  add(socket: Socket): void {
    this.sockets.add(socket);
    const key = connectionKey(socket);
    socket.once('close', () => {
      this.sockets.delete(socket);
      this.#spareConnections.delete(key);
      if (this.sockets.size < this.#maxConnections * WARNING_RESET_RATIO) this.#isFull = false;
    });
    if (this.sockets.size <= this.#maxConnections) return;
    this.#spareConnections.set(key, socket);
    // If the pool overflows, drop its oldest connection. That one is probably idle, because a spare connection closes
    // after its first response.
    for (const [oldestKey, oldest] of this.#spareConnections) {
      if (this.#spareConnections.size <= this.#maxSpareConnections) break;
      // More connections may arrive before the socket reports that it has closed.
      this.#spareConnections.delete(oldestKey);
      this.sockets.delete(oldest);
      oldest.destroy();
    }
    if (this.#isFull) return;
    this.#isFull = true;
    this.#onFull(
      `maximum of ${this.#maxConnections} client connections reached; requests on new ones are rejected. Look for a client that keeps opening connections, or raise --max-connections and the limit of open files`,
    );
  }

  /**
   * Rechecks whether the connection is within the limit, because others may have closed. Called once the client's
   * protocol is known.
   */
  recheckLimit(socket: Socket): void {
    if (this.#spareConnections.size === 0) return;
    const key = connectionKey(socket);
    if (this.sockets.size - this.#spareConnections.size < this.#maxConnections) this.#spareConnections.delete(key);
    if (this.#spareConnections.has(key)) this.#rejectedCount++;
  }

  isOverLimit(socket: Socket): boolean {
    return this.#spareConnections.size > 0 && this.#spareConnections.has(connectionKey(socket));
  }

  /**
   * Rejects a non-gRPC request on a spare connection, unless it is a health or status request. Returns whether the
   * request was rejected.
   */
  rejectIfOverLimit(request: HttpRequest, response: HttpResponse): boolean {
    if (!this.isOverLimit(request.socket)) return false;
    response.shouldKeepAlive = false;
    if (LIMIT_EXEMPT_PATHS.includes(requestPath(request))) return false;
    send(response, 503, 'text/plain', `${this.#limitMessage}\n`);
    return true;
  }

  writeMetrics(out: Exposition): void {
    out.gauge('polder_client_connections', 'Client connections.', this.sockets.size);
    out.gauge('polder_client_connections_max', 'Maximum number of client connections.', this.#maxConnections);
    out.counter(
      'polder_client_connections_refused_total',
      'Client connections beyond the maximum.',
      this.#rejectedCount,
    );
  }
}
