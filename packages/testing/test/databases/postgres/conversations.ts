import { type FaultSource, formatStory, scenario, seconds } from '@polder/core/simulation';
import type { Postgres } from '../../../src/databases/postgres/postgres.ts';
import { program } from '../../../src/node/program.ts';
import { play } from '../../../src/runner/run.ts';
import { narrateRun } from '../../../src/runner/story.ts';

export const CONVERSATIONS_FIXTURE = new URL('conversations.mjs', import.meta.url);

export interface ConversationOptions {
  /** The value of `SQL` in the program's environment. */
  readonly sql?: string;
  readonly seed?: number;
  readonly faults?: readonly FaultSource[];
  /** Whether to return the lines of the run's formatted report instead of the program's output. */
  readonly returnsReport?: boolean;
}

/**
 * Returns a runner that simulates one of the fixture's scripted client-server conversations against `db`. The runner
 * returns the printed lines, followed by the violated invariant, if any.
 */
export async function createConversationRunner(
  db: Postgres,
): Promise<(title: string, options?: ConversationOptions) => Promise<string[]>> {
  let lines: string[] = [];
  let env = {};
  const replicas = await program(CONVERSATIONS_FIXTURE, {
    members: 1,
    hosts: { db },
    operation: () => null,
    env: () => {
      // The simulator may repeat a run.
      lines = [];
      return { PGHOST: 'db', PGUSER: 'postgres', ...env };
    },
    print: (line) => void lines.push(line.replace(/^[\d.]+ ms, member 1: /, '')),
  });
  return async (title, { sql = '', seed = 1, faults = [], returnsReport = false } = {}) => {
    env = { CONVERSATION: title, SQL: sql };
    const budget = { damagedMembers: 1, driftPpm: 500 };
    const conversationScenario = scenario({ replicas, budget, faultPhaseUs: seconds(10) }).faults(...faults);
    if (returnsReport) {
      const { story } = await narrateRun(conversationScenario, seed);
      return formatStory(story, { members: 2, widthColumns: 2_000 }).split('\n');
    }
    const { violation } = await play(conversationScenario, seed);
    return violation === null ? lines : [...lines, `${violation.rule}: ${violation.sentence}`];
  };
}
