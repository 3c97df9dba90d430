import { disk, program, scenario, seconds } from '@polder/testing';
import { checkMutualExclusion, type LockState } from '../guarantees.ts';

/** Checks mutual exclusion and progress among the processes of one machine. */
export async function createLockScenario(name: string) {
  const file = new URL(`${name}.mjs`, import.meta.url);
  const replicas = await program<LockState>(file, {
    members: 1,

    operation: () => null,
    always: [{ name: 'Exclusive', holds: checkMutualExclusion }],
    settled: ([state]) => ((state?.turns ?? 0) >= 10 ? null : `the lock was held only ${state?.turns} times`),
  });
  return scenario({ name, replicas })
    .faults(disk.slow())
    .eventually('ten turns', { withinUs: seconds(120) });
}
