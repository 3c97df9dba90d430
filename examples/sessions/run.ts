/** `npm run example:sessions`: changes one cart on both sides of a partition, and prints it after the network heals. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@polder/client';
import { LocalNetwork, startMember } from '@polder/server';
import { createShop } from './app.ts';

const network = new LocalNetwork();
const members = ['m1', 'm2', 'm3'].map((name, index) => ({ name, id: index + 1, clientPort: 0 }));
const secret = randomUUID();
const signal = AbortSignal.timeout(60_000);
let cookie = '';

/** Starts a member, and a web server that uses it. */
async function startSite(name: string) {
  const member = await startMember({
    name,
    members,
    network,
    registers: { buckets: [{ prefix: 'carts/', admits: 'siblings' }] },
  });
  const store = await connect([member.clientUrl ?? ''], { requireLeader: false, timeout: '60s' });
  // This write waits until the new cluster has formed.
  await store.registers.write('started', name, { copies: 3, timeout: '60s' });
  const server = createShop(store.registers, secret).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    async visit(method: string, path: string): Promise<string> {
      const { port } = server.address() as AddressInfo;
      const response = await fetch(`http://127.0.0.1:${port}${path}`, { method, headers: { cookie }, signal });
      cookie = response.headers.get('set-cookie')?.split(';')[0] ?? cookie;
      return response.text();
    },
    async close(): Promise<void> {
      server.close();
      await store.close();
      await member.close({ graceful: false });
    },
  };
}

const sites = await Promise.all([startSite('m1'), startSite('m2'), startSite('m3')]);
const [phone, , laptop] = sites;

async function waitForSameCart(): Promise<string> {
  for (;;) {
    const [first = '', ...others] = await Promise.all(sites.map((site) => site.visit('GET', '/cart')));
    if (others.every((cart) => cart === first)) return first;
    await sleep(50, undefined, { signal });
  }
}

await phone.visit('POST', '/login/ann');
await phone.visit('PUT', '/cart/milk');
await phone.visit('PUT', '/cart/bread');
console.log('Ann logs in and fills her cart:', await waitForSameCart());

network.cut('m1');
console.log('The network cuts m1 off from m2 and m3.');
await phone.visit('DELETE', '/cart/milk');
console.log('At m1, she removes the milk:', await phone.visit('GET', '/cart'));
await laptop.visit('PUT', '/cart/tea');
console.log('At m3, she adds tea:', await laptop.visit('GET', '/cart'));

network.heal();
console.log('The network heals. All members show:', await waitForSameCart());
await Promise.all(sites.map((site) => site.close()));
