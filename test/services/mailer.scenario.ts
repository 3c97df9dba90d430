import { directWorkload, partition, scenario, seconds } from '@polder/core/simulation';
import { program } from '@polder/testing';

const replicas = await program<{ role: string }>(new URL('mailer.mjs', import.meta.url), {
  members: 2,
  operation: async (_operation, { fetch }) => (await fetch('http://localhost:3000/mails', { method: 'POST' })).status,
  always: [
    {
      name: 'One sender',
      holds: (states) => states.some((state) => state?.role !== 'active') || 'members 1 and 2 both send mails',
    },
  ],
});

export default scenario({ replicas, faultPhaseUs: seconds(2), thinkUs: 300_000 })
  .workload(directWorkload('mails', 'none', () => ({ f: 'send', key: '', value: null })))
  .faults(partition());
