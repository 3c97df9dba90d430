import { AsyncLocalStorage } from 'node:async_hooks';
import { describe, expect, test } from 'vitest';
import { genericError, track, VirtualPlatform } from '../../test/policy-support.ts';
import { hedge } from '../hedge/hedge.ts';
import type { Context } from '../pipeline/context.ts';
import { pipeline } from '../pipeline/pipeline.ts';
import { retry } from '../retry/retry.ts';
import { type TimeoutOptions, timeout } from './timeout.ts';

const hang = () => new Promise<never>(() => {});

describe('a timeout', () => {
  test('throws an error that names the policy and pipeline, with the caller in its stack', async () => {
    const prices = pipeline('prices', timeout({ after: 1, name: 'lookup' }));
    const showPrices = async () => {
      await prices.run(hang);
    };
    const error = (await showPrices().catch((reason: unknown) => reason)) as Error;
    expect(error).toMatchObject({ code: 'TIMEOUT' });
    expect(error.message).toMatch(/^"lookup" of "prices" timed out after 1 ms/);
    expect(error.stack).toContain('showPrices');
  });

  test('names only the policy in the error when used outside a pipeline', async () => {
    await expect(timeout(1).run(hang)).rejects.toThrow(/^"timeout" timed out/);
  });

  test('leaks no timers, even with many distinct durations (P23)', async () => {
    const clock = new VirtualPlatform();
    for (let call = 1; call <= 1_000; call++) await timeout({ after: call, runtime: clock.runtime }).run(() => 'done');
    expect(clock.pending).toBe(0);
  });

  test('aborts each call in that call’s own async context', async () => {
    const requestIdStorage = new AsyncLocalStorage<string>();
    const timedPipeline = pipeline('calls', timeout(5));
    const abortContexts: string[] = [];
    const call = (id: string) =>
      requestIdStorage.run(id, () =>
        timedPipeline.tryRun(({ signal }) => {
          signal.addEventListener('abort', () => abortContexts.push(`${id} sees ${requestIdStorage.getStore()}`));
          return hang();
        }),
      );
    await Promise.all([call('first'), call('second')]);
    expect(abortContexts).toEqual(['first sees first', 'second sees second']);
  });

  test.each<[string, object]>([
    ['no option mod', { after: 5, mod: 'cooperative' }],
    ['Invalid value for mode', { after: 5, mode: 'coperative' }],
  ])('rejects invalid options: %s', (message, options) => {
    expect(() => timeout(options as TimeoutOptions)).toThrow(message);
  });
});

describe('a response body that is read after the call has returned', () => {
  const createResponse = () => new Response(new ReadableStream());

  function setUp(createResult: () => unknown) {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const contexts: Context[] = [];
    const work = (context: Context) => {
      void context.signal;
      contexts.push(context);
      return createResult();
    };
    return { clock, runtime, work, getSignal: () => contexts[0]?.signal as AbortSignal };
  }

  test.each<[string, () => unknown]>([
    ['a fetch response', createResponse],
    ['an undici or axios response', () => ({ data: (async function* () {})() })],
    ['a bare stream', () => new ReadableStream()],
  ])('is aborted by a per-call or per-attempt timeout: %s', async (_, createResult) => {
    for (const order of ['outside', 'inside']) {
      const { clock, runtime, work, getSignal } = setUp(createResult);
      const policies = [timeout({ after: 100, runtime }), retry({ runtime })] as const;
      const timedPipeline = order === 'outside' ? pipeline('a', ...policies) : pipeline('b', policies[1], policies[0]);
      await timedPipeline.run(work);
      await clock.advance(99);
      expect(getSignal().aborted).toBe(false);
      await clock.advance(1);
      expect(getSignal().reason).toMatchObject({ code: 'TIMEOUT' });
      expect(timedPipeline.counters()).toMatchObject({ succeeded: 1, timeouts: 0 });
    }
  });

  test('is aborted by the caller’s signal, even through a hedge', async () => {
    for (const createPolicy of [retry, (options: object) => hedge({ after: 50, idempotent: true, ...options })]) {
      const { runtime, work, getSignal } = setUp(createResponse);
      const caller = new AbortController();
      await createPolicy({ runtime }).run(work, { signal: caller.signal });
      expect(getSignal().aborted).toBe(false);
      const reason = new Error('the user left');
      caller.abort(reason);
      expect(getSignal().reason).toBe(reason);
    }
  });

  test('unlike a response body, a plain value or a socket is not aborted after the call returns', async () => {
    const connection = Object.assign((async function* () {})(), { write() {} });
    for (const result of [{ rows: [] }, null, 'text', connection]) {
      const { clock, runtime, work, getSignal } = setUp(() => result);
      const caller = new AbortController();
      await timeout({ after: 100, runtime }).run(work, { signal: caller.signal });
      expect(clock.pending).toBe(0);
      caller.abort();
      expect(getSignal().aborted).toBe(false);
    }
  });
});

describe('a call that can be cancelled', () => {
  const { signal } = new AbortController();

  /** Creates a thenable that is not a promise, like those that query builders return. */
  // oxlint-disable-next-line unicorn/no-thenable -- Thenables are what is tested.
  const thenable = (then: (resolve: (value: unknown) => void) => void): object => Object.fromEntries([['then', then]]);
  const rows = thenable((resolve) => resolve('rows'));

  test.each<[string, unknown]>([
    ['resolves synchronously', rows],
    ['is a function', Object.assign(() => {}, rows)],
    ['resolves with a promise', thenable((resolve) => resolve(Promise.resolve('rows')))],
    ['resolves with a thenable', thenable((resolve) => resolve(rows))],
  ])('accepts a thenable that %s', async (_, query) => {
    expect(await retry().run(() => query, { signal })).toBe('rows');
    expect(await timeout('5s').run(() => query)).toBe('rows');
  });

  test('starts a thenable only once', async () => {
    let startCount = 0;
    const query = thenable((resolve) => resolve(++startCount));
    expect(await pipeline('queries', timeout('5s'), retry()).run(() => query, { signal })).toBe(1);
  });

  test.each([
    ['a timeout', pipeline('calls', timeout('5s'), retry()), undefined],
    ['a signal', retry(), { signal }],
  ])('keeps the callers in the stack of an error: %s', async (_, policy, options) => {
    const findUser = async () => {
      await policy.run(async () => {
        await undefined;
        throw new TypeError('no such table');
      }, options);
    };
    const error = (await findUser().catch((reason: unknown) => reason)) as Error;
    expect(error.stack).toContain('findUser');
  });

  test('fails if and only if the work’s signal was aborted, however completion and abort interleave', async () => {
    const waitMicrotasks = async (ticks: number) => {
      for (let tick = 0; tick < ticks; tick++) await undefined;
    };
    for (let ticks = 0; ticks < 20; ticks++) {
      const caller = new AbortController();
      let isAborted = (): boolean => false;
      const call = track(
        retry().run(
          async (context) => {
            isAborted = () => context.signal.aborted;
            await waitMicrotasks(5);
          },
          { signal: caller.signal },
        ),
      );
      await waitMicrotasks(ticks);
      caller.abort(genericError());
      await waitMicrotasks(20);
      expect([ticks, call.state, isAborted()]).toEqual([ticks, isAborted() ? 'failed' : 'ok', call.state === 'failed']);
    }
  });
});
