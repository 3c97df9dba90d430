/** What calls and watches need of connections to members, whether they speak gRPC or JSON. */
import type { ClientError } from '../../support/error.ts';
import type { CallLimits } from '../grpc/member-connection.ts';

export interface Connection {
  /** The member's address, for spans. Missing: it has none. */
  readonly endpoint?: { readonly host: string; readonly port: number };
  /** `isRead`: the call may be repeated, so it fails as soon as the member is in trouble. */
  call(method: string, message: Uint8Array, limits: CallLimits, isRead: boolean): Promise<Uint8Array>;
  /** Sends one message and yields the answers. */
  stream(method: string, message: Uint8Array, signal: AbortSignal): AsyncGenerator<Uint8Array, void, void>;
  /** The next call logs in again. */
  invalidateToken(): void;
}

export interface Connections {
  /** null: there is no usable connection now. */
  readonly ready: Connection | null;
  /** The cluster of the newest connection; 0n: unknown. */
  readonly clusterId: bigint;
  /** Why the last attempts to connect failed. */
  readonly problem: ClientError | null;
  /** Waits for a connection until `signal` is aborted, and rejects with its reason. */
  connection(signal: AbortSignal): Promise<Connection>;
  /** New calls go to another member. */
  failOver(connection: Connection, reason: string): void;
  close(): void;
}
