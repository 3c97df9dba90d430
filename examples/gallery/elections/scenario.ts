import { crash, network, partition, pause, program, scenario, seconds, swarm } from '@polder/testing';
import { checkOneLeader, type Role } from '../guarantees.ts';

/**
 * Checks that exactly one member leads after the faults end. Nothing is checked before then, because the tested
 * packages allow two leaders during a partition.
 */
export async function createElectionScenario(name: string) {
  const replicas = await program<Role>(new URL(`${name}.mjs`, import.meta.url), {
    members: 3,
    env: () => ({ NETWORK: '10.0.0.' }),
    operation: () => null,
    leads: ({ leads }) => leads,
    settled: checkOneLeader,
  });
  return scenario({ replicas, timeScaleUs: seconds(3), faultPhaseUs: seconds(40) })
    .faults(swarm(crash({ loseUnsynced: false }), partition(), pause(), network.any()))
    .eventually('one member leads', { withinUs: seconds(60) });
}
