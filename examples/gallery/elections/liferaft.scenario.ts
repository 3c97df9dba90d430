import { crash, partition, program, scenario, seconds } from '@polder/testing';
import { checkOneLeaderPerTerm, type Role } from '../guarantees.ts';

const replicas = await program<Role>(new URL('liferaft.mjs', import.meta.url), {
  members: 3,
  env: () => ({ NETWORK: '10.0.0.' }),
  operation: () => null,
  leads: ({ leads }) => leads,
  always: [{ name: 'One leader per term', holds: checkOneLeaderPerTerm }],
});

export default scenario({ replicas, faultPhaseUs: seconds(2) }).faults(crash(), partition());
