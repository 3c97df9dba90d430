/**
 * Compares this checkout with another one. Each runs in a separate process, and their rounds alternate, so that
 * background load slows both equally.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

export interface ComparisonOptions {
  /**
   * The module that each process runs. It receives the checkout path and `args`, signals readiness, and then responds
   * to each `SeedRange` message.
   */
  readonly modulePath: string;
  readonly args?: readonly string[];
  /** Path of the other built checkout, or null to run only this one. */
  readonly otherCheckout: string | null;
  readonly seedsPerRound: number;
  readonly warmUpRounds: number;
  readonly measuredRounds: number;
}

export interface SeedRange {
  readonly from: number;
  /** Number of consecutive seeds, starting at `from`. */
  readonly seeds: number;
}

/** Returns the results of the measured rounds: first this checkout's, then the other's. */
export async function runAlternating<Result>(options: ComparisonOptions): Promise<Result[][]> {
  const { modulePath, args = [], otherCheckout, seedsPerRound, warmUpRounds, measuredRounds } = options;
  const children = listCheckouts(otherCheckout).map((checkout) => fork(modulePath, [checkout, ...args]));
  const results = children.map((): Result[] => []);
  try {
    await Promise.all(children.map(nextMessage));
    for (let round = 0; round < warmUpRounds + measuredRounds; round++) {
      for (const [index, child] of round % 2 === 0 ? children.entries() : [...children.entries()].reverse()) {
        child.send({ from: 1 + round * seedsPerRound, seeds: seedsPerRound } satisfies SeedRange);
        const result = await nextMessage(child);
        if (round >= warmUpRounds) results[index]?.push(result as Result);
      }
    }
  } finally {
    for (const child of children) child.kill();
  }
  return results;
}

/** Returns the absolute paths of this checkout and of the other, if any. */
export function listCheckouts(otherCheckout: string | null): string[] {
  return [resolve(import.meta.dirname, '..'), ...(otherCheckout === null ? [] : [resolve(otherCheckout)])];
}

/** Loads the client by its path, so that `--against` runs another checkout's client under the same workload. */
export function importClient(checkout = resolve(import.meta.dirname, '..')): Promise<typeof import('@polder/client')> {
  return import(pathToFileURL(resolve(checkout, 'packages/client/dist/index.js')).href);
}

export function nextMessage(child: ChildProcess): Promise<unknown> {
  return new Promise((resolve, reject) => {
    child.removeAllListeners('exit').once('message', resolve);
    child.once('exit', () => reject(new Error(`the simulation exited early: ${child.spawnargs.join(' ')}`)));
  });
}
