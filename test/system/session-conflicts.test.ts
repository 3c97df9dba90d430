/** Overlapping requests on one web session, through Express in several web processes. */
import { once } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import { isDeepStrictEqual, promisify } from 'node:util';
import { RegisterStore, saveFirst } from '@polder/client/express-session';
import { startCluster } from '@polder/server';
import { seedCount } from '@polder/test-support/seeds';
import express from 'express';
import session from 'express-session';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';

const MINUTE = 60_000;
let cluster;

beforeAll(async () => void (cluster = await startCluster({ members: 1 })));
afterAll(() => cluster.close());

const call = (session, method) => promisify(session[method]).call(session);
const copy = (value) => JSON.parse(JSON.stringify(value ?? null));

/** Returns registers that record their calls. A write first yields, so that the saves of two processes interleave. */
function observe(source, calls) {
  const record =
    (name) =>
    (...args) => (calls.push(name), source[name](...args));
  return {
    entries: record('entries'),
    delete: record('delete'),
    write: (...args) => setImmediate().then(() => record('write')(...args)),
    session: () => observe(source.session(), calls),
  };
}

/** Starts three web processes, and returns a browser. Each of its requests names the function that handles it. */
async function startSite(options = {}, middleware = [saveFirst]) {
  const calls = [];
  const handlers = [];
  const urls = [];
  for (let index = 0; index < 3; index++) {
    const store = new RegisterStore(observe(cluster.client('m1').registers, calls));
    const defaults = { secret: 's', resave: false, saveUninitialized: false, cookie: { maxAge: 30 * MINUTE } };
    const app = express().use(session({ store, ...defaults, ...options }), ...middleware);
    app.use(async (request, response) => {
      response.json((await handlers[request.headers['x-handler']](request.session, request, response)) ?? null);
    });
    app.use((error, _request, response, _next) => response.status(error.status ?? 500).json(error.code));
    const server = app.listen(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    urls.push(`http://127.0.0.1:${server.address().port}`);
  }
  const site = {
    calls,
    cookie: '',
    async send(handler, { process = 0, path = '/', ...init } = {}) {
      const headers = { cookie: site.cookie, 'x-handler': handlers.push(handler) - 1 };
      const signal = AbortSignal.timeout(60_000);
      const response = await fetch(urls[process] + path, { method: 'POST', headers, signal, ...init });
      site.cookie = response.headers.get('set-cookie')?.split(';')[0] ?? site.cookie;
      return { status: response.status, headers: response.headers, body: await response.json().catch(() => null) };
    },
    /** Resolves when the request has loaded its session, with a function that lets it run and returns its response. */
    async begin(handler, init) {
      const loaded = Promise.withResolvers();
      const released = Promise.withResolvers();
      const response = site.send((...args) => (loaded.resolve(), released.promise.then(() => handler(...args))), init);
      await Promise.race([loaded.promise, response]);
      return () => (released.resolve(), response);
    },
    async overlap(slow, fast, init) {
      const finish = await site.begin(slow, init);
      await site.send(fast, { process: 1 });
      return finish();
    },
    async show() {
      const { cookie, ...fields } = (await site.send((s) => s)).body;
      return { ...fields, cookie: { maxAge: Math.round(cookie.originalMaxAge / MINUTE) * MINUTE } };
    },
  };
  await site.send((s) => (s.visits = 0));
  return site;
}

/** Each takes the session and a number that is unique to the request. It is both a handler and its model. */
const PROGRAMS = {
  admin: (s, n) => void Object.assign(s, { user: { id: n }, role: 'admin' }),
  guest: (s, n) => void Object.assign(s, { user: { id: n }, role: 'viewer' }),
  remember: (s, n) => void (Object.assign(s, { remembered: n }).cookie.maxAge = (30 + (n % 2)) * MINUTE),
  logOut: (s) => void delete s.user,
  verify: (s) => s.user && (s.user.isVerified = s.role),
  refresh: (s, n) => 'user' in s && (s.user = { id: n }),
  add: (s, n) => delete s.total && (s.cart ??= []).push(n),
  total: (s) => (s.total = s.cart?.length ?? 0),
  count: (s) => (s.visits = (s.visits ?? 0) + 1),
  seen: (s, n) => (s.seen = n),
  clear: (s) => Object.keys(s).forEach((name) => name === 'cookie' || delete s[name]),
  read: (s) => [s.user, s.role, s.cart],
};

/** Whether running the requests one by one, in some order, gives their answers and leads from `state` to `final`. */
function isSerializable(state, requests, final) {
  if (requests.length === 0) return isDeepStrictEqual(state, final);
  return requests.some((next) => {
    const after = copy(state);
    const others = requests.filter((each) => each !== next);
    const body = copy(PROGRAMS[next.name](after, next.n));
    return isDeepStrictEqual(body, next.body) && isSerializable(after, others, final);
  });
}

// On a failure, fast-check prints the seed.
test('the answers and the stored session are those of the acknowledged requests in some order (WS1, WS2)', async () => {
  const site = await startSite();
  const request = fc.record({
    name: fc.constantFrom(...Object.keys(PROGRAMS)),
    process: fc.nat(2),
    method: fc.constantFrom('POST', 'POST', 'GET'),
    savesItself: fc.boolean(),
    endsAlone: fc.boolean(),
  });
  let serial = 0;
  let refusalCount = 0;
  const play = async (plans) => {
    site.cookie = '';
    await site.send((s) => PROGRAMS.guest(s, 0));
    const before = await site.show();
    const begun = [];
    for (const { name, savesItself, endsAlone, ...init } of plans) {
      const n = ++serial;
      const handler = async (s) => {
        const body = PROGRAMS[name](s, n);
        if (savesItself) await call(s, 'save');
        return body;
      };
      begun.push({ name, n, endsAlone, method: init.method, finish: await site.begin(handler, init) });
    }
    const ending = [];
    for (const each of begun) {
      ending.push(each.finish().then((response) => ({ ...each, ...response })));
      if (each.endsAlone) await Promise.all(ending);
    }
    const { 200: acknowledged = [], 409: refused = [] } = Object.groupBy(
      await Promise.all(ending),
      ({ status }) => status,
    );
    refusalCount += refused.length;
    expect(acknowledged.length + refused.length).toBe(plans.length);
    expect(refused.filter(({ name, method }) => name === 'read' || method === 'GET')).toEqual([]);
    expect(acknowledged).not.toEqual([]);
    expect(isSerializable(before, acknowledged, await site.show())).toBe(true);
  };
  const plans = fc.array(request, { minLength: 3, maxLength: 5 });
  await fc.assert(fc.asyncProperty(plans, play), { numRuns: seedCount({ sample: 15, full: 300 }) });
  expect(refusalCount).toBeGreaterThan(0);
}, 300_000);

test.each([
  ['reads', {}, (s) => s.visits],
  ['reads with resave and rolling', { resave: true, rolling: true }, (s) => s.visits],
  ['saves an unchanged session', {}, (s) => call(s, 'save')],
])('a request that %s costs one read of the registers', async (_, options, handler) => {
  const site = await startSite(options);
  await site.send(handler);
  site.calls.length = 0;
  await site.send(handler);
  expect(site.calls).toEqual(['entries']);
});

test('a save costs two reads, two writes and a deletion', async () => {
  const site = await startSite();
  const { body } = await site.send(async (s) => {
    site.calls.length = 0;
    await call(Object.assign(s, { visits: 1 }), 'save');
    return site.calls;
  });
  expect(body).toEqual(['write', 'entries', 'entries', 'write', 'delete']);
});

const count = (s) => ++s.visits;

test.each([
  ['leaves the save to saveFirst', count],
  ['passes on the error of its own save', (s) => (count(s), call(s, 'save'))],
  ['ignores the error of its own save', (s) => (count(s), call(s, 'save').catch(() => null))],
])('if a handler %s, a refused GET is repeated, and a refused POST gets an error', async (_, handler) => {
  const site = await startSite();
  const post = await site.overlap(handler, count);
  expect([post.status, post.body, post.headers.get('set-cookie')]).toEqual([409, 'Conflict', null]);
  expect((await site.overlap(handler, count, { method: 'GET' })).status).toBe(200);
  expect((await site.show()).visits).toBe(3);
});

test('a handler that reloads after a conflict keeps its response', async () => {
  const site = await startSite();
  const retry = async (s, request) => {
    count(s);
    await call(s, 'save').catch(() => call(s, 'reload'));
    return count(request.session);
  };
  expect(await site.overlap(retry, count)).toMatchObject({ status: 200, body: 2 });
});

test('a change after a reload is saved, even if it restores what the request had loaded first', async () => {
  const site = await startSite();
  await site.overlap((s, request) => call(s, 'reload').then(() => (request.session.visits = 0)), count);
  expect((await site.show()).visits).toBe(0);
});

test.each(['/', '/a/b', '/a/?next=/b', '//other.example/', '/a:b'])(
  'a refused GET of %s is redirected to itself, without cookies',
  async (path) => {
    const site = await startSite();
    const handler = (s, _, response) => response.cookie('shown', count(s)) && null;
    const { status, headers } = await site.overlap(handler, count, { method: 'GET', path, redirect: 'manual' });
    const url = `http://shop.test${path}`;
    expect([status, new URL(headers.get('location'), url).href, headers.get('set-cookie')]).toEqual([307, url, null]);
  },
);

test('a slow request does not replace the cookie of a later login', async () => {
  const site = await startSite();
  await site.overlap(count, (s, request) => call(s, 'regenerate').then(() => (request.session.user = 'ann')));
  expect((await site.show()).user).toBe('ann');
});

test('a request that has saved its user cannot give a role to the user of a later login', async () => {
  const site = await startSite();
  const { status } = await site.send(async (s) => {
    await call(Object.assign(s, { user: 'ann', role: 'viewer' }), 'save');
    await site.send((other) => void Object.assign(other, { user: 'bob', role: 'viewer' }), { process: 1 });
    s.role = 'admin';
    await expect(call(s, 'save')).rejects.toThrow(
      '"user", which this request has read, or has assigned and already saved',
    );
  });
  expect(status).toBe(409);
  expect(await site.show()).toMatchObject({ user: 'bob', role: 'viewer' });
});

test('a reload after a save lets another request assign the saved fields', async () => {
  const site = await startSite();
  const { status } = await site.send(async (s, request) => {
    await call(Object.assign(s, { seen: 1, status: 'running' }), 'save');
    await call(s, 'reload');
    await site.send((other) => (other.seen = 2), { process: 1 });
    request.session.status = 'done';
  });
  expect(status).toBe(200);
  expect(await site.show()).toMatchObject({ seen: 2, status: 'done' });
});

test('overlapping requests may set the same cookie deadline again, but not different ones', async () => {
  const site = await startSite();
  const deadlineMs = Date.now() + 60 * MINUTE;
  const assign =
    (name, expiresAtMs = deadlineMs) =>
    (s) => {
      s.cookie.expires = new Date(expiresAtMs);
      s[name] = true;
    };
  await site.send(assign('first'));
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 2_000, shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
  expect((await site.overlap(assign('slow'), assign('fast'))).status).toBe(200);
  expect(await site.show()).toMatchObject({ slow: true, fast: true });
  expect((await site.overlap(assign('late'), assign('extended', deadlineMs + MINUTE))).status).toBe(409);
});

test.each(['POST', 'GET'])(
  'without saveFirst, a refused save of a %s answers 409, and is not repeated (WS3, WS4)',
  async (method) => {
    const site = await startSite({}, []);
    await site.send((session) => (session.cart = ['first']));
    const add = (item) => (session) => (session.cart = [...session.cart, item]);
    const addSlowly = vi.fn(add('slow'));
    expect(await site.overlap(addSlowly, add('fast'), { method })).toMatchObject({ status: 409, body: 'Conflict' });
    expect([(await site.send((session) => session.cart)).body, addSlowly.mock.calls.length]).toEqual([
      ['first', 'fast'],
      1,
    ]);
  },
);

test.each([
  [200, 409, null],
  [401, 401, 'max-age=60'],
])(
  'after a refused save, a response with the status %i has %i, and only its own caching',
  async (own, status, caching) => {
    const site = await startSite({}, []);
    await site.send((session) => (session.tries = 0));
    const count = (session, _, response) => (response.status(own).set('cache-control', 'max-age=60'), ++session.tries);
    const response = await site.overlap(count, (session) => (session.tries += 5));
    expect([response.status, response.headers.get('cache-control')]).toEqual([status, caching]);
  },
);
