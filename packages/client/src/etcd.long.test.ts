import { startMember } from '@polder/server';
import { failureOf } from '@polder/test-support/failure';
import { loopbackMembers } from '@polder/test-support/ports';
import { expect, it } from 'vitest';
import { ScriptedServer } from '../test/scripted-server.ts';
import { EtcdClient } from './etcd.ts';

const LONG_TIMEOUT = { timeout: '60s' };
const KEY = { key: Buffer.from('a') };

it('uses only the given addresses, and fails immediately when no member is reachable', async () => {
  const [configuredServer, advertisedServer] = [await ScriptedServer.start(), await ScriptedServer.start()];
  configuredServer.addresses = [`http://${advertisedServer.address}`];
  const client = new EtcdClient([configuredServer.address], { waitForReady: false });
  expect(await client.call('read', 'range', KEY, LONG_TIMEOUT)).toMatchObject({ kvs: [], header: { revision: 10n } });
  await configuredServer.close();
  const error = await failureOf(client.call('write', 'put', KEY, LONG_TIMEOUT));
  expect(error).toMatchObject({ code: 'NoAnswer', outcome: 'notApplied' });
  expect(advertisedServer.connectionCount).toBe(0);
  client.close();
  await advertisedServer.close();
});

it('serves stale reads from a member that has no leader', async () => {
  const members = await loopbackMembers(3);
  const start = ({ name }: { name: string }) => startMember({ dataDirectory: null, name, members, logLevel: 'silent' });
  const [member, ...others] = await Promise.all(members.map(start));
  if (member === undefined) throw new Error('expected three members to start');
  await member.put('a', '');
  await Promise.all(others.map((other) => other.close({ graceful: false })));
  const address = member.clientUrl ?? '';
  const client = new EtcdClient([address], { needsLeader: false });
  expect(await client.call('read', 'range', { ...KEY, serializable: true }, LONG_TIMEOUT)).toMatchObject({ count: 1n });
  const leaderOnlyClient = new EtcdClient([address], { waitForReady: false });
  // The member needs a moment to notice that the others are gone.
  await expect
    .poll(() => failureOf(leaderOnlyClient.call('read', 'range', KEY, { timeout: 300 })))
    .toMatchObject({ code: 'NoLeader' });
  client.close();
  leaderOnlyClient.close();
  await member.close();
});

it('watches from exactly the requested revision, which may be the compaction revision', async () => {
  const server = await ScriptedServer.start();
  const client = new EtcdClient([server.address]);
  const changes = client.watch({ ...KEY, rangeEnd: new Uint8Array(0) }, { from: 9 })[Symbol.asyncIterator]();
  const failure = failureOf(changes.next());
  await expect.poll(() => server.watches.map(({ startRevision }) => startRevision)).toEqual([9n]);
  client.close();
  expect(await failure).toMatchObject({ code: 'Closed' });
  await server.close();
});
