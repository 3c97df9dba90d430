/** Tests members that start with inconsistent member lists, with real sockets and files. */
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { freePort } from '@polder/test-support/ports';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { MEMBER_NAMES, pbftOptions, publicKeys } from '../../../test/pbft.ts';
import { type Member, type MemberOptions, startMember } from '../../index.ts';
import { Host } from '../host.ts';

const TIMING = { electionTimeoutUs: 500_000, heartbeatUs: 25_000, proposalTimeoutUs: 5_000_000 };

interface ListedMember {
  readonly name: string;
  readonly id: number;
  readonly peerPort: number;
}

let directory = '';
const runningMembers = new Map<string, Member>();

beforeEach(() => {
  directory = temporaryDirectory();
});

afterEach(async () => {
  await stop(...runningMembers.keys());
});

async function createMemberList(count: number): Promise<ListedMember[]> {
  const names = MEMBER_NAMES.slice(0, count);
  return Promise.all(names.map(async (name, i) => ({ name, id: i + 1, peerPort: await freePort() })));
}

async function start(
  name: string,
  members: readonly ListedMember[],
  options: Partial<MemberOptions> = {},
): Promise<Member> {
  const common = { timing: TIMING, ...options, dataDirectory: join(directory, name) };
  const member = await startMember({ ...common, name, members });
  runningMembers.set(name, member);
  return member;
}

async function stop(...names: readonly string[]): Promise<void> {
  await Promise.all(names.map((name) => runningMembers.get(name)?.close({ graceful: false })));
  for (const name of names) runningMembers.delete(name);
}

const asText = (value: Uint8Array | null | undefined): string => new TextDecoder().decode(value ?? new Uint8Array(0));
const readValue = async (member: Member | undefined, key: string): Promise<string> =>
  asText((await member?.get(key))?.value);
const readRegister = async (member: Member): Promise<string> => asText((await member.registers.read('register')).value);

const isWaitingToBeAdded = (member: Member): boolean => member.membership.list().length === 0;

describe.each(['raft', 'paxos'] as const)(
  'a %s cluster whose member list grows before the new members are added',
  (consensus) => {
    it('keeps its keys and registers, and the new members’ errors explain how to add them', async () => {
      const list = await createMemberList(3);
      const soleMember = await start('a', list.slice(0, 1), { consensus });
      await soleMember.put('key', 'old');
      await soleMember.registers.write('register', 'old');
      await stop('a');

      // The instructions for adding a member are part of a timeout error, so give member c a short timeout. Reads on c
      // may then time out too, so the test polls them.
      const timingFor = (name: string) => (name === 'c' ? { ...TIMING, proposalTimeoutUs: 1_000_000 } : TIMING);
      const [a, b, c] = await Promise.all(
        list.map(({ name }) => start(name, list, { consensus, timing: timingFor(name) })),
      );
      if (a === undefined || b === undefined || c === undefined) throw new Error('expected three members');
      await expect.poll(() => [b, c].map(isWaitingToBeAdded)).toEqual([true, true]);
      expect(await readValue(a, 'key')).toBe('old');
      expect(await readRegister(a)).toBe('old');
      await a.put('more', 'new');
      const advice = `await a.membership.add({ peerHost: '127.0.0.1', peerPort: ${list[1]?.peerPort} }); await a.membership.promote('b');`;
      await expect(c.put('key', 'lost')).rejects.toMatchObject({
        outcome: 'notApplied',
        message: expect.stringContaining(advice),
      });

      for (const { name, peerPort } of list.slice(1)) {
        await a.membership.add({ peerPort });
        await a.membership.promote(name);
      }
      await expect.poll(() => readValue(c, 'key')).toBe('old');
      await expect.poll(() => readValue(c, 'more')).toBe('new');
      await expect.poll(() => readRegister(c).catch(() => null)).toBe('old');
      expect(c.membership.list().map(({ votes }) => votes)).toEqual([true, true, true]);
    });

    it('keeps its keys if the new members start first, because they wait for it', async () => {
      const list = await createMemberList(4);
      const soleMember = await start('a', list.slice(0, 1), { consensus });
      await soleMember.put('key', 'old');
      await stop('a');
      const timing = { ...TIMING, electionTimeoutUs: 200_000, proposalTimeoutUs: 1_500_000 };
      const newMembers = await Promise.all(list.slice(1).map(({ name }) => start(name, list, { consensus, timing })));
      await expect(newMembers[0]?.put('key', 'new')).rejects.toThrow('Start a: the first start');
      const a = await start('a', list, { consensus });
      await expect.poll(() => newMembers.map(isWaitingToBeAdded)).toEqual([true, true, true]);
      expect(await readValue(a, 'key')).toBe('old');
    });

    it('keeps serving its keys if the list gives the existing member’s id to a new member', async () => {
      const list = await createMemberList(2);
      const [a, b] = [{ ...list[0], id: 1 } as ListedMember, { ...list[1], id: 1 } as ListedMember];
      await (await start('a', [a], { consensus })).put('key', 'old');
      await stop('a');
      const restarted = await start('a', [b, { ...a, id: 2 }], { consensus });
      expect(await readValue(restarted, 'key')).toBe('old');
      expect(restarted.membership.list().map(({ name, id }) => [name, id])).toEqual([['a', 1]]);
    });
  },
);

it('when a PBFT member list grows, data is kept and no second cluster is bootstrapped', async () => {
  const list = await createMemberList(4);
  const pbftOptionsFor = (name: string, names: readonly string[]) => {
    const { signing, consensus } = pbftOptions(name);
    const listedKeys = Object.fromEntries(names.map((each) => [each, publicKeys[each] ?? '']));
    return { consensus, signing: { ...signing, publicKeys: listedKeys } };
  };
  const soleMember = await start('a', list.slice(0, 1), pbftOptionsFor('a', ['a']));
  await soleMember.put('key', 'old');
  await stop('a');
  const [a, b] = await Promise.all(list.map(({ name }) => start(name, list, pbftOptionsFor(name, MEMBER_NAMES))));
  expect(await readValue(a, 'key')).toBe('old');
  await expect(b?.put('key', 'new', { timeoutMs: 2_500 })).rejects.toThrow();
  await a?.put('more', 'old');
  expect(await readValue(a, 'more')).toBe('old');
});

it('three of four PBFT members wait for the fourth at their first start, name it, and commit a random id', async () => {
  const list = await createMemberList(4);
  const timing = { ...TIMING, electionTimeoutUs: 200_000, proposalTimeoutUs: 1_500_000 };
  using hostStarts = vi.spyOn(Host, 'start');
  const startOne = ({ name }: ListedMember) => start(name, list, { ...pbftOptions(name), timing });
  const [a] = await Promise.all(list.slice(0, 3).map(startOne));
  await expect(a?.get('key')).rejects.toThrow('Start d: the first start');
  await startOne(list[3] as ListedMember);
  await expect.poll(() => a?.put('key', 'value'), { timeout: 20_000 }).toBeDefined();
  await expect.poll(() => hostStarts.mock.settledResults[0]?.value.status().committedClusterId).toBeGreaterThan(0);
});

it('a member that lists only itself adds nobody, until it is restarted with a longer list', async () => {
  const [a, b] = (await createMemberList(2)) as [ListedMember, ListedMember];
  const soleMember = await start('a', [a]);
  await start('b', [b], { join: true });
  await expect(soleMember.membership.add({ peerPort: b.peerPort })).rejects.toThrow('a lists only itself');
  await stop('a');
  await (await start('a', [a, b])).membership.add({ peerPort: b.peerPort });
  await stop('a');
  const lines: string[] = [];
  const grown = await start('a', [a], { logLevel: 'warn', logTo: { write: (line) => void lines.push(line) } });
  expect(lines.filter((line) => line.includes('ListedAlone'))).toHaveLength(1);
  await expect(grown.membership.add({ peerPort: await freePort() })).rejects.toMatchObject({ code: 'NotReachable' });
});
