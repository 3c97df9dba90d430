/** Runs the unchanged box office on three machines, with crashes, partitions and an outage of its provider. */
import { aimAt, check, crash, directWorkload, partition, program, scenario, seconds } from '@polder/testing';
import { type Audit, findOpenWork, findViolation } from './audit.ts';

const env = {
  HOST: '0.0.0.0',
  PEERS: 'member-1:7000,member-2:7000,member-3:7000',
  PEER_SECRET: 'a secret that only the simulator sees',
  PAYMENTS: 'http://payments:8080',
};

/** 25 s outlast a queue's default attempts. The outage begins late, so that earlier charges meet the other faults. */
const outage = { OUTAGE_START_MS: '15000', OUTAGE_END_MS: '40000' };

const replicas = await program<Audit>(new URL('service.ts', import.meta.url), {
  members: 3,
  env: () => env,
  hosts: {
    payments: { file: new URL('payments.ts', import.meta.url), env: { ...env, ...outage }, reliable: true },
    auditor: { file: new URL('auditor.ts', import.meta.url), reliable: true, quiet: true },
  },
  operation: async ({ f, key }, { fetch }) => {
    const response = await fetch(`http://localhost:8080/tickets/${key}`, { method: f === 'buy' ? 'POST' : 'GET' });
    if (response.status >= 500) throw new Error(await response.text());
    return response.text();
  },
  always: [{ name: 'Books', holds: (states) => states.map((audit) => audit && findViolation(audit)).at(-1) ?? true }],
  settled: (states) => {
    const audit = states.at(-1);
    return audit ? findOpenWork(audit) : 'the books cannot be read';
  },
});

/** A customer buys a ticket, and often sends that request again, or looks at the ticket. */
const customers = directWorkload('customers', 'none', ({ draw, fresh, last }) => {
  const previous = last();
  if (previous?.f !== 'buy' || draw(2) === 0) return { f: 'buy', key: `ticket-${fresh()}`, value: null };
  return { f: draw(2) === 0 ? 'buy' : 'read', key: previous.key, value: null };
});

const KNOWN_STATES = ['accepted', 'reserved', 'paid', 'refused', 'sold out'];
const kept = check('Kept', (history) => {
  const lost = history.find(({ type, value }) => type === 'ok' && !KNOWN_STATES.includes(value as string));
  return {
    result: lost === undefined ? 'valid' : 'invalid',
    sentence: `${lost?.key} is ${JSON.stringify(lost?.value)}`,
  };
});

const timing = { timeScaleUs: seconds(1), faultPhaseUs: seconds(20), thinkUs: seconds(2), timeoutUs: seconds(12) };

export default scenario({ replicas, clients: 3, ...timing })
  .workload(customers)
  .faults(aimAt('members', crash()), partition())
  .eventually('every purchase is finished', { withinUs: seconds(300) })
  .check(kept);
