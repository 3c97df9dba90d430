import { startMember } from '@polder/server';
import type { TestEnvironment } from '@polder/test-support/contracts/world';
import type { ProxiedServer } from '@polder/test-support/proxied-server';
import { connectBasicStore } from '../src/connect/connect.ts';
import { withRecipes } from '../src/connect/with-recipes.ts';
import { type Clock, systemClock } from '../src/support/clock.ts';
import { embeddedStore } from '../src/transport/in-process/in-process.ts';
import { VirtualClock } from './virtual-clock.ts';
import { VirtualServer } from './virtual-server.ts';

/** A test environment with an in-process member, in real time. */
export async function createMemberWorld(): Promise<TestEnvironment> {
  const member = await startMember();
  return {
    clock: systemClock,
    open: async (clock, wrap) => withRecipes(wrap(embeddedStore(member, { clock })), clock),
    revoke: async (id) => void (await member.propose({ type: 'leaseRevoke', id }, {})),
    compact: () => member.compact(member.status().revision),
    close: () => member.close(),
  };
}

/** A test environment with the real state machine, in virtual time. */
export async function createVirtualWorld(): Promise<TestEnvironment> {
  const clock = new VirtualClock();
  const server = new VirtualServer(clock);
  return {
    clock,
    open: async (clock, wrap) => withRecipes(wrap(embeddedStore(server.connect(), { clock })), clock),
    revoke: async (id) => void server.execute({ type: 'leaseRevoke', id }),
    compact: async () => void server.execute({ type: 'compact', revision: server.revision }),
    close: async () => clock.stop(),
  };
}

/** A test environment with a real server, reached over the network through a proxy. */
export async function createRemoteWorld(start: () => Promise<ProxiedServer>): Promise<TestEnvironment> {
  const server = await start();
  const connectWithClock = (clock: Clock) => connectBasicStore([server.proxy.address], { timeout: '60s' }, clock);
  const adminStore = await connectWithClock(systemClock);
  return {
    clock: systemClock,
    open: async (clock, wrap) => withRecipes(wrap(await connectWithClock(clock)), clock),
    revoke: async (id) => void (await server.revokeLease(id)),
    compact: async () => void (await server.compact((await adminStore.get('any')).revision)),
    close: async () => {
      await adminStore.close();
      await server.close();
    },
  };
}
