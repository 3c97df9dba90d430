import * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Client, enableAuth } from '../../../test/client.ts';
import { type Member, startMember } from '../../embed/member/member.ts';
import { LocalNetwork } from '../../host/local-network.ts';

const INVALID_TOKEN = { code: 16, message: 'etcdserver: invalid auth token' };

async function start(options: { dataDirectory?: string; authTokenTtl?: number | string }): Promise<Member> {
  const member = await startMember({ name: 'm1', members: [{ name: 'm1', id: 1, clientPort: 0 }], ...options });
  onTestFinished(() => member.close());
  return member;
}

async function connect(member: Member, token?: string): Promise<Client> {
  const client = await Client.connect(member, token);
  onTestFinished(() => client.close());
  return client;
}

async function issueToken(member: Member): Promise<string> {
  const client = await connect(member);
  await enableAuth(client);
  return client.login('ann', 'ann');
}

test('a restarted member rejects tokens from its replayed log, because they may have expired', async () => {
  const dataDirectory = temporaryDirectory();
  const member = await start({ dataDirectory });
  const token = await issueToken(member);
  await member.close();
  const client = await connect(await start({ dataDirectory }), token);
  await expect(client.get('a')).rejects.toMatchObject(INVALID_TOKEN);
});

test.each([1, '1s'])('an unused token expires after an authTokenTtl of %j', async (authTokenTtl) => {
  const member = await start({ authTokenTtl });
  const client = await connect(member, await issueToken(member));
  const { hrtime } = process;
  using _twoSecondsLater = vi.spyOn(process, 'hrtime').mockImplementation(() => {
    const [seconds, nanoseconds] = hrtime();
    return [seconds + 2, nanoseconds];
  });
  await expect(client.get('a')).rejects.toMatchObject(INVALID_TOKEN);
});

test('a member that is three seconds behind its leader accepts a new token', async () => {
  const network = new LocalNetwork();
  const options = (id: number) => ({
    name: `m${id}`,
    members: [{ name: `m${id}`, id, clientPort: 0 }],
    network,
    timing: { electionTimeoutUs: 10_000_000, proposalTimeoutUs: 30_000_000 },
  });
  await using leader = await startMember(options(1));
  await using learner = await startMember({ ...options(2), join: true });
  await leader.membership.add({ name: 'm2' }, { timeoutMs: 60_000 });
  await (await connect(learner, await issueToken(leader))).get('a');
  network.setConditions({ delay: '3s' });
  const client = await connect(learner, await (await connect(leader)).login('ann', 'ann'));
  await expect(client.get('a').then(() => 'accepted')).resolves.toBe('accepted');
});

test('setting the same password again invalidates a user’s tokens, and admits nobody without a login', async () => {
  const member = await start({});
  const ann = await connect(member, await issueToken(member));
  const anonymous = await connect(member);
  const root = await connect(member, await anonymous.login('root', 'root'));
  await root.call('Auth/UserChangePassword', rpc.AuthUserChangePasswordRequest, { name: 'ann', password: 'ann' });
  await expect(ann.get('a')).rejects.toMatchObject(INVALID_TOKEN);
  await expect(anonymous.get('a')).rejects.toThrow('user name is empty');
  expect(await (await anonymous.loginAs('ann')).get('a')).toEqual([]);
});
