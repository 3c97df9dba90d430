/** Parallel requests of one session, each of which saves only its own changes. */
import { promisify } from 'node:util';
import { RegisterStore } from '@polder/client/express-session';
import { startCluster } from '@polder/server';
import { seedCount } from '@polder/test-support/seeds';
import fc from 'fast-check';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';

const MINUTE = 60_000;
let cluster;
let registers;

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  cluster = await startCluster({ members: 1 });
  ({ registers } = cluster.client('m1'));
});
afterEach(async () => {
  vi.useRealTimers();
  await cluster.close();
});

const pass = (minutes) => vi.setSystemTime(Date.now() + minutes * MINUTE);
const call = (session, method) => promisify(session[method]).call(session);
const load = (store, id = 'a') => promisify(store.load).call(store, id);

async function create(fields, options, id = 'a') {
  const store = new RegisterStore(registers, options);
  const cookie = { originalMaxAge: 10 * MINUTE, expires: new Date(Date.now() + 10 * MINUTE) };
  await store.set(id, { cookie, ...fields });
  return store;
}

async function read(store, id = 'a') {
  const { cookie: _, ...fields } = await store.get(id);
  return fields;
}

/** Two requests load the session. The fast one saves first. */
async function race(store, changeFast, changeSlow) {
  const fast = await load(store);
  const slow = await load(store);
  changeFast(fast);
  await call(fast, 'save');
  changeSlow(slow);
  await call(slow, 'save');
  return slow;
}

const PATHS = ['page', 'theme', 'cart.milk', 'cart.tea', 'cart.gifts.card', 'cart.gifts.bow', 'user', 'user.seen'];

/** Sets or deletes a field, unless the object that holds it is gone. */
function applyChange(session, path, value) {
  const names = path.split('.');
  const name = names.pop();
  const parent = names.reduce((object, each) => object?.[each], session);
  if (value === undefined) delete parent?.[name];
  else if (parent !== undefined) parent[name] = value;
}

test('parallel requests in several processes have the effect of their changes, in the order of their saves', async () => {
  const step = fc.record({
    index: fc.nat(2),
    action: fc.constantFrom('set', 'set', 'set', 'delete', 'save', 'save', 'touch', 'reload'),
    path: fc.constantFrom(...PATHS),
  });
  let serial = 0;
  const play = async (steps) => {
    const id = `s${++serial}`;
    const model = { user: { name: 'ann' }, cart: { milk: 1, gifts: {} } };
    await create(model, {}, id);
    const stores = [0, 1].map(() => new RegisterStore(registers));
    const requests = await Promise.all([0, 1, 2].map(async (index) => (await load(stores[index % 2], id)).req));
    const unsaved = requests.map(() => new Map());
    for (const { index, action, path } of steps) {
      const { session, sessionStore } = requests[index];
      const changes = unsaved[index];
      if (action === 'set' || action === 'delete') {
        // Nobody logs in again, and every value is new.
        const value = action === 'delete' || path === 'user' ? undefined : [++serial];
        const before = JSON.stringify(session);
        if (!changes.has(path)) applyChange(session, path, value);
        if (JSON.stringify(session) !== before) changes.set(path, value);
        continue;
      }
      if (action === 'touch') await sessionStore.touch(id, session.touch());
      else await call(session, action);
      if (action === 'save') for (const change of changes) applyChange(model, ...change);
      if (action !== 'touch') changes.clear();
      expect(await read(sessionStore, id)).toEqual(model);
    }
  };
  const steps = fc.array(step, { minLength: 30, maxLength: 30 });
  await fc.assert(fc.asyncProperty(steps, play), { numRuns: seedCount({ sample: 60, full: 1_000 }) });
});

test.each([
  ['create one object', {}, (s) => (s.cart = { milk: 1 }), (s) => (s.cart = { tea: 1 }), { cart: { milk: 1, tea: 1 } }],
  ['empty and fill a cart', { cart: { milk: 1 } }, (s) => (s.cart = {}), (s) => (s.cart.tea = 1), { cart: { tea: 1 } }],
  ['change one array', { list: [1] }, (s) => s.list.push(2), (s) => s.list.push(3), { list: [1, 3] }],
  ['clear and change a user', { user: { id: 1 } }, (s) => (s.user = null), (s) => (s.user.seen = 1), { user: null }],
  [
    'use the names of Object.prototype',
    { cart: {} },
    (s) => (s.cart.constructor = 1),
    (s) => (s.cart = JSON.parse('{"__proto__":2}')),
    JSON.parse('{"cart":{"constructor":1,"__proto__":2}}'),
  ],
])('two requests that %s are merged', async (_, initial, changeFast, changeSlow, expected) => {
  const store = await create(initial);
  await race(store, changeFast, changeSlow);
  expect(JSON.stringify(await read(store))).toBe(JSON.stringify(expected));
});

test.each([
  ['nobody changes maxAge', {}, (s) => (s.user = 'ann'), 10],
  ['the other request extends maxAge', {}, (s) => (s.cookie.maxAge = 600 * MINUTE), 600],
  ['the other request shortens maxAge', {}, (s) => (s.cookie.maxAge = 2 * MINUTE), 2],
  [
    'ttl depends on what the other request sets',
    { ttl: ({ user }) => (user ? 6_000 : 600) },
    (s) => (s.user = 'ann'),
    100,
  ],
  ['ttl reads the cookie', { ttl: ({ cookie }) => cookie.maxAge / 1_000 }, (s) => (s.user = 'ann'), 5],
])('a slow save and its touch keep the lifetime if %s', async (_, options, changeFast, minutes) => {
  await create({});
  const store = new RegisterStore(registers, options);
  pass(5);
  const slow = await race(store, changeFast, (session) => (session.page = 1));
  await store.touch('a', slow.touch());
  pass(minutes - 0.5);
  expect(await store.get('a')).not.toBeNull();
  pass(1);
  expect(await store.get('a')).toBeNull();
});

test('a member that lacks the latest save does not make the next one undo a change', async () => {
  const store = await create({ user: 'ann', page: 0 });
  const { entry } = await registers.read('sess:a/saved');
  const slow = await race(
    store,
    (session) => delete session.user,
    (session) => (session.page = 1),
  );
  await registers.write('sess:a/saved', JSON.stringify(entry.json()));
  await call(Object.assign(slow, { theme: 'dark' }), 'save');
  expect(await read(store)).toEqual({ page: 1, theme: 'dark' });
});

test('a session that is saved under another ID replaces what is there', async () => {
  const store = await create({ user: 'ann' });
  await create({ user: 'bob', isAdmin: true }, {}, 'b');
  await store.set('b', await store.get('a'));
  expect(await read(store, 'b')).toEqual({ user: 'ann' });
});
