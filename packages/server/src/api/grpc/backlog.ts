/** Maximum size of the responses that one connection's client has requested but not read. */
const FULL_BYTES = 64 * 1024 * 1024;
/** Assumed size of a KV response until a real one has been measured. */
const FIRST_GUESS_BYTES = 256 * 1024;
/**
 * Only these calls get that estimate, because they finish on their own. A lock, for example, may wait for a later call
 * of the same client.
 */
const STORE_CALLS = '/etcdserverpb.KV/';

/** One unary call. */
export interface Entry {
  readonly path: string;
  readonly begin: () => void;
  /** Size of the response, or an estimate until it is known. */
  bytes: number;
}

/**
 * Applies backpressure to one connection: while too many response bytes are unread, the client's next calls wait.
 * Closing the connection instead would also end the client's watches.
 */
export class Backlog {
  static readonly #all = new WeakMap<object, Backlog>();
  readonly #fullBytes: number;
  readonly #waiting = new Set<Entry>();
  /** Recent response sizes by path. */
  readonly #sizes = new Map<string, number>();
  #bytes = 0;
  #isBeginning = false;

  constructor(fullBytes = FULL_BYTES) {
    this.#fullBytes = fullBytes;
  }

  static of(connection: object): Backlog {
    const known = Backlog.#all.get(connection);
    if (known !== undefined) return known;
    const backlog = new Backlog();
    Backlog.#all.set(connection, backlog);
    return backlog;
  }

  /** Starts the call as soon as there is capacity for its response. */
  enter(entry: Entry): void {
    // Most calls need not wait. Bypass the set, which would keep them from being collected (see base/pending-map.ts).
    if (this.#waiting.size === 0 && this.#bytes < this.#fullBytes) return this.#begin(entry);
    this.#waiting.add(entry);
    this.#beginNext();
  }

  /** Called when the response is complete and waits to be read. */
  onResponse(entry: Entry, bytes: number): void {
    this.#count(entry, bytes);
    // Decay the old value, so that one large response among many small ones is remembered for a while.
    this.#sizes.set(entry.path, Math.max(bytes, (this.#sizes.get(entry.path) ?? 0) / 2));
    this.#beginNext();
  }

  /** Called when the call is over, with or without a response. */
  leave(entry: Entry): void {
    this.#waiting.delete(entry);
    this.#count(entry, 0);
    this.#beginNext();
  }

  #beginNext(): void {
    // A call that completes synchronously re-enters this method.
    if (this.#isBeginning) return;
    this.#isBeginning = true;
    for (const entry of this.#waiting) {
      if (this.#bytes >= this.#fullBytes) break;
      this.#waiting.delete(entry);
      this.#begin(entry);
    }
    this.#isBeginning = false;
  }

  #begin(entry: Entry): void {
    const guess = entry.path.startsWith(STORE_CALLS) ? FIRST_GUESS_BYTES : 0;
    this.#count(entry, this.#sizes.get(entry.path) ?? guess);
    entry.begin();
  }

  #count(entry: Entry, bytes: number): void {
    this.#bytes += bytes - entry.bytes;
    entry.bytes = bytes;
  }
}
