import { expect, test, vi } from 'vitest';
import { type Handler, SECOND, startQueues } from '../../../test/virtual-queues.ts';
import type { Job } from '../../store/types.ts';
import type { ClientError } from '../../support/error.ts';

const KEPT = { id: 'A', keepResult: '1d' };
const RETRYING = { attempts: 5, retry: () => 10 };
const UNWIND = { unwind: true };

const fail = (): never => {
  throw new Error('503');
};

test("a step's last failure is the only one that its catch sees, and each replay gets it again (Q20)", async () => {
  const { queue, work } = startQueues();
  await queue.add(0, KEPT);
  const hotel = vi.fn(fail);
  const caught: unknown[] = [];
  const handler: Handler = (job) =>
    job.step('hotel', hotel, { attempts: 3 }).catch(async ({ code, message }: ClientError) => {
      caught.push(code);
      await job.sleep('grace', '1s');
      return message;
    });
  await work(handler, RETRYING);
  expect([hotel.mock.calls.length, caught]).toEqual([3, ['StepFailed', 'StepFailed']]);
  expect(await queue.result('A')).toBe('The step "hotel" has failed for good: 503');
});

test.each([
  ['runs the step again if no call has followed its failure', false, 'booked'],
  ['keeps the failure once a step has undone something', true, 'JobFailed'],
])('`retry` %s (Q20)', async (_, undoes, expected) => {
  const { queue, work } = startQueues();
  await queue.add(0, KEPT);
  const hotel = vi.fn(() => 'booked').mockImplementationOnce(fail);
  const handler: Handler = async (job) => {
    try {
      return await job.step('hotel', hotel, { attempts: 1 });
    } catch (error) {
      if (undoes) await job.step('cancel flight', () => undefined);
      throw error;
    }
  };
  await work(handler, RETRYING);
  expect([await queue.failed(), await queue.retry('A')]).toMatchObject([[{ attempts: 1 }], true]);
  await work(handler, RETRYING);
  expect(await queue.result('A').catch(({ code }) => code)).toBe(expected);
});

test('a step with more attempts than its worker allows does not run', async () => {
  const { queue, work } = startQueues();
  await queue.add(0, KEPT);
  await work((job) => job.step('hotel', () => expect.unreachable(), { attempts: 2 }).catch(() => 'undone'));
  await expect(queue.result('A')).rejects.toThrow('Raise the option attempts of work');
});

test('`ChildFailed` comes when all children have ended, with their results, and leaves no dead letter (Q20)', async () => {
  const { queue, children, work, listKeys } = startQueues();
  await queue.add(0, { id: 'A' });
  let thrown: unknown;
  const parent: Handler = (job) => {
    const parts = [0, 1, 2].map((value) => ({ queue: children, value }));
    return job.fanOut('book', parts, { onFailure: 'throw' }).catch((error: unknown) => void (thrown = error));
  };
  const child: Handler = (job) => job.step('book', () => (job.value === 1 ? fail() : job.value), { attempts: 1 });
  await work(parent);
  await work(child, {}, 'b');
  await work(parent);
  expect(thrown).toMatchObject({
    code: 'ChildFailed',
    results: [0, undefined, 2],
    message: expect.stringMatching(/503/),
  });
  expect(await listKeys()).toEqual([]);
});

test('a cancellation removes the children that have not started without a worker of theirs, even large ones (Q21)', async () => {
  const { queue, children, work, listKeys } = startQueues();
  await queue.add(0, { id: 'A' });
  const parts = [{}, { after: '30d' }, { value: 'x'.repeat(20_000) }, ...Array(50).fill({ priority: 'low' })];
  const parent: Handler = (job) =>
    job.fanOut(
      'ship',
      parts.map((part) => ({ queue: children, value: 0, ...part })),
    );
  await work(parent);
  expect(await queue.cancel('A', UNWIND)).toBe(true);
  await work(parent);
  expect([await listKeys(), await queue.cancel('A', UNWIND)]).toEqual([[], false]);
});

test('a job that has not begun is removed at once, and its id is free (Q21)', async () => {
  const { queue } = startQueues();
  await queue.add(0, { id: 'A' });
  expect([await queue.cancel('A', UNWIND), await queue.add(1, { id: 'A' })]).toMatchObject([true, { isNew: true }]);
  await expect(queue.cancel('A', { ...UNWIND, running: true })).rejects.toMatchObject({ code: 'Misused' });
});

test.each(['runs', 'waits for its retry', 'is dead-lettered'])(
  'a step that %s is never cancelled, so that the catch knows its effect (Q21)',
  async (state) => {
    const { queue, work, clock } = startQueues();
    await queue.add(0, KEPT);
    const charge = vi.fn(() => 'charged');
    if (state === 'runs') charge.mockImplementationOnce(() => queue.cancel('A', UNWIND).then(() => 'charged') as never);
    else charge.mockImplementationOnce(fail);
    const handler: Handler = async (job) => {
      const receipt = await job.step('charge', charge);
      return job.step('ship', () => 'shipped').catch(({ code }: ClientError) => [receipt, code]);
    };
    await work(handler, { attempts: state === 'is dead-lettered' ? 1 : 2, retry: () => '1m' });
    await queue.cancel((await queue.get('A')) ?? 'A', UNWIND);
    await queue.retry('A');
    await clock.sleep(60 * SECOND);
    await work(handler, RETRYING);
    expect(await queue.result('A')).toEqual(['charged', 'Cancelled']);
  },
);

test('a cancellation between two rounds starts no step of the second (Q21)', async () => {
  const { queue, work, listKeys } = startQueues();
  await queue.add(0, { id: 'A' });
  const charged: unknown[] = [];
  const handler: Handler = async (job) => {
    await job.step('charge', () => void charged.push(job.value));
    await job.step('pause', () => queue.pause());
    return job.continue(1);
  };
  await work(handler);
  await Promise.all([queue.cancel('A', UNWIND), queue.resume()]);
  await work(handler);
  expect([charged, await listKeys()]).toEqual([[0], []]);
});

test('each branch of `Promise.all` runs its undoing steps, although the first has ended the handler (Q21)', async () => {
  const { queue, work, listKeys } = startQueues();
  await queue.add(0, { id: 'A' });
  const undone: string[] = [];
  const book = async (job: Job<unknown>) => {
    try {
      await job.receive('confirmation');
    } finally {
      for (const name of ['room', 'deposit']) await job.step(name, () => void undone.push(name));
    }
  };
  const handler: Handler = (job) => Promise.all([job.sleep('trip', '30d'), book(job)]);
  await work(handler);
  await queue.cancel('A', UNWIND);
  await work(handler);
  expect([undone, await listKeys()]).toEqual([['room', 'deposit'], []]);
});

test('a cancellation is thrown once, so a repeat does not disturb the waits of the catch (Q21)', async () => {
  const { queue, work } = startQueues();
  await queue.add(0, KEPT);
  const handler: Handler = (job) => job.sleep('trip', '30d').catch(() => job.receive('refunded'));
  await work(handler);
  for (let repeat = 0; repeat < 2; repeat++) {
    expect(await queue.cancel('A', UNWIND)).toBe(true);
    await work(handler);
  }
  expect(await queue.get('A')).toMatchObject({ isCancelled: true, steps: [{ error: 'The job was cancelled.' }] });
  await queue.send('A', 'refunded', 'yes');
  await work(handler);
  expect(await queue.result('A')).toBe('yes');
});

test('a listed job is cancelled alone, although another has its id', async () => {
  const { queue, work } = startQueues();
  const handler: Handler = (job) => job.sleep('trip', '30d');
  await queue.add('old', { id: 'A' });
  await work(handler);
  const [old = expect.unreachable()] = await queue.waiting();
  await queue.add('new', { id: 'A', replace: true });
  expect(await queue.cancel(old, UNWIND)).toBe(true);
  await work(handler);
  expect([await queue.waiting(), await queue.cancel(old, UNWIND)]).toMatchObject([[{ value: 'new' }], false]);
});

test('a cancellation causes no unhandled rejection in a deadline that the handler does not await yet (Q21)', async () => {
  const { queue, work, listKeys } = startQueues();
  await queue.add(0, { id: 'A' });
  const handler: Handler = async (job) => {
    const deadline = job
      .sleep('deadline', '7d')
      .then(() => 'late')
      .finally(() => undefined);
    await job.receive('order');
    return Promise.race([job.receive('payment'), deadline]);
  };
  await work(handler);
  await queue.cancel('A', UNWIND);
  await work(handler);
  expect(await listKeys()).toEqual([]);
});

test('`retry` runs a step again whose failure the handler has wrapped in its own error (Q20)', async () => {
  const { queue, work } = startQueues();
  await queue.add(0, KEPT);
  const charge = vi.fn(() => 'paid').mockImplementationOnce(fail);
  const handler: Handler = (job) =>
    job.step('charge', charge, { attempts: 1 }).catch((cause) => Promise.reject(new Error('no order', { cause })));
  await work(handler);
  await queue.retry('A');
  await work(handler);
  expect(await queue.result('A')).toBe('paid');
});

test('a cancellation that cuts a compensation short leaves a dead letter, whose `retry` finishes it (Q21)', async () => {
  const { queue, work } = startQueues();
  await queue.add(0, KEPT);
  const handler: Handler = (job) =>
    job
      .step('hotel', () => queue.cancel('A', UNWIND).then(fail), { attempts: 1 })
      .catch(() => job.step('release', () => 'released'));
  await work(handler);
  await expect(queue.result('A')).rejects.toThrow('at "release", after it had caught the failure of "hotel"');
  await queue.retry('A');
  await work(handler);
  expect(await queue.result('A')).toBe('released');
});

test('a cancellation of the children that undo a failure leaves a dead letter, which adds no child again (Q21)', async () => {
  const { queue, children, work } = startQueues();
  await queue.add(0, KEPT);
  const handler: Handler = (job) =>
    job.step('hotel', fail, { attempts: 1 }).catch(() => job.fanOut('undo', [{ queue: children, value: 0 }]));
  await work(handler);
  await queue.cancel('A', UNWIND);
  await work(handler);
  await queue.retry('A');
  await work(handler);
  await expect(queue.result('A')).rejects.toThrow('finish their work yourself');
});

test.each(['before the history', 'before the fanOut'])(
  'a cancellation undoes all steps and children although new code has a further step %s (Q21)',
  async (place) => {
    const { queue, children, work, listKeys } = startQueues();
    await queue.add(0, { id: 'A' });
    const release = vi.fn();
    const createHandler =
      (addedAt?: string): Handler =>
      async (job) => {
        if (addedAt === 'before the history') await job.step('audit', () => undefined);
        await job.step('book', () => undefined);
        try {
          if (addedAt === 'before the fanOut') await job.step('audit', () => undefined);
          await job.fanOut('pay', [{ queue: children, value: 0 }]);
        } catch {
          await job.step('release', release);
        }
      };
    await work(createHandler());
    await queue.cancel('A', UNWIND);
    await work(createHandler(place));
    expect([release.mock.calls.length, await listKeys()]).toEqual([1, []]);
  },
);

test('the first `catch` of a cancellation finds no other call open, and a new fanOut has no results (Q21)', async () => {
  const { queue, children, work } = startQueues();
  await queue.add(null, KEPT);
  const handler: Handler = async (job) => {
    if (job.value !== null) return job.value;
    await job.step('cancel', () => queue.cancel('A', UNWIND));
    const waits = [job.fanOut('parts', [{ queue: children, value: 0 }]), job.receive('card')];
    return Promise.all(waits).catch(({ results }) => job.continue(results));
  };
  await work(handler);
  expect(await queue.result('A')).toEqual([]);
});

test('a cancelled job causes no writes during its backoff (Q21)', async () => {
  const { queue, clock, store } = startQueues();
  await queue.add(0, KEPT);
  void queue.work((job) => job.step('hotel', () => queue.cancel('A', UNWIND).then(fail)), { retry: () => '1h' });
  await clock.sleep(5 * SECOND);
  const { revision } = await store.range({ prefix: 'none/' });
  await clock.sleep(30 * SECOND);
  expect((await store.range({ prefix: 'none/' })).revision - revision).toBeLessThan(3);
});

test.each([
  ['goes on to another step', true],
  ['returns', false],
])('new code that no longer makes the cancelled call is refused if it %s (Q21)', async (_, ships) => {
  const { queue, work } = startQueues();
  await queue.add(0, KEPT);
  const first: Handler = (job) => job.sleep('cool-off', '1d').catch(() => job.receive('refunded'));
  await work(first);
  await queue.cancel('A', UNWIND);
  await work(first);
  await queue.send('A', 'refunded', true);
  const ship = vi.fn();
  await work(async (job) => (ships ? job.step('ship', ship) : job.receive('refunded').then(() => 'shipped')));
  await expect(queue.result('A')).rejects.toThrow('The job was cancelled at "cool-off"');
  expect(ship).not.toHaveBeenCalled();
});

test('parallel steps that fail at different times each run as often as their `attempts` say (Q20)', async () => {
  const { queue, clock, work } = startQueues();
  await queue.add(0, KEPT);
  const steps = [10, 100, 200].map((ms) => vi.fn(() => clock.sleep(ms).then(fail)));
  await work((job) => Promise.allSettled(steps.map((run, i) => job.step(`${i}`, run, { attempts: 3 }))), RETRYING);
  expect(steps.map((run) => run.mock.calls.length)).toEqual([3, 3, 3]);
});
