/** Tests logins with signed tokens (JWT). */
import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loopbackMembers } from '@polder/test-support/ports';
import { afterEach, expect, test } from 'vitest';
import { Client, enableAuth } from '../../../test/client.ts';
import { type Member, startMember } from '../../embed/member/member.ts';
import { parseTokenSetting } from './json-web-tokens.ts';

const directory = temporaryDirectory();
const keyFile = join(directory, 'key');
writeFileSync(keyFile, generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' }));
const authToken = `jwt,sign-method=EdDSA,priv-key=${keyFile}`;
const OLD_REVISION = { code: 3, message: 'etcdserver: revision of auth store is old' };
const INVALID_TOKEN = { code: 16, message: 'etcdserver: invalid auth token' };

let members: Member[] = [];
const clients: Client[] = [];

afterEach(async () => {
  await Promise.all(clients.splice(0).map((client) => client.close()));
  await Promise.all(members.map((member) => member.close()));
});

async function connect(member: Member, token?: string): Promise<Client> {
  const client = await Client.connect(member, token);
  clients.push(client);
  return client;
}

test('a login writes no log entry, and all members accept its token until users or roles change', async () => {
  const addresses = await loopbackMembers(3);
  members = await Promise.all(
    addresses.map(({ name }) => startMember({ dataDirectory: null, name, members: addresses, authToken })),
  );
  const [first] = members;
  if (first === undefined) throw new Error('expected three members');
  const anonymousClient = await connect(first);
  await enableAuth(anonymousClient);
  const indexBefore = first.status().appliedIndex;
  const token = await anonymousClient.login('ann', 'ann');
  expect(first.status().appliedIndex).toBe(indexBefore);
  const memberClients = await Promise.all(members.map((member) => connect(member, token)));
  for (const client of memberClients) {
    await client.put('a');
    await expect(client.put('secret')).rejects.toMatchObject({ code: 7 });
  }
  await (await anonymousClient.loginAs('root')).call('Auth/RoleAdd', rpc.AuthRoleAddRequest, { name: 'other' });
  // Each member rejects the token as soon as it has received the change.
  for (const client of memberClients)
    await expect.poll(() => client.put('a').catch((error) => error)).toMatchObject(OLD_REVISION);
  // The Status RPC reports the outdated token as "invalid auth token", so that etcd 3.4 clients also log in again.
  await expect(memberClients[0]?.call('Maintenance/Status', rpc.StatusRequest)).rejects.toMatchObject(INVALID_TOKEN);
  await (await anonymousClient.loginAs('ann')).put('a');
});

test('a token survives a restart but not a password change; a future auth revision is accepted', async () => {
  const singleMember = { name: 'm1', members: [{ name: 'm1', id: 1, clientPort: 0 }], authToken };
  const start = async (): Promise<Member> => {
    const member = await startMember({ ...singleMember, dataDirectory: join(directory, 'data') });
    members = [member];
    return member;
  };
  const anonymousClient = await connect(await start());
  await enableAuth(anonymousClient);
  const token = await anonymousClient.login('ann', 'ann');
  await members[0]?.close();
  const member = await start();
  const ann = await connect(member, token);
  await ann.put('a');
  const root = await (await connect(member)).loginAs('root');
  await root.call('Auth/UserChangePassword', rpc.AuthUserChangePasswordRequest, { name: 'ann', password: 'new' });
  await expect(ann.put('a')).rejects.toMatchObject(OLD_REVISION);
  const issuer = parseTokenSetting(authToken);
  const futureToken = issuer?.issue({ username: 'ann', revision: Number.MAX_SAFE_INTEGER });
  await (await connect(member, futureToken)).put('a');
  const unknownUser = await connect(member, issuer?.issue({ username: 'nix', revision: Number.MAX_SAFE_INTEGER }));
  await expect(unknownUser.put('a')).rejects.toMatchObject(INVALID_TOKEN);
  await expect((await connect(member, `${futureToken}x`)).put('a')).rejects.toMatchObject(INVALID_TOKEN);
});
