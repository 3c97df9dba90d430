import { it } from 'vitest';
import { noSabotage } from '../store/sabotage.ts';
import { exchangeBehindAPartition } from './bugs/schedules.ts';

it('a cluster commits nothing if most voters are replaced behind a partition (R14)', () => {
  for (let seed = 1; seed <= 5; seed++) exchangeBehindAPartition(noSabotage(), seed);
});
