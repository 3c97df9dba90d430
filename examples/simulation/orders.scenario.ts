/** Checks that every order has its item, no matter when the shop's process crashes. */
import { check, crash, direct, type Json, program, scenario, seconds } from '@polder/testing';

const complete = check('Complete', (history) => {
  const found = history.find(({ type, f, value }) => type === 'ok' && f === 'audit' && JSON.stringify(value) !== '[]');
  if (found === undefined) return { result: 'valid', sentence: '' };
  return { result: 'invalid', sentence: `these orders have no item: ${JSON.stringify(found.value)}` };
});

const shopping = direct('shopping', 'none', ({ fresh }) => {
  const customer = fresh();
  return customer % 4 === 0 ? { f: 'audit', key: '', value: null } : { f: 'order', key: `c${customer}`, value: 'tea' };
});

export async function orders(env: Readonly<Record<string, string>>) {
  const replicas = await program(new URL('orders.ts', import.meta.url), {
    members: 1,
    env: () => env,
    operation: async ({ f, key, value }, { fetch }) => {
      const [method, path] = f === 'audit' ? ['GET', 'empty'] : ['POST', `${key}/${value as string}`];
      const response = await fetch(`http://localhost/orders/${path}`, { method });
      return (await response.json()) as Json;
    },
  });
  return scenario({ replicas, faultPhaseUs: seconds(1) })
    .workload(shopping)
    .faults(crash())
    .check(complete);
}

export default await orders({ TRANSACTION: process.env['TRANSACTION'] ?? '' });
