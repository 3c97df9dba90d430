import { it } from 'vitest';
import { noSabotage } from '../store/sabotage.ts';
import { replaceVotersDuringPartition } from './bugs/schedules.ts';

it('a cluster commits nothing if most voters are replaced during a partition (R14)', () => {
  for (let seed = 1; seed <= 5; seed++) replaceVotersDuringPartition(noSabotage(), seed);
});
