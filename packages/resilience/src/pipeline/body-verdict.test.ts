import { buffer } from 'node:stream/consumers';
import { describe, expect, test } from 'vitest';
import { resetError, track, VirtualPlatform } from '../../test/policy-support.ts';
import { type BreakerOptions, breaker, bulkhead, hedge, pipeline, service, throttle } from '../index.ts';

/** A response whose body the test ends. */
function createResponse() {
  let controller!: ReadableByteStreamController;
  const stream = new ReadableStream({ type: 'bytes', start: (each) => void (controller = each) });
  controller.enqueue(new TextEncoder().encode('7'));
  return {
    response: new Response(stream),
    end: () => controller.close(),
    breakOff: () => controller.error(resetError()),
  };
}

async function fetchEndlessBody(_: unknown, init?: RequestInit): Promise<Response> {
  const { response, breakOff } = createResponse();
  init?.signal?.addEventListener('abort', breakOff);
  return response;
}

function setUp(options: Partial<BreakerOptions> = { consecutiveFailures: 2 }) {
  const clock = new VirtualPlatform();
  const { runtime } = clock;
  const circuit = breaker({ openFor: '1s', jitter: 0, runtime, ...options } as BreakerOptions);
  const users = pipeline('users', circuit, bulkhead({ limit: 1, runtime }));
  const call = async () => {
    const exchange = createResponse();
    expect(await users.run(() => exchange.response)).toBe(exchange.response);
    return exchange;
  };
  const fail = () => users.tryRun(() => Promise.reject(resetError()));
  const halfOpen = async () => {
    await fail();
    await fail();
    await clock.advance('1s');
  };
  return { clock, circuit, users, call, fail, halfOpen };
}

const bodyOf = (response: Response) => response.body as ReadableStream<Uint8Array>;
const READERS: Record<string, (response: Response) => Promise<unknown>> = {
  text: (response) => response.text(),
  json: (response) => response.json(),
  arrayBuffer: async (response) => Buffer.from(await response.arrayBuffer()),
  blob: async (response) => (await response.blob()).text(),
  'a clone': (response) => response.clone().text(),
  'the stream of a cloned response': (response) =>
    new Response((response.body, response.clone(), response.body)).text(),
  'text after a look at the stream': (response) => (response.body, response.text()),
  'for await': async (response) => buffer(bodyOf(response)),
  pipeThrough: (response) => buffer(bodyOf(response).pipeThrough(new TransformStream())),
  'a BYOB reader': async (response) => {
    const reader = bodyOf(response).getReader({ mode: 'byob' });
    const { value } = await reader.read(new Uint8Array(9));
    expect((await reader.read(new Uint8Array(9))).done).toBe(true);
    return Buffer.from(value as Uint8Array);
  },
};

test.each(Object.entries(READERS))('a call is judged by how its body ends, if read with %s', async (_, read) => {
  const { circuit, users, call } = setUp();
  const whole = await call();
  const content = read(whole.response);
  whole.end();
  expect(String(await content)).toBe('7');
  for (let count = 0; count < 2; count++) {
    const { response, breakOff } = await call();
    const reading = read(response);
    breakOff();
    await expect(reading).rejects.toMatchObject({ code: 'ECONNRESET' });
  }
  expect(users.counters()).toMatchObject({ calls: 3, succeeded: 1, failed: 2 });
  expect(circuit.state).toMatchObject({ state: 'open', lastFailure: { error: { code: 'ECONNRESET' } } });
});

test("the reader's own mistakes and its cancellation are no failures", async () => {
  const { users, call } = setUp();
  await expect((await users.run(() => new Response('<html>'))).json()).rejects.toThrow(SyntaxError);
  const { response, end } = await call();
  const text = response.text();
  await expect(response.text()).rejects.toThrow(TypeError);
  end();
  await text;
  const reader = bodyOf((await call()).response).getReader();
  await reader.read();
  await Promise.all([reader.read(), reader.cancel()]);
  expect(users.counters()).toMatchObject({ calls: 3, succeeded: 3, failed: 0 });
});

test('a failed body reaches the policies on both sides of a hedge, and is not retried', async () => {
  const { runtime } = new VirtualPlatform();
  const [outer, inner] = [breaker({ consecutiveFailures: 1, runtime }), throttle({ runtime })];
  const { response, breakOff } = createResponse();
  const perAttempt = [hedge({ after: '1s', idempotent: true, runtime }), inner];
  const users = service('users', { runtime, perCall: [outer], perAttempt, fetch: async () => response });
  const text = (await users.fetch('http://users/')).text();
  breakOff();
  await expect(text).rejects.toThrow();
  expect(outer.state.state).toBe('open');
  expect(inner.inspect()['refuseProbability']).toBeGreaterThan(0);
  expect(users.counters()).toMatchObject({ calls: 1, failed: 1, retries: 0 });
});

describe('a body that nobody reads', () => {
  test('holds no slot, and counts as a success even if the timeout aborts it later', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const users = service('users', {
      runtime,
      fetch: fetchEndlessBody,
      limit: bulkhead({ limit: 1, runtime }),
      retry: null,
    });
    for (let count = 0; count < 3; count++) await users.fetch('http://users/');
    await clock.advance(100);
    expect(users.counters()).toMatchObject({ succeeded: 3 });
    await clock.advance('1m');
    expect(users.counters()).toMatchObject({ calls: 3, failed: 0, timeouts: 0 });
  });

  test('ends a run of failures at once', async () => {
    const { circuit, call, fail } = setUp();
    await fail();
    await call();
    await fail();
    expect(circuit.state).toMatchObject({ state: 'closed', failures: 1 });
  });

  test("does not hold a probe's permit", async () => {
    const { circuit, call, halfOpen } = setUp();
    await halfOpen();
    await call();
    await call();
    expect(circuit.state.state).toBe('closed');
  });

  test.each([{ consecutiveFailures: 3 }, { failureRate: 0.9, calls: 3 }, { failureRate: 0.9, minimumCalls: 3 }])(
    'still opens a breaker with %o if it fails for a late reader, and no counter decreases',
    async (options) => {
      const { clock, circuit, users, call } = setUp(options);
      for (let count = 0; count < 3; count++) {
        expect(circuit.state).toMatchObject({ state: 'closed', failures: count });
        const { response, breakOff } = await call();
        await clock.advance(200);
        breakOff();
        await expect(response.text()).rejects.toThrow();
      }
      expect(circuit.state.state).toBe('open');
      expect(users.counters()).toMatchObject({ calls: 6, succeeded: 3, failed: 3 });
    },
  );
});

test.each([
  ['begins after the timeout', async () => {}],
  ['pauses until after the timeout', (reader: ReadableStreamDefaultReader) => reader.read()],
])('a reader that %s gets the error, but the target is not blamed', async (_, readFirst) => {
  const { clock, circuit } = setUp({ consecutiveFailures: 1 });
  const users = service('users', { runtime: clock.runtime, fetch: fetchEndlessBody, perAttempt: [circuit] });
  const reader = bodyOf(await users.fetch('http://users/')).getReader();
  await readFirst(reader);
  await clock.advance('5s');
  await expect(reader.read()).rejects.toThrow();
  expect(circuit.state).toMatchObject({ state: 'closed', failures: 0 });
  expect(users.counters()).toMatchObject({ calls: 1, succeeded: 1, timeouts: 0 });
});

describe('a probe', () => {
  test('whose body hangs until the timeout opens the breaker again, and for longer', async () => {
    const { clock, circuit, halfOpen } = setUp();
    await halfOpen();
    const users = service('users', { runtime: clock.runtime, fetch: fetchEndlessBody, perAttempt: [circuit] });
    track((await users.fetch('http://users/')).text());
    await clock.advance('4s');
    track((await users.fetch('http://users/')).text());
    await clock.advance('1s');
    expect(circuit.state).toMatchObject({
      state: 'open',
      retryAfterMs: 2_000,
      lastFailure: { error: { code: 'TIMEOUT' } },
    });
  });

  test('whose body is an endless stream closes the breaker', async () => {
    const { clock, circuit, users, call, halfOpen } = setUp();
    await halfOpen();
    track((await call()).response.text());
    await expect(call()).rejects.toMatchObject({ code: 'CIRCUIT_OPEN' });
    await clock.advance('1s');
    await call();
    expect(circuit.state.state).toBe('closed');
    expect(users.inspect().inFlight).toBe(2);
  });
});

describe.each([{ consecutiveFailures: 3 }, { failureRate: 0.5 }, { failureRate: 0.5, calls: 10 }])(
  'a breaker with %o',
  (options) => {
    test('stays closed if running streams lie between its failures', async () => {
      const { circuit, call, fail } = setUp(options);
      for (let count = 1; count <= 100; count++) {
        if (count % 5 === 0) await fail();
        else track((await call()).response.text());
      }
      expect(circuit.state.state).toBe('closed');
    });

    test('opens if all bodies fail, although new calls keep beginning', async () => {
      const { circuit, call } = setUp(options);
      const running = [];
      while (circuit.state.state === 'closed' && running.length < 30) {
        const { response, breakOff } = await call();
        running.push({ text: response.text().catch(() => ''), breakOff });
        running.at(-5)?.breakOff();
        await running.at(-5)?.text;
      }
      expect(circuit.state.state).toBe('open');
    });
  },
);
