/**
 * Observes how the body of a `Response` ends, which happens after the call that returned it. The response is
 * instrumented in place: a replacement would lose its identity, its `url` and its immutable headers.
 */

import { Listeners } from '../base/listeners.ts';
import type { Failure } from '../base/outcome.ts';
import type { Platform, TimerHandle } from '../runtime/runtime.ts';
import { getOriginalBody, isResponse, isUnreadResponse } from './response.ts';

/** A body that nobody has begun to read by this time counts as a success. */
const UNREAD_AFTER_MS = 100;

/** A body that is still open after this time is a stream or a download, and nothing waits for its end. */
export const STREAM_AFTER_MS = 1_000;

/** Bounds the cost of a response that many calls return, as a test's mock may be. */
const MAX_LISTENERS = 100;

/** The methods of `Response` that read the whole body. `buffer` is node-fetch's. */
const READ_METHODS = ['arrayBuffer', 'blob', 'buffer', 'bytes', 'formData', 'json', 'text'];

/**
 * Receives null for a success. `isRevision` marks the failure of a body that was presumed to succeed; only then is a
 * listener called a second time.
 */
export type BodyListener = (failure: Failure | null, isRevision: boolean) => void;

type Methods = Record<string, unknown>;

const watchedBodies = new WeakMap<object, WatchedBody>();

/** Returns the watch on the body of `value`. Returns null unless `value` is a response whose body can be observed. */
export function watchBody(value: unknown, platform: Platform): WatchedBody | null {
  if (!isResponse(value)) return null;
  const existing = watchedBodies.get(value);
  if (existing !== undefined) return existing.isSaturated ? null : existing;
  if (!isUnreadResponse(value) || !Object.isExtensible(value) || Object.hasOwn(value, 'body')) return null;
  const body = new WatchedBody(platform);
  instrument(value, body);
  return body;
}

/** The state of one body. It does not reference the response, which must remain collectable. */
export class WatchedBody {
  /** The attempts whose cancellation aborts the body. */
  readonly attempts = new Set<{ readonly isCancelled: boolean }>();
  #isReadLate = false;
  readonly #readListeners = new Listeners<boolean>();
  readonly #verdictListeners = new Listeners<Failure | null>();
  readonly #unreadTimer: TimerHandle;
  #hasReader = false;
  #listenerCount = 0;
  /** Undefined while unknown. A success is never final, because it may be presumed or concern only a clone. */
  #verdict: Failure | null | undefined;

  constructor(platform: Platform) {
    this.#unreadTimer = platform.schedule(UNREAD_AFTER_MS, () => this.report(null));
    this.#unreadTimer.keepAlive?.(false);
  }

  get hasReader(): boolean {
    return this.#hasReader;
  }

  get isSaturated(): boolean {
    return this.#listenerCount >= MAX_LISTENERS;
  }

  /** Calls back when somebody begins to read, and when the reading ends. */
  onReading(listener: (isReading: boolean) => void): void {
    this.#readListeners.subscribe(listener);
  }

  /** Subscribes to the verdict. Returns a function that presumes a success for this listener alone. */
  onVerdict(listener: BodyListener): () => void {
    this.#listenerCount++;
    let hasReported = false;
    const report = (failure: Failure | null): void => {
      const isRevision = hasReported;
      hasReported = true;
      if (failure !== null || !isRevision) listener(failure, isRevision);
    };
    if (this.#verdict !== undefined) report(this.#verdict);
    this.#verdictListeners.subscribe(report);
    return () => report(null);
  }

  /** Called before each read. */
  beginReading(): void {
    for (const attempt of this.attempts) this.#isReadLate ||= attempt.isCancelled;
    if (this.#hasReader) return;
    this.#hasReader = true;
    this.#unreadTimer.cancel();
    this.#readListeners.emit(true);
  }

  report(failure: Failure | null): void {
    if (this.#verdict) return;
    // An abort that came while nobody waited shows a late or slow reader, and says nothing about the target.
    this.#verdict = this.#isReadLate ? null : failure;
    this.#unreadTimer.cancel();
    if (this.#hasReader) this.#readListeners.emit(false);
    this.#verdictListeners.emit(this.#verdict);
  }
}

/** Overrides each way to read the response, or a clone of it, so that it reports to `body`. */
function instrument(response: object, body: WatchedBody): void {
  watchedBodies.set(response, body);
  const override = (name: string, wrap: (original: () => unknown) => unknown): void => {
    const original = (response as Methods)[name];
    if (typeof original !== 'function') return;
    const value = (): unknown => wrap(() => original.call(response));
    Object.defineProperty(response, name, { value, configurable: true, writable: true });
  };
  for (const name of READ_METHODS)
    override(name, (read) => (isUnreadResponse(response) ? readAll(read, body) : read()));
  override('clone', (clone) => {
    const copy = clone() as object;
    instrument(copy, body);
    return copy;
  });
  let stream: unknown;
  const get = (): unknown => {
    const original = getOriginalBody(response);
    // A Node stream, as in node-fetch, stays as it is.
    if (stream === undefined && isWebStream(original) && isUnreadResponse(response))
      stream = wrapStream(response, original, body);
    return stream ?? original;
  };
  Object.defineProperty(response, 'body', { get, configurable: true });
}

async function readAll(read: () => unknown, body: WatchedBody): Promise<unknown> {
  body.beginReading();
  try {
    const content = await read();
    body.report(null);
    return content;
  } catch (error) {
    // `json()` has received the whole body before it finds a syntax error.
    body.report((error as Error | null)?.name === 'SyntaxError' ? null : { ok: false, error });
    throw error;
  }
}

/** The subset of the Streams Standard that is used here. */
export interface WebStream {
  getReader(options?: { readonly mode: 'byob' }): StreamReader;
  cancel(reason: unknown): Promise<void>;
}

interface StreamReader {
  read(): Promise<{ readonly done: boolean; readonly value: unknown }>;
  cancel(reason: unknown): Promise<void>;
  releaseLock(): void;
}

export interface StreamController {
  readonly byobRequest?: { respond(bytesWritten: number): void } | null;
  enqueue(chunk: unknown): void;
  close(): void;
}

export function isWebStream(value: unknown): value is WebStream {
  return typeof (value as Partial<WebStream> | null)?.getReader === 'function';
}

function isByteStream(stream: WebStream): boolean {
  try {
    stream.getReader({ mode: 'byob' }).releaseLock();
    return true;
  } catch {
    return false;
  }
}

/**
 * Returns a stream that passes on the response's own. It buffers nothing, and locks that stream only at the first read,
 * so that `text()` and `clone()` still work after a look at `body`.
 */
function wrapStream(response: object, original: WebStream, body: WatchedBody): unknown {
  let reader: StreamReader | null = null;
  let isCancelled = false;
  // Looked up late, because `clone()` gives the response a new stream.
  const getStream = (): WebStream => getOriginalBody(response) as WebStream;
  const pull = async (controller: StreamController): Promise<void> => {
    reader ??= getStream().getReader();
    body.beginReading();
    const { done, value } = await reader.read().catch((error: unknown) => {
      body.report({ ok: false, error });
      throw error;
    });
    if (isCancelled) return;
    if (!done) return controller.enqueue(value);
    body.report(null);
    controller.close();
    controller.byobRequest?.respond(0);
  };
  const cancel = (reason: unknown): Promise<void> => {
    isCancelled = true;
    body.report(null);
    return (reader ?? getStream()).cancel(reason);
  };
  const Stream = original.constructor as new (source: object, strategy: object) => unknown;
  return new Stream({ ...(isByteStream(original) && { type: 'bytes' }), pull, cancel }, { highWaterMark: 0 });
}
