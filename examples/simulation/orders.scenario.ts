/** Checks that every order has its item, no matter when the shop's process crashes. */
import { check, crash, directWorkload, type Json, program, scenario, seconds } from '@polder/testing';

const ordersCompleteCheck = check('Complete', (history) => {
  const failedAudit = history.find(
    ({ type, f, value }) => type === 'ok' && f === 'audit' && JSON.stringify(value) !== '[]',
  );
  if (failedAudit === undefined) return { result: 'valid', sentence: '' };
  return { result: 'invalid', sentence: `these orders have no item: ${JSON.stringify(failedAudit.value)}` };
});

const shoppingWorkload = directWorkload('shopping', 'none', ({ fresh }) => {
  const customer = fresh();
  return customer % 4 === 0 ? { f: 'audit', key: '', value: null } : { f: 'order', key: `c${customer}`, value: 'tea' };
});

export async function createOrdersScenario(env: Readonly<Record<string, string>>) {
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
    .workload(shoppingWorkload)
    .faults(crash())
    .check(ordersCompleteCheck);
}

export default await createOrdersScenario({ TRANSACTION: process.env['TRANSACTION'] ?? '' });
