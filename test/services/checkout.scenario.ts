import { directWorkload, network, partition, scenario, seconds, swarm } from '@polder/core/simulation';
import { program } from '@polder/testing';
import { call } from './scenario-parts.ts';

const replicas = await program<{ charged: Record<string, number> }>(new URL('checkout.mjs', import.meta.url), {
  members: 1,
  hosts: { bank: new URL('bank.mjs', import.meta.url) },
  operation: async ({ key }, client) => (await call(client, 'POST /orders', { order: key, cents: 500 })).body,
  always: [
    {
      name: 'Right amount',
      holds: ([, bank]) => {
        const wrongCharge = Object.entries(bank?.charged ?? {}).find(([, cents]) => cents !== 500);
        return wrongCharge === undefined || `${wrongCharge[0]} costs ${wrongCharge[1]} cents instead of 500`;
      },
    },
  ],
});

export default scenario({ replicas, faultPhaseUs: seconds(1), thinkUs: 100_000 })
  .workload(directWorkload('orders', 'none', ({ fresh }) => ({ f: 'order', key: `o${fresh()}`, value: null })))
  .faults(swarm(partition(), network.any()));
