/** What a row of the benchmark `features` gets, and the helpers that the rows share. */
import type { Registers, Store } from '@polder/client';

/** The entry points that the rows use. */
export interface Modules {
  '@polder/client': typeof import('@polder/client');
  '@polder/client/express-session': typeof import('@polder/client/express-session');
  '@polder/core/clocks': typeof import('@polder/core/clocks');
  '@polder/server': typeof import('@polder/server');
  '@polder/server/sqlite': typeof import('@polder/server/sqlite');
}

export interface Trial {
  readonly size: number;
  /** Unique to this trial. */
  readonly name: string;
  /** A client of the checkout's member, which is another process. */
  readonly store: Store & { readonly registers: Registers };
  readonly address: string;
  readonly checkout: string;
  /** An empty directory. */
  readonly directory: string;
  /** Closes what it is given after the trial. */
  readonly resources: AsyncDisposableStack;
  /** Returns a seeded random integer from 0 up to `limit`. */
  readonly below: (limit: number) => number;
  /** Loads an entry point of the checkout under test. */
  readonly load: <Name extends keyof Modules>(name: Name) => Modules[Name];
  /** Runs the checkout's command, and rejects unless it exits with 0. */
  readonly polder: (...args: string[]) => Promise<void>;
}

export interface Feature {
  /** The smallest size. The others are 10 and 100 times as large. */
  readonly size: number;
  /** What the cost is divided by. */
  readonly unit: string;
  /** The number of units, if it is not the size. */
  readonly units?: number;
  /** Prepares a trial, and returns the work to time. */
  readonly prepare: (trial: Trial) => Work | Promise<Work>;
}

export type Work = () => Promise<unknown>;
export type Features = Readonly<Record<string, Feature>>;

/** A row is marked if the cost of a unit grows by more than this factor from one size to the next. */
export const MAX_GROWTH = 2;
export const PATIENT = { timeout: '120s' } as const;
const KEYS_PER_TXN = 100;

export function times<Item>(length: number, create: (index: number) => Item): Item[] {
  return Array.from({ length }, (_, index) => create(index));
}

/** Calls `work` for each index below `count`, with `callers` calls at a time. */
export async function inParallel(count: number, callers: number, work: (index: number) => unknown): Promise<void> {
  let next = 0;
  const call = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(times(callers, call));
}

/** Returns letters, 100 on average. */
export function drawText({ below }: Trial): string {
  return String.fromCharCode(97 + below(26)).repeat(1 + below(200));
}

/** Writes `size` keys in random order, and returns their span. */
export async function fill(trial: Trial, store: Store = trial.store): Promise<{ prefix: string }> {
  const { put } = trial.load('@polder/client');
  const prefix = `${trial.name}/`;
  const puts = times(trial.size, (index) => put(`${prefix}${trial.below(1e6)}-${index}`, drawText(trial)));
  await inParallel(Math.ceil(trial.size / KEYS_PER_TXN), 4, (part) =>
    store.txn([], puts.slice(part * KEYS_PER_TXN, (part + 1) * KEYS_PER_TXN), [], PATIENT),
  );
  return { prefix };
}

export async function take(items: AsyncIterable<unknown>, count: number): Promise<void> {
  let seen = 0;
  for await (const _ of items) if (++seen === count) return;
  throw new Error(`The iteration ended after ${seen} of ${count} items.`);
}
