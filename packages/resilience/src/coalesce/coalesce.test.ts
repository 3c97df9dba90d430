import { describe, expect, test } from 'vitest';
import { Deferred, genericError, refusedError, track, VirtualPlatform } from '../../test/policy-support.ts';
import { pipeline } from '../pipeline/pipeline.ts';
import { retry } from '../retry/retry.ts';
import { coalesce } from './coalesce.ts';

function setUp() {
  const clock = new VirtualPlatform();
  const coalescer = coalesce({ runtime: clock.runtime });
  const executions: Deferred<string>[] = [];
  const signals: AbortSignal[] = [];
  const work = ({ signal }: { signal: AbortSignal }) => {
    executions.push(new Deferred());
    signals.push(signal);
    return (executions.at(-1) as Deferred<string>).promise;
  };
  return { clock, coalescer, executions, signals, work };
}

describe('coalescing', () => {
  test('concurrent callers with the same key share one call', async () => {
    const { clock, coalescer, executions, work } = setUp();
    const calls = ['a', 'a', 'b', 'a'].map((key) => track(coalescer.run(work, { key })));
    await clock.settle();
    expect(executions).toHaveLength(2);
    executions[0]?.resolve('ann');
    executions[1]?.resolve('bob');
    await clock.settle();
    expect(calls.map((call) => call.value)).toEqual(['ann', 'ann', 'bob', 'ann']);
    expect(coalescer.inspect()).toEqual({ flights: 0, joined: 2 });
    track(coalescer.run(work, { key: 'a' }));
    await clock.settle();
    expect(executions).toHaveLength(3);
  });

  test('callers that share a call also share its failure', async () => {
    const { clock, coalescer, executions, work } = setUp();
    const calls = [1, 2].map(() => track(coalescer.run(work, { key: 'a' })));
    await clock.settle();
    executions[0]?.reject(genericError());
    await clock.settle();
    expect(calls.map((call) => call.state)).toEqual(['failed', 'failed']);
  });

  test('the other callers still get the result if the first one aborts', async () => {
    const { clock, coalescer, executions, signals, work } = setUp();
    const controller = new AbortController();
    const first = track(coalescer.run(work, { key: 'a', signal: controller.signal }));
    const second = track(coalescer.run(work, { key: 'a' }));
    await clock.settle();
    controller.abort(new Error('left'));
    await clock.settle();
    expect(first).toMatchObject({ state: 'failed', error: { message: 'left' } });
    expect(signals[0]?.aborted).toBe(false);
    executions[0]?.resolve('ann');
    await clock.settle();
    expect(second).toMatchObject({ state: 'ok', value: 'ann' });
  });

  test('the work is aborted when all callers have aborted, and the next caller starts it again', async () => {
    const { clock, coalescer, executions, signals, work } = setUp();
    const controllers = [new AbortController(), new AbortController()];
    for (const { signal } of controllers) track(coalescer.run(work, { key: 'a', signal }));
    await clock.settle();
    for (const controller of controllers) controller.abort();
    expect(signals[0]?.aborted).toBe(true);
    const lateCall = track(coalescer.run(work, { key: 'a' }));
    await clock.settle();
    expect(executions).toHaveLength(2);
    executions[1]?.resolve('ann');
    await clock.settle();
    expect(lateCall).toMatchObject({ state: 'ok', value: 'ann' });
  });

  test('the work’s signal is aborted even if the work itself aborts its only caller', async () => {
    const { coalescer } = setUp();
    const controller = new AbortController();
    let signal: AbortSignal | undefined;
    const call = coalescer.tryRun(
      (context) => {
        signal = context.signal;
        controller.abort();
        return new Promise(() => {});
      },
      { key: 'a', signal: controller.signal },
    );
    expect(await call).toEqual({ ok: false, error: controller.signal.reason });
    expect(signal?.aborted).toBe(true);
    expect(coalescer.inspect()).toMatchObject({ flights: 0 });
  });

  test('each caller gets its own readable copy of the response', async () => {
    const { coalescer } = setUp();
    const work = async () => new Response('12.50', { status: 203, headers: { etag: 'x' } });
    const responses = await Promise.all([1, 2, 3].map(() => coalescer.run(work, { key: 'a' })));
    expect(await Promise.all(responses.map((response) => response.text()))).toEqual(['12.50', '12.50', '12.50']);
    expect(responses.map(({ status, headers }) => [status, headers.get('etag')])).toEqual(Array(3).fill([203, 'x']));
  });

  test('a single caller gets the original response, and need not wait for its body', async () => {
    const { coalescer } = setUp();
    const endlessResponse = new Response(new ReadableStream());
    expect(await coalescer.run(() => endlessResponse, { key: 'a' })).toBe(endlessResponse);
  });

  test('a truncated body is an error for all callers', async () => {
    const { coalescer } = setUp();
    const work = async () =>
      new Response(new ReadableStream({ pull: (controller) => controller.error(new Error('truncated')) }));
    const outcomes = await Promise.all([1, 2].map(() => coalescer.tryRun(work, { key: 'a' })));
    expect(outcomes).toMatchObject(Array(2).fill({ ok: false, error: { message: 'truncated' } }));
  });

  test('all callers share one sequence of retries', async () => {
    const { clock, coalescer } = setUp();
    const users = pipeline('users', coalescer, retry({ runtime: clock.runtime, baseDelay: 10 }));
    let calls = 0;
    const work = () => {
      if (++calls < 3) throw refusedError();
      return calls;
    };
    const callers = [1, 2].map(() => track(users.run(work, { key: 'a' })));
    await clock.advance(1_000);
    expect(callers.map((call) => call.value)).toEqual([3, 3]);
    expect(users.counters()).toMatchObject({ calls: 2, coalesced: 1, retries: 2 });
  });
});
