/** When work that is not idempotent runs a second time. */
import { channel } from 'node:diagnostics_channel';
import { describe, expect, test } from 'vitest';
import {
  genericError,
  httpError,
  refusedError,
  resetError,
  track,
  VirtualPlatform,
} from '../../test/policy-support.ts';
import { ResilienceError, type RetryOptions, retry, service } from '../index.ts';

type Work = () => unknown;
type Run = (work: Work, clock: VirtualPlatform) => Promise<unknown>;

const error = (message: string, fields: object = {}) => Object.assign(new Error(message), fields);
const throwing = (thrown: unknown) => () => Promise.reject(thrown);
const returning =
  (status: number, headers: Record<string, string> = {}) =>
  () =>
    new Response(null, { status, headers });
const rejection = (cause?: unknown) => new ResilienceError('REJECTED', 'no slot', undefined, { cause });
const QUOTE = 'connect ECONNREFUSED 10.0.0.1:5432';

async function countRuns(run: Run, work: Work): Promise<number> {
  const clock = new VirtualPlatform();
  let count = 0;
  track(run(() => (count++, work()), clock));
  await clock.advance('1m');
  return count;
}

const inService: Run = (work, { runtime }) => service('payments', { runtime }).run(work);
const inServiceWith =
  (options: RetryOptions): Run =>
  (work, { runtime }) =>
    service('payments', { runtime, retry: retry({ runtime, ...options }) }).run(work);
const inRetry =
  (options: RetryOptions): Run =>
  (work, { runtime }) =>
    retry({ runtime, ...options }).run(work);

describe.each<[string, Run, runsAfterProof: number]>([
  ['the default service', inService, 1],
  ['a service with a retry policy of its own', inServiceWith({ baseDelay: 1 }), 1],
  ['a service whose retry policy says idempotent: false', inServiceWith({ idempotent: false }), 4],
  ['a retry of everything with idempotent: false', inRetry({ idempotent: false, on: () => true }), 4],
])('%s', (_, run, runsAfterProof) => {
  const cyclic = genericError();
  cyclic.cause = cyclic;

  test.each<[string, Work]>([
    ['an unrecognized error', throwing(genericError())],
    ['a thrown string', throwing('failed')],
    ['a programming error', throwing(new TypeError('receipt is undefined'))],
    ['an error that is its own cause', throwing(cyclic)],
    [
      'a lost GET, which may have followed a POST',
      throwing(Object.assign(resetError(), { config: { method: 'get' } })),
    ],
    ['a 501', returning(501)],
    ['a 503 without Retry-After', returning(503)],
    ['a 500 that quotes a refused connection', throwing(error(QUOTE, { response: { status: 500 } }))],
    ['a 503 that quotes a refused connection', throwing(error(`HTTP 503: ${QUOTE}`))],
    ['a message that only quotes a refused connection', throwing(error(`Payment failed: 500 ${QUOTE}`))],
    ['a message that only quotes a 429', throwing(error('Request failed with status code 429'))],
    ['gRPC INTERNAL that quotes a refused connection', throwing(error(QUOTE, { code: 13, metadata: {} }))],
    ['gRPC RESOURCE_EXHAUSTED', throwing(error('Received message larger than max', { code: 8, metadata: {} }))],
    ["a store's unknown outcome", throwing(error(QUOTE, { code: 'NoAnswer', outcome: 'unknown' }))],
    ['a host that became unreachable', throwing(error('read', { code: 'EHOSTUNREACH', syscall: 'read' }))],
    ['a refusal beside an unrecognized error', throwing(new AggregateError([refusedError(), genericError()]))],
    ['a refusal that follows a lost connection', throwing(Object.assign(refusedError(), { cause: resetError() }))],
    ["an inner pipeline's rejection of its second attempt", throwing(rejection(genericError()))],
  ])('runs the work once after %s', async (_, work) => {
    expect(await countRuns(run, work)).toBe(1);
  });

  test.each<[string, Work]>([
    ['a refused connection', throwing(new TypeError('fetch failed', { cause: refusedError() }))],
    ['refusals at all addresses', throwing(new AggregateError([refusedError(), refusedError()]))],
    ['a 503 for a refused connection', throwing(Object.assign(httpError(503), { cause: refusedError() }))],
    ['a refused connection of gRPC', throwing(error(QUOTE, { code: 14, metadata: {} }))],
    ['a 429', returning(429)],
    ['a 503 with Retry-After', returning(503, { 'retry-after': '0' })],
    ['a wrapped deadlock', throwing(error('Failed query', { cause: error('deadlock', { code: '40P01' }) }))],
    [
      "a store's notApplied",
      throwing(error('no leader', { code: 'NoLeader', outcome: 'notApplied', cause: resetError() })),
    ],
    ["an inner pipeline's rejection", throwing(rejection())],
  ])('repeats the work after %s only if it accepts proofs', async (_, work) => {
    expect(await countRuns(run, work)).toBe(runsAfterProof);
  });
});

test.each<[string, Run]>([
  ['a plain retry', inRetry({})],
  ['a service whose policy declares it idempotent', inServiceWith({ idempotent: true })],
  [
    'a call that declares it idempotent',
    (work, { runtime }) => service('a', { runtime }).run(work, { idempotent: true }),
  ],
])('%s repeats the work after an unrecognized error', async (_, run) => {
  expect(await countRuns(run, throwing(genericError()))).toBe(4);
});

test("a program's own delay does not make a 503 a proof", async () => {
  expect(await countRuns(inServiceWith({ idempotent: false, retryAfter: () => 10 }), returning(503))).toBe(1);
});

test('a service repeats the work after a 401 that its policy selects', async () => {
  expect(await countRuns(inServiceWith({ idempotent: false, on: ({ ok }) => !ok }), throwing(httpError(401)))).toBe(4);
});

test('a 401 is no proof if it may come from the target of a redirected POST', async () => {
  const work = () => {
    channel('undici:request:headers').publish({ request: { method: 'POST' }, response: { statusCode: 303 } });
    throw httpError(401);
  };
  expect(await countRuns(inServiceWith({ idempotent: false, on: ({ ok }) => !ok }), work)).toBe(1);
});

test('a service polls, unless the work is declared not idempotent', async () => {
  const poll = (options: RetryOptions) =>
    countRuns(inServiceWith({ on: ({ ok }) => ok, ...options }), () => 'processing');
  expect([await poll({}), await poll({ idempotent: false })]).toEqual([4, 1]);
});

test.each([
  [{}, 1],
  [{ nested: true }, 1],
  [{ idempotent: true }, 4],
])('a retry with %o around a service runs its failed work %i times', async (options, expected) => {
  const run: Run = (work, clock) => {
    const wrap = (cause: unknown) => Promise.reject(new Error('no order', { cause }));
    return inRetry(options)(() => inService(work, clock).catch(wrap), clock);
  };
  expect(await countRuns(run, throwing(genericError()))).toBe(expected);
});

test("an outer retry does not repeat a service's work after a proof that speaks for one request", async () => {
  const nested: Run = (work, { runtime }) => retry({ runtime }).run(() => service('a', { runtime }).run(work));
  expect(await countRuns(nested, throwing(httpError(429)))).toBe(1);
});
