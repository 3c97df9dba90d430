/** Programs in other languages wait in the same queues. `etcdctl` stands for all that use Go's `concurrency`. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from '@polder/client';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { ProxiedServer } from '../proxied-server.ts';

const PATIENT = { timeout: '60s' };

export function etcdctlContract(name: string, start: () => Promise<ProxiedServer>): void {
  describe(`beside etcdctl on ${name}`, () => {
    let server: ProxiedServer;
    beforeAll(async () => {
      server = await start();
    });
    afterAll(() => server.close());

    /** Resolves when the command has written its first line, which it does when it holds the lock or leads. */
    const holding = async (...command: string[]): Promise<ChildProcess> => {
      const etcdctl = spawn('etcdctl', ['--endpoints', server.proxy.address, ...command], {
        env: { ...process.env, ETCDCTL_API: '3' },
        stdio: ['ignore', 'pipe', 'ignore'],
      });
      await once(etcdctl.stdout, 'data');
      return etcdctl;
    };
    const end = async (etcdctl: ChildProcess): Promise<void> => {
      const ended = once(etcdctl, 'exit');
      etcdctl.kill('SIGINT');
      await ended;
    };

    it('a lock has one holder', async () => {
      await using store = await connect([server.proxy.address], { ...PATIENT, prefix: 'shop/' });
      const other = await holding('lock', 'shop/index');
      await expect(store.lock('index', { timeout: 0 })).rejects.toMatchObject({ code: 'Timeout' });
      const waiting = store.lock('index');
      await end(other);
      const held = await waiting;
      const next = holding('lock', 'shop/index');
      await expect.poll(async () => (await store.range({ prefix: 'index/' })).entries.length).toBe(2);
      expect((await store.txn([held.held], [])).succeeded).toBe(true);
      await held.release();
      await end(await next);
    });

    it('an election has one leader, whom both sides see', async () => {
      await using store = await connect([server.proxy.address], { ...PATIENT, prefix: 'shop/' });
      const other = await holding('elect', 'shop/cron', 'go');
      const seen: (string | undefined)[] = [];
      const stop = new AbortController();
      const watching = (async () => {
        for await (const leader of store.leader('cron', { signal: stop.signal })) seen.push(leader?.value);
      })();
      await expect.poll(() => seen).toEqual(['go']);
      const leading = store.lead(
        'cron',
        async () => {
          const observer = await holding('elect', '--listen', 'shop/cron');
          await end(observer);
        },
        { value: 'node' },
      );
      await expect.poll(async () => (await store.range({ prefix: 'cron/' })).entries.length).toBe(2);
      await end(other);
      await leading;
      await expect.poll(() => seen).toEqual(['go', 'node', undefined]);
      stop.abort();
      await watching;
    });
  });
}
