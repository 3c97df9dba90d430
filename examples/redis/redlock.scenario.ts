/** Two processes contend for a redlock lock across three Redis servers that sync every write. */
import { crash, hasOccurred, network, partition, program, redis, scenario, seconds, swarm } from '@polder/testing';

const SERVERS = ['redis-a', 'redis-b', 'redis-c'];

/**
 * `method` is the redlock API under test. With `using`, the lock holder relies on the abort signal. With `acquire`, the
 * holder checks the lock's `expiration`. The scenario injects no process pauses or clock jumps.
 */
export async function createRedlockScenario(method: 'using' | 'acquire') {
  const replicas = await program<{ holds: boolean }>(new URL('redlock.mjs', import.meta.url), {
    members: 2,
    hosts: Object.fromEntries(SERVERS.map((name) => [name, redis({ persistence: 'always' })])),
    env: () => ({ WAY: method, SERVERS: SERVERS.map((name) => `redis://${name}`).join() }),
    operation: () => null,
    always: [
      {
        name: 'One holder',
        holds: ([first, second]) => !(first?.holds && second?.holds) || 'members 1 and 2 both hold the lock',
      },
    ],
  });
  return scenario({ replicas, faultPhaseUs: seconds(6), timeScaleUs: 500_000 })
    .faults(swarm(partition(), network.any(), crash()))
    .sometimes('the lock is taken', hasOccurred('the lock is taken'));
}

export default await createRedlockScenario(process.env['WAY'] === 'acquire' ? 'acquire' : 'using');
