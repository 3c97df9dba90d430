import { directWorkload, linearizable, network, scenario, seconds } from '@polder/core/simulation';
import { program } from '@polder/testing';
import { call } from './scenario-parts.ts';

const replicas = await program(new URL('profiles.mjs', import.meta.url), {
  members: 2,
  operation: async ({ f, key, value }, client) => {
    if (f === 'read') return (await call<{ name: string | null }>(client, `GET /profiles/${key}`)).body.name;
    await call(client, `PUT /profiles/${key}`, { name: value });
    return value;
  },
});

export default scenario({ replicas, clients: 1, faultPhaseUs: seconds(1), thinkUs: 20_000 })
  .workload(
    directWorkload('profiles', 'register', ({ draw, fresh }) =>
      draw(2) === 0 ? { f: 'read', key: 'u1', value: null } : { f: 'write', key: 'u1', value: `name-${fresh()}` },
    ),
  )
  .faults(network.any())
  .check(linearizable());
