import { keyBytes } from '../store/operations.ts';
import type { Entry, GetResult, Store, Value } from '../store/types.ts';
import { ClientError } from '../support/error.ts';
import { checkFunction, checkOptions, refuseOptions } from '../support/options.ts';
import { makePrintable } from '../support/printing.ts';
import { toJson } from './shared/arguments.ts';
import type { RecipeContext } from './shared/context.ts';
import type { HealthProbe } from './shared/health-probe.ts';
import { LatestValue } from './shared/latest-value.ts';
import { listAndWatch, singleKeySpan } from './shared/list-and-watch.ts';

interface Options<T> {
  readonly parse: (json: unknown) => T;
  readonly initial: T;
  readonly onInvalid?: ((error: unknown) => void) | undefined;
}

interface ValueContext extends RecipeContext {
  readonly probe: HealthProbe;
  readonly transact: Store['transact'];
}

/** Caches the newest valid value of a key. */
export async function watchValue<T>(context: ValueContext, key: string, options: Options<T>): Promise<Value<T>> {
  // Throws if the key is invalid.
  keyBytes(key);
  checkOptions('value', options, ['parse', 'initial', 'onInvalid']);
  checkFunction(options.parse, 'The option parse of value');
  // The first read is not retried, so the call fails if no member responds.
  return new WatchedValue(context, key, options, await context.store.get(key));
}

class WatchedValue<T> implements Value<T> {
  readonly #context: ValueContext;
  readonly #key: string;
  readonly #options: Options<T>;
  readonly #stopController = new AbortController();
  readonly #readers = new Set<LatestValue<T>>();
  #value: T;
  #revision = 0;
  /** Revision of the last invalid value, which is reported only once. */
  #invalidRevision = 0;
  /** The latest store revision whose changes have been applied. */
  #seenRevision = 0;
  #hasChanged = false;
  #termination: { readonly error?: unknown } | null = null;

  constructor(context: ValueContext, key: string, options: Options<T>, { entry, revision }: GetResult) {
    this.#context = context;
    this.#key = key;
    this.#options = options;
    this.#value = options.initial;
    this.#apply(entry, revision);
    this.#hasChanged = false;
    context.probe.addKey(key);
    void this.#watchKey();
  }

  get value(): T {
    return this.#value;
  }

  get revision(): number {
    return this.#revision;
  }

  get isCurrent(): boolean {
    return this.#termination === null && this.#context.probe.isStoreReachable;
  }

  async update(updater: (value: T) => T, options?: unknown): Promise<T> {
    refuseOptions('update', options);
    checkFunction(updater, 'The argument of update, which returns the new value,');
    const newValue = await this.#context.transact(
      async (transaction) => {
        const json = toJson(updater(this.#parseOrThrow(await transaction.get(this.#key))));
        transaction.put(this.#key, json);
        // Parsing before the commit keeps an invalid value out of the store.
        return this.#options.parse(JSON.parse(json));
      },
      { once: true },
    );
    await this.#readBack();
    return newValue;
  }

  /** Reads the key again, so that the caller sees its own write. */
  async #readBack(): Promise<void> {
    try {
      const { entry, revision } = await this.#context.store.get(this.#key);
      if (revision > this.#seenRevision) this.#apply(entry, revision);
    } catch (cause) {
      if (!(cause instanceof ClientError)) throw cause;
      // The failed read had no effect, but the update was applied, so the outcome must not be `notApplied`.
      const text = `${this.#key} was updated, but reading it back failed: ${cause.message} Do not retry the update.`;
      throw new ClientError(cause.code, 'unknown', text, { cause });
    }
  }

  /**
   * Yields the new value after each change. If the value has already changed since this object was created, the current
   * value is yielded first. A slow reader skips intermediate values.
   */
  async *[Symbol.asyncIterator](): AsyncGenerator<T, void, void> {
    const latest = new LatestValue<T>();
    if (this.#hasChanged) latest.set(this.#value);
    if (this.#termination !== null) latest.end(this.#termination);
    this.#readers.add(latest);
    try {
      yield* latest;
    } finally {
      this.#readers.delete(latest);
    }
  }

  async close(): Promise<void> {
    this.#finish({});
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #watchKey(): Promise<void> {
    const { closeSignal } = this.#context;
    const onClose = (): void => this.#finish({ error: closeSignal.reason });
    closeSignal.addEventListener('abort', onClose, { once: true, signal: this.#stopController.signal });
    try {
      await listAndWatch(
        this.#context,
        singleKeySpan(this.#key),
        { signal: this.#stopController.signal },
        (state, revision, changedKeys) => {
          // Skip changes that `#readBack` has overtaken. Always apply a full read (`changedKeys` is null), because a
          // store that was restored from a backup may be at an earlier revision.
          if (revision >= this.#seenRevision || changedKeys === null)
            this.#apply(state.get(this.#key) ?? null, revision);
        },
      );
    } catch (error) {
      this.#finish({ error });
    }
  }

  #finish(termination: { readonly error?: unknown }): void {
    if (this.#termination !== null) return;
    this.#termination = termination;
    this.#stopController.abort();
    this.#context.probe.removeKey(this.#key);
    for (const reader of this.#readers) reader.end(termination);
  }

  #apply(entry: Entry | null, revision: number): void {
    this.#seenRevision = revision;
    const modRevision = entry?.revision ?? 0;
    if (modRevision === this.#revision || (modRevision !== 0 && modRevision === this.#invalidRevision)) return;
    try {
      this.#value = entry === null ? this.#options.initial : this.#options.parse(entry.json());
    } catch (error) {
      this.#invalidRevision = modRevision;
      const { onInvalid } = this.#options;
      // The callback runs in a microtask, so that its exceptions cannot end the watch.
      if (onInvalid !== undefined) queueMicrotask(() => onInvalid(error));
      return;
    }
    this.#revision = modRevision;
    this.#hasChanged = true;
    for (const reader of this.#readers) reader.set(this.#value);
  }

  /**
   * Throws `Conflict` if `parse` rejects the stored value. Such a value must not be overwritten, because a newer
   * version of the program may have written it.
   */
  #parseOrThrow(entry: Entry | null): T {
    if (entry === null) return this.#options.initial;
    try {
      return this.#options.parse(entry.json());
    } catch (cause) {
      const reason = `\`parse\` rejects the value of ${this.#key}, perhaps because a newer program wrote it.`;
      throw new ClientError('Conflict', 'notApplied', `${reason} Nothing was changed. Update this program.`, { cause });
    }
  }

  static {
    makePrintable(this.prototype, ['value', 'revision', 'isCurrent']);
  }
}
