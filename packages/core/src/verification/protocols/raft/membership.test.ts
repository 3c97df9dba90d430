import { it } from 'vitest';
import { createEmptyBugHooks } from '../store/bug-hooks.ts';
import { replaceVotersDuringPartition } from './bugs/schedules.ts';

it('replacing most voters during a partition violates no invariant (R14)', () => {
  for (let seed = 1; seed <= 5; seed++) replaceVotersDuringPartition(createEmptyBugHooks(), seed);
});
