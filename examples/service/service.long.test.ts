import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loopbackMembers } from '@polder/test-support/ports';
import { waitFor } from '@polder/test-support/waiting';
import { simulate } from '@polder/testing';
import { expect, onTestFinished, test, vi } from 'vitest';
import { type Confirmation, fetchAudit, findConfirmationViolation, findOpenWork, findViolation } from './audit.ts';
import { runCustomers } from './customers.ts';
import { startInstance, startPayments } from './processes.ts';
import scenario from './service.scenario.ts';

const POLDER = join(import.meta.dirname, '../../packages/cli/bin/polder.js');
const PATIENCE = { timeoutMs: 90_000 };

async function startBoxOffice() {
  const members = await loopbackMembers(4);
  const [paymentsPort = 0, ...ports] = members.map(({ clientPort }) => clientPort);
  const peerPorts = members.slice(1).map(({ peerPort }) => peerPort);
  const layout = { directory: temporaryDirectory(), paymentsPort, ports, peerPorts, reservationMs: 10_000 };
  const payments = startPayments(layout);
  const instances = ports.map((_, index) => startInstance(layout, index));
  onTestFinished(() => [payments, ...instances].forEach((child) => child.kill('SIGKILL')));
  const call = async (index: number, method: string, path: string) => {
    const response = await fetch(`http://127.0.0.1:${ports[index]}${path}`, { method }).catch(() => null);
    return { status: response?.status, text: await response?.text().catch(() => ''), headers: response?.headers };
  };
  const confirm = (index: number, id: string) =>
    waitFor(
      'the answer to a confirmation',
      async () => {
        const { status = 503, text } = await call(index, 'POST', `/tickets/${id}/confirm`);
        return status !== 503 && (text || null);
      },
      PATIENCE,
    );
  const waitUntilHealthy = async (index: number) =>
    waitFor('a healthy instance', async () => (await call(index, 'GET', '/health')).status === 200, PATIENCE);
  const stop = async (index: number, signal: NodeJS.Signals) => {
    instances[index]?.kill(signal);
    return (await once(instances[index] as NodeJS.EventEmitter, 'exit'))[0];
  };
  const restart = async (index: number) => {
    instances[index] = startInstance(layout, index);
    await waitUntilHealthy(index);
  };
  const auditWhenIdle = async () => {
    const audit = () => fetchAudit(`http://127.0.0.1:${ports[0]}`, `http://127.0.0.1:${paymentsPort}`);
    await waitFor(
      'the end of all purchases',
      () =>
        audit()
          .then(findOpenWork, String)
          .then((open) => !open),
      PATIENCE,
    );
    return audit();
  };
  const restore = async (backup: string) => {
    await Promise.all([0, 1, 2].map((index) => stop(index, 'SIGKILL')));
    for (const name of ['m1', 'm2', 'm3']) {
      const data = join(layout.directory, name);
      rmSync(data, { recursive: true });
      const flags = ['--data', data, '--name', name, '--cluster', 'box-office-2'];
      execFileSync(process.execPath, [POLDER, 'snapshot', 'restore', backup, ...flags]);
    }
    vi.stubEnv('CLUSTER', 'box-office-2');
    onTestFinished(() => void vi.unstubAllEnvs());
    await Promise.all([0, 1, 2].map(restart));
  };
  await Promise.all([0, 1, 2].map(waitUntilHealthy));
  return { url: `http://127.0.0.1:${ports[0]}`, call, confirm, stop, restart, restore, auditWhenIdle };
}

test(
  'the box office keeps its invariants through crashes and partitions',
  { timeout: 300_000 },
  simulate({ scenario, seeds: 5 }),
);

test('only a reservation that is confirmed in time is charged', { timeout: 300_000 }, async ({ signal }) => {
  const { url, call, confirm, auditWhenIdle } = await startBoxOffice();
  expect(await confirm(1, 'nobody')).toBe('unknown');
  await waitFor('a purchase', async () => (await call(1, 'POST', '/tickets/t3')).status === 202);
  expect(await confirm(2, 't3')).toBe('confirmed');
  expect(await runCustomers(url, signal)).toEqual([
    'bea confirms: confirmed. Her ticket is paid.',
    'bea confirms again: confirmed.',
    'cal never confirms. His ticket is expired.',
    'dan waits until his ticket is expired, and confirms: no reservation.',
  ]);
  const audit = await auditWhenIdle();
  expect(audit).toMatchObject({ books: { 'books/tickets/t3': 'refused', 'books/taken': '1' }, charges: ['bea'] });
  expect(await confirm(1, 't3')).toBe('confirmed');
});

test('the box office keeps its invariants through ten kills and a rolling restart', { timeout: 300_000 }, async () => {
  const { call, confirm, stop, restart, auditWhenIdle } = await startBoxOffice();
  const accepted: string[] = [];
  const confirmations: Confirmation[] = [];
  for (let round = 0; round < 13; round++) {
    const ids = Array.from({ length: 12 }, (_, index) => `t${12 * round + index}`);
    const purchases = ids.map(async (id, index) => {
      if ((await call(index % 3, 'POST', `/tickets/${id}`)).status !== 202) return;
      accepted.push(id);
      // A quarter of the customers never confirm, and the others confirm at two processes.
      if (index % 4 === 0) return;
      for (const instance of [0, 1]) confirmations.push({ id, answer: await confirm((index + instance) % 3, id) });
    });
    await Promise.race(purchases);
    expect(await stop(round % 3, round < 10 ? 'SIGKILL' : 'SIGTERM')).toBe(round < 10 ? null : 0);
    await Promise.all([restart(round % 3), ...purchases]);
  }
  const audit = await auditWhenIdle();
  expect(findViolation(audit)).toBeNull();
  expect(findConfirmationViolation(audit, confirmations)).toBeNull();
  expect(accepted.filter((id) => !(`books/tickets/${id}` in audit.books))).toEqual([]);
  expect(audit.charges.length).toBeGreaterThan(30);
});

test('the box office closes, limits its rate, and comes back from its backup', { timeout: 300_000 }, async () => {
  const { call, confirm, restore, auditWhenIdle } = await startBoxOffice();
  const buy = () => call(0, 'POST', '/tickets/ann');
  await waitFor('a purchase', async () => (await buy()).status === 202);
  await confirm(0, 'ann');
  for (let count = 0; count < 600; count++) await buy();
  expect(Number((await buy()).headers?.get('retry-after'))).toBeGreaterThan(0);
  await call(1, 'POST', '/close');
  await waitFor('the flag', async () => (await buy()).status === 403);
  expect((await call(2, 'GET', '/metrics')).text).toContain('polder_has_leader 1');
  await auditWhenIdle();
  const { text: backup = '' } = await call(0, 'POST', '/backup');
  await restore(backup);
  expect((await auditWhenIdle()).books).toMatchObject({ 'books/tickets/ann': 'paid', 'books/taken': '1' });
  expect((await buy()).status).toBe(403);
});

test('a ticket that is bought again after a restore is charged once', { timeout: 300_000 }, async () => {
  const { call, confirm, restore, auditWhenIdle } = await startBoxOffice();
  const buy = async () => {
    await waitFor('a purchase', async () => (await call(0, 'POST', '/tickets/ann')).status === 202);
    await confirm(0, 'ann');
  };
  await auditWhenIdle();
  const { text: backup = '' } = await call(0, 'POST', '/backup');
  await buy();
  expect((await auditWhenIdle()).charges).toEqual(['ann']);
  await restore(backup);
  expect((await auditWhenIdle()).books).not.toHaveProperty(['books/tickets/ann']);
  await buy();
  expect(await auditWhenIdle()).toMatchObject({ books: { 'books/tickets/ann': 'paid' }, charges: ['ann'] });
});
