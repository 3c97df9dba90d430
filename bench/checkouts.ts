/**
 * Compares this checkout with another one. Each has a process, and their rounds alternate, so that other load on the
 * machine slows both equally.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { resolve } from 'node:path';

export interface ComparisonOptions {
  /**
   * The module that the processes run. It gets a checkout and `args`, signals readiness, and then responds to each
   * `Seeds` message.
   */
  readonly subject: string;
  readonly args?: readonly string[];
  /** The other built checkout; null: this one runs alone. */
  readonly against: string | null;
  /** Seeds per round. */
  readonly seeds: number;
  /** Number of warm-up rounds before the measured ones. */
  readonly warmUps: number;
  readonly counted: number;
}

export interface Seeds {
  readonly from: number;
  readonly seeds: number;
}

/** Returns the results of the measured rounds: first this checkout's, then the other's. */
export async function runAlternating<Answer>(turns: ComparisonOptions): Promise<Answer[][]> {
  const { subject, args = [], against, seeds, warmUps, counted } = turns;
  const checkouts = [resolve(import.meta.dirname, '..'), ...(against === null ? [] : [resolve(against)])];
  const children = checkouts.map((checkout) => fork(subject, [checkout, ...args]));
  const answers = children.map((): Answer[] => []);
  try {
    await Promise.all(children.map(nextMessage));
    for (let turn = 0; turn < warmUps + counted; turn++) {
      for (const [at, child] of turn % 2 === 0 ? children.entries() : [...children.entries()].reverse()) {
        child.send({ from: 1 + turn * seeds, seeds } satisfies Seeds);
        const answer = await nextMessage(child);
        if (turn >= warmUps) answers[at]?.push(answer as Answer);
      }
    }
  } finally {
    for (const child of children) child.kill();
  }
  return answers;
}

function nextMessage(child: ChildProcess): Promise<unknown> {
  return new Promise((answered, failed) => {
    child.removeAllListeners('exit').once('message', answered);
    child.once('exit', () => failed(new Error(`the simulation has ended early: ${child.spawnargs.join(' ')}`)));
  });
}
