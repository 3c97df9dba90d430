import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from '@polder/client';
import { balancer } from '@polder/client/balancer';
import { startMember } from '@polder/server';
import { withParentDeathSignal } from '@polder/test-support/child-processes';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loopbackMembers } from '@polder/test-support/ports';
import { waitFor } from '@polder/test-support/waiting';
import { expect, onTestFinished, test } from 'vitest';

async function startInstance(endpoint: string) {
  const child = spawn(...withParentDeathSignal(process.execPath, [`${import.meta.dirname}/service.ts`]), {
    env: { ...process.env, POLDER: endpoint, HOST: '127.0.0.1' },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  await once(child.stdout, 'data');
  return child;
}

async function startStore() {
  const members = await loopbackMembers(1);
  const member = await startMember({ name: 'm1', members, dataDirectory: temporaryDirectory() });
  const endpoint = `127.0.0.1:${members[0]?.clientPort}`;
  const store = await connect([endpoint]);
  onTestFinished(() => store.close().then(() => member.close()));
  return { store, endpoint };
}

test('a rolling restart of the complete service fails no request, and bills each order once', async () => {
  const { store, endpoint } = await startStore();
  const instances = [await startInstance(endpoint), await startInstance(endpoint)];
  const shop = balancer(store.follow({ prefix: 'services/shop/' }));
  const answers = new Set();
  let orderCount = 0;
  let isRestarted = false;
  // These calls are not marked as idempotent, so the balancer hides no broken request.
  const customers = Array.from({ length: 4 }, async () => {
    while (!isRestarted) {
      const call = shop.fetch(`/orders/${orderCount++}`, { method: 'POST' });
      answers.add(await call.then((response) => response.text()).catch(String));
    }
  });
  const exitCodes = [];
  try {
    for (const instance of instances) {
      const before = orderCount;
      await waitFor('more orders', () => orderCount > before + 50);
      instance.kill('SIGTERM');
      exitCodes.push((await once(instance, 'exit'))[0]);
      await startInstance(endpoint);
    }
  } finally {
    isRestarted = true;
  }
  await Promise.all(customers);
  expect([[...answers], exitCodes]).toEqual([['accepted'], [0, 0]]);
  await waitFor('all invoices', async () => (await store.range({ prefix: 'invoices/' })).count === orderCount);
  const { entries } = await store.range({ prefix: 'invoices/' });
  expect(entries.filter(({ text, version }) => text !== '250' || version !== 1)).toEqual([]);
});

test('the last instance accepts orders while it drains, and stops although its callers keep sending', async () => {
  const { store, endpoint } = await startStore();
  const instance = await startInstance(endpoint);
  const exit = once(instance, 'exit');
  const [entry] = (await store.range({ prefix: 'services/shop/' })).entries;
  const url = `http://${entry?.json<{ address: string }>().address}/orders`;
  const answers = new Set();
  for (let id = 1; ; id++) {
    if (id === 5) instance.kill('SIGTERM');
    const response = await fetch(`${url}/${id}`, { method: 'POST' }).catch(() => null);
    if (response === null) break;
    answers.add(`${await response.text()}, ${response.headers.get('connection')}`);
  }
  expect([...answers]).toEqual(['accepted, keep-alive', 'accepted, close']);
  expect(await exit).toEqual([0, null]);
});
