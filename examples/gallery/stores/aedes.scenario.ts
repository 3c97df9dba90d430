import {
  directWorkload,
  hasOccurred,
  network,
  partition,
  pause,
  program,
  scenario,
  seconds,
  swarm,
} from '@polder/testing';
import { checkAllReceived, checkExactlyOnce, type Messages } from '../guarantees.ts';
import { write } from './scenario.ts';

const replicas = await program<Messages>(new URL('aedes-client.mjs', import.meta.url), {
  name: 'aedes',
  members: 1,
  hosts: { broker: { file: new URL('aedes-broker.mjs', import.meta.url), env: { NETWORK: '10.0.0.' } } },
  env: () => ({ NETWORK: '10.0.0.' }),
  operation: write,
  always: [{ name: 'Exactly once', holds: checkExactlyOnce }],
  settled: checkAllReceived,
});

// The scenario injects no crashes, because the broker and the client both keep sessions in memory by default.
export default scenario({
  replicas,
  clients: 1,
  timeScaleUs: seconds(1),
  faultPhaseUs: seconds(10),
  thinkUs: seconds(1),
})
  .workload(directWorkload('messages', 'none', ({ fresh }) => ({ f: 'publish', key: 'to', value: fresh() })))
  .faults(swarm(partition(), pause(), network.any()))
  .sometimes('a connection ends', hasOccurred('a connection ends'))
  .eventually('all messages arrive', { withinUs: seconds(60) });
