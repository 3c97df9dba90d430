import { breaker, coalesce, rateLimit, service } from '@polder/resilience';
import { VirtualPlatform } from '@polder/resilience/testing';
import { describe, expect, test } from 'vitest';
import { balancer } from './index.ts';

const answer = (status, headers) => () => new Response(null, { status, headers });
const hang = (signal) => new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
const refuse = () => Promise.reject(Object.assign(new Error('connect'), { code: 'ECONNREFUSED' }));

/** `reply` gets the signal and the number of the request. */
function setUp(reply, createOptions) {
  const clock = new VirtualPlatform();
  const { runtime } = clock;
  const hosts = [];
  const fetch = async (url, { signal }) => reply(signal, hosts.push(url.host));
  const api = balancer(
    Array.from({ length: 10 }, (_, index) => `instance-${index}:81`),
    { fetch, runtime },
  );
  const users = service('users', { fetch: api.fetch, runtime, ...createOptions(runtime) });
  const call = async (init, forMs = 5_000) => {
    let result;
    void users.fetch('/', init).then(
      ({ status }) => (result = status),
      (error) => (result = error),
    );
    await clock.advance(forMs);
    return result;
  };
  return { clock, hosts, call };
}

describe.each([
  [null, 3],
  [undefined, 4],
])('a service with retry: %s', (retry, maxAttempts) => {
  test.each([
    ['a GET that hangs', hang, {}, true],
    ['a GET with Retry-After', answer(503, { 'retry-after': '60' }), {}, true],
    ['an idempotent PUT', answer(503), { method: 'PUT', idempotent: true }, true],
    ['a refused POST', refuse, { method: 'POST' }, true],
    ['a POST with 429', answer(429), { method: 'POST' }, true],
    ['a POST with 503', answer(503, { 'retry-after': '0' }), { method: 'POST' }, false],
    ['a POST that hangs', hang, { method: 'POST' }, false],
    ['a refused stream', refuse, { method: 'PUT', idempotent: true, body: new ReadableStream() }, false],
  ])('tries another instance only if that is safe, unseen by its breaker: %s', async (_, fail, init, isRepeated) => {
    const reply = (signal, count) => (count === 1 ? fail : answer(204))(signal);
    const { hosts, call } = setUp(reply, (runtime) => ({
      retry,
      perAttempt: [breaker({ consecutiveFailures: 1, runtime })],
    }));
    expect([(await call(init)) === 204, new Set(hosts).size]).toEqual([isRepeated, isRepeated ? 2 : 1]);
  });

  test('does not multiply the attempts', async () => {
    const { hosts, call } = setUp(answer(503), () => ({ retry }));
    expect([await call(), hosts.length]).toEqual([503, maxAttempts]);
  });

  test('counts each request in its rate limit', async () => {
    const { hosts, call } = setUp(answer(503), (runtime) => ({
      retry,
      perAttempt: [rateLimit({ permits: 2, per: '1m', runtime })],
    }));
    expect(await call()).toMatchObject({ code: 'RATE_LIMITED', message: expect.stringContaining('"users"') });
    expect(hosts).toHaveLength(2);
  });

  test('names itself and the instance in its errors', async () => {
    const { hosts, call } = setUp(
      (signal, count) => (count === 1 ? hang(signal) : refuse()),
      () => ({ retry }),
    );
    expect((await call({ method: 'POST' })).message).toContain(`"users" timed out after 2000 ms at ${hosts[0]}`);
    expect(await call()).toMatchObject({ service: 'users', instance: hosts.at(-1) });
  });
});

test('instances that recover from a common outage share the calls', async () => {
  const reply = (signal) => (clock.now() > 2_000 && clock.now() < 7_000 ? hang(signal) : answer(204)());
  const { clock, hosts, call } = setUp(reply, () => ({ retry: null }));
  while (clock.now() < 16_000) await call({}, 40);
  const shares = Object.values(Object.groupBy(hosts.slice(-100), String)).map(({ length }) => length);
  expect(Math.max(...shares)).toBeLessThan(40);
});

test("a service shares responses through a balancer only if that has no fetch of the user's own", () => {
  const share = (options) => () =>
    service('api', { fetch: balancer(['127.0.0.1:1'], options).fetch, perCall: [coalesce()] });
  expect(share({})).not.toThrow();
  expect(share({ fetch: async () => new Response() })).toThrow('fetchAddsUser');
});
