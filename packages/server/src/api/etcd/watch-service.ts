/** Serves etcd's Watch service: https://etcd.io/docs/latest/learning/api/#watch-api */

import type { Exposition } from '../../metrics/exposition.ts';
import type { Store } from '../../store/store.ts';
import type { DuplexClient, DuplexHandler, GrpcMethod } from '../grpc/server.ts';
import { WatchStream } from './watch-stream.ts';

export const WATCH_PATH = '/etcdserverpb.Watch/Watch';

/** Default interval of progress notifications, as in etcd. */
export const PROGRESS_INTERVAL_MS = 10 * 60_000;

export class WatchService {
  readonly #streams = new Set<WatchStream>();
  #progressTimer: NodeJS.Timeout | null = null;
  #eventsSent = 0;
  readonly #progressIntervalMs: number;

  /** Progress notifications go only to clients that request them. The default interval is 10 minutes. */
  constructor(progressIntervalMs = PROGRESS_INTERVAL_MS) {
    this.#progressIntervalMs = progressIntervalMs;
  }

  /** Returns the service's gRPC methods, bound to the calling client's view of the store. */
  methods(store: Store): [string, GrpcMethod][] {
    return [[WATCH_PATH, { type: 'duplex', open: (client) => this.#open(store, client) }]];
  }

  writeMetrics(out: Exposition): void {
    const streams = [...this.#streams];
    const totalWatches = streams.reduce((sum, { watchCount }) => sum + watchCount, 0);
    const laggingCount = streams.reduce((sum, stream) => sum + stream.laggingCount, 0);
    out.gauge('etcd_debugging_mvcc_watch_stream_total', 'Open watch streams.', streams.length);
    out.gauge('etcd_debugging_mvcc_watcher_total', 'Open watches.', totalWatches);
    out.gauge('etcd_debugging_mvcc_slow_watcher_total', 'Watches with unsent events.', laggingCount);
    out.counter('etcd_debugging_mvcc_events_total', 'Events sent to watches.', this.#eventsSent);
  }

  #open(store: Store, client: DuplexClient): DuplexHandler {
    const stream = new WatchStream(store, client, (eventCount) => {
      this.#eventsSent += eventCount;
    });
    this.#streams.add(stream);
    this.#progressTimer ??= setInterval(() => this.#sendProgress(), this.#progressIntervalMs);
    return {
      onMessage: (message) => stream.onMessage(message),
      onDrain: () => stream.onDrain(),
      // A client that has half-closed the stream still receives events.
      onEnd: () => undefined,
      onClose: () => {
        stream.close();
        this.#streams.delete(stream);
        this.#stopTimerIfIdle();
      },
    };
  }

  /** Tells clients how far their watches are, so that one which has missed nothing never resumes in compacted history. */
  onCompacted(): void {
    for (const stream of this.#streams) stream.onCompacted();
  }

  #sendProgress(): void {
    for (const stream of this.#streams) stream.sendProgress();
  }

  #stopTimerIfIdle(): void {
    if (this.#streams.size > 0 || this.#progressTimer === null) return;
    clearInterval(this.#progressTimer);
    this.#progressTimer = null;
  }
}
