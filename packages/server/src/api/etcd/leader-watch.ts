import type { IncomingHttpHeaders } from 'node:http';
import { GrpcCode, GrpcError } from '@polder/client/grpc/status';
import type { StoreStatus } from '../../store/store.ts';
import type { DuplexClient, GrpcMethod } from '../grpc/server.ts';

/** Time between checks for a leader. */
const EVERY_MS = 250;

type Seen = Pick<StoreStatus, 'isCutOff' | 'leaderChanges' | 'isDiskStalled' | 'isDiskFull'>;

/**
 * Serves clients that prefer an error to waiting for a leader. They send the metadata `hasleader: true`, which etcd
 * respects in every call.
 *
 * They get the error once this member is cut off from the majority or has had no leader for a while. They wait for a
 * normal election, because the error costs them more: a Kubernetes API server then reads all its objects again.
 */
export class LeaderWatch {
  readonly #status: () => Seen;
  readonly #everyMs: number;
  readonly #clients = new Set<DuplexClient>();
  #timer: NodeJS.Timeout | null = null;

  constructor(status: () => Seen, everyMs = EVERY_MS) {
    this.#status = status;
    this.#everyMs = everyMs;
  }

  /** Makes a method refuse such clients while this member is cut off, and end their streams when that happens or its disk stalls. */
  guard([path, method]: readonly [string, GrpcMethod]): [string, GrpcMethod] {
    if (method.type === 'unary') {
      // A call in progress continues, because nobody could say whether its request takes effect.
      const handle: typeof method.handle = (message, signal, timeoutMs, metadata = {}) => {
        this.#check(metadata);
        return method.handle(message, signal, timeoutMs, metadata);
      };
      return [path, { type: 'unary', handle }];
    }
    const open: typeof method.open = (client) => {
      if (!this.#check(client.metadata)) return method.open(client);
      if (this.#isStalled) throw noLeader();
      const handler = method.open(client);
      this.#add(client);
      const onClose = handler.onClose?.bind(handler);
      handler.onClose = () => {
        this.#remove(client);
        onClose?.();
      };
      return handler;
    };
    return [path, { type: 'duplex', open }];
  }

  /** Returns whether the client requires a leader. Throws if it does and there is none. */
  #check({ hasleader }: IncomingHttpHeaders): boolean {
    if (hasleader !== 'true') return false;
    if (!this.#isInCluster) throw noLeader();
    return true;
  }

  /** A member that has found no leader since its start may be alone. Others have one, or are electing the next. */
  get #isInCluster(): boolean {
    const { isCutOff, leaderChanges } = this.#status();
    return !isCutOff && leaderChanges > 0;
  }

  /** A member whose disk hangs applies nothing, so its watches would stay silent. One that waits for space serves what it has. */
  get #isStalled(): boolean {
    const { isDiskStalled, isDiskFull } = this.#status();
    return isDiskStalled && !isDiskFull;
  }

  #add(client: DuplexClient): void {
    this.#clients.add(client);
    this.#timer ??= setInterval(() => this.#look(), this.#everyMs);
  }

  #remove(client: DuplexClient): void {
    this.#clients.delete(client);
    if (this.#clients.size > 0 || this.#timer === null) return;
    clearInterval(this.#timer);
    this.#timer = null;
  }

  #look(): void {
    if (this.#isInCluster && !this.#isStalled) return;
    for (const client of this.#clients) client.fail(noLeader());
  }
}

function noLeader(): GrpcError {
  return new GrpcError(GrpcCode.unavailable, 'etcdserver: no leader');
}
