import { type FaultSource, formatStory, scenario, seconds } from '@polder/core/simulation';
import { program } from '../../node/program.ts';
import { play } from '../../runner/run.ts';
import { tellRun } from '../../runner/story.ts';
import type { Postgres } from './postgres.ts';

export const CONVERSATIONS = new URL('conversations.fixture.mjs', import.meta.url);

export interface Talk {
  /** The value of `SQL` in the program's environment. */
  readonly sql?: string;
  readonly seed?: number;
  readonly faults?: readonly FaultSource[];
  /** Whether the moments of the story are returned instead. */
  readonly isTold?: boolean;
}

/** Returns a function that runs one of the conversations, and returns what it prints and the rule that it breaks. */
export async function talking(db: Postgres): Promise<(title: string, talk?: Talk) => Promise<string[]>> {
  let lines: string[] = [];
  let env = {};
  const replicas = await program(CONVERSATIONS, {
    members: 1,
    hosts: { db },
    operation: () => null,
    env: () => ({ PGHOST: 'db', PGUSER: 'postgres', ...env }),
    print: (line) => void lines.push(line.replace(/^[\d.]+ ms, member 1: /, '')),
  });
  return async (title, { sql = '', seed = 1, faults = [], isTold = false } = {}) => {
    lines = [];
    env = { CONVERSATION: title, SQL: sql };
    const budget = { damagedMembers: 1, driftPpm: 500 };
    const talked = scenario({ replicas, budget, faultPhaseUs: seconds(10) }).faults(...faults);
    if (isTold) {
      const { story } = await tellRun(talked, seed);
      return formatStory(story, { members: 2, widthColumns: 2_000 }).split('\n');
    }
    const { violation } = await play(talked, seed);
    return violation === null ? lines : [...lines, `${violation.rule}: ${violation.sentence}`];
  };
}
