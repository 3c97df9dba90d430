import { brandClass } from '@polder/core/internal';
import type { Watch, WatchEvent, WatchOptions } from '@polder/core/kv/internal';
import { deepClone } from '../base/deep-clone.ts';
import { OperationError, stoppingError } from '../base/errors.ts';
import type { CatchUp } from '../host/catch-up.ts';
import type { LeaderlessNotifier } from './leaderless-notifier.ts';
import type { StoreWatches } from './store.ts';

/** The next events were compacted (code `Compacted`). Read the current keys, then watch from `fromRevision`. */
export class CompactedError extends OperationError {
  override readonly name: string = 'CompactedError';
  readonly fromRevision: number;

  constructor(fromRevision: number) {
    const message = `The next events were compacted. Read the current keys, then watch from revision ${fromRevision}.`;
    super('Compacted', 'notApplied', message);
    this.fromRevision = fromRevision;
  }

  static {
    brandClass(this, 'CompactedError');
  }
}

/** `isLast` marks the last event of a revision, so a later watch can resume at `revision + 1`. */
export type WatchedEvent = WatchEvent & { readonly isLast: boolean };

/** Iterates over all events in a key range since the watch was created, even if they are read much later. */
export class WatchedEvents implements AsyncIterableIterator<WatchedEvent, void, void> {
  readonly #watches: StoreWatches;
  #watch: Watch;
  readonly #signal: AbortSignal | undefined;
  readonly #notifier: LeaderlessNotifier | undefined;
  readonly #events: AsyncGenerator<WatchedEvent, void, void>;
  readonly #deferredStart: Promise<void> | null;
  #isEnded = false;
  #isReadable = true;
  #wakeReader: () => void = () => undefined;

  /**
   * If the member is still catching up, the watch is deferred until the catch-up ends, because replayed writes would
   * otherwise look new. Throws `Stopped`, `Aborted` and `TooManyWatches`.
   */
  constructor(
    watches: StoreWatches,
    options: WatchOptions,
    signal: AbortSignal | undefined,
    notifier?: LeaderlessNotifier,
    catchUp?: Pick<CatchUp, 'isBehind' | 'nextPoll'>,
  ) {
    if (signal?.aborted === true) throw watchAbortedError(signal);
    this.#notifier = notifier;
    this.#watches = watches;
    this.#signal = signal;
    this.#watch = watches.open(options, () => this.#onReadable());
    const isDeferred = options.fromRevision === 0 && catchUp?.isBehind === true;
    this.#deferredStart = isDeferred ? this.#startOnceCaughtUp(catchUp, options) : null;
    // The first read reports a failure to start, but it may come much later.
    this.#deferredStart?.catch(() => undefined);
    this.#events = this.#read();
    signal?.addEventListener('abort', this.#onAbort, { once: true });
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Returns the next event. Throws `Compacted`, `Aborted` and `Stopped`, each of which ends the watch. */
  next(): Promise<IteratorResult<WatchedEvent, void>> {
    return this.#events.next();
  }

  return(): Promise<IteratorResult<WatchedEvent, void>> {
    this.#end();
    return this.#events.return();
  }

  async #startOnceCaughtUp(catchUp: Pick<CatchUp, 'isBehind' | 'nextPoll'>, options: WatchOptions): Promise<void> {
    const isStillOpen = (): boolean => !this.#isEnded && !this.#watches.isStopped && this.#signal?.aborted !== true;
    while (isStillOpen() && catchUp.isBehind) await catchUp.nextPoll();
    if (!isStillOpen()) return;
    this.#watch.close();
    this.#watch = this.#watches.open(options, () => this.#onReadable());
  }

  async *#read(): AsyncGenerator<WatchedEvent, void, void> {
    try {
      await this.#deferredStart;
      while (this.#shouldContinue()) {
        if (this.#isReadable) {
          await new Promise<void>((resolve) => this.#watches.scheduleRead(resolve, this.#watch.isBehind));
          if (this.#shouldContinue()) yield* this.#readBatch();
        } else {
          const cancelCheck = this.#notifier?.schedule(() => this.#wakeReader());
          await new Promise<void>((resolve) => {
            this.#wakeReader = resolve;
          });
          cancelCheck?.();
          if (!this.#isEnded) this.#notifier?.check();
        }
      }
    } finally {
      this.#end();
    }
  }

  /** Returns false if the reader has ended the watch. */
  #shouldContinue(): boolean {
    if (this.#isEnded) return false;
    if (this.#signal?.aborted === true) throw watchAbortedError(this.#signal);
    if (this.#watches.isStopped) throw stoppingError();
    return true;
  }

  #readBatch(): readonly WatchedEvent[] {
    this.#isReadable = false;
    const batch = this.#watch.read();
    if (batch.type === 'compacted') throw new CompactedError(batch.from);
    if (batch.more) this.#isReadable = true;
    // A batch never ends within a revision.
    return batch.events.map((event, index, { [index + 1]: next }) => {
      return { ...deepClone(event), isLast: next?.revision !== event.revision };
    });
  }

  #onReadable(): void {
    this.#isReadable = true;
    this.#wakeReader();
  }

  readonly #onAbort = (): void => {
    this.#watch.close();
    this.#wakeReader();
  };

  #end(): void {
    this.#isEnded = true;
    this.#watch.close();
    this.#signal?.removeEventListener('abort', this.#onAbort);
    this.#wakeReader();
  }
}

function watchAbortedError(signal: AbortSignal): OperationError {
  // The reason of a signal can be any value.
  const cause = signal.reason as unknown;
  return new OperationError('Aborted', 'notApplied', 'The watch was aborted by its signal.', { cause });
}
