import { describe, expect, test } from 'vitest';
import { Deferred, genericError, httpError, track, VirtualPlatform } from '../../test/policy-support.ts';
import type { Outcome } from '../base/outcome.ts';
import { breaker } from '../breaker/breaker.ts';
import { isTransient } from '../classify/classify.ts';
import { pipeline } from '../pipeline/pipeline.ts';
import type { Runtime } from '../runtime/runtime.ts';
import { timeout } from '../timeout/timeout.ts';
import { fallback } from './fallback.ts';
import { staleCache } from './stale-cache.ts';

describe('a fallback', () => {
  test('returns a substitute, marked as degraded', async () => {
    const { runtime } = new VirtualPlatform();
    const policy = fallback(() => 'anonymous', { runtime });
    expect(await policy.tryRun(() => Promise.reject(genericError()))).toEqual({
      ok: true,
      value: 'anonymous',
      degraded: 'fallback',
    });
    expect(await policy.run(() => Promise.reject(genericError()))).toBe('anonymous');
    expect(await policy.tryRun(() => 'ann')).toEqual({ ok: true, value: 'ann' });
    expect(policy.inspect()).toEqual({ used: 2 });
  });

  test('may be async, and may fail', async () => {
    const { runtime } = new VirtualPlatform();
    const asyncFallback = fallback(async (outcome) => (outcome.ok ? 'never' : 'later'), { runtime });
    expect(await asyncFallback.tryRun(() => Promise.reject(genericError()))).toMatchObject({
      value: 'later',
      degraded: 'fallback',
    });
    const failingFallback = pipeline(
      'broken',
      fallback(() => Promise.reject(new Error('fallback failed')), { runtime }),
    );
    await expect(failingFallback.run(() => Promise.reject(genericError()))).rejects.toThrow('fallback failed');
    expect(failingFallback.counters()).toMatchObject({ failed: 1, degraded: 0 });
    const throwingFallback = fallback(
      () => {
        throw new Error('thrown synchronously');
      },
      { runtime },
    );
    expect(await throwingFallback.tryRun(() => Promise.reject(genericError()))).toMatchObject({ ok: false });
  });

  test('handles rejections from an open breaker and from a timeout', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const circuitBreaker = breaker({ consecutiveFailures: 1, runtime });
    const policy = pipeline(
      'users',
      fallback(() => null, { runtime }),
      circuitBreaker,
      timeout({ after: 100, runtime }),
    );
    const call = track(policy.run(() => new Promise<string>(() => {})));
    await clock.advance(100);
    expect(call).toMatchObject({ state: 'ok', value: null });
    expect(circuitBreaker.state.state).toBe('open');
    expect(await policy.tryRun(() => 'x')).toEqual({ ok: true, value: null, degraded: 'fallback' });
    expect(policy.counters()).toMatchObject({ degraded: 2, succeeded: 2, failed: 0 });
  });

  test('P14: does not run for a caller who aborted', async () => {
    const clock = new VirtualPlatform();
    const controller = new AbortController();
    const policy = fallback(() => 'late', { runtime: clock.runtime });
    const call = track(policy.run(() => new Promise(() => {}), { signal: controller.signal }));
    await clock.settle();
    controller.abort(genericError());
    await clock.settle();
    expect(call.state).toBe('failed');
  });

  test('P14: the call rejects immediately if it is aborted during an async fallback', async () => {
    const clock = new VirtualPlatform();
    const controller = new AbortController();
    const substitute = new Deferred<string>();
    const policy = fallback(() => substitute.promise, { runtime: clock.runtime });
    const call = track(policy.run(() => Promise.reject(genericError()), { signal: controller.signal }));
    await clock.settle();
    expect(call.state).toBe('pending');
    controller.abort(new Error('left'));
    await clock.settle();
    expect(call).toMatchObject({ state: 'failed', error: { message: 'left' } });
  });

  test('by default hides neither programming errors nor client errors', async () => {
    const { runtime } = new VirtualPlatform();
    const policy = fallback(() => 0, { runtime });
    const bug = new TypeError('x is undefined');
    await expect(policy.run(() => Promise.reject(bug))).rejects.toBe(bug);
    await expect(policy.run(() => Promise.reject(httpError(404)))).rejects.toMatchObject({ status: 404 });
    const catchAll = fallback(() => 0, { runtime, on: (outcome) => !outcome.ok });
    expect(await catchAll.run(() => Promise.reject(bug))).toBe(0);
  });

  test('P7: can replace a value that the work returned, such as a 503 response', async () => {
    const { runtime } = new VirtualPlatform();
    const policy = fallback(() => ({ status: 200 }), { runtime, on: isTransient });
    expect(await policy.tryRun(() => ({ status: 503 }))).toMatchObject({
      value: { status: 200 },
      degraded: 'fallback',
    });
  });
});

test.each([
  ['a fallback', (runtime: Runtime) => fallback(() => 'degraded', { runtime, on: isTransient })],
  ['an async fallback', (runtime: Runtime) => fallback(async () => 'degraded', { runtime, on: isTransient })],
  ['a stale cache', (runtime: Runtime) => staleCache({ runtime, on: isTransient })],
])('%s cancels the body of a response that it replaces, to free its connection', async (_, createPolicy) => {
  const { runtime } = new VirtualPlatform();
  const policy = createPolicy(runtime);
  const key = 'a';
  await policy.run(() => 'good', { key });
  let cancelCount = 0;
  const body = new ReadableStream({ cancel: () => void cancelCount++ });
  expect(await policy.run(() => new Response(body, { status: 503 }), { key })).toMatch(/degraded|good/);
  expect(cancelCount).toBe(1);
});

test('a fallback may return the response that it was given', async () => {
  const { runtime } = new VirtualPlatform();
  const passThrough = fallback((outcome) => (outcome.ok ? outcome.value : null), { runtime, on: isTransient });
  const response = (await passThrough.run(() => new Response('busy', { status: 503 }))) as Response;
  expect(await response.text()).toBe('busy');
});

describe('a stale cache', () => {
  test('replaces a failure with the last good result for its key, marked as stale', async () => {
    const { runtime } = new VirtualPlatform();
    const policy = staleCache({ runtime });
    expect(await policy.tryRun(() => 'ann', { key: 'a' })).toEqual({ ok: true, value: 'ann' });
    expect(await policy.tryRun(() => Promise.reject(genericError()), { key: 'a' })).toEqual({
      ok: true,
      value: 'ann',
      degraded: 'stale',
    });
    expect(await policy.tryRun(() => Promise.reject(genericError()), { key: 'b' })).toMatchObject({ ok: false });
  });

  test('does not return a result older than maxAge', async () => {
    const clock = new VirtualPlatform();
    const policy = staleCache({ runtime: clock.runtime, maxAge: '1m' });
    await policy.run(() => 'ann', { key: 'a' });
    await clock.advance(60_000);
    expect(await policy.tryRun(() => Promise.reject(genericError()), { key: 'a' })).toMatchObject({ ok: true });
    await clock.advance(1);
    expect(await policy.tryRun(() => Promise.reject(genericError()), { key: 'a' })).toMatchObject({ ok: false });
  });

  test('P23: keeps only the maxEntries most recently stored results', async () => {
    const { runtime } = new VirtualPlatform();
    const policy = staleCache({ runtime, maxEntries: 3 });
    for (const key of ['a', 'b', 'c', 'a', 'd']) await policy.run(() => key, { key });
    const isCached = async (key: string) => (await policy.tryRun(() => Promise.reject(genericError()), { key })).ok;
    expect(await Promise.all(['a', 'b', 'c', 'd'].map(isCached))).toEqual([true, false, true, true]);
    expect(policy.inspect()).toMatchObject({ entries: 3 });
  });

  test('passes a client error through, because a 404 is a valid answer from a healthy target', async () => {
    const { runtime } = new VirtualPlatform();
    const policy = staleCache({ runtime });
    await policy.run(() => 'ann', { key: 'a' });
    expect(await policy.tryRun(() => Promise.reject(httpError(404)), { key: 'a' })).toMatchObject({ ok: false });
  });

  test('gives each caller its own readable copy of the response', async () => {
    const clock = new VirtualPlatform();
    const policy = staleCache({ runtime: clock.runtime });
    const headers = { 'content-type': 'text/plain' };
    const first = await policy.run(() => new Response('12.50', { headers }), { key: 'a' });
    expect(await first.text()).toBe('12.50');
    await clock.settle();
    for (let call = 0; call < 3; call++) {
      const stale = await policy.run((): Promise<Response> => Promise.reject(genericError()), { key: 'a' });
      expect(stale.headers.get('content-type')).toBe('text/plain');
      expect(await stale.text()).toBe('12.50');
    }
  });

  test('does not cache a response with a truncated body', async () => {
    const clock = new VirtualPlatform();
    const policy = staleCache({ runtime: clock.runtime });
    const body = new ReadableStream({ pull: (controller) => controller.error(new Error('truncated')) });
    const first = await policy.run(() => new Response(body), { key: 'a' });
    await expect(first.text()).rejects.toThrow('truncated');
    await clock.settle();
    expect(await policy.tryRun(() => Promise.reject(genericError()), { key: 'a' })).toMatchObject({ ok: false });
  });

  test.each([400, 500, 503])('does not cache a %i response as the last good result', async (code) => {
    const { runtime } = new VirtualPlatform();
    const policy = staleCache({ runtime });
    await policy.run(() => ({ status: 200 }), { key: 'a' });
    expect(await policy.run(() => ({ status: code }), { key: 'a' })).toEqual({ status: code });
    expect(await policy.run(() => Promise.reject(genericError()), { key: 'a' })).toEqual({ status: 200 });
  });

  test('replaces the outcomes that `on` selects, and never caches them', async () => {
    const { runtime } = new VirtualPlatform();
    const hasErrors = (outcome: Outcome<unknown>) =>
      outcome.ok && (outcome.value as { errors?: unknown }).errors !== undefined;
    const policy = staleCache({ runtime, on: hasErrors });
    await policy.run(() => ({ data: 1 }), { key: 'a' });
    for (let call = 0; call < 2; call++) {
      expect(await policy.tryRun(() => ({ errors: ['down'] }), { key: 'a' })).toMatchObject({
        value: { data: 1 },
        degraded: 'stale',
      });
    }
  });

  test('does not cache the substitute of an inner fallback', async () => {
    const { runtime } = new VirtualPlatform();
    const policy = pipeline(
      'users',
      staleCache({ runtime }),
      fallback(() => 'nobody', { runtime }),
    );
    await policy.run(() => Promise.reject(genericError()), { key: 'a' });
    expect(await policy.tryRun(() => Promise.reject(new TypeError('bug')), { key: 'a' })).toMatchObject({ ok: false });
  });
});
