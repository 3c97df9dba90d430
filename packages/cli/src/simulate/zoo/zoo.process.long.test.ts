import type { StoryStep } from '@polder/core/simulation';
import { expect, test } from 'vitest';
import { startPolder } from '../../../test/processes.ts';

async function runZoo(...args: string[]): Promise<string> {
  const run = startPolder(['zoo', '--bug', ...args]);
  expect(await run.closed, run.stderr).toBe(0);
  return run.stdout.replace(/\s+/g, ' ');
}

test('the report for r1-commits-by-counting has the phases of Figure 8 of the Raft paper, in order', async () => {
  const steps = (await runZoo('r1-commits-by-counting')).split(/ [\d.]+ ms /);
  const phases = [
    /^Member 1 receives voteReply .*becomes the leader of term 1/,
    /^Member 2 receives append {entries: \[2: put k .*term: 1,.*log length from 1 to 2/,
    /^Member 1 loses power/,
    /^Member 5 receives voteReply .*becomes the leader of term 2.*\[2: no-op\].*\(lost\)/,
    /^Member 5 loses power/,
    /^Member 1 receives voteReply .*becomes the leader of term 3/,
    /^Member 3 receives append {entries: \[2: put k .*term: 3,/,
    /^Member 1 receives appended .*commit index from 1 to 2/,
    /^Member 1 loses power/,
    /^Member 5 receives voteReply .*becomes the leader of term 4/,
    /^This violates the invariant "Leader Completeness"/,
  ];
  for (const step of steps) if (phases[0]?.test(step)) phases.shift();
  expect(phases).toEqual([]);
});

test.each([
  ['a randomized search', 'r7-acknowledges-one-too-many', /\d+ faults?, .*Member \d receives append/],
  ['a register schedule', 'g6-votes-after-a-lost-disk', /Member 2 loses its disk.*answers client p2: absent/],
  ['a PBFT schedule', 'b8-joins-nobody', /Member 2 changes view from 0 to 1/],
  [
    'a schedule that delays messages',
    'r4-late-vote-counts',
    /Member 2 receives voteReply [^.]*, sent [\d.]+ ms earlier/,
  ],
])('prints a failure report for a bug caught by %s', async (_, bug, pattern) => {
  const output = await runZoo(bug, '--shrink-for', '1s');
  expect(output).toMatch(/Seed \d+ violates the invariant ".+":.*What happened.*This violates/);
  expect(output).toMatch(pattern);
});

test('--json includes the seed and the events that led to the violation', async () => {
  const [row] = JSON.parse(await runZoo('b8-joins-nobody', '--json')).bugs;
  expect(row).toMatchObject({ caught: true, seed: 1 });
  expect((row.story as StoryStep[]).at(-1)?.event).toMatchObject({ type: 'violation', sentence: row.violation });
});
