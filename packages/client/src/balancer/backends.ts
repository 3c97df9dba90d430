import type { Platform } from '@polder/resilience';
import type { Entry } from '../store/types.ts';
import { ClientError, misused, redactAddress, wrongArgument } from '../support/error.ts';
import { type BackendStatus, Choice, type Picked } from './choice.ts';

/** Addresses, or the entries of registered services as `store.follow` yields them. */
export type BackendSource = Iterable<string> | AsyncIterable<ReadonlyMap<string, Entry>>;

export interface BackendOptions {
  /** Reads the address from a registered service. Default: `address` of its JSON value. */
  readonly address?: ((entry: Entry) => string) | undefined;
  /** Called with the error if a registered service has no readable address. Such a service gets no calls. */
  readonly onInvalid?: ((error: unknown) => void) | undefined;
  /** @deprecated Use `onInvalid`. */
  readonly onRefused?: ((error: unknown) => void) | undefined;
}

/** How long a call waits for the first list of registered services. */
const FIRST_LIST_MS = 5_000;
const USAGE = "balancer(['10.0.0.1:8080']), or balancer(store.follow({ prefix: 'services/api/' }))";

/** The current backends, and the choice among them. */
export class Backends {
  readonly #choice: Choice;
  readonly #platform: Platform;
  readonly #options: BackendOptions;
  readonly #listeners = new Set<() => void>();
  readonly #lost = new AbortController();
  readonly #listed = Promise.withResolvers<void>();
  #addresses: readonly string[] | null = null;
  #services: AsyncIterator<ReadonlyMap<string, Entry>> | null = null;

  constructor(source: BackendSource, options: BackendOptions, platform: Platform) {
    this.#choice = new Choice(platform);
    this.#platform = platform;
    this.#options = options;
    // Nobody may be waiting when it fails.
    this.#listed.promise.catch(() => {});
    if (isAsyncIterable(source)) void this.#follow(source);
    else this.set(source);
  }

  /** Aborted with the reason when the list of services ended. The last known backends still get calls. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  get addresses(): readonly string[] {
    return this.#addresses ?? [];
  }

  set(addresses: Iterable<string>): void {
    if (typeof addresses === 'string')
      throw misused(`The backends are the text "${redactAddress(addresses)}". Give a list of addresses.`);
    if (!(Symbol.iterator in Object(addresses)))
      throw wrongArgument('The list of backends', addresses, 'iterable', USAGE);
    const list = [...new Set(addresses)];
    for (const address of list) originOf(address);
    this.#addresses = list;
    this.#choice.set(list);
    this.#listed.resolve();
    for (const listener of this.#listeners) listener();
  }

  pick(isUsable?: (address: string) => boolean): Picked | null {
    return this.#choice.pick(isUsable);
  }

  status(): BackendStatus[] {
    return this.#choice.status();
  }

  /** Calls `listener` after each change of the list. Returns a function that ends this. */
  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Resolves when there is a list. Calls made before that wait for it. */
  async ready(signal?: AbortSignal | null): Promise<void> {
    if (this.#addresses !== null) return;
    signal?.throwIfAborted();
    const given = Promise.withResolvers<never>();
    const alarm = this.#platform.schedule(FIRST_LIST_MS, () => given.reject(noList()));
    const onAbort = (): void => given.reject(signal?.reason);
    signal?.addEventListener('abort', onAbort, { once: true });
    try {
      await Promise.race([this.#listed.promise, given.promise]);
    } finally {
      alarm.cancel();
      signal?.removeEventListener('abort', onAbort);
    }
  }

  /** Keeps the last list. What `store.follow` has opened ends with its store, or with the signal that it was given. */
  close(): void {
    // It resolves only after the next change if the services are an async generator.
    this.#services?.return?.()?.catch(() => {});
    this.#services = null;
    this.#listeners.clear();
  }

  async #follow(source: AsyncIterable<ReadonlyMap<string, Entry>>): Promise<void> {
    try {
      const services = source[Symbol.asyncIterator]();
      this.#services = services;
      for (let next = await services.next(); next.done !== true; next = await services.next()) {
        if (this.#services === null) return;
        this.set([...next.value.values()].flatMap((entry) => this.#addressOf(entry)));
      }
      throw new ClientError(
        'Closed',
        'notApplied',
        'The list of services ended, so the backends are no longer updated.',
      );
    } catch (error) {
      this.#listed.reject(error);
      if (this.#services !== null) this.#lost.abort(error);
    }
  }

  /** One wrong registration must not stop the calls to all others. */
  #addressOf(entry: Entry): string[] {
    try {
      const address = this.#options.address?.(entry) ?? entry.json<{ readonly address?: unknown } | null>()?.address;
      if (typeof address !== 'string') throw misused(`The service ${entry.key} has no "address" in its value.`);
      originOf(address);
      return [address];
    } catch (error) {
      this.#options.onInvalid?.(error);
      return [];
    }
  }
}

/** Reads an address: `host:port`, for which `protocol` decides, or a URL with http or https. */
export function originOf(address: string, protocol = 'http:'): URL {
  if (typeof address !== 'string') throw wrongArgument('The address of a backend', address, 'a string', USAGE);
  const url = URL.parse(address.includes('://') ? address : `${protocol}//${address}`);
  if (url !== null && /^https?:$/.test(url.protocol)) return url;
  throw misused(
    `"${redactAddress(address)}" is no address of a backend. Give host:port, or a URL that begins with http:// or https://.`,
  );
}

function isAsyncIterable(source: BackendSource): source is AsyncIterable<ReadonlyMap<string, Entry>> {
  return Symbol.asyncIterator in Object(source);
}

function noList(): ClientError {
  return new ClientError(
    'NoAnswer',
    'notApplied',
    'There was no list of services within 5 s, so the call was not sent.',
  );
}
