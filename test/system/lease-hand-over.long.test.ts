import { setTimeout as sleep } from 'node:timers/promises';
import { inProcess } from '@polder/client';
import { type Member, startMember } from '@polder/server';
import { simulate } from '@polder/testing';
import { expect, test } from 'vitest';

const addresses = [1, 2, 3].map((id) => ({ id, name: `m${id}`, peerPort: 7_000 + id }));
const CHANGES = {
  'hands over': (leader: Member) => leader.transferLeadership(),
  'shuts down': (leader: Member) => leader.close(),
};

for (const consensus of ['raft', 'paxos'] as const) {
  for (const [title, change] of Object.entries(CHANGES)) {
    const body = async () => {
      const members = await Promise.all(
        addresses.map(({ name }) =>
          startMember({ name, members: addresses, consensus, dataDirectory: `/${name}`, storage: 'memory' }),
        ),
      );
      await Promise.all(members.map((member) => member.put('ready', '')));
      const [leader, follower] = members.toSorted((a, b) => b.status().role.localeCompare(a.status().role)) as [
        Member,
        Member,
      ];
      const store = inProcess(follower);
      for (const key of ['dead', 'live'])
        await store.put(key, '', { lease: await store.lease({ ttl: '20s', keepAlive: key === 'live' }) });
      const listKeys = async () => (await store.range({ from: 'd', to: 'm' })).entries.map(({ key }) => key);
      await sleep(10_000);
      await change(leader);
      await sleep(8_500);
      expect(await listKeys()).toEqual(['dead', 'live']);
      await sleep(3_500);
      expect(await listKeys()).toEqual(['live']);
    };
    test(
      `a lease ends on time, in virtual time, if a leader of ${consensus} ${title} (LE10)`,
      simulate(body, { seeds: 1 }),
    );
  }
}
