/** Maelstrom's built-in services for the nodes under test: three key-value stores and a timestamp oracle. */

import { SeededStream, StreamPurpose } from '../chaos/seeded-stream.ts';
import { type Body, canonicalJson, errorBody } from './protocol.ts';

/** A service that the runner provides. Its responses depend only on the seed and the previous requests. */
export interface Service {
  handle(client: string, request: Body): Body;
}

/** Creates the services that nodes can use, keyed by service ID. */
export function createServices(seed: number): ReadonlyMap<string, Service> {
  return new Map<string, Service>([
    ['seq-kv', new SequentialKeyValue(new SeededStream(seed, StreamPurpose.sequential))],
    ['lin-kv', new LinearizableKeyValue()],
    ['lww-kv', new LastWriteWinsKeyValue(new SeededStream(seed, StreamPurpose.lastWriteWins))],
    ['lin-tso', new TimestampOracle()],
  ]);
}

// ── lin-kv, and per-key semantics ────────────────────────────────────────────────────────────────────────────────

/** The value of a key, or undefined if the key does not exist. */
export type Cell = { readonly value: unknown } | undefined;

export interface ApplyResult {
  readonly cell: Cell;
  readonly reply: Body;
}

/**
 * Applies a `read`, `write` or `cas` request to its key. A `cas` fails with error 22 if the value differs. It fails
 * with error 20 if the key does not exist and `create_if_not_exists` is not set. Values are compared as JSON.
 */
export function applyToKey(cell: Cell, request: Body): ApplyResult {
  switch (request.type) {
    case 'read':
      return cell === undefined ? reject(cell, 20, 'the key does not exist') : accept(cell, 'read_ok', cell);
    case 'write':
      return accept({ value: request['value'] }, 'write_ok');
    case 'cas': {
      const next = { value: request['to'] };
      if (cell === undefined) {
        if (request['create_if_not_exists'] === true) return accept(next, 'cas_ok');
        return reject(cell, 20, 'the key does not exist');
      }
      if (canonicalJson(cell.value) === canonicalJson(request['from'])) return accept(next, 'cas_ok');
      return reject(cell, 22, `the value is ${canonicalJson(cell.value)}, not ${canonicalJson(request['from'])}`);
    }
    default:
      return reject(cell, 10, `a key-value service supports read, write and cas, not "${request.type}"`);
  }
}

/** Whether a request left the key unchanged. */
export function isUnchanged(before: Cell, after: Cell): boolean {
  if (before === undefined || after === undefined) return before === after;
  return before === after || canonicalJson(before.value) === canonicalJson(after.value);
}

/** Returns the request's key as a canonical string, or null if the request has none. */
export function canonicalKey(request: Body): string | null {
  return request['key'] === undefined ? null : canonicalJson(request['key']);
}

export const MISSING_KEY_ERROR: Body = errorBody(12, 'the request names no key');

/** lin-kv: a linearizable store. Every request uses the current state. */
export class LinearizableKeyValue implements Service {
  readonly #cells = new Map<string, Cell>();

  handle(_client: string, request: Body): Body {
    const key = canonicalKey(request);
    if (key === null) return MISSING_KEY_ERROR;
    const { cell, reply } = applyToKey(this.#cells.get(key), request);
    this.#cells.set(key, cell);
    return reply;
  }
}

function accept(cell: Cell, type: string, fields: object = {}): ApplyResult {
  return { cell, reply: { type, ...fields } };
}

function reject(cell: Cell, code: number, text: string): ApplyResult {
  return { cell, reply: errorBody(code, text) };
}

// ── seq-kv ───────────────────────────────────────────────────────────────────────────────────────────────────────

/** How many versions a client may lag behind, as in Maelstrom. */
export const MAX_VERSION_LAG = 32;

interface Version {
  readonly version: number;
  readonly cell: Cell;
}

/**
 * seq-kv: a sequentially consistent store. All changes are totally ordered, and each client's view only moves forward.
 * A request that changes nothing may see a stale version, but never one older than its client has already seen. A
 * change always applies to the latest version.
 */
export class SequentialKeyValue implements Service {
  readonly #random: SeededStream;
  readonly #versions = new Map<string, Version[]>();
  readonly #lastSeenVersions = new Map<string, number>();
  #latestVersion = 0;

  constructor(random: SeededStream) {
    this.#random = random;
  }

  handle(client: string, request: Body): Body {
    const key = canonicalKey(request);
    if (key === null) return MISSING_KEY_ERROR;
    const oldestVersion = Math.max(this.#lastSeenVersions.get(client) ?? 0, this.#latestVersion - MAX_VERSION_LAG);
    const version = oldestVersion + this.#random.nextInt(this.#latestVersion - oldestVersion + 1);
    const pastCell = this.#readAt(key, version);
    const pastResult = applyToKey(pastCell, request);
    if (isUnchanged(pastCell, pastResult.cell)) {
      this.#lastSeenVersions.set(client, version);
      return pastResult.reply;
    }
    const latestCell = this.#readAt(key, this.#latestVersion);
    const latestResult = applyToKey(latestCell, request);
    if (!isUnchanged(latestCell, latestResult.cell)) this.#appendVersion(key, latestResult.cell);
    this.#lastSeenVersions.set(client, this.#latestVersion);
    return latestResult.reply;
  }

  #readAt(key: string, version: number): Cell {
    return this.#versions.get(key)?.findLast((entry) => entry.version <= version)?.cell;
  }

  #appendVersion(key: string, cell: Cell): void {
    this.#latestVersion++;
    const versions = this.#versions.get(key) ?? [];
    versions.push({ version: this.#latestVersion, cell });
    // Discard the versions that no read can return: those that were overwritten at least `MAX_VERSION_LAG` changes ago.
    while ((versions[1]?.version ?? Number.POSITIVE_INFINITY) <= this.#latestVersion - MAX_VERSION_LAG)
      versions.shift();
    this.#versions.set(key, versions);
  }
}

// ── lww-kv ───────────────────────────────────────────────────────────────────────────────────────────────────────

const REPLICA_COUNT = 5;

interface TimestampedCell {
  readonly timestamp: number;
  readonly cell: Cell;
}

interface Replica {
  clock: number;
  readonly cells: Map<string, TimestampedCell>;
}

/**
 * lww-kv: a last-write-wins store that may lose acknowledged writes. It has five replicas with Lamport clocks. Before
 * each request, one random replica merges in the state of another, and newer timestamps win. A random replica then
 * serves the request.
 */
export class LastWriteWinsKeyValue implements Service {
  readonly #random: SeededStream;
  readonly #replicas: readonly Replica[] = Array.from({ length: REPLICA_COUNT }, () => ({
    clock: 0,
    cells: new Map(),
  }));

  constructor(random: SeededStream) {
    this.#random = random;
  }

  handle(_client: string, request: Body): Body {
    const key = canonicalKey(request);
    if (key === null) return MISSING_KEY_ERROR;
    merge(this.#random.pick(this.#replicas), this.#random.pick(this.#replicas));
    const replica = this.#random.pick(this.#replicas);
    const previousCell = replica.cells.get(key)?.cell;
    const { cell, reply } = applyToKey(previousCell, request);
    if (request.type === 'write' || !isUnchanged(previousCell, cell)) {
      replica.cells.set(key, { timestamp: replica.clock++, cell });
    }
    return reply;
  }
}

function merge(source: Replica, target: Replica): void {
  target.clock = Math.max(target.clock, source.clock);
  for (const [key, sourceCell] of source.cells) {
    const targetCell = target.cells.get(key);
    if (targetCell === undefined || isNewer(sourceCell, targetCell)) target.cells.set(key, sourceCell);
  }
}

/** Compares by timestamp. Ties are broken by value, so that all replicas converge. */
function isNewer(a: TimestampedCell, b: TimestampedCell): boolean {
  if (a.timestamp !== b.timestamp) return a.timestamp > b.timestamp;
  return canonicalJson(a.cell?.value) > canonicalJson(b.cell?.value);
}

// ── lin-tso ──────────────────────────────────────────────────────────────────────────────────────────────────────

/** lin-tso: returns the next integer, from 0, for each `ts` request. */
export class TimestampOracle implements Service {
  #nextTimestamp = 0;

  handle(_client: string, request: Body): Body {
    if (request.type !== 'ts') return errorBody(10, `the timestamp oracle supports only ts, not "${request.type}"`);
    return { type: 'ts_ok', ts: this.#nextTimestamp++ };
  }
}
