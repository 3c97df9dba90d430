import { getMethodTraits } from '../../host/methods.ts';

/** Maximum unread response bytes per connection. */
const MAX_UNREAD_BYTES = 64 * 1024 * 1024;
/** Assumed size of a KV response until a real one has been measured. */
const INITIAL_ESTIMATE_BYTES = 256 * 1024;

/** One unary call. */
export interface BacklogEntry {
  readonly path: string;
  readonly start: () => void;
  /** Size of the response, or an estimate until it is known. */
  bytes: number;
}

/**
 * Applies backpressure to one connection: new calls are queued while the client has too many unread response bytes.
 * Closing the connection instead would also end the client's watches.
 */
export class Backlog {
  static readonly #byConnection = new WeakMap<object, Backlog>();
  readonly #maxBytes: number;
  readonly #queuedCalls = new Set<BacklogEntry>();
  /** Recent response sizes by path. */
  readonly #recentResponseBytes = new Map<string, number>();
  #unreadBytes = 0;
  #isDispatching = false;

  constructor(maxBytes = MAX_UNREAD_BYTES) {
    this.#maxBytes = maxBytes;
  }

  static forConnection(connection: object): Backlog {
    const existing = Backlog.#byConnection.get(connection);
    if (existing !== undefined) return existing;
    const backlog = new Backlog();
    Backlog.#byConnection.set(connection, backlog);
    return backlog;
  }

  /** Starts the call as soon as there is capacity for its response. */
  enter(entry: BacklogEntry): void {
    // Fast path: bypass `#queuedCalls`, because passing through a Set delays an entry's garbage collection (see
    // base/pending-map.ts).
    if (this.#queuedCalls.size === 0 && this.#unreadBytes < this.#maxBytes) return this.#start(entry);
    this.#queuedCalls.add(entry);
    this.#dispatchQueued();
  }

  /** Called when the response is ready for the client to read. */
  onResponse(entry: BacklogEntry, bytes: number): void {
    this.#setBytes(entry, bytes);
    // Decay the old value, so that one large response among many small ones is remembered for a while.
    this.#recentResponseBytes.set(entry.path, Math.max(bytes, (this.#recentResponseBytes.get(entry.path) ?? 0) / 2));
    this.#dispatchQueued();
  }

  /** Called when the call is over, with or without a response. */
  leave(entry: BacklogEntry): void {
    this.#queuedCalls.delete(entry);
    this.#setBytes(entry, 0);
    this.#dispatchQueued();
  }

  #dispatchQueued(): void {
    // A call that completes synchronously re-enters this method.
    if (this.#isDispatching) return;
    this.#isDispatching = true;
    for (const entry of this.#queuedCalls) {
      if (this.#unreadBytes >= this.#maxBytes) break;
      this.#queuedCalls.delete(entry);
      this.#start(entry);
    }
    this.#isDispatching = false;
  }

  #start(entry: BacklogEntry): void {
    const estimate = getMethodTraits(entry.path).reservesResponse === true ? INITIAL_ESTIMATE_BYTES : 0;
    this.#setBytes(entry, this.#recentResponseBytes.get(entry.path) ?? estimate);
    entry.start();
  }

  #setBytes(entry: BacklogEntry, bytes: number): void {
    this.#unreadBytes += bytes - entry.bytes;
    entry.bytes = bytes;
  }
}
