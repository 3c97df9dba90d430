/** Tests how members handle a hung disk or a damaged store. The members use real files. */
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { PolderError, utf8 } from '@polder/core/internal';
import { DurableKvStateMachine } from '@polder/core/kv/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { closeMembers, FAST_TIMING, startClusterOf, track } from '@polder/test-support/in-process-cluster';
import { loopbackMembers } from '@polder/test-support/ports';
import { retryOn, waitFor } from '@polder/test-support/waiting';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { type Member, type MemberOptions, startMember, text } from '../index.ts';
import { type FileSystem, realFileSystem } from '../storage/disk/file-system.ts';
import { LmdbStorage } from '../storage/lmdb-storage.ts';

const sizes = { snapshotEntries: 10, trailingEntries: 2, checkpoints: { checkpointUs: 20_000 } };

afterEach(async () => {
  await closeMembers();
  vi.restoreAllMocks();
});

async function httpGet(member: Member, path: string): Promise<{ status: number; body: string }> {
  const response = await fetch(`${member.clientUrl}${path}`);
  return { status: response.status, body: await response.text() };
}

/** With so short a log, a slow member may receive its own write inside a snapshot, and never learn the result. */
function putUntilKnown(member: Member, key: string, value = ''): Promise<unknown> {
  return retryOn(
    () => member.put(key, value),
    ({ code }) => code === 'Unknown',
  );
}

function readValue(member: Member, key: string): Promise<string> {
  const read = () =>
    member.get(key).then(
      (found) => (found === null ? 'missing' : text(found.value)),
      () => null,
    );
  return waitFor(`a read at ${member.name}`, read);
}

describe.each(['raft', 'paxos'] as const)('a damaged store under %s', (consensus) => {
  async function start() {
    const directory = temporaryDirectory();
    const openSpy = vi.spyOn(DurableKvStateMachine.prototype, 'open');
    const startedMembers = new Map<string, { options: MemberOptions; machine: DurableKvStateMachine }>();
    let previousStart: Promise<unknown> = Promise.resolve();
    const startInSequence = (options: MemberOptions & { name: string }): Promise<Member> => {
      const member = previousStart.then(async () => {
        const started = await startMember(options, { sizes });
        startedMembers.set(options.name, { options, machine: openSpy.mock.contexts.at(-1) as DurableKvStateMachine });
        return started;
      });
      previousStart = member;
      return member;
    };
    const cluster = await startClusterOf(
      (placement) => startInSequence({ ...placement, consensus }),
      (member) => member.put('ready', '', { timeoutMs: 60_000 }),
      { directory, transport: 'tcp' },
    );
    for (let i = 0; i < 30; i++) await putUntilKnown(cluster.leader, `key/${i}`, `${i}`);
    // Wait until all followers have caught up. Otherwise a test could mistake a slow follower's catch-up snapshot for
    // the repair snapshot.
    for (const member of cluster.members) await readValue(member, 'key/29');
    for (const member of cluster.members) {
      await waitFor('snapshot transfers to finish', async () =>
        (await httpGet(member, '/metrics')).body.includes('polder_snapshots_sending 0'),
      );
    }
    return { ...cluster, startedMembers, directory };
  }

  it('a running leader replaces its damaged store, and its watches and leases continue', async () => {
    const { leader, followers, startedMembers, directory } = await start();
    const lease = await leader.grantLease({ ttlSeconds: 60 });
    const watch = leader.watch({ prefix: 'watched/' });
    for (const round of [1, 2]) {
      const next = watch.next();
      startedMembers.get(leader.name)?.machine.reportDamage(new PolderError('CorruptStore', 'A checksum has failed.'));
      await expect(leader.get('key/1', { local: true })).rejects.toMatchObject({ code: 'CorruptStore' });
      // The watch proves the write. Repeating it would add an event.
      await followers[0].put(`watched/${round}`, '').catch(({ code }) => expect(code).toBe('Unknown'));
      expect(await readValue(leader, 'key/29')).toBe('29');
      expect((await next).value).toMatchObject({ type: 'put', kv: { key: utf8(`watched/${round}`) } });
      expect(await leader.keepAlive(lease)).toBe(60);
      expect((await httpGet(leader, '/metrics')).body).toContain(`polder_store_repairs_total ${round}`);
    }
    expect(readdirSync(join(directory, leader.name))).toContain('damaged-store');
  });

  it('a leader that finds corruption while sending a snapshot does not spread the corruption', async () => {
    const { members, followers, startedMembers } = await start();
    const damage = new PolderError('CorruptStore', 'A checksum has failed.');
    const read = (): never => {
      throw damage;
    };
    vi.spyOn(DurableKvStateMachine.prototype, 'openSnapshot').mockImplementationOnce(function (
      this: DurableKvStateMachine,
    ) {
      return Object.assign(this.openSnapshot(), { read });
    });
    startedMembers.get(followers[0].name)?.machine.reportDamage(damage);
    await waitFor('two repairs', async () => {
      const pages = await Promise.all(members.map((member) => httpGet(member, '/metrics')));
      return pages.filter(({ body }) => body.includes('polder_store_repairs_total 1')).length === 2;
    });
    for (const member of members) expect(await readValue(member, 'key/29')).toBe('29');
  });

  it('a repair does not disable authentication, and tokens stay valid', async () => {
    const {
      followers: [member],
      startedMembers,
    } = await start();
    const post = (path: string, body: object, authorization = '') =>
      fetch(`${member.clientUrl}/v3/${path}`, {
        method: 'POST',
        body: JSON.stringify(body),
        headers: { authorization },
      });
    await post('auth/user/add', { name: 'root', password: 'secret' });
    await post('auth/role/add', { name: 'root' });
    await post('auth/user/grant', { user: 'root', role: 'root' });
    await post('auth/enable', {});
    const { token } = (await (await post('auth/authenticate', { name: 'root', password: 'secret' })).json()) as {
      token: string;
    };
    const range = { key: btoa('key/1'), serializable: true };
    startedMembers.get(member.name)?.machine.reportDamage(new PolderError('CorruptStore', 'A checksum has failed.'));
    await waitFor('a read with the token', async () => {
      const [anonymous, root] = await Promise.all([post('kv/range', range), post('kv/range', range, token)]);
      expect(anonymous.ok).toBe(false);
      if (root.ok) expect(await root.json()).toMatchObject({ count: '1' });
      return root.ok;
    });
  });

  it('a member whose store file is missing at startup serves no data until the store is repaired', async () => {
    const { leader, followers, startedMembers, directory } = await start();
    const [victim, other] = followers;
    const storePath = join(directory, victim.name, 'store-0-0');
    // Wait for a checkpoint. Before that, the log does not refer to the store file, so its loss needs no snapshot.
    await waitFor('a checkpoint', () => (startedMembers.get(victim.name)?.machine.durable.index ?? 0) > 20);
    await putUntilKnown(victim, 'last');
    for (const member of [victim, other, leader]) await member.close({ graceful: false });
    for (const file of readdirSync(join(storePath, '..')))
      if (file.startsWith('store-')) rmSync(join(storePath, '..', file));

    const restarted = await track(startMember(startedMembers.get(victim.name)?.options, { sizes }));
    expect(await httpGet(restarted, '/health')).toMatchObject({
      status: 503,
      body: expect.stringContaining('being repaired'),
    });
    expect((await httpGet(restarted, '/livez')).status).toBe(200);
    await expect(restarted.get('key/1', { local: true })).rejects.toMatchObject({ code: 'NoLeader' });
    await Promise.all(
      [leader, other].map(({ name }) => track(startMember(startedMembers.get(name)?.options, { sizes }))),
    );
    expect(await readValue(restarted, 'key/29')).toBe('29');
  });
});

it.each(['raft', 'paxos'] as const)(
  'a store that is rebuilt by replaying the full log is counted as repaired (%s)',
  async (consensus) => {
    const dataDirectory = temporaryDirectory();
    const options = { consensus, dataDirectory, name: 'm1', members: await loopbackMembers(1), timing: FAST_TIMING };
    for (const [startIndex, shouldDeleteStore] of [false, false, true, false].entries()) {
      if (shouldDeleteStore) rmSync(join(dataDirectory, 'store-0-0'));
      const member = await track(startMember(options));
      if (startIndex === 0) await member.put('key', 'value');
      expect(await readValue(member, 'key')).toBe('value');
      const { body } = await httpGet(member, '/metrics');
      expect(body).toContain(`polder_store_damages_total ${Number(shouldDeleteStore)}`);
      expect(body).toContain(`polder_store_repairs_total ${Number(shouldDeleteStore)}`);
      await member.close();
    }
  },
);

it.each(['raft', 'paxos'] as const)(
  'a member whose disk hangs fails /livez, and still closes (%s)',
  async (consensus) => {
    const hang = { until: null as Promise<void> | null };
    const fileSystem: FileSystem = {
      ...realFileSystem,
      open: async (path, mode) => {
        const file = await realFileSystem.open(path, mode);
        const datasync = file.datasync.bind(file);
        return Object.assign(file, { datasync: () => (hang.until ?? Promise.resolve()).then(datasync) });
      },
    };
    const options = {
      consensus,
      dataDirectory: temporaryDirectory(),
      name: 'm1',
      members: await loopbackMembers(1),
      timing: FAST_TIMING,
    };
    const member = await startMember(options, { fileSystem });
    await member.put('key', 'value');
    const resumed = Promise.withResolvers<void>();
    hang.until = resumed.promise;
    const put = member.put('key', 'another').catch((error: unknown) => error);
    await waitFor('/livez to fail', async () => (await httpGet(member, '/livez')).status === 503);
    await member.close();
    expect([await member.stopped, await put]).toMatchObject([{ code: 'CloseTimeout' }, { code: 'Unknown' }]);
    resumed.resolve();
  },
);

it('a leader transfers leadership if its store hangs, even though its log still works', async () => {
  const hang = { name: '', delayedResults: [] as (() => void)[] };
  const { leader, followers } = await startClusterOf(
    (placement) =>
      startMember(placement, {
        sizes,
        createStorage: (storageOptions) => {
          const deliver: typeof storageOptions.deliver = (...outcome) => {
            if (hang.name === placement.name) hang.delayedResults.push(() => storageOptions.deliver(...outcome));
            else storageOptions.deliver(...outcome);
          };
          return new LmdbStorage({ ...storageOptions, deliver });
        },
      }),
    (member) => member.put('ready', '', { timeoutMs: 60_000 }),
    { directory: temporaryDirectory(), transport: 'mixed' },
  );
  hang.name = leader.name;
  await putUntilKnown(followers[0], 'key');
  await waitFor('another leader', () => followers.some((member) => member.status().role === 'leader'));
  await waitFor('/livez to fail', async () => (await httpGet(leader, '/livez')).status === 503);
  hang.name = '';
  for (const deliver of hang.delayedResults) deliver();
  await waitFor('/livez to pass', async () => (await httpGet(leader, '/livez')).status === 200);
});
