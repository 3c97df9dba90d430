/** Three members of antietcd serve reads and writes. */
import {
  crash,
  directWorkload,
  linearizable,
  network,
  partition,
  pause,
  program,
  scenario,
  seconds,
  swarm,
} from '@polder/testing';

const replicas = await program(new URL('antietcd.mjs', import.meta.url), {
  members: 3,
  env: () => ({ NETWORK: '10.0.0.' }),
  operation: async ({ f, key, value }, { fetch, member }) => {
    const response = await fetch(`http://10.0.0.${member}:23341/v3/kv/${f === 'read' ? 'range' : 'put'}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ key: btoa(key), ...(f === 'write' && { value: btoa(JSON.stringify(value)) }) }),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(text);
    const found = (JSON.parse(text) as { kvs?: { value: string }[] }).kvs?.[0];
    return f === 'write' ? value : found === undefined ? null : Number(atob(found.value));
  },
});

const registers = directWorkload('registers', 'cas-register', ({ draw, fresh }) =>
  draw(2) === 0 ? { f: 'read', key: 'k', value: null } : { f: 'write', key: 'k', value: fresh() },
);

export default scenario({
  replicas,
  timeScaleUs: seconds(3),
  faultPhaseUs: seconds(30),
  thinkUs: seconds(2),
  timeoutUs: seconds(3),
})
  .workload(registers)
  .faults(swarm(crash(), partition(), pause(), network.any()))
  .check(linearizable());
