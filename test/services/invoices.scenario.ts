import { check, crash, directWorkload, scenario, seconds } from '@polder/core/simulation';
import { program } from '@polder/testing';
import { call, invalid, VALID } from './scenario-parts.ts';

const replicas = await program(new URL('invoices.mjs', import.meta.url), {
  members: 1,
  operation: async (_operation, client) => (await call<{ number: number }>(client, 'POST /invoices')).body.number,
});

const uniqueNumbersCheck = check('Unique', (history) => {
  const numbers = history.filter(({ type }) => type === 'ok').map(({ value }) => value);
  const duplicate = numbers.find((number, i) => numbers.indexOf(number) < i);
  return duplicate === undefined ? VALID : invalid(`two invoices have the number ${JSON.stringify(duplicate)}`);
});

export default scenario({ replicas, faultPhaseUs: seconds(1), thinkUs: 100_000 })
  .workload(directWorkload('invoices', 'none', () => ({ f: 'create', key: '', value: null })))
  .faults(crash())
  .check(uniqueNumbersCheck);
