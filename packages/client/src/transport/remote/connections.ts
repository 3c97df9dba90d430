/** The interface through which requests and watches reach members, over gRPC or JSON. */
import type { ClientError } from '../../support/error.ts';
import type { MemberCallOptions } from '../http2/member-connection.ts';

/** A response of another cluster than the client's own fails its call or stream with an `OtherClusterError`. */
export interface Connection {
  /** The member's address, if it has one, for tracing. */
  readonly endpoint?: { readonly host: string; readonly port: number };
  /** Whether the member is known to be Polder's. */
  readonly isPolder?: boolean;
  /** Whether the client has moved to another member although this one is healthy. Its watches then follow. */
  readonly isReplaced?: boolean;
  /** Whether `call` calls its option `onSent`. */
  readonly reportsSending?: boolean;
  /** Sends a unary request. A read (`isRead`) is safe to retry, so it fails fast if the member looks unhealthy. */
  call(method: string, message: Uint8Array, limits: MemberCallOptions, isRead: boolean): Promise<Uint8Array>;
  /** Sends one request and yields the stream of responses. */
  stream(method: string, message: Uint8Array, signal: AbortSignal): AsyncGenerator<Uint8Array, void, void>;
  /** Drops the auth token, so that the next request logs in again. */
  invalidateToken(): void;
}

export interface Connections {
  /** The current connection, or null if none is usable. */
  readonly usableConnection: Connection | null;
  /** Why the last attempts to connect failed. */
  readonly connectFailure: ClientError | null;
  /** Waits for a connection. If `signal` is aborted first, rejects with the abort reason. */
  getConnection(signal: AbortSignal): Promise<Connection>;
  /** Abandons the connection, so that new requests go to another member. */
  failOver(connection: Connection, reason: string): void;
  close(): void;
}
