import { expect, test } from 'vitest';
import { createTestRun } from '../../test/engine/session.ts';
import { replaceIdsWithNames } from '../run/scene.ts';

test('member ids are replaced by the letters shown in the cluster diagram', () => {
  expect(replaceIdsWithNames('Member 2 sends vote {term: 2} to members 1, 3 and 4.')).toBe(
    'B sends vote {term: 2} to A, C and D.',
  );
  expect(replaceIdsWithNames("Member 1's disk has stored 5 remembered values")).toBe(
    "A's disk has stored 5 remembered values",
  );
});

test('a paused run explains what its members have just done', async () => {
  const { run, settle } = createTestRun();
  run.openNewRun({ protocol: 'raft', members: 5, seed: 1, faultSource: 'none' });
  await settle();
  run.pause();
  run.seek(run.atUs.value + 20_000);
  run.explain();
  await settle();
  expect(run.explanation.value.join(' ')).toMatch(/receives requestVote .* It sends voteReply/);
});
