/** The operator turns on authentication, and then checks that members refuse what a user may not do. */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@polder/client';
import { oracle } from './current-oracle.ts';
import { CLIENT_PORT } from './hosts.ts';
import { request, retry, toCredentials } from './member-requests.ts';

const KEY_RANGES = { app: ['\0', '\0'], guest: ['guest/', 'guest0'] };
const OTHERS_KEY = { key: btoa('balance') };
/** What neither the guest nor an anonymous client may ever do. */
const FORBIDDEN = [
  ['/v3/kv/range', OTHERS_KEY],
  ['/v3/kv/range', { ...OTHERS_KEY, serializable: true }],
  ['/v3/kv/put', OTHERS_KEY],
  ['/v3/kv/txn', { success: [{ request_range: OTHERS_KEY }] }],
  ['/v3/maintenance/hashkv', {}],
  ['/polder/registers/read', { key: 's0', level: 'eventual', timeoutMs: 1_000 }],
  ['/polder/snapshot'],
];

/** Repeats a command. etcd's API reports only by its text that an earlier attempt has succeeded. */
function administer(path, body) {
  const ignoreRepeat = (error) => (/already exists|not granted/.test(error.message) ? null : Promise.reject(error));
  return retry((via) => request(via, `/v3/auth/${path}`, body).catch(ignoreRepeat));
}

export async function enableAuth() {
  const addUser = async (name) => {
    await administer('user/add', toCredentials(name));
    await administer('role/add', { name });
    const [key, end] = KEY_RANGES[name]?.map((bound) => btoa(bound)) ?? [];
    if (key !== undefined)
      await administer('role/grant', { name, perm: { permType: 'READWRITE', key, range_end: end } });
    await administer('user/grant', { user: name, role: name });
  };
  await Promise.all(['root', 'app', 'guest'].map(addUser));
  await administer('enable', {});
  for (const host of oracle.placedHosts) await retry(() => request(host, '/v3/kv/range', OTHERS_KEY));
}

function expectRefusal(user, path, body) {
  const ask = (host) =>
    request(host, path, body, user).then(
      () => oracle.fail('Access control', `${host} served ${path} to ${user ?? 'an anonymous client'}`),
      () => polder.reached('a request is refused'),
    );
  return Promise.all(oracle.placedHosts.map(ask));
}

export async function checkAccessControl() {
  const askForbidden = async () => {
    for (; !oracle.isHealed; await sleep(oracle.draw(1_500)))
      void expectRefusal(oracle.pick(['guest', null]), ...oracle.pick(FORBIDDEN));
  };
  void askForbidden();
  const guests = [];
  for (; !oracle.isHealed; await sleep(oracle.draw(3_000))) {
    // An attempt whose outcome is unknown could still grant a role later, so each round has a user of its own.
    const name = oracle.newKey('guest');
    await administer('user/add', toCredentials(name));
    const grant = request(oracle.pick(oracle.placedHosts), '/v3/auth/user/grant', { user: name, role: 'guest' });
    if ((await grant.catch(() => null)) === null) continue;
    const guest = await retry((via) => logIn(via, name));
    guests.push(guest);
    // The services' logins and watches must survive a change of their own role.
    await administer('role/grant', { name: 'app', perm: { permType: 'READ', key: btoa(name) } });
    await administer('user/revoke', { name, role: 'guest' });
    await retry((via) => request(via, '/v3/kv/put', { key: btoa(name), value: btoa('secret') }));
    for (const each of guests)
      void each.get(name).then(
        () => failFor(name),
        () => {},
      );
    await expectRefusal(name, oracle.pick(['/v3/kv/put', '/v3/kv/range']), { key: btoa(name) });
  }
  await Promise.all(guests.map((guest) => guest.close()));
}

const failFor = (key) => oracle.fail('Access control', `a login from before its revocation has seen ${key}`);

/** Returns a client that stays logged in. It watches a key that is written only after the user has lost its role. */
async function logIn(host, name) {
  const guest = await connect([`${host}:${CLIENT_PORT}`], { user: toCredentials(name) });
  const { revision } = await guest.get(name).catch((error) => guest.close().then(() => Promise.reject(error)));
  const watch = async () => {
    for await (const _ of guest.watch(name, { from: revision + 1 })) failFor(name);
  };
  watch().catch(({ code }) => code === 'PermissionDenied' && polder.reached('a watch loses its permission'));
  return guest;
}
