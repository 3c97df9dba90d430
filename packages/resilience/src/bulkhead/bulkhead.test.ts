import { describe, expect, test } from 'vitest';
import { Deferred, track, VirtualPlatform } from '../../test/policy-support.ts';
import { type BulkheadOptions, bulkhead } from './bulkhead.ts';

function setUp(options: Omit<BulkheadOptions, 'runtime'>) {
  const clock = new VirtualPlatform();
  const policy = bulkhead({ ...options, runtime: clock.runtime });
  const pendingWork: Deferred<unknown>[] = [];
  const started: unknown[] = [];
  const start = (name: unknown, callOptions: { priority?: number; signal?: AbortSignal } = {}) =>
    track(
      policy.run(() => {
        const work = new Deferred<unknown>();
        pendingWork.push(work);
        started.push(name);
        return work.promise;
      }, callOptions),
    );
  const finish = async () => {
    pendingWork.shift()?.resolve('done');
    await clock.settle();
  };
  return { clock, policy, start, started, finish };
}

describe('a bulkhead', () => {
  test('runs up to `limit` calls concurrently, queues up to `queue` more, and rejects the rest', async () => {
    const { clock, policy, start, started, finish } = setUp({ limit: 2, queue: 1 });
    const calls = ['a', 'b', 'c', 'd'].map((name) => start(name));
    await clock.settle();
    expect(calls.map((call) => call.state)).toEqual(['pending', 'pending', 'pending', 'failed']);
    expect(calls[3]?.error).toMatchObject({ code: 'REJECTED' });
    expect(policy.inspect()).toEqual({ limit: 2, running: 2, waiting: 1 });
    await finish();
    expect(started).toEqual(['a', 'b', 'c']);
    await finish();
    await finish();
    expect(policy.inspect()).toEqual({ limit: 2, running: 0, waiting: 0 });
  });

  test('admits queued calls by priority, then in FIFO order', async () => {
    const { clock, start, started, finish } = setUp({ limit: 1, queue: 9 });
    start('running');
    start('low', { priority: -1 });
    start('first');
    start('high', { priority: 5 });
    start('second');
    await clock.settle();
    for (let call = 0; call < 5; call++) await finish();
    expect(started).toEqual(['running', 'high', 'first', 'second', 'low']);
  });

  test('a full queue evicts its last entry to make room for a call of higher priority', async () => {
    const { clock, start } = setUp({ limit: 1, queue: 2 });
    start('running');
    const [first, last] = [start('first'), start('last')];
    const samePriority = start('equal');
    const urgent = start('urgent', { priority: 1 });
    await clock.settle();
    expect(first.state).toBe('pending');
    expect(last).toMatchObject({ state: 'failed', error: { code: 'REJECTED' } });
    expect(samePriority).toMatchObject({ state: 'failed', error: { code: 'REJECTED' } });
    expect(urgent.state).toBe('pending');
  });

  test('P21: aborting a queued call rejects it and removes it from the queue immediately', async () => {
    const { clock, policy, start, started, finish } = setUp({ limit: 1, queue: 1 });
    start('running');
    const controller = new AbortController();
    const queued = start('queued', { signal: controller.signal });
    await clock.settle();
    controller.abort();
    expect(policy.core.waiting).toBe(0);
    const next = start('next');
    await clock.settle();
    expect(queued).toMatchObject({ state: 'failed', error: controller.signal.reason });
    expect(next.state).toBe('pending');
    await finish();
    expect(started).toEqual(['running', 'next']);
  });

  test('rejects a queued call once `queueFor` has elapsed', async () => {
    const { clock, policy, start } = setUp({ limit: 1, queue: 5, queueFor: '2s' });
    start('running');
    const queued = start('queued');
    await clock.advance(1_999);
    expect(queued.state).toBe('pending');
    await clock.advance(1);
    expect(queued).toMatchObject({ state: 'failed', error: { code: 'REJECTED' } });
    expect(policy.core.waiting).toBe(0);
    expect(clock.pending).toBe(0);
  });

  test('P15, P21: a call aborted just as it gets a slot releases the slot without running', async () => {
    const { clock, policy, start, started } = setUp({ limit: 1, queue: 1 });
    start('running');
    const controller = new AbortController();
    const queued = start('queued', { signal: controller.signal });
    await clock.settle();
    // Another call releases the slot, and the abort arrives before the queued call resumes.
    policy.core.release();
    controller.abort();
    await clock.settle();
    expect(queued.state).toBe('failed');
    expect(started).toEqual(['running']);
    expect(policy.inspect()).toEqual({ limit: 1, running: 0, waiting: 0 });
  });
});
