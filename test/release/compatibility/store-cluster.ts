/** Starts the members of a store on a part's data directories, and reads what they hold. */
import { join } from 'node:path';
import { type Member, type MemberEnvironment, startMember } from '@polder/server';
import { restoreMember } from '@polder/server/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loopbackMembers } from '@polder/test-support/ports';
import { waitFor } from '@polder/test-support/waiting';
import { abbreviate, type StoreContents, type StoreSetup } from './expected.ts';
import { type Members, PATIENT, startAll, TIMING } from './members.ts';

const MAX_MEMBER_ID = 5;
const ALL_KEYS = { key: btoa('\0'), range_end: btoa('\0') };
const OUT_OF_RANGE = 11;

/** Starts the members in `directory` on new ports. With `only`, the other members stay down. */
export async function startStore(
  directory: string,
  { options, names }: StoreSetup,
  { only = names, ...environment }: MemberEnvironment & { readonly only?: readonly string[] } = {},
): Promise<Members<Member>> {
  const members = (await loopbackMembers(MAX_MEMBER_ID)).filter(({ name }) => names.includes(name));
  return startAll(only, (name) =>
    startMember({ ...options, name, members, timing: TIMING, dataDirectory: join(directory, name) }, environment),
  );
}

/** Starts a new cluster of one member from a backup, with the backup's revisions. */
export async function restoreStore(file: string, setup: StoreSetup): Promise<Members<Member>> {
  const directory = temporaryDirectory();
  const { registers = {} } = setup.options;
  const cluster = 'restored';
  await restoreMember({ file, cluster, member: 'm1', dataDirectory: join(directory, 'm1'), bumpRevision: 0 });
  return startStore(directory, { options: { cluster, registers }, names: ['m1'] });
}

export type EtcdCall = <Response>(path: string, request?: object) => Promise<Response>;

/** Waits until the member is ready, and returns a function that calls its etcd JSON API. */
export async function connectToEtcdApi(member: Member, login?: StoreSetup['login']): Promise<EtcdCall> {
  const { name, clientUrl } = member;
  const headers: Record<string, string> = {};
  const send = (path: string, init?: RequestInit) =>
    fetch(`${clientUrl}/${path}`, { ...init, headers, signal: AbortSignal.timeout(PATIENT.timeoutMs) });
  const call = async <Response>(path: string, request = {}): Promise<Response> => {
    const response = await send(`v3/${path}`, { method: 'POST', body: JSON.stringify(request) });
    const body = (await response.json()) as Response & { code?: number; message?: string };
    if (response.ok) return body;
    throw Object.assign(new Error(`${path} failed at ${name}: ${body.message}`), { code: body.code });
  };
  await waitFor(`${name} to be ready`, async () => (await send('readyz')).ok, { pollMs: 50 });
  // A linearizable read makes the member apply its whole log, which may be where the users are.
  await member.get('any', PATIENT);
  if (login) headers['authorization'] = (await call<{ token: string }>('auth/authenticate', login)).token;
  return call;
}

async function readKeys(call: EtcdCall, revision = '0'): Promise<string[]> {
  const { kvs = [] } = await call<{ kvs?: Record<string, string>[] }>('kv/range', { ...ALL_KEYS, revision });
  return kvs.map(({ key, value = '', create_revision, mod_revision, version, lease = '0' }) =>
    [key, abbreviate(value), create_revision, mod_revision, version, lease].join(' '),
  );
}

export async function mapToRecord<Value>(keys: readonly string[], read: (key: string) => Promise<Value>) {
  return Object.fromEntries(await Promise.all(keys.map(async (key) => [key, await read(key)] as const)));
}

export async function readStore(call: EtcdCall, earlierRevisions: readonly string[]): Promise<StoreContents> {
  const { header, leases = [] } = await call<{ header: { revision: string }; leases?: { ID: string }[] }>(
    'lease/leases',
  );
  const { users = [] } = await call<{ users?: string[] }>('auth/user/list');
  const { roles = [] } = await call<{ roles?: string[] }>('auth/role/list');
  const readLease = async (ID: string) => {
    const lease = await call<{ grantedTTL: string; keys?: string[] }>('lease/timetolive', { ID, keys: true });
    return { ttl: lease.grantedTTL, keys: lease.keys?.toSorted() ?? [] };
  };
  const readRevision = (revision: string) =>
    readKeys(call, revision).catch((error) =>
      error.code === OUT_OF_RANGE ? ('compacted' as const) : Promise.reject(error),
    );
  const readUser = async (name: string) => (await call<{ roles?: string[] }>('auth/user/get', { name })).roles ?? [];
  const readRole = async (role: string) => (await call<{ perm?: object[] }>('auth/role/get', { role })).perm ?? [];
  const leaseIds = leases.map(({ ID }) => ID);
  return {
    revision: header.revision,
    keys: await readKeys(call),
    history: await mapToRecord(earlierRevisions, readRevision),
    leases: await mapToRecord(leaseIds, readLease),
    users: await mapToRecord(users, readUser),
    roles: await mapToRecord(roles, readRole),
  };
}
