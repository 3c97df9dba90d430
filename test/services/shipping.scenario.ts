import { directWorkload, hasOccurred, network, partition, scenario, seconds, swarm } from '@polder/core/simulation';
import { program } from '@polder/testing';
import { call } from './scenario-parts.ts';

const replicas = await program<{ outbox: string[] }>(new URL('shipping.mjs', import.meta.url), {
  members: 1,
  hosts: { carrier: new URL('carrier.mjs', import.meta.url) },
  operation: async ({ key }, client) => (await call(client, `POST /parcels/${key}`)).status,
  settled: ([shop]) => (shop?.outbox[0] === undefined ? null : `the outbox still holds ${shop.outbox[0]}`),
});

export default scenario({ replicas, faultPhaseUs: seconds(1), thinkUs: 100_000 })
  .workload(directWorkload('parcels', 'none', ({ fresh }) => ({ f: 'ship', key: `p-${fresh()}`, value: null })))
  .faults(swarm(partition(), network.any()))
  .sometimes('a second attempt', hasOccurred('a second attempt'))
  .eventually('the outbox is empty', { withinUs: seconds(10) });
