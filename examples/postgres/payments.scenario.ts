/** Tests a service that retries a transaction after any error, even if only the response to `COMMIT` was lost. */
import {
  check,
  crash,
  directWorkload,
  network,
  partition,
  postgres,
  program,
  scenario,
  seconds,
  swarm,
} from '@polder/testing';

const paidOnceCheck = check('Paid once', (history) => {
  const badPayment = history.find(({ type, value }) => type === 'ok' && value !== 1);
  if (badPayment === undefined) return { result: 'valid', sentence: '' };
  return { result: 'invalid', sentence: `${badPayment.key} was paid ${badPayment.value} times` };
});

export async function createPaymentsScenario(isCorrected: boolean) {
  const database = postgres({
    schema: `
      create table payments (id serial primary key, invoice text ${isCorrected ? 'unique' : ''}, cents integer);
      create table accounts (name text primary key, cents integer);
      insert into accounts values ('shop', 1000000)`,
  });
  const replicas = await program(new URL('payments.mjs', import.meta.url), {
    members: 2,
    hosts: { db: database },
    env: () => ({ DATABASE_URL: 'postgres://shop@db/shop', CORRECTED: isCorrected ? 'yes' : '' }),
    operation: async ({ key }, { fetch }) => {
      const response = await fetch(`http://localhost:8080/${key}`, { method: 'POST' });
      if (!response.ok) throw new Error(await response.text());
      return Number(await response.text());
    },
  });
  return scenario({ replicas, faultPhaseUs: seconds(2), thinkUs: 200_000 })
    .workload(directWorkload('invoices', 'none', ({ fresh }) => ({ f: 'pay', key: `invoice-${fresh()}`, value: null })))
    .faults(swarm(database.lostCommit(), crash(), partition(), network.any()))
    .check(paidOnceCheck);
}

export default await createPaymentsScenario(process.env['CORRECTED'] !== undefined);
