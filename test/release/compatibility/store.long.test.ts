import type { Member } from '@polder/server';
import { casesOf, readExpected, unpackPart } from '@polder/test-support/release-archives';
import { expect, test } from 'vitest';
import type { ExpectedCompaction, ExpectedStore, StoreContents } from './expected.ts';
import { PATIENT } from './members.ts';
import { connectToEtcdApi, readStore, restoreStore, startStore } from './store-cluster.ts';

async function expectContents(members: readonly Member[], { login, store }: ExpectedStore): Promise<void> {
  expect(store.keys).not.toEqual([]);
  for (const member of members) {
    const contents = await readStore(await connectToEtcdApi(member, login), Object.keys(store.history));
    expect(contents, member.name).toEqual(store);
  }
}

test.concurrent.each(casesOf('raft', 'paxos', 'memory', 'large-values'))(
  'the store $part of $commit keeps its keys, history, leases and users, also after a write and a restart',
  async ({ commit, part }) => {
    const expected = readExpected<ExpectedStore>(commit, part);
    const directory = unpackPart(commit, part);
    let store: StoreContents;
    {
      await using members = await startStore(directory, expected);
      await expectContents(members, expected);
      const call = await connectToEtcdApi(members[0], expected.login);
      const { alarms = [] } = await call<{ alarms?: object[] }>('maintenance/alarm');
      expect(alarms).toMatchObject(expected.alarms.map((alarm) => ({ alarm })));
      for (const alarm of alarms) await call('maintenance/alarm', { ...alarm, action: 'DEACTIVATE' });

      // This key sorts after all others.
      const key = btoa('\xff');
      await call('kv/put', { key, value: key });
      const revision = `${Number(expected.store.revision) + 1}`;
      store = {
        ...expected.store,
        revision,
        keys: [...expected.store.keys, `${key} ${key} ${revision} ${revision} 1 0`],
      };
    }
    await using restarted = await startStore(directory, expected);
    await expectContents(restarted, { ...expected, store });
  },
);

test.concurrent.each(casesOf('raft.backup', 'paxos.backup', 'memory.backup', 'large-values.backup'))(
  '$part of $commit restores the keys, history, leases and users',
  async ({ commit, part }) => {
    const expected = readExpected<ExpectedStore>(commit, part);
    await using members = await restoreStore(unpackPart(commit, part), expected);
    await expectContents(members, expected);
  },
);

test.each(casesOf('suspect-log'))(
  'a log that $commit marked as suspect stays so until a leader has repaired it',
  async ({ commit, part }) => {
    const expected = readExpected<ExpectedStore>(commit, part);
    const directory = unpackPart(commit, part);
    const fetchStatus = async ({ clientUrl }: Member) =>
      (await fetch(`${clientUrl}/polder/status`, { signal: AbortSignal.timeout(PATIENT.timeoutMs) })).json();
    {
      await using alone = await startStore(directory, expected, { only: ['m1'] });
      await expect.poll(() => fetchStatus(alone[0])).toMatchObject({ isLogSuspect: true });
    }
    await using members = await startStore(directory, expected);
    await expectContents(members, expected);
    await expect.poll(() => fetchStatus(members[0])).toMatchObject({ isLogSuspect: false });
  },
);

test.each(casesOf('auto-compaction'))(
  'automatic compaction continues from the progress that $commit stored',
  async ({ commit, part }) => {
    const expected = readExpected<ExpectedCompaction>(commit, part);
    await using members = await startStore(unpackPart(commit, part), expected);
    const call = await connectToEtcdApi(members[0]);
    const isCompacted = async (revision: number) =>
      (await readStore(call, [`${revision}`])).history[revision] === 'compacted';
    // A schedule that had started afresh would first wait for the whole retention of 30 s.
    await expect.poll(() => isCompacted(expected.outdatedRevision), { timeout: 20_000 }).toBe(true);
    expect(await isCompacted(expected.retainedRevision)).toBe(false);
  },
);
