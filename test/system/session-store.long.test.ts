/** The store for express-session on one member. The clock of the test is that of both the member and the web process. */
import { once } from 'node:events';
import { ServerResponse } from 'node:http';
import { connect as connectHttp2, createServer as createHttp2Server } from 'node:http2';
import { promisify } from 'node:util';
import { ClientError } from '@polder/client';
import { RegisterStore, saveFirst } from '@polder/client/express-session';
import { startCluster } from '@polder/server';
import express from 'express';
import session from 'express-session';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';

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
const create = (user, minutes = 10) => ({ cookie: { originalMaxAge: minutes * MINUTE }, user });
const listKeys = async () => (await Array.fromAsync(registers.entries({ prefix: '' }))).map(({ key }) => key);

test('a session slides with touch, keeps its last save, ends after maxAge, and is then freed', async () => {
  const store = new RegisterStore(registers);
  await store.set('a', create('first'));
  const stale = await store.get('a');
  await store.set('a', create('second'));
  for (let i = 0; i < 10; i++) {
    pass(9);
    await store.touch('a', stale);
    expect((await store.get('a')).user).toBe('second');
  }
  expect((await listKeys()).length).toBeLessThanOrEqual(3);
  pass(10);
  await store.touch('a', stale);
  expect(await store.get('a')).toBeNull();
  pass(10);
  expect(await listKeys()).toEqual([]);
});

test('a save that shortens a session is not undone by a touch with the old cookie, or by an old copy', async () => {
  const store = new RegisterStore(registers);
  await store.set('a', create('long'));
  const stale = await store.get('a');
  pass(9);
  await store.touch('a', stale);
  await store.set('a', create('short', 1));
  await store.touch('a', stale);
  for (let i = 0; i < 30; i++) {
    pass(1);
    expect(await store.get('a')).toBeNull();
  }
});

test('a cookie that has expired ends the session', async () => {
  const store = new RegisterStore(registers);
  for (const method of ['set', 'touch']) {
    await store.set(method, create('ann'));
    await store[method](method, { cookie: { expires: new Date(0), originalMaxAge: -1 }, user: 'ann' });
    expect(await store.get(method)).toBeNull();
  }
});

test('every session ends after maxLifetime, even for a request that read it long before', async () => {
  const store = new RegisterStore(registers, { maxLifetime: '20m' });
  await store.set('a', create('ann'));
  const slow = store.createSession({ sessionID: 'a' }, await store.get('a'));
  for (let i = 0; i < 3; i++) {
    pass(6);
    await store.set('a', create('ann'));
    expect(await store.get('a')).not.toBeNull();
  }
  pass(6);
  await expect(store.set('a', create('ann'))).rejects.toMatchObject({ code: 'Misused' });
  expect(await store.get('a')).toBeNull();
  pass(100);
  await store.set('a', slow);
  expect(await store.get('a')).toBeNull();
  await expect(store.set('b', create('bob', 21))).rejects.toMatchObject({
    code: 'Misused',
    message: expect.stringContaining('maxLifetime'),
  });
});

test.each([
  [{ ttl: 120 }, {}, 2],
  [{ ttl: 120 }, { originalMaxAge: 5 * MINUTE }, 5],
  [{ ttl: ({ user }) => user.length * 60 }, { originalMaxAge: 5 * MINUTE }, 3],
  [{ maxLifetime: '4m' }, {}, 4],
])('with %o and the cookie %o, an unused session lasts %i minutes', async (options, cookie, minutes) => {
  const store = new RegisterStore(registers, { ...options, disableTouch: true });
  await store.set('a', { cookie, user: 'ann' });
  pass(minutes - 0.5);
  await store.touch('a', await store.get('a'));
  pass(0.5);
  expect(await store.get('a')).toBeNull();
});

test('all, length and clear see only the live sessions of their own store, whatever the IDs', async () => {
  const [store, other] = ['sess:', 'sess:admin:'].map((prefix) => new RegisterStore(registers, { prefix }));
  const ids = ['a', 'a/saved', 'a-b', 'ü %', ...Array.from({ length: 300 }, (_, i) => `n${i}`)];
  await Promise.all([...ids, 'gone'].map((id) => store.set(id, create(id))));
  await Promise.all([store.set('brief', create('brief', 1)), other.set('root', create('root')), store.destroy('gone')]);
  pass(1);
  expect((await store.all()).map(({ id, user }) => [id, user]).sort()).toEqual(ids.map((id) => [id, id]).sort());
  expect([await store.length(), (await store.ids()).sort()]).toEqual([ids.length, ids.toSorted()]);
  await store.clear();
  for (const id of ['a', 'brief', 'gone'])
    await expect(store.set(id, create('again'))).rejects.toMatchObject({ code: 'Misused' });
  expect([await store.length(), await other.length()]).toEqual([0, 1]);
});

/** Starts an Express application, and logs in. `visit` sends a request with the cookie of that login. */
async function logIn(store, ...middleware) {
  const [started, mayEnd] = [Promise.withResolvers(), Promise.withResolvers()];
  const app = express();
  app.use(
    session({ store, secret: 's', resave: false, saveUninitialized: false, cookie: { maxAge: 30 * MINUTE } }),
    ...middleware,
  );
  app.get('/buy', (request, response) => Object.assign(request.session, { cart: 1 }).save(() => response.end()));
  app.get('/rename', (request, response, next) => {
    request.session.user = 'bob';
    response.redirect('/user');
    response.status(200).send('too late');
    if (request.query.goesOn) next();
  });
  app.get('/login', (request, response) => response.end((request.session.user = 'ann')));
  app.get('/remember', (request, response) =>
    request.session.regenerate(() =>
      request.session.save(() => {
        request.session.cookie.maxAge = 600 * MINUTE;
        response.redirect('/user');
      }),
    ),
  );
  app.get('/streamed', (request, response) => {
    if (request.query.changes) request.session.count = 1;
    response.write('[1');
    response.end(']');
  });
  app.get('/logout', (request, response) => request.session.destroy(() => response.end()));
  app.get('/user', (request, response) => response.end(request.session.user));
  app.get('/slow', async (request, response) => {
    started.resolve();
    await mayEnd.promise;
    response.end((request.session.page = 'report'));
  });
  app.use((error, _request, response, _next) => response.send(`${response.statusCode} ${error.code}`));
  const server = app.listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const url = `http://127.0.0.1:${server.address().port}`;
  const login = await fetch(`${url}/login`);
  await login.text();
  const visit = async (path) =>
    (await fetch(url + path, { headers: { cookie: login.headers.get('set-cookie') } })).text();
  expect(await visit('/user')).toBe('ann');
  return { url, visit, started, mayEnd };
}

test('a logout ends the session of its cookie, even on a side that has not seen the login', async () => {
  const store = new RegisterStore(registers);
  const { visit } = await logIn(store);
  vi.spyOn(store, 'get').mockImplementationOnce((_, callback) => callback(null, null));
  await visit('/logout');
  expect(await visit('/user')).toBe('');
});

test('a slow request of an Express application does not undo a logout', async () => {
  const { visit, started, mayEnd } = await logIn(new RegisterStore(registers));
  const slow = visit('/slow');
  await started.promise;
  await visit('/logout');
  mayEnd.resolve();
  expect([await slow, await visit('/user')]).toEqual(['report', '']);
});

/** Returns registers whose next writes go through the functions in `steps`, one each. */
function intercept(...steps) {
  const session = () => {
    const real = registers.session();
    const write = (...args) => (steps.shift() ?? ((send) => send()))(() => real.write(...args));
    return { ...real, write };
  };
  return { ...registers, session };
}

test.each([
  ['is lost with its member', () => Promise.reject(new ClientError('NoAnswer', 'unknown', 'The member is gone.'))],
  ['reaches only a member that has just been cut off', async () => ({ isDegraded: true })],
])('a save or a logout is repeated if its write %s', async (_, fault) => {
  const onDegraded = vi.fn();
  const createStore = () => new RegisterStore(Promise.resolve(intercept(fault)), { onDegraded });
  await createStore().set('a', create('ann'));
  expect((await createStore().get('a')).user).toBe('ann');
  await createStore().destroy('a');
  await expect(new RegisterStore(registers).set('a', create('again'))).rejects.toMatchObject({ code: 'Misused' });
  expect([await createStore().get('a'), onDegraded.mock.calls]).toEqual([null, []]);
});

test.each([
  ['throws', () => JSON.parse('')],
  ['rejects', () => Promise.reject(new Error('The log is closed.'))],
])('a call succeeds if onDegraded %s', async (_, onDegraded) => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  const degrade = async (send) => ({ ...(await send()), isDegraded: true });
  const store = new RegisterStore(intercept(...Array(10).fill(degrade)), { onDegraded });
  await store.set('a', create('ann'));
  expect((await store.get('a')).user).toBe('ann');
  expect(warn.mock.calls).toEqual([[expect.stringContaining('onDegraded'), { code: 'CallbackFailed' }]]);
});

test('a slow save that overtakes a later one does not end the session', async () => {
  const store = new RegisterStore(registers);
  const overtaken = async (send) => {
    pass(1);
    await store.set('a', create('fast'));
    await store.touch('a', create('fast'));
    return send();
  };
  await new RegisterStore(intercept(overtaken)).set('a', create('slow'));
  expect((await store.get('a')).user).toBe('slow');
});

test('wrong arguments are rejected, and a failure reaches the callback', async () => {
  for (const args of [[{ client: registers }], [registers, { ttl: '1h' }], [registers, { disableTTL: true }]])
    expect(() => new RegisterStore(...args)).toThrow(expect.objectContaining({ code: 'Misused' }));
  const error = await new Promise(
    (resolve) => void new RegisterStore(registers).set('a', { cookie: {}, big: 1n }, resolve),
  );
  expect(error).toBeInstanceOf(TypeError);
});

test('a call sees the writes that its store was given before', async () => {
  const store = new RegisterStore(registers);
  const results = await Promise.all([
    store.set('a', create('ann')),
    store.get('a'),
    store.destroy('a'),
    store.get('a'),
  ]);
  expect([results[1].user, results[3]]).toEqual(['ann', null]);
});

test("a handler's own save extends the session, and is not repeated", async () => {
  const store = new RegisterStore(registers);
  const { visit } = await logIn(store, saveFirst);
  const set = vi.spyOn(store, 'set');
  for (const path of ['/user', '/buy', '/buy']) {
    pass(25);
    await visit(path);
  }
  pass(29);
  expect([await visit('/user'), set.mock.calls.length]).toEqual(['ann', 2]);
});

test('with saveFirst, a redirect follows the save, and a failed save is an error', async () => {
  const store = new RegisterStore(registers);
  const { visit } = await logIn(store, saveFirst);
  const otherProcess = new RegisterStore(registers);
  const set = vi.spyOn(store, 'set').mockImplementation((...args) => otherProcess.set(...args));
  set.mockImplementationOnce((_id, _session, callback) => callback({ code: 'NoSpace' }));
  expect([await visit('/rename'), await visit('/rename?goesOn=1')]).toEqual(['500 NoSpace', 'bob']);
});

test.each([
  ['its own save', (request) => request.session, 'failed'],
  ["a parallel request's save", () => create('bob'), 'sent'],
])('saveFirst waits for %s, and reports only its own failure', async (_, getSaved, expected) => {
  const store = new RegisterStore(intercept(() => Promise.reject(new ClientError('NoSpace', 'notApplied', 'Full.'))));
  const request = { session: create('ann'), sessionID: 'a', sessionStore: store };
  const { promise, resolve } = Promise.withResolvers();
  const response = Object.assign(new ServerResponse({}), { end: () => resolve('sent') });
  saveFirst(request, response, (error) => error && resolve('failed'));
  void store.set('a', getSaved(request));
  response.end();
  expect(await promise).toBe(expected);
});

test('with saveFirst, no byte of a response leaves before the write that express-session adds', async () => {
  let socket;
  const sentDuringWrites = [];
  const observe = async (send) => {
    const result = await send();
    if (socket !== undefined) sentDuringWrites.push(socket.bytesWritten - socket.writableLength);
    return result;
  };
  const noteSocket = (request, _, next) => {
    if (request.path === '/remember') ({ socket } = request);
    next();
  };
  const store = new RegisterStore(intercept(...Array(20).fill(observe)));
  const { url } = await logIn(store, noteSocket, saveFirst);
  const set = vi.spyOn(store, 'set');
  await (await fetch(`${url}/remember`, { redirect: 'manual' })).text();
  expect([set.mock.calls.length, new Set(sentDuringWrites).size]).toEqual([2, 1]);
});

test('saveFirst passes on the last chunk of a streamed response, with or without a session', async () => {
  const { url, visit } = await logIn(new RegisterStore(intercept()), saveFirst);
  for (const path of ['/streamed', '/streamed?changes=1'])
    expect([await visit(path), await (await fetch(url + path)).text()]).toEqual(['[1]', '[1]']);
});

test.each([
  ['a function', () => {}],
  ['an object', { id: 1 }],
])('saveFirst sends the response if the application has set res.stream to %s', async (_, stream) => {
  const addStream = (_request, response, next) => {
    response.stream = stream;
    next();
  };
  const { visit } = await logIn(new RegisterStore(intercept()), addStream, saveFirst);
  expect(await visit('/streamed?changes=1')).toBe('[1]');
});

test('over HTTP/2, saveFirst holds back the stream of the response until the last write has ended', async () => {
  const write = Promise.withResolvers();
  const store = new RegisterStore(intercept((send) => write.promise.then(send)));
  const corked = Promise.withResolvers();
  const server = createHttp2Server((request, response) => {
    Object.assign(request, { sessionID: 'a', sessionStore: store });
    const end = response.end.bind(response);
    // Like express-session, this begins a write, sends the body, and ends the response after the write.
    response.end = (body) => {
      void store.set('a', create('ann'), () => end());
      response.write(body);
    };
    saveFirst(request, response, () => response.end('ann'));
    corked.resolve(response.stream.writableCorked);
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const client = connectHttp2(`http://127.0.0.1:${server.address().port}`);
  onTestFinished(() => client.destroy());
  const body = client.request().setEncoding('utf8').toArray();
  expect(await corked.promise).toBe(1);
  write.resolve();
  expect(await body).toEqual(['ann']);
});

test('saveFirst leaves a failed save to the handler that has waited for it', async () => {
  const full = () => Promise.reject(new ClientError('NoSpace', 'notApplied', 'Full.'));
  const { visit } = await logIn(new RegisterStore(intercept((send) => send(), full)), saveFirst);
  expect(await visit('/buy')).toBe('');
});

test('a logout that cannot be repeated causes a warning', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  const faults = ['NoSpace', 'Closed'].map((code) => () => Promise.reject(new ClientError(code, 'notApplied', code)));
  await new RegisterStore(intercept(...faults)).destroy('a');
  await vi.waitFor(() => expect(warn).toHaveBeenCalledWith(expect.any(String), { code: 'LogoutNotRepeated' }), 60_000);
});

test('most touches write nothing, and a session still lasts as long as its cookie', async () => {
  const write = vi.fn((send) => send());
  const store = new RegisterStore(intercept(...Array(100).fill(write)));
  await store.set('a', create('ann'));
  for (let i = 0; i < 20; i++) {
    pass(0.05);
    await store.touch('a', await store.get('a'));
  }
  pass(9.999);
  expect([write.mock.calls.length, await store.length()]).toEqual([3, 1]);
  pass(0.51);
  expect(await store.length()).toBe(0);
});

test('a new use of a destroyed ID fails, but the save of a session that was loaded is silent', async () => {
  const store = new RegisterStore(registers);
  await store.set('a', create('ann'));
  const loaded = await store.get('a');
  await store.destroy('a');
  await store.set('a', loaded);
  for (const cookie of [{ expires: Date.now() + MINUTE }, { originalMaxAge: MINUTE }])
    await expect(store.set('a', { cookie })).rejects.toMatchObject({ code: 'Misused' });
  expect(await store.get('a')).toBeNull();
});

test.each([
  ['finds the store full', [() => Promise.reject(new ClientError('NoSpace', 'notApplied', 'The store is full.'))]],
  ['is lost with a lone member', Array(3).fill(async () => ({ isDegraded: true }))],
])('a logout that %s ends the session, and is made final later', async (_, faults) => {
  await new RegisterStore(registers).set('a', create('ann'));
  await new RegisterStore(intercept(...faults)).destroy('a');
  expect(await new RegisterStore(registers).get('a')).toBeNull();
  await vi.waitFor(async () => expect(await listKeys()).toEqual(['sess:a/revoked']), 60_000);
});

describe('a save that overlaps another', () => {
  const call = (session, method) => promisify(session[method]).call(session);
  const load = (store, id = 'a') => promisify(store.load).call(store, id);

  async function createStore(fields, options, id = 'a') {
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

  test.each([
    ['reads the field', (s) => s.user],
    ['changes something within the field', (s) => (s.user.isVerified = true)],
    ['tests for the field', (s) => 'user' in s],
    ['tests for its own field', (s) => Object.hasOwn(s, 'user')],
    ['lists the fields', (s) => Object.keys(s)],
    ['serializes the session', (s) => JSON.stringify(s)],
  ])('is refused, and stores nothing, if a field has changed and its request %s', async (_, use) => {
    const store = await createStore({ user: { id: 1 } });
    const saving = race(
      store,
      (s) => delete s.user,
      (s) => [use(s), (s.page = 1)],
    );
    const message = expect.stringMatching(/"user".*reload/);
    await expect(saving).rejects.toMatchObject({ code: 'Conflict', outcome: 'notApplied', status: 409, message });
    expect([await read(store), await listKeys()]).toEqual([{}, ['sess:a/saved']]);
  });

  test.each([
    ['the cookie has changed', {}, (s) => (s.cookie.maxAge = 2 * MINUTE)],
    [
      'the option ttl reads a field that has changed',
      { ttl: ({ user }) => (user ? 6_000 : 600) },
      (s) => (s.user = 'ann'),
    ],
  ])('is refused if %s', async (_, options, changeFast) => {
    const store = await createStore({}, options);
    await expect(race(store, changeFast, (s) => (s.page = 1))).rejects.toMatchObject({ code: 'Conflict' });
  });

  test('stores what its request has assigned, even the value that it had loaded', async () => {
    const store = await createStore({ user: null, role: 'viewer' });
    await race(
      store,
      (s) => Object.assign(s, { user: 'ann', role: 'admin', theme: 'dark' }),
      (s) => Object.assign(s, { user: 'bob', role: 'viewer' }).user,
    );
    expect(await read(store)).toEqual({ user: 'bob', role: 'viewer', theme: 'dark' });
  });

  test('is refused if a field of its earlier save has changed, and succeeds after a reload', async () => {
    const store = await createStore({});
    const first = await load(store);
    await call(Object.assign(first, { user: 'ann' }), 'save');
    await call(Object.assign(await load(store), { user: 'bob' }), 'save');
    await expect(call(Object.assign(first, { isAdmin: true }), 'save')).rejects.toMatchObject({ code: 'Conflict' });
    await call(first, 'reload');
    await call(Object.assign(first.req.session, { page: 1 }), 'save');
    expect(await read(store)).toEqual({ user: 'bob', page: 1 });
  });

  test('is applied once if the answer to its write is lost, and keeps its claim meanwhile', async () => {
    const store = await createStore({ visits: 1 });
    let keys;
    const loseAnswer = async (send) => {
      await send();
      throw new ClientError('NoAnswer', 'unknown', 'The member is gone.');
    };
    const observe = async (send) => ((keys = await listKeys()), send());
    const session = await load(new RegisterStore(intercept((send) => send(), loseAnswer, observe)));
    session.visits++;
    await call(session, 'save');
    expect([await read(store), keys.length, await listKeys()]).toEqual([{ visits: 2 }, 2, ['sess:a/saved']]);
  });

  test('waits until the claim of a dead process has expired', async () => {
    await createStore({});
    await registers.write('sess:a/claim/dead', 'true', { ttl: '10s' });
    const expire = vi.fn((send) => (pass(1), send()));
    const store = new RegisterStore(
      intercept(
        (send) => send(),
        (send) => send(),
        expire,
      ),
    );
    await call(Object.assign(await load(store), { page: 1 }), 'save');
    expect([await read(store), expire.mock.calls.length]).toEqual([{ page: 1 }, 1]);
  });

  test('claims the session again if its process was paused for as long as a claim lasts', async () => {
    await createStore({});
    const now = performance.now.bind(performance);
    onTestFinished(() => void vi.restoreAllMocks());
    const pause = async (send) => {
      const result = await send();
      vi.spyOn(performance, 'now').mockImplementation(() => now() + 9_000);
      return result;
    };
    const write = vi.fn((send) => send());
    await call(Object.assign(await load(new RegisterStore(intercept(pause, write, write))), { page: 1 }), 'save');
    expect(write).toHaveBeenCalledTimes(2);
  });

  test('renews the lifetime, as does its touch', async () => {
    const store = await createStore({});
    pass(5);
    const slow = await race(
      store,
      (s) => (s.user = 'ann'),
      (s) => (s.page = 1),
    );
    await store.touch('a', slow.touch());
    pass(9.5);
    expect(await store.get('a')).not.toBeNull();
    pass(1);
    expect(await store.get('a')).toBeNull();
  });

  test('a member that lacks the latest save does not make the next one undo a change', async () => {
    const store = await createStore({ user: 'ann', page: 0 });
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
    const store = await createStore({ user: 'ann' });
    await createStore({ user: 'bob', isAdmin: true }, {}, 'b');
    await store.set('b', await store.get('a'));
    expect(await read(store, 'b')).toEqual({ user: 'ann' });
  });
});
