import {
  crash,
  directWorkload,
  network,
  type ProgramOptions,
  partition,
  pause,
  program,
  scenario,
  seconds,
  swarm,
} from '@polder/testing';
import { checkConvergence, type Values } from '../guarantees.ts';

export const write: ProgramOptions['operation'] = async ({ key, value }, { fetch, member }) => {
  await (await fetch(`http://10.0.0.${member}:23342/${key}/${JSON.stringify(value)}`)).text();
  return value;
};

/** Checks that all members converge after the faults end, while clients write to any member. */
export async function createConvergenceScenario(name: string) {
  const replicas = await program<Values>(new URL(`${name}.mjs`, import.meta.url), {
    members: 3,
    env: () => ({ NETWORK: '10.0.0.' }),
    operation: write,
    settled: checkConvergence,
  });
  return scenario({ replicas, timeScaleUs: 500_000, faultPhaseUs: seconds(6), thinkUs: seconds(1) })
    .workload(
      directWorkload('writes', 'none', ({ draw, fresh }) => ({ f: 'write', key: `k${draw(20)}`, value: fresh() })),
    )
    .faults(swarm(crash(), partition(), pause(), network.any()))
    .eventually('all members agree', { withinUs: seconds(120) });
}
