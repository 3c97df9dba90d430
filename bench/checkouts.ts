/**
 * Compares this checkout with another one. Each runs in a separate process, and their rounds alternate, so that
 * background load slows both equally.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { resolve } from 'node:path';

export interface ComparisonOptions {
  /**
   * The module that each process runs. It receives the checkout path and `args`, signals readiness, and then responds
   * to each `SeedRange` message.
   */
  readonly subject: string;
  readonly args?: readonly string[];
  /** Path of the other built checkout, or null to run only this one. */
  readonly against: string | null;
  readonly seeds: number;
  readonly warmUps: number;
  readonly counted: number;
}

export interface Seeds {
  readonly from: number;
  /** Number of consecutive seeds, starting at `from`. */
  readonly seeds: number;
}

/** Returns the results of the measured rounds: first this checkout's, then the other's. */
export async function runAlternating<Result>(options: ComparisonOptions): Promise<Result[][]> {
  const { subject, args = [], against, seeds, warmUps, counted } = options;
  const checkouts = [resolve(import.meta.dirname, '..'), ...(against === null ? [] : [resolve(against)])];
  const children = checkouts.map((checkout) => fork(subject, [checkout, ...args]));
  const results = children.map((): Result[] => []);
  try {
    await Promise.all(children.map(nextMessage));
    for (let round = 0; round < warmUps + counted; round++) {
      for (const [index, child] of round % 2 === 0 ? children.entries() : [...children.entries()].reverse()) {
        child.send({ from: 1 + round * seeds, seeds } satisfies Seeds);
        const result = await nextMessage(child);
        if (round >= warmUps) results[index]?.push(result as Result);
      }
    }
  } finally {
    for (const child of children) child.kill();
  }
  return results;
}

function nextMessage(child: ChildProcess): Promise<unknown> {
  return new Promise((resolve, reject) => {
    child.removeAllListeners('exit').once('message', resolve);
    child.once('exit', () => reject(new Error(`the simulation exited early: ${child.spawnargs.join(' ')}`)));
  });
}
