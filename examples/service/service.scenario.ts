/** Runs the unchanged box office on three machines, with crashes, partitions and an outage of its provider. */
import { aimAt, check, crash, directWorkload, partition, program, scenario, seconds } from '@polder/testing';
import { type Audit, findConfirmationViolation, findOpenWork, findViolation } from './audit.ts';

const env = {
  HOST: '0.0.0.0',
  PEERS: 'member-1:7000,member-2:7000,member-3:7000',
  PEER_SECRET: 'a secret that only the simulator sees',
  PAYMENTS: 'http://payments:8080',
  RESERVATION_MS: '3000',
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
    const url = `http://localhost:8080/tickets/${key}${f === 'confirm' ? '/confirm' : ''}`;
    const response = await fetch(url, { method: f === 'read' ? 'GET' : 'POST' });
    if (response.status >= 500) throw new Error(await response.text());
    return response.text();
  },
  always: [{ name: 'Books', holds: (states) => states.map((audit) => audit && findViolation(audit)).at(-1) ?? true }],
  settled: (states) => {
    const audit = states.at(-1);
    return audit ? findOpenWork(audit) : 'the books cannot be read';
  },
});

/** A customer buys a ticket, and then repeats that, reads it, or confirms it: in time, too late, repeatedly or never. */
const customers = directWorkload('customers', 'none', ({ draw, fresh, last }) => {
  const previous = last();
  if (previous === null || draw(3) === 0) return { f: 'buy', key: `ticket-${fresh()}`, value: null };
  if (draw(3) > 0) return { f: 'confirm', key: previous.key, value: null };
  return { f: draw(2) === 0 ? 'buy' : 'read', key: previous.key, value: null };
});

const KNOWN_STATES = ['accepted', 'reserved', 'paid', 'refused', 'expired', 'sold out'];
const KNOWN_ANSWERS = [...KNOWN_STATES, 'confirmed', 'no reservation'];
const kept = check('Kept', (history) => {
  const lost = history.find(({ type, value }) => type === 'ok' && !KNOWN_ANSWERS.includes(value as string));
  return {
    result: lost === undefined ? 'valid' : 'invalid',
    sentence: `${lost?.key} is ${JSON.stringify(lost?.value)}`,
  };
});

const confirmed = check<Audit>('Confirmed', (history, _, states) => {
  const audit = states.at(-1);
  if (!audit) return { result: 'unknown', sentence: 'the books cannot be read' };
  const confirmations = history
    .filter(({ f, type }) => f === 'confirm' && (type === 'invoke' || type === 'ok'))
    .map(({ key, type, value }) => ({ id: String(key), answer: type === 'ok' ? (value as string) : null }));
  const violation = findConfirmationViolation(audit, confirmations);
  return { result: violation === null ? 'valid' : 'invalid', sentence: violation ?? '' };
});

const timing = { timeScaleUs: seconds(1), faultPhaseUs: seconds(20), thinkUs: seconds(2), timeoutUs: seconds(12) };

export default scenario({ replicas, clients: 3, ...timing })
  .workload(customers)
  .faults(aimAt('members', crash()), partition())
  .eventually('every purchase is finished', { withinUs: seconds(300) })
  .check(kept, confirmed);
