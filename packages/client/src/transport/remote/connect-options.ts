import type { RequestOptions } from '../../store/types.ts';

/** PEM texts, not paths. */
export interface Certificates {
  /** Verifies the members' certificates. Default: the CAs that Node trusts. */
  readonly ca?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

export interface User {
  readonly name: string;
  readonly password: string;
}

export interface ConnectionEvent {
  readonly type: 'up' | 'down';
  readonly endpoint: string;
  readonly reason?: string;
}

export interface ConnectOptions extends RequestOptions {
  /** A function is called for each new connection, so that certificates can be renewed. */
  readonly tls?: Certificates | (() => Certificates | Promise<Certificates>) | undefined;
  readonly user?: User | undefined;
  /** Added to every key and hidden from the program. */
  readonly prefix?: string | undefined;
  /** Sends the calls of one event-loop turn as one transaction. Default: false. */
  readonly batch?: boolean | undefined;
  readonly onConnection?: ((event: ConnectionEvent) => void) | undefined;
}
