/** When `fallback` and `staleCache` free the connection of an error's response, and when they must leave it readable. */
import { once } from 'node:events';
import { PassThrough, Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { describe, expect, test } from 'vitest';
import { VirtualPlatform } from '../../test/policy-support.ts';
import { coalesce, fallback, pipeline, service, staleCache } from '../index.ts';

/** Returns a 503 whose body stays open until `finish`. */
function createResponse() {
  const state = { isReleased: false, finish: () => {} };
  const body = new ReadableStream({
    start(controller) {
      controller.enqueue(Buffer.from('busy'));
      state.finish = () => controller.close();
    },
    cancel: () => void (state.isReleased = true),
  });
  return Object.assign(state, { response: new Response(body, { status: 503 }) });
}

const createError = <Carried>(response: Carried) => Object.assign(new Error('HTTP 503'), { status: 503, response });

/** Returns what a fallback makes of the error, once the fallback has had time to release its response. */
async function replace<Substitute>(error: Error, substitute: () => Substitute): Promise<Awaited<Substitute>> {
  const clock = new VirtualPlatform();
  const result = await fallback(substitute, { runtime: clock.runtime }).run(() => Promise.reject(error));
  await clock.advance(1);
  return result as Awaited<Substitute>;
}

function createCycle(): object {
  const node = { children: [] as object[] };
  node.children.push(node);
  return node;
}

class Page {
  readonly #response: Response;

  constructor(response: Response) {
    this.#response = response;
  }

  read(): Promise<string> {
    return this.#response.text();
  }
}

describe('a fallback', () => {
  test.each<[string, () => unknown]>([
    ['a string', () => 'none'],
    ['undefined', () => undefined],
    ['a promise of null', async () => null],
    ['nested data', () => ({ items: [{ id: 1n }], byId: Object.create(null) })],
    ['frozen data', () => Object.freeze({ items: Object.freeze([]) })],
    ['cyclic data', createCycle],
    ['deep data', () => Array.from({ length: 5_000 }).reduce((inner) => ({ inner }), null)],
    ['dates, bytes and collections', () => [new Date(0), Buffer.alloc(1_000_000), new Map([[1, new Set([2])]])]],
  ])('releases the response of an error that it replaces with %s', async (_, substitute) => {
    const failure = createResponse();
    await replace(createError(failure.response), substitute);
    expect(failure.isReleased).toBe(true);
  });

  test.each<[string, (response: Response) => unknown]>([
    ['the response', (response) => response],
    ['a promise of the response', async (response) => response],
    ['its body', ({ body }) => body],
    ['a response with its body', ({ body }) => new Response(body)],
    ['an error deep in plain data', (response) => ({ errors: [{ error: createError(response) }] })],
    ['a closure', (response) => () => response.text()],
    ['an object with a method', (response) => ({ read: () => response.text() })],
    ['an instance of a class', (response) => new Page(response)],
    ['an object with a getter', (response) => Object.defineProperty({}, 'text', { get: () => response.text() })],
    ['an object with a hidden field', (response) => Object.defineProperty({}, Symbol('raw'), { value: response })],
    ['an array with a field', (response) => Object.assign([], { response })],
    ['a map', (response) => new Map([[response, 1]])],
    ['a proxy', (response) => new Proxy({}, { get: (_, name) => (name === 'raw' ? response : undefined) })],
    ['very large data', (response) => [...Array.from({ length: 200_000 }, () => 0), response]],
  ])('leaves the response readable if it returns %s', async (_, substitute) => {
    const { response, finish } = createResponse();
    await replace(createError(response), () => substitute(response));
    finish();
    expect(await response.text()).toBe('busy');
  });

  test.each<[string, (response: Response) => Promise<string>]>([
    ['text', (response) => response.text()],
    ['a pipe', ({ body }) => text(body?.pipeThrough(new TransformStream()) as ReadableStream)],
    ['a clone', (response) => response.clone().text()],
    ['a tee', ({ body }) => text(body?.tee()[0] as ReadableStream)],
    ['a reader', async ({ body }) => String(Buffer.from((await body?.getReader().read())?.value as Uint8Array))],
  ])('lets the reading of a response through %s finish after it has returned', async (_, read) => {
    const { response, finish } = createResponse();
    let reading: Promise<string> | undefined;
    await replace(createError(response), () => void (reading = read(response)));
    finish();
    expect(await reading).toBe('busy');
  });

  test('leaves the rest of a body whose reader has paused', async () => {
    const failure = createResponse();
    await replace(createError(failure.response), async () => {
      const reader = failure.response.body?.getReader();
      await reader?.read();
      reader?.releaseLock();
    });
    expect(failure.isReleased).toBe(false);
  });

  test('lets a copy be read that was made as by node-fetch’s clone', async () => {
    const source = new PassThrough();
    source.write('bu');
    const body = new PassThrough();
    let reading: Promise<string> | undefined;
    const readCopy = (): void => {
      source.pipe(body);
      reading = text(source.pipe(new PassThrough()));
    };
    await fallback(readCopy).run(() => Promise.reject(createError({ body })));
    await once(body, 'close');
    source.end('sy');
    expect(await reading).toBe('busy');
  });

  test('leaves the response readable if it throws', async () => {
    const failure = createResponse();
    const error = createError(failure.response);
    await expect(replace(error, () => Promise.reject(error))).rejects.toBe(error);
    expect(failure.isReleased).toBe(false);
  });

  test('releases the response of an error’s cause', async () => {
    const failure = createResponse();
    await replace(new Error('No prices.', { cause: createError(failure.response) }), () => null);
    expect(failure.isReleased).toBe(true);
  });

  describe.each<[string, (stream: Readable) => object]>([
    ['node:http', (stream) => stream],
    ['axios', (data) => ({ status: 503, data })],
    ['undici', (body) => ({ statusCode: 503, body })],
    ['node-fetch', (body) => ({ [Symbol.toStringTag]: 'Response', status: 503, body, bodyUsed: false })],
  ])('given a Node stream as in %s', (_, wrap) => {
    test('destroys one that nobody reads', async () => {
      const stream = new PassThrough();
      await replace(createError(wrap(stream)), () => null);
      expect(stream.destroyed).toBe(true);
    });

    test.each<[string, (stream: Readable) => Promise<string>]>([
      ['piped', (stream) => text(stream.pipe(new PassThrough()))],
      ['iterated', text],
      ['converted', (stream) => text(Readable.toWeb(stream))],
      ['listened to', (stream) => new Promise((resolve) => stream.on('data', (chunk) => resolve(String(chunk))))],
      ['read from a microtask', (stream) => Promise.resolve(stream).then(text)],
    ])('leaves one that is %s', async (_, read) => {
      const stream = new PassThrough();
      let reading: Promise<string> | undefined;
      await replace(createError(wrap(stream)), () => void (reading = read(stream)));
      stream.end('busy');
      expect(await reading).toBe('busy');
    });
  });

  test.each([
    [['value', 'value'], true],
    [['value', 'error'], false],
  ])('of callers that share an error and get %j releases its response: %s', async (results, isReleased) => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const failure = createResponse();
    const merge = coalesce({ runtime });
    const call = (result: string) =>
      pipeline(
        result,
        fallback(() => null, { runtime, on: () => result === 'value' }),
        merge,
      ).tryRun(() => Promise.reject(createError(failure.response)), { key: 'a' });
    await Promise.all(results.map(call));
    await clock.advance(1);
    expect(failure.isReleased).toBe(isReleased);
  });
});

describe('a stale cache', () => {
  test.each([
    ['releases a 503 that it replaces', 'a', true],
    ['leaves a 503 that it cannot replace', 'b', false],
  ])('in a service %s', async (_, key, isReleased) => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const failure = createResponse();
    const replies = [failure.response, new Response('old')];
    const fetch = async () => replies.pop() as Response;
    const shop = service('shop', {
      runtime,
      fetch,
      fetchAddsUser: false,
      retry: null,
      perCall: [staleCache({ runtime })],
    });
    for (const each of ['a', key]) {
      await shop.fetch('http://shop/', { key: each });
      await clock.advance(1);
    }
    expect(failure.isReleased).toBe(isReleased);
  });

  test.each([false, true])('destroys the stream of an error unless it is being piped: %s', async (isPiped) => {
    const clock = new VirtualPlatform();
    const policy = staleCache({ runtime: clock.runtime });
    const data = new PassThrough();
    if (isPiped) data.pipe(new PassThrough());
    await policy.run(() => 'old', { key: 'a' });
    expect(await policy.run(() => Promise.reject(createError({ data })), { key: 'a' })).toBe('old');
    await clock.advance(1);
    expect(data.destroyed).toBe(!isPiped);
  });
});
