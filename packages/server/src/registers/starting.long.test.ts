import { text } from '@polder/core/internal';
import { afterEach, describe, expect, it } from 'vitest';
import { type Member, type MemberOptions, startMember } from '../embed/member/member.ts';
import { LocalNetwork } from '../host/local-network.ts';

const members = ['a', 'b', 'c'].map((name, index) => ({ name, id: index + 1 }));
const STRONG = { level: 'strong', timeoutMs: 60_000 } as const;
const SHORT_TIMEOUT = { level: 'strong', timeoutMs: 100 } as const;
let network = new LocalNetwork();
let runningMembers: Member[] = [];

async function start(name: string, options: Partial<MemberOptions> = {}): Promise<Member> {
  const member = await startMember({ name, members, network, ...options } as MemberOptions);
  runningMembers.push(member);
  return member;
}

afterEach(async () => {
  await Promise.all(runningMembers.map((member) => member.close({ graceful: false })));
  runningMembers = [];
  network = new LocalNetwork();
});

describe('a member of a new cluster', () => {
  it.each(['raft', 'paxos', 'pbft'] as const)(
    'queues strongly consistent requests until its peers start (%s)',
    async (consensus) => {
      const { registers } = await start('a', { consensus });
      const responses = Promise.all([
        registers.write('written', 'v', STRONG),
        registers.write('not degraded', 'v', { ...STRONG, degradeTo: 'eventual' }),
        registers.delete('deleted', STRONG),
        registers.read('read', STRONG),
        registers.range('range', STRONG),
      ]);
      await expect(registers.read('k', SHORT_TIMEOUT)).rejects.toMatchObject({
        code: 'NotJoined',
        outcome: 'notApplied',
      });
      await Promise.all([start('b', { consensus }), start('c', { consensus })]);
      expect((await responses).map(({ level }) => level)).toEqual(Array.from({ length: 5 }, () => 'strong'));
    },
  );

  it('a queued request can degrade to a weaker level, be cancelled, or fail when the member closes', async () => {
    const member = await start('a');
    const { registers } = member;
    const controller = new AbortController();
    const getCode = (error: { code: string }) => error.code;
    const cancelled = registers.write('k', 'v', { ...STRONG, signal: controller.signal }).catch(getCode);
    const stopped = registers.write('k', 'v', STRONG).catch(getCode);
    const degraded = await registers.read('k', { level: 'strong', degradeTo: 'eventual', timeoutMs: 4_000 });
    expect(degraded).toMatchObject({ level: 'eventual', value: null });
    controller.abort();
    expect(await cancelled).toBe('Cancelled');
    await member.close();
    expect(await stopped).toBe('Stopped');
  });
});

it('a joining member queues requests until it has copied the registers from its peers', async () => {
  const [a] = await Promise.all([start('a'), start('b'), start('c')]);
  await a.registers.write('k', 'v', STRONG);
  const { registers } = await start('d', { members: [{ name: 'd', id: 4 }], join: true });
  const pendingRead = registers.read('k', { timeoutMs: 60_000 });
  const pendingWrite = registers.write('other', 'v', STRONG);
  await expect(registers.read('k', { timeoutMs: 50 })).rejects.toMatchObject({ code: 'NotServed' });
  await expect(registers.read('k', { signal: AbortSignal.timeout(1) })).rejects.toMatchObject({ code: 'Cancelled' });
  await a.membership.add({ name: 'd' }, { timeoutMs: 60_000 });
  expect(text((await pendingRead).value ?? new Uint8Array(0))).toBe('v');
  expect(await pendingWrite).toMatchObject({ level: 'strong' });
});

it('partition() isolates a group from all other members, and heal() undoes partitions and cuts', async () => {
  const [a, b, c] = await Promise.all([start('a'), start('b'), start('c')]);
  for (const { registers } of runningMembers) await registers.read('k', STRONG);
  network.partition(['a']);
  await expect(a.registers.read('k', SHORT_TIMEOUT)).rejects.toMatchObject({ code: 'NoMajority' });
  await b.registers.write('k', 'v', STRONG);
  network.cut('c');
  await expect(b.registers.read('k', SHORT_TIMEOUT)).rejects.toMatchObject({ code: 'NoMajority' });
  network.heal();
  for (const { registers } of [a, c]) expect((await registers.read('k', STRONG)).value).toEqual(Uint8Array.of(118));
});
