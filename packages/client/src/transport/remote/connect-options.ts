import type { RequestOptions } from '../../store/types.ts';

/** Certificates and keys as PEM strings, not as paths. */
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
  /** TLS certificates. To rotate them, pass a function: it is called for each new connection. */
  readonly tls?: Certificates | (() => Certificates | Promise<Certificates>) | undefined;
  /** The account to log in with, if the cluster has authentication enabled. */
  readonly user?: User | undefined;
  /** A namespace: it is prepended to every key that is sent, and stripped from every key that is returned. */
  readonly prefix?: string | undefined;
  /** Combines all requests from one event-loop iteration into a single transaction. Default: false. */
  readonly batch?: boolean | undefined;
  /** If false, `connect` also resolves once a member's registers are ready, which need no leader. Default: true. */
  readonly requireLeader?: boolean | undefined;
  /** The `cluster_id` of etcd's responses. Members of other clusters are not used. Default: that of the first answer. */
  readonly clusterId?: bigint | undefined;
  /** Called when the client starts (`up`) or stops (`down`) using a member. */
  readonly onConnection?: ((event: ConnectionEvent) => void) | undefined;
}
