/** One logical Redis database, as chosen by `SELECT`: its keys, values and expiry times. */
import { fail } from './resp.ts';

export interface ScoredMember {
  readonly member: string;
  readonly score: number;
}

export interface SortedSet {
  readonly scores: Map<string, number>;
  /** The members, sorted by score and then by name. */
  readonly sortedMembers: ScoredMember[];
}

export interface StreamEntry {
  /** The 128-bit entry ID: a millisecond timestamp in the upper half, and a sequence number in the lower half. */
  readonly id: bigint;
  readonly fields: string[];
  /** The number of entries that were added to the stream before this one. */
  readonly ordinal: number;
}

export interface Stream {
  entries: StreamEntry[];
  lastId: bigint;
  addedCount: number;
}

interface ValuesByKind {
  string: string;
  list: string[];
  hash: Map<string, string>;
  set: Set<string>;
  zset: SortedSet;
  stream: Stream;
}

export type Kind = keyof ValuesByKind;

export type Value = { [K in Kind]: { readonly kind: K; readonly value: ValuesByKind[K] } }[Kind];

/** `serial` increases with each new key, and serves as the `SCAN` cursor. */
export type Entry = Value & { expiresMs: number | null; readonly serial: number };

const EMPTY_VALUE_FACTORIES: { readonly [K in Kind]: () => ValuesByKind[K] } = {
  string: () => '',
  list: () => [],
  hash: () => new Map(),
  set: () => new Set(),
  zset: () => ({ scores: new Map(), sortedMembers: [] }),
  stream: () => ({ entries: [], lastId: 0n, addedCount: 0 }),
};

/** The callbacks that a database needs from its server. */
export interface DatabaseOwner {
  readonly nowMs: () => number;
  /** Called when a command has changed or removed a key. */
  readonly onChange: (db: Database, key: string) => void;
  /** Called instead of `onChange` when a key expires. */
  readonly onExpiry: (db: Database, key: string, expiresMs: number) => void;
}

export class Database {
  readonly index: number;
  readonly #owner: DatabaseOwner;
  readonly #entries = new Map<string, Entry>();
  #lastSerial = 0;

  constructor(index: number, owner: DatabaseOwner) {
    this.index = index;
    this.#owner = owner;
  }

  /** Looks up a key. Keys expire lazily on lookup, which clients cannot distinguish from active expiry. */
  find(key: string): Entry | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined || entry.expiresMs === null || this.#owner.nowMs() <= entry.expiresMs) return entry;
    this.#entries.delete(key);
    this.#owner.onExpiry(this, key, entry.expiresMs);
    return undefined;
  }

  /** Returns the keys that have not expired, oldest first. */
  keys(): string[] {
    return [...this.#entries.keys()].filter((key) => this.find(key) !== undefined);
  }

  get<K extends Kind>(key: string, kind: K): ValuesByKind[K] | undefined {
    const entry = this.find(key);
    if (entry === undefined || entry.kind === kind) return entry?.value as ValuesByKind[K] | undefined;
    return fail('Operation against a key holding the wrong kind of value', 'WRONGTYPE');
  }

  /** Returns the key's value, or a new empty value if the key is missing. After modifying the result, call `store`. */
  getOrEmpty<K extends Kind>(key: string, kind: K): ValuesByKind[K] {
    return this.get(key, kind) ?? EMPTY_VALUE_FACTORIES[kind]();
  }

  /** Stores a value, and keeps the key's expiry. Storing an empty list, hash or set removes the key. */
  store<K extends Kind>(key: string, kind: K, value: ValuesByKind[K]): void {
    const typedValue = { kind, value } as Value;
    if (isEmpty(typedValue)) return void this.remove(key);
    const { expiresMs = null, serial = ++this.#lastSerial } = this.find(key) ?? {};
    this.#entries.set(key, { ...typedValue, expiresMs, serial });
    this.#owner.onChange(this, key);
  }

  /** Sets or removes the expiry of a key that exists. */
  setExpiry(key: string, expiresMs: number | null): void {
    (this.#entries.get(key) as Entry).expiresMs = expiresMs;
    this.#owner.onChange(this, key);
  }

  remove(key: string): boolean {
    if (this.find(key) === undefined) return false;
    this.#entries.delete(key);
    this.#owner.onChange(this, key);
    return true;
  }
}

function isEmpty({ kind, value }: Value): boolean {
  if (kind === 'list') return value.length === 0;
  if (kind === 'zset') return value.sortedMembers.length === 0;
  return (kind === 'hash' || kind === 'set') && value.size === 0;
}
