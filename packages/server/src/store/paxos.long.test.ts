/** Tests members that run Paxos in one process. */

import { temporaryDirectory } from '@polder/test-support/directories';
import {
  type Cluster,
  closeMembers,
  FAST_TIMING,
  retryOnExtraElections,
  startCluster,
  startTrackedMember,
} from '@polder/test-support/in-process-cluster';
import { afterEach, expect, it } from 'vitest';
import { type EmbeddedOptions, LocalNetwork, type Member, startMember, text } from '../index.ts';

const PAXOS = { consensus: 'paxos', timing: FAST_TIMING } as const;

afterEach(closeMembers);

function startPaxos(options: Pick<EmbeddedOptions, 'leaseReads'> = {}): Promise<Cluster> {
  return startCluster({ ...PAXOS, ...options });
}

it('three members replicate a store across a leader change (PI10)', () =>
  retryOnExtraElections(1, startPaxos, async ({ leader, followers }) => {
    const readValue = async (member: Member) => text((await member.get('key'))?.value ?? new Uint8Array(0));
    await leader.put('key', 'value');
    for (const member of [leader, ...followers]) expect(await readValue(member)).toBe('value');
    await leader.transferLeadership();
    await followers[0].put('key', 'another');
    expect(await readValue(leader)).toBe('another');
  }));

it('a data directory written with Paxos cannot be opened with Raft (R26)', async () => {
  const dataDirectory = temporaryDirectory();
  const originalMember = await startMember({ ...PAXOS, dataDirectory });
  await originalMember.put('key', 'value');
  await originalMember.close();
  await expect(startMember({ dataDirectory })).rejects.toMatchObject({ code: 'WrongConsensus' });
  const restarted = await startTrackedMember({ ...PAXOS, dataDirectory });
  expect(text((await restarted.get('key'))?.value ?? new Uint8Array(0))).toBe('value');
});

it.each([{ leaseReads: false }, { leaseReads: true }])(
  'reads add nothing to the log (leaseReads: $leaseReads, PI11, PI17)',
  (options) =>
    retryOnExtraElections(
      0,
      () => startPaxos(options),
      async ({ leader, followers }) => {
        await leader.put('key', 'value');
        const commitIndexBefore = leader.status().commitIndex;
        for (const member of [leader, ...followers]) {
          for (let i = 0; i < 20; i++)
            expect(text((await member.get('key'))?.value ?? new Uint8Array(0))).toBe('value');
        }
        expect(leader.status().commitIndex).toBe(commitIndexBefore);
      },
    ),
);

it('a cluster grows from one member to two, then replaces its original member (PI18 PI20)', async () => {
  const network = new LocalNetwork();
  const start = (name: string, id: number) =>
    startTrackedMember({ ...PAXOS, name, members: [{ name, id }], join: id > 1, network });
  const [a, b, c] = [await start('a', 1), await start('b', 2), await start('c', 3)];
  await a.put('key', 'value');
  await a.membership.add({ name: 'b' }, { timeoutMs: 30_000 });
  await a.membership.promote('b', { timeoutMs: 30_000 });
  await b.membership.add({ name: 'c' }, { timeoutMs: 30_000 });
  await b.membership.replace('a', 'c', { timeoutMs: 30_000 });
  expect(b.membership.list().map(({ name, votes }) => [name, votes])).toEqual([
    ['b', true],
    ['c', true],
  ]);
  expect(text((await c.get('key'))?.value ?? new Uint8Array(0))).toBe('value');
});
