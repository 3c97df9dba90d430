/** Discovers the queues of a store without scanning their jobs, and counts the jobs of each. */

import { QueueControl, type QueueCounts } from '../queue/control/control.ts';
import { prefixEnd, QueueKeys } from '../queue/layout/keys.ts';
import { chunk } from '../queue/layout/transactions.ts';
import { OldKeys } from '../queue/old-formats/old-keys.ts';
import { Queues } from '../queue/queue.ts';
import { checkName } from '../recipes/shared/arguments.ts';
import { getWithLimits } from '../store/operations.ts';
import type { BasicStore, RangeResult } from '../store/types.ts';
import type { UnreadMessage } from '../store/workflow-types.ts';
import { systemClock } from '../support/clock.ts';
import { ClientError, misuseError } from '../support/error.ts';

const ROOT = 'queues/';
/** The maximum number of queues plus unrelated key prefixes under `queues/`. Discovery fails if it finds more. */
const MAX_DISCOVERED = 50_000;
/** Maximum requests in flight. More would starve the program's own requests. */
const CONCURRENCY = 8;
/** Most gaps (unsearched key ranges) are empty, so they are read in batches. A transaction may have 128 operations. */
const GAPS_PER_READ = 64;
/**
 * A gap with at least this many keys is split. Each read makes the store count all keys in the gap, so without
 * splitting, discovery would take quadratic time.
 */
const GAP_SPLIT_THRESHOLD = 1_000;
const LAST_ASCII = 0x7e;

export interface CountedQueue extends QueueCounts {
  readonly name: string;
}

/** A range of keys that has not been searched yet. `to` is exclusive. */
type Gap = readonly [from: string, to: string];

export class Catalogue {
  readonly #store: BasicStore;
  readonly #queues: Queues;
  /** The queues that the program has selected, or null for all queues. */
  readonly #selectedNames: ReadonlySet<string> | null;
  /** The queues that were in use when `countAll` last ran. */
  #knownNames: readonly string[] = [];
  #countPromise: Promise<readonly CountedQueue[]> | null = null;

  /** `functionName` names the public function in error messages. */
  constructor(functionName: string, store: BasicStore, selectedNames: readonly string[] | undefined) {
    if (typeof store?.range !== 'function')
      throw misuseError(`${functionName} needs a store. Pass the result of \`await connect(…)\`.`);
    if (selectedNames !== undefined && !Array.isArray(selectedNames)) {
      throw misuseError(
        `The option queues of ${functionName} is not an array. Pass an array of queue names, or omit the option to select all queues.`,
      );
    }
    for (const name of selectedNames ?? []) checkName(name, 'A queue');
    this.#store = store;
    // A `BasicStore` does not signal that it closes. Its requests fail instead.
    const closeSignal = new AbortController().signal;
    this.#queues = new Queues({ store, clock: systemClock, closeSignal, pendingWork: new Set() });
    this.#selectedNames = selectedNames === undefined ? null : new Set(selectedNames);
  }

  /** Returns null for a queue that the program has not selected. Without `mayWrite`, reading it converts no old job. */
  queue(name: string, mayWrite: boolean): QueueControl<unknown> | null {
    return this.isSelected(name) ? this.#createControl(name, mayWrite) : null;
  }

  isSelected(name: string): boolean {
    return name !== '' && (this.#selectedNames?.has(name) ?? true);
  }

  /** Resolves with false if the job has ended, if a newer job has its id, or if its queue is not selected. */
  async send(queue: string, handle: string, { name, id, value }: Omit<UnreadMessage, 'sentMs'>): Promise<boolean> {
    const jobId = await this.queue(queue, true)?.findIdIfNewest({ handle });
    return typeof jobId === 'string' && this.#queues.queue(queue).send(jobId, name, value, { id });
  }

  /** Resolves with the name of a selected queue that has a job with this id, or with null. */
  async findQueueOf(id: string): Promise<string | null> {
    for (const names of chunk(await this.#listNames(), CONCURRENCY)) {
      const jobs = await Promise.all(names.map((name) => this.#createControl(name, false).get(id)));
      const name = names.find((_, index) => jobs[index] !== null);
      if (name !== undefined) return name;
    }
    return null;
  }

  /** Resolves with the queues, sorted by name. Concurrent callers share the reads. */
  countAll(): Promise<readonly CountedQueue[]> {
    this.#countPromise ??= this.#count().finally(() => {
      this.#countPromise = null;
    });
    return this.#countPromise;
  }

  #createControl(name: string, mayWrite: boolean): QueueControl<unknown> {
    const { context, sortKeys } = this.#queues;
    return new QueueControl(context, new QueueKeys(name), sortKeys, {}, !mayWrite);
  }

  async #listNames(): Promise<string[]> {
    return [...(this.#selectedNames ?? (await this.#discover()))].sort();
  }

  async #count(): Promise<readonly CountedQueue[]> {
    const queues = await mapConcurrently(await this.#listNames(), async (name) => ({
      name,
      ...(await this.#createControl(name, false).counts()),
    }));
    this.#knownNames = queues.filter(isInUse).map(({ name }) => name);
    return queues;
  }

  /**
   * Finds all queues by repeatedly reading the first key that belongs to no known queue. The reads cover only the gaps
   * between the key prefixes of known queues. That matters because the store counts every key in a range,
   * even with a limit of 1.
   */
  async #discover(): Promise<ReadonlySet<string>> {
    const names = new Set(this.#knownNames);
    let unrelatedCount = 0;
    const narrowGap = ([from, to]: Gap, { entries, count }: RangeResult): readonly Gap[] => {
      const key = entries[0]?.key;
      if (key === undefined) return [];
      const name = parseQueueName(key);
      if (name === null) unrelatedCount++;
      else names.add(name);
      if (names.size + unrelatedCount > MAX_DISCOVERED) throw tooManyQueuesError();
      if (count === 1) return [];
      const rest: Gap = [`${key}\0`, to];
      const prefixes = name === null ? findSkippablePrefixes(key) : listPrefixes(name);
      return subtractPrefixes(
        count < GAP_SPLIT_THRESHOLD ? [rest] : splitGap(rest, commonPrefixLength(from, key)),
        prefixes,
      );
    };
    const search = async (batch: readonly Gap[]): Promise<readonly Gap[]> => {
      const reads = batch.map(([from, to]) => getWithLimits({ from, to }, { limit: 1, keysOnly: true }));
      const { read } = await this.#store.txn([], reads);
      return batch.flatMap((gap, index) => narrowGap(gap, read[index] as RangeResult));
    };
    const knownPrefixes = this.#knownNames.flatMap((name) => listPrefixes(name));
    let gaps = subtractPrefixes([[ROOT, prefixEnd(ROOT)]], knownPrefixes);
    while (gaps.length > 0) gaps = (await mapConcurrently(chunk(gaps, GAPS_PER_READ), search)).flat();
    return names;
  }
}

function listPrefixes(name: string): string[] {
  const keys = new QueueKeys(name);
  return [...keys.prefixes, ...new OldKeys(keys).prefixes];
}

function tooManyQueuesError(): ClientError {
  const text = `The store has more than ${MAX_DISCOVERED} queues or other keys below "${ROOT}", too many to list.`;
  return new ClientError('TooLarge', 'notApplied', `${text} Name the queues that you want to see.`);
}

function isInUse({ waiting, running, failed, workers, isPaused }: QueueCounts): boolean {
  return isPaused || waiting + running + failed + workers > 0;
}

/** Returns the name of the queue that owns `key`, or null. */
function parseQueueName(key: string): string | null {
  const parts = key.slice(ROOT.length).split('/');
  // The queue name is either percent-encoded or, in the oldest key layout, stored verbatim with its slashes.
  const candidates = [decode(parts[0] ?? ''), ...parts.map((_, length) => parts.slice(0, length).join('/'))];
  const ownsKey = (name: string): boolean => listPrefixes(name).some((prefix) => key.startsWith(prefix));
  return candidates.find((name) => name !== '' && ownsKey(name)) ?? null;
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return '';
  }
}

/**
 * Given a key that belongs to no queue, returns the prefix that discovery can skip. A prefix directly under `queues/`
 * is never skipped, because it may also hold a queue's keys.
 */
function findSkippablePrefixes(key: string): readonly string[] {
  const prefix = key.slice(0, key.lastIndexOf('/') + 1);
  return prefix.slice(ROOT.length, -1).includes('/') ? [prefix] : [];
}

/**
 * Splits a gap by the character at `position`, which is where the queue names start to differ. Without the split, the
 * store would recount each key once for every queue that sorts before it.
 */
function splitGap([from, to]: Gap, position: number): Gap[] {
  const starts = [from];
  for (let code = from.charCodeAt(position) + 1; code <= LAST_ASCII; code++) {
    const start = from.slice(0, position) + String.fromCharCode(code);
    if (compareKeys(start, to) < 0) starts.push(start);
  }
  return starts.map((start, index) => [start, starts[index + 1] ?? to]);
}

/**
 * Returns the parts of the gaps that lie outside all the prefixes. The cost is O(gaps × prefixes), so one of the two
 * lists must be short.
 */
function subtractPrefixes(gaps: readonly Gap[], prefixes: readonly string[]): Gap[] {
  const sorted = prefixes.toSorted(compareKeys);
  return gaps.flatMap(([start, to]) => {
    const parts: Gap[] = [];
    let from = start;
    for (const prefix of sorted) {
      if (compareKeys(prefix, to) >= 0) break;
      if (compareKeys(from, prefix) < 0) parts.push([from, prefix]);
      if (compareKeys(from, prefixEnd(prefix)) < 0) from = prefixEnd(prefix);
    }
    return compareKeys(from, to) < 0 ? [...parts, [from, to] as const] : parts;
  });
}

/** Compares by code point, which matches the store's UTF-8 byte order. `<` would compare UTF-16 code units. */
function compareKeys(a: string, b: string): number {
  const position = commonPrefixLength(a, b);
  return (a.codePointAt(position) ?? -1) - (b.codePointAt(position) ?? -1);
}

function commonPrefixLength(a: string, b: string): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return length;
}

async function mapConcurrently<Item, Result>(
  items: readonly Item[],
  map: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  for (const part of chunk(items, CONCURRENCY)) results.push(...(await Promise.all(part.map(map))));
  return results;
}
