import type { UseLimits } from './http-caching.ts';

export interface StoredResult {
  /** Returns the result. For an HTTP response, each call returns a new copy. */
  readonly read: () => unknown;
  readonly storedMs: number;
  readonly limits: UseLimits;
}

/** All that is known under one key. It exists while it has entries or calls in flight. */
interface Resource {
  readonly key: string;
  /** By `RequestIdentity.variant`. */
  readonly entries: Map<string, Entry>;
  callCount: number;
  /** The serial number of the latest removal. Calls that began before it store nothing. */
  removalSerial: number;
}

interface Entry extends StoredResult {
  readonly resource: Resource;
  readonly variant: string;
  readonly serial: number;
}

/** A call's place in the order of the calls for its key. */
export interface Ticket {
  readonly resource: Resource;
  readonly serial: number;
}

/** The results of a stale cache. A call never undoes what a call that began later has stored or removed. */
export class ResultStore {
  readonly #maxEntries: number;
  readonly #resources = new Map<string, Resource>();
  /** Least recently stored first. */
  readonly #entries = new Set<Entry>();
  #lastSerial = 0;

  constructor(maxEntries: number) {
    this.#maxEntries = maxEntries;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** Registers a call. Each ticket must be passed to `close` once. */
  open(key: string): Ticket {
    const resource = this.#resources.get(key) ?? { key, entries: new Map(), callCount: 0, removalSerial: 0 };
    this.#resources.set(key, resource);
    resource.callCount++;
    return { resource, serial: ++this.#lastSerial };
  }

  close({ resource }: Ticket): void {
    resource.callCount--;
    this.#forgetIfUnused(resource);
  }

  get({ resource }: Ticket, variant: string): StoredResult | undefined {
    return resource.entries.get(variant);
  }

  set({ resource, serial }: Ticket, variant: string, result: StoredResult): void {
    const previous = resource.entries.get(variant);
    if (serial < resource.removalSerial || serial < (previous?.serial ?? 0)) return;
    if (previous !== undefined) this.#entries.delete(previous);
    const entry = { ...result, resource, variant, serial };
    resource.entries.set(variant, entry);
    this.#entries.add(entry);
    const [oldest] = this.#entries;
    if (oldest !== undefined && this.#entries.size > this.#maxEntries) this.#delete(oldest);
  }

  /** Removes what older calls have stored for one variant, or for all. */
  remove({ resource, serial }: Ticket, variant?: string): void {
    resource.removalSerial = Math.max(resource.removalSerial, serial);
    const entries = variant === undefined ? [...resource.entries.values()] : [resource.entries.get(variant)];
    for (const entry of entries) if (entry !== undefined && entry.serial < serial) this.#delete(entry);
  }

  /** Removes what any call so far has stored or will store, because even a later call may have read the old state. */
  invalidate({ resource }: Ticket): void {
    this.remove({ resource, serial: ++this.#lastSerial });
  }

  #delete(entry: Entry): void {
    this.#entries.delete(entry);
    entry.resource.entries.delete(entry.variant);
    this.#forgetIfUnused(entry.resource);
  }

  #forgetIfUnused({ key, entries, callCount }: Resource): void {
    if (callCount === 0 && entries.size === 0) this.#resources.delete(key);
  }
}
