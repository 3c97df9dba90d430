/** Contract tests of logins, on any server. */

import { type ConnectOptions, connect } from '@polder/client';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { failureOf } from '../failure.ts';
import type { ProxiedServer } from '../proxied-server.ts';

const PATIENT = { timeout: '60s' };
const ANN = { name: 'ann', password: 'ann' };

export function loginContract(name: string, start: () => Promise<ProxiedServer>): void {
  describe(`a login to ${name}`, () => {
    let server: ProxiedServer;
    let early: Awaited<ReturnType<typeof connect>>;
    const connected = (options: ConnectOptions) => connect([server.proxy.address], { ...PATIENT, ...options });

    beforeAll(async () => {
      server = await start();
      early = await connected({ user: ANN });
      await early.put('a/early', '1');
      await server.guard();
    });
    afterAll(async () => {
      await early.close();
      await server.close();
    });

    it('happens when it is first needed, even if users exist only since a moment ago', async () => {
      await early.put('a/early', '2', PATIENT);
      expect((await early.get('a/early', PATIENT)).entry?.text).toBe('2');
    });

    it('fails at once with a wrong password or without a user', async () => {
      for (const options of [{ user: { name: 'ann', password: 'wrong' } }, {}]) {
        expect(await failureOf(connected(options))).toMatchObject({ code: 'Unauthenticated', outcome: 'notApplied' });
      }
    });

    it('gives the permissions of the user', async () => {
      await using store = await connected({ user: ANN });
      expect(await failureOf(store.put('b', '1'))).toMatchObject({ code: 'PermissionDenied', outcome: 'notApplied' });
      expect((await failureOf(store.watch('b')[Symbol.asyncIterator]().next())).code).toBe('PermissionDenied');
      const denied = store.watch('b', { from: 1 })[Symbol.asyncIterator]().next();
      expect((await failureOf(denied)).code).toBe('PermissionDenied');
    });

    it('is repeated when the server has forgotten it, for calls, watches and leases', async () => {
      await using store = await connected({ user: ANN });
      await using lease = await store.lease({ ttl: '6s' });
      await store.put('a/leased', '1', { lease });
      await server.forgetLogins();
      const { revision } = await store.put('a/x', '1', PATIENT);
      await server.forgetLogins();
      const changes = store.watch('a/x', { from: revision })[Symbol.asyncIterator]();
      expect((await changes.next()).value).toMatchObject({ entry: { text: '1' } });
      await server.forgetLogins();
      await store.put('a/x', '2', PATIENT);
      expect((await changes.next()).value).toMatchObject({ entry: { text: '2' } });
      await changes.return?.();
      expect(lease.lost.aborted).toBe(false);
    });

    it('also works at an address that only the member list has', async () => {
      await using store = await connected({ user: ANN });
      const { revision } = await store.put('a/x', '1', PATIENT);
      server.proxy.refuses = () => true;
      server.proxy.disconnect();
      try {
        expect((await store.get('a/x', PATIENT)).entry).toMatchObject({ text: '1', revision });
      } finally {
        server.proxy.refuses = () => false;
      }
    });
  });
}
