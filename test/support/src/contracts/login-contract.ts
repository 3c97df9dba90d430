/** Contract tests of logins, on any server. */

import { type ConnectOptions, connect } from '@polder/client';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { failureOf } from '../failure.ts';
import type { ProxiedServer } from '../proxied-server.ts';

const LONG_TIMEOUT = { timeout: '60s' };
const ANN = { name: 'ann', password: 'ann' };

export function loginContract(name: string, start: () => Promise<ProxiedServer>): void {
  describe(`a login to ${name}`, () => {
    let server: ProxiedServer;
    let preAuthStore: Awaited<ReturnType<typeof connect>>;
    const openStore = (options: ConnectOptions) => connect([server.proxy.address], { ...LONG_TIMEOUT, ...options });

    beforeAll(async () => {
      server = await start();
      preAuthStore = await openStore({ user: ANN });
      await preAuthStore.put('a/early', '1');
      await server.enableAuth();
    });
    afterAll(async () => {
      await preAuthStore.close();
      await server.close();
    });

    it('the client logs in on demand, even if auth was enabled after it connected', async () => {
      await preAuthStore.put('a/early', '2', LONG_TIMEOUT);
      expect((await preAuthStore.get('a/early', LONG_TIMEOUT)).entry?.text).toBe('2');
    });

    it('fails immediately with a wrong password or without a user', async () => {
      for (const options of [{ user: { name: 'ann', password: 'wrong' } }, {}]) {
        expect(await failureOf(openStore(options))).toMatchObject({ code: 'Unauthenticated', outcome: 'notApplied' });
      }
    });

    it("enforces the user's permissions", async () => {
      await using store = await openStore({ user: ANN });
      expect(await failureOf(store.put('b', '1'))).toMatchObject({ code: 'PermissionDenied', outcome: 'notApplied' });
      expect((await failureOf(store.watch('b')[Symbol.asyncIterator]().next())).code).toBe('PermissionDenied');
      const watchFromRevision = store.watch('b', { from: 1 })[Symbol.asyncIterator]().next();
      expect((await failureOf(watchFromRevision)).code).toBe('PermissionDenied');
    });

    it('the client logs in again for requests, watches and leases after its token is invalidated', async () => {
      await using store = await openStore({ user: ANN });
      await using lease = await store.lease({ ttl: '6s' });
      await store.put('a/leased', '1', { lease });
      await server.invalidateTokens();
      const { revision } = await store.put('a/x', '1', LONG_TIMEOUT);
      await server.invalidateTokens();
      const changes = store.watch('a/x', { from: revision })[Symbol.asyncIterator]();
      expect((await changes.next()).value).toMatchObject({ entry: { text: '1' } });
      await server.invalidateTokens();
      await store.put('a/x', '2', LONG_TIMEOUT);
      expect((await changes.next()).value).toMatchObject({ entry: { text: '2' } });
      await changes.return?.();
      expect(lease.lost.aborted).toBe(false);
    });

    it('succeeds on an endpoint discovered through the member list', async () => {
      await using store = await openStore({ user: ANN });
      const { revision } = await store.put('a/x', '1', LONG_TIMEOUT);
      server.proxy.shouldReject = () => true;
      server.proxy.disconnect();
      try {
        expect((await store.get('a/x', LONG_TIMEOUT)).entry).toMatchObject({ text: '1', revision });
      } finally {
        server.proxy.shouldReject = () => false;
      }
    });
  });
}
