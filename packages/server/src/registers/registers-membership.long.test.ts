/** Tests the registers while real members join, leave and replace each other, with sockets and files. */

import { text, utf8 } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { closeMembers } from '@polder/test-support/in-process-cluster';
import { freePort } from '@polder/test-support/ports';
import { retryOn, waitFor } from '@polder/test-support/waiting';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { startRegistersCluster, startRegistersMember } from '../../test/registers.ts';
import { CHANNELS } from '../base/channels.ts';
import { type Member, startMember } from '../embed/member/member.ts';
import { LocalNetwork } from '../host/local-network.ts';

const LEVELS = ['weak', 'eventual', 'causal', 'strong'] as const;
const LONG_TIMEOUT = { timeoutMs: 60_000 };

let directory: string;

beforeEach(() => {
  directory = temporaryDirectory();
});

afterEach(closeMembers);

/** Starts a process that waits to be added. */
async function startJoiner(id: number): Promise<{ member: Member; peerPort: number; restart: () => Promise<Member> }> {
  const [peerPort, clientPort] = [await freePort(), await freePort()];
  const self = { name: `m${id}`, id, peerHost: '127.0.0.1', peerPort, clientHost: '127.0.0.1', clientPort };
  const restart = (): Promise<Member> => startRegistersMember(directory, [self], self.name, { join: true });
  return { member: await restart(), peerPort, restart };
}

async function readStrong(member: Member, key: string): Promise<string | null> {
  const retryableCodes = ['NoMajority', 'NotJoined', 'NotServed', 'Starting', 'TimedOut'];
  const { value } = await retryOn(
    () => member.registers.read(key, { level: 'strong', timeoutMs: 10_000 }),
    ({ code }) => retryableCodes.includes(String(code)),
  );
  return value === null ? null : text(value);
}

async function waitForRegisterMembers(member: Member, names: readonly string[]): Promise<void> {
  const others = names.filter((name) => name !== member.name).join();
  await waitFor(`the registers of ${member.name} to adopt the new membership`, () => {
    try {
      const { state, peers } = member.registers.status();
      return state === 'ready' && peers.map(({ name }) => name).join() === others;
    } catch {
      return false;
    }
  });
}

it('registers follow the cluster’s membership, and keep writes made at every level (REG22)', async () => {
  const [m1, m2, m3] = await startRegistersCluster('tcp');
  for (const level of LEVELS) await m1.registers.write(level, `by ${level}`, { level });

  const m4 = await startJoiner(4);
  await expect(m4.member.registers.read('strong')).rejects.toMatchObject({ code: 'NotServed' });
  await m3.membership.add({ peerHost: '127.0.0.1', peerPort: m4.peerPort }, LONG_TIMEOUT);
  await m3.membership.promote('m4', LONG_TIMEOUT);
  await m3.membership.remove('m1', LONG_TIMEOUT);
  await m1.stopped;

  const m5 = await startJoiner(5);
  await m3.membership.add({ peerHost: '127.0.0.1', peerPort: m5.peerPort }, LONG_TIMEOUT);
  await m3.membership.replace('m2', 'm5', LONG_TIMEOUT);
  await m2.stopped;

  const currentMembers = [m3, m4.member, m5.member];
  for (const member of currentMembers) {
    await waitForRegisterMembers(member, ['m3', 'm4', 'm5']);
    for (const key of LEVELS) {
      expect(await readStrong(member, key)).toBe(`by ${key}`);
      for (const level of LEVELS.slice(0, 3)) {
        const { value } = await member.registers.read(key, { level });
        expect(value === null ? null : text(value), `${key} at ${level}`).toBe(`by ${key}`);
      }
    }
  }

  // A member that joined later finds its registers again after a restart.
  await m4.member.close({ graceful: false });
  await m5.member.registers.write('strong', 'newer', { level: 'strong' });
  const restarted = await m4.restart();
  await waitForRegisterMembers(restarted, ['m3', 'm4', 'm5']);
  expect(await readStrong(restarted, 'strong')).toBe('newer');
}, 240_000);

/** Creates a network that drops the registers' frames to the members for which `isBlocked` is true. */
function createNetwork(isBlocked: (member: number, frame: Uint8Array) => boolean): LocalNetwork {
  const network = new LocalNetwork();
  const join = network.join.bind(network);
  network.join = (handshake, directoryId, onFrame) =>
    join(handshake, directoryId, (from, senderDirectoryId, frame, channel) => {
      if (channel !== CHANNELS.registers || !isBlocked(handshake.member, frame))
        onFrame(from, senderDirectoryId, frame, channel);
    });
  return network;
}

it.each([
  ['raft', 'running'],
  ['raft', 'dead'],
  ['paxos', 'running'],
  ['paxos', 'dead'],
] as const)(
  'with %s, replacing a %s member waits until the registers survive another loss (REG22)',
  async (consensus, state) => {
    let mayFetch = false;
    const options = { consensus, network: createNetwork((member) => member === 4 && !mayFetch) };
    const members = [1, 2, 3].map((id) => ({ id, name: `m${id}` }));
    await using m1 = await startMember({ ...options, name: 'm1', members });
    await using m2 = await startMember({ ...options, name: 'm2', members });
    await using m3 = await startMember({ ...options, name: 'm3', members });
    await m1.registers.write('key', 'value', { level: 'strong', ...LONG_TIMEOUT });
    await using m4 = await startMember({ ...options, name: 'm4', members: [{ name: 'm4', id: 4 }], join: true });
    await m1.membership.add({ name: 'm4' }, LONG_TIMEOUT);
    await expect.poll(() => isJoining(m4)).toBe(true);
    if (state === 'dead') await m2.close();

    await expect(m1.membership.replace('m2', 'm4', { timeoutMs: 1_500 })).rejects.toThrow();
    expect(m1.membership.list().map(({ votes }) => votes)).toEqual([true, true, true, false]);
    mayFetch = true;
    // An election leaves the outcome unknown.
    await retryOn(
      async () => {
        if (m1.membership.list().length === 4) await m1.membership.replace('m2', 'm4', LONG_TIMEOUT);
      },
      ({ code }) => code === 'MemberNotFound' || code === 'Unknown',
    );
    await Promise.all([m2.close({ graceful: false }), m3.close({ graceful: false })]);
    expect(await readStrong(m4, 'key')).toBe('value');
  },
  240_000,
);

it('a new member does not report keys as missing before it has fetched the registers', async () => {
  let mayFetch = false;
  const network = createNetwork((member) => member === 2 && !mayFetch);
  await using m1 = await startMember({ name: 'm1', members: [{ name: 'm1', id: 1 }], network });
  await m1.registers.write('key', 'value', { level: 'strong' });
  await using m2 = await startMember({ name: 'm2', members: [{ name: 'm2', id: 2 }], network, join: true });
  await m1.membership.add({ name: 'm2' }, LONG_TIMEOUT);
  await expect.poll(() => isJoining(m2)).toBe(true);
  const read = () => m2.registers.read('key').catch(({ code }: { code: string }) => code);
  expect(await read()).toBe('NotServed');
  mayFetch = true;
  await expect.poll(read).toMatchObject({ value: utf8('value') });
}, 240_000);

function isJoining({ registers }: Member): boolean {
  try {
    return registers.status().state === 'joining';
  } catch {
    return false;
  }
}

it.each(['leader', 'follower'])('a %s is removed only once a peer has its eventual writes', async (role) => {
  let isBlocked = true;
  const network = createNetwork((_, frame) => isBlocked && Buffer.from(frame).includes('value'));
  const options = { network, members: [1, 2, 3].map((id) => ({ id, name: `m${id}` })) };
  await using m1 = await startMember({ ...options, name: 'm1' });
  await using m2 = await startMember({ ...options, name: 'm2' });
  await using m3 = await startMember({ ...options, name: 'm3' });
  const all = [m1, m2, m3];
  for (const member of all) await Promise.all([readStrong(member, 'key'), member.put('key', '', LONG_TIMEOUT)]);
  const leaving = all.find((member) => member.status().role === role) ?? m1;
  const staying = leaving === m1 ? m2 : m1;
  const acknowledged: string[] = [];
  const write = () =>
    leaving.registers.write(`key/${acknowledged.length}`, 'value', { level: 'eventual' }).then(
      () => acknowledged.push(`key/${acknowledged.length}`) && 'acknowledged',
      ({ code, outcome }) => `${code} ${outcome}`,
    );

  expect(await write()).toBe('acknowledged');
  const giveUp = new AbortController();
  const removal = staying.membership.remove(leaving.name, { signal: giveUp.signal, ...LONG_TIMEOUT });
  await expect.poll(write).toBe('Stopped notApplied');
  giveUp.abort();
  await expect(removal).rejects.toThrow();
  await expect.poll(write).toBe('acknowledged');

  isBlocked = false;
  await staying.membership.remove(leaving.name, LONG_TIMEOUT);
  await leaving.stopped;
  for (const key of acknowledged) expect(await readStrong(staying, key)).toBe('value');
});
