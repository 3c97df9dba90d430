/**
 * Checks that locks and elections interoperate with `etcdctl`, and thus with any user of Go's `concurrency` package.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from '@polder/client';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { ProxiedServer } from '../proxied-server.ts';

const LONG_TIMEOUT = { timeout: '60s' };

export function etcdctlContract(name: string, start: () => Promise<ProxiedServer>): void {
  describe(`interoperability with etcdctl on ${name}`, () => {
    let server: ProxiedServer;
    beforeAll(async () => {
      server = await start();
    });
    afterAll(() => server.close());

    /** Starts `etcdctl` and waits for its first output. It prints nothing until it holds the lock or is the leader. */
    const startEtcdctl = async (...command: string[]): Promise<ChildProcess> => {
      const etcdctl = spawn('etcdctl', ['--endpoints', server.proxy.address, ...command], {
        env: { ...process.env, ETCDCTL_API: '3' },
        stdio: ['ignore', 'pipe', 'ignore'],
      });
      await once(etcdctl.stdout, 'data');
      return etcdctl;
    };
    const stopEtcdctl = async (etcdctl: ChildProcess): Promise<void> => {
      const exitPromise = once(etcdctl, 'exit');
      etcdctl.kill('SIGINT');
      await exitPromise;
    };

    it('a lock has one holder', async () => {
      await using store = await connect([server.proxy.address], { ...LONG_TIMEOUT, prefix: 'shop/' });
      const etcdctl = await startEtcdctl('lock', 'shop/index');
      await expect(store.lock('index', { timeout: 0 })).rejects.toMatchObject({ code: 'Timeout' });
      const pendingLock = store.lock('index');
      await stopEtcdctl(etcdctl);
      const lock = await pendingLock;
      const waitingEtcdctl = startEtcdctl('lock', 'shop/index');
      await expect.poll(async () => (await store.range({ prefix: 'index/' })).entries.length).toBe(2);
      expect((await store.txn([lock.held], [])).succeeded).toBe(true);
      await lock.release();
      await stopEtcdctl(await waitingEtcdctl);
    });

    it('an election has one leader, which both etcdctl and the client observe', async () => {
      await using store = await connect([server.proxy.address], { ...LONG_TIMEOUT, prefix: 'shop/' });
      const etcdctl = await startEtcdctl('elect', 'shop/cron', 'go');
      const observedLeaders: (string | undefined)[] = [];
      const stopController = new AbortController();
      const observerLoop = (async () => {
        for await (const leader of store.leader('cron', { signal: stopController.signal }))
          observedLeaders.push(leader?.value);
      })();
      await expect.poll(() => observedLeaders).toEqual(['go']);
      const campaign = store.lead(
        'cron',
        async () => {
          const observer = await startEtcdctl('elect', '--listen', 'shop/cron');
          await stopEtcdctl(observer);
        },
        { value: 'node' },
      );
      await expect.poll(async () => (await store.range({ prefix: 'cron/' })).entries.length).toBe(2);
      await stopEtcdctl(etcdctl);
      await campaign;
      await expect.poll(() => observedLeaders).toEqual(['go', 'node', undefined]);
      stopController.abort();
      await observerLoop;
    });
  });
}
