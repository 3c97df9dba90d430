import { expect, test, vi } from 'vitest';
import { START_WALL_MS } from '../../../test/virtual-clock.ts';
import { type Handler, HOUR, SECOND, startQueues } from '../../../test/virtual-queues.ts';
import type { Job } from '../../store/types.ts';

const KEPT = { id: 'A', keepResult: '1d' };

test('timely messages beat a deadline however late the job runs, also with steps between them (Q16)', async () => {
  const { queue, work, clock } = startQueues();
  await queue.add(0, KEPT);
  const handler: Handler = async (job) => {
    const deadline = job.sleep('deadline', '1h').then(() => 'late');
    for (const name of ['manager', 'finance', 'board']) {
      if ((await Promise.race([job.receive(name), deadline])) === 'late') return `expired at ${name}`;
      await job.step(`thank ${name}`, () => clock.sleep(SECOND));
    }
    return 'approved';
  };
  await work(handler);
  for (const name of ['manager', 'finance']) await queue.send('A', name, 'yes');
  await clock.sleep(2 * HOUR);
  await queue.send('A', 'board', 'yes');
  await work(handler);
  expect(await queue.result('A')).toBe('expired at board');
});

test("messages win a race in their stored order, whatever their senders' clocks say (Q17)", async () => {
  const { queue, work, connect } = startQueues();
  await queue.add(0, KEPT);
  const slow = connect();
  slow.client.skewMs = -HOUR;
  await queue.send('A', 'cancel', 'cancel');
  await slow.store.queue('a').send('A', 'ship', 'ship');
  await work((job) => Promise.race([job.receive('ship'), job.receive('cancel')]));
  expect(await queue.result('A')).toBe('cancel');
});

test('a message that is there when a timeout starts is in time, even from a clock that is ahead (Q17)', async () => {
  const { queue, work, connect } = startQueues();
  await queue.add(0, KEPT);
  const fast = connect();
  fast.client.skewMs = HOUR;
  await fast.store.queue('a').send('A', 'coupon', 'spring', { id: '1' });
  await work((job) => job.receive('coupon', { timeout: 0 }));
  expect(await queue.result('A')).toBe('spring');
});

test.each<[string, Handler, Handler]>([
  ['step', (job) => job.step('x', () => 17), (job) => job.receive('x')],
  ['sleep', (job) => job.sleep('x', 1), (job) => job.receive('x')],
  ['receive', (job) => job.receive('x', { timeout: 1 }), (job) => job.step('x', () => 17)],
  ['fanOut', (job) => job.fanOut('x', []), (job) => job.sleep('x', 1)],
])("a new handler never gets a finished %s's entry for a call of another type (Q14)", async (type, before, after) => {
  const { queue, work } = startQueues();
  await queue.add(0, KEPT);
  await work((job) => (before(job) as Promise<unknown>).then(() => job.sleep('pause', '1h')));
  await queue.reschedule('A', { after: 0 });
  await work(after);
  await expect(queue.result('A')).rejects.toThrow(`"x" began as ${type}`);
});

test('a message wakes a job whose new handler asks for it (Q17)', async () => {
  const { queue, work } = startQueues();
  await queue.add(0, KEPT);
  await work((job) => job.sleep('period', '365d'));
  await queue.send('A', 'cancel', 'too dear');
  await work((job) => Promise.race([job.receive('cancel'), job.sleep('period', '365d')]));
  expect(await queue.result('A', { timeout: '1s' })).toBe('too dear');
});

test('a repeat without an id compares values, and a name that is received again still takes one message (Q17)', async () => {
  const { queue, work } = startQueues();
  await queue.add(0, KEPT);
  const handler: Handler = async (job) => [await job.receive('paid', { timeout: 1 }), await job.receive('paid')];
  await work(handler);
  const answers = [];
  for (const value of [{ a: 1, b: 2 }, { b: 2, a: 1 }, { a: 2 }]) answers.push(await queue.send('A', 'paid', value));
  await work(handler);
  expect([answers, await queue.result('A')]).toEqual([
    [true, true, false],
    [null, { a: 1, b: 2 }],
  ]);
});

test.each<[string, (job: Job<unknown>) => unknown, RegExp]>([
  ['calls a step', (job) => job.step('ask', () => 1), /called "ask" after .* for "answer"\. Between "load" and that/],
  ['returns', () => 'result', /ended after its job was suspended for "answer"/],
])(
  'a handler that %s after I/O beside an open wait is dead-lettered, and runs once it is mended (Q16)',
  async (_, goOn, error) => {
    const { queue, work, clock } = startQueues();
    await queue.add(0, KEPT);
    const handler: Handler = async (job) => {
      await job.step('load', () => 1);
      void job.receive('answer');
      await clock.sleep(300);
      return goOn(job);
    };
    await work(handler, { attempts: 5 });
    expect(await queue.get('A')).toMatchObject({ state: 'failed', error: expect.stringMatching(error) });
    await queue.retry('A');
    await work(() => 'mended');
    expect(await queue.result('A')).toBe('mended');
  },
);

test('a handler may await `report` beside an open wait, and any I/O while no wait is open (Q16)', async () => {
  const { queue, work, clock, client } = startQueues();
  client.minLatencyMs = 20;
  await queue.add(0, KEPT);
  await work(async (job) => {
    await job.step('load', () => 1);
    await clock.sleep(300);
    const pause = job.sleep('pause', '2s');
    for (const progress of [1, 2, 3]) await job.report(progress);
    await job.step('ask', () => 2);
    return pause.then(() => 'done');
  });
  expect(await queue.result('A')).toBe('done');
});

test.each([
  [Temporal.Instant.fromEpochMilliseconds(START_WALL_MS + 2 * HOUR), 2],
  [Temporal.Duration.from({ weeks: 1, days: 1, minutes: 60 }), 193],
  [new Date(START_WALL_MS + 3 * HOUR), 3],
])('%s is the deadline of a sleep and of a receive', async (time, hours) => {
  const { queue, work } = startQueues();
  await queue.add(0, KEPT);
  await work((job) => Promise.all([job.sleep('a', time), job.receive('b', { timeout: time })]));
  const deadlines = (await queue.get('A'))?.waits?.map(({ dueMs = 0 }) => Math.round((dueMs - START_WALL_MS) / HOUR));
  expect(deadlines).toEqual([hours, hours]);
});

test.each([
  [START_WALL_MS, /timestamp\. Pass a Date/],
  [Temporal.Duration.from({ months: 1 }), /without months and years/],
  [Temporal.Duration.from({ hours: -1 }), /Use a unit/],
  [Temporal.PlainDate.from('2030-01-01') as never, /invalid duration/],
])('a new wait refuses %s, but a stored one keeps its deadline', async (time, error) => {
  const { queue, work } = startQueues();
  await queue.add(0, { id: 'stored' });
  await work((job) => job.sleep('period', '1h'));
  await queue.addAll(['sleep', 'receive'].map((id) => ({ id, value: 0 })));
  await queue.reschedule('stored', { after: 0 });
  await work((job) => (job.id === 'receive' ? job.receive('answer', { timeout: time }) : job.sleep('period', time)));
  const failed = ['receive', 'sleep'].map((id) => ({ id, error: expect.stringMatching(error) }));
  expect([await queue.failed(), await queue.get('stored')]).toMatchObject([failed, { state: 'delayed' }]);
});

test.each<[string, (job: Job<unknown>, child: { queue: never; value: unknown }) => unknown]>([
  ['201 steps', (job) => Promise.all(Array.from({ length: 201 }, (_, index) => job.step(`${index}`, () => 0)))],
  ['a long result of transact', (job) => job.transact('a', () => 'x'.repeat(70_000), { attempts: 1 })],
  ['1,001 children', (job, child) => job.fanOut('a', Array(1_001).fill(child))],
  ['400 MB of children', (job, child) => job.fanOut('a', Array(1_000).fill({ ...child, value: 'x'.repeat(400_000) }))],
  ['children beyond a request', (job, child) => job.fanOut('a', Array(1_000).fill(child))],
  ['a next value beyond a request', (job) => job.continue('x'.repeat(200_000))],
])('%s dead-letter their job at once, even if it catches the error, and advise no retry', async (_, exceed) => {
  const { queue, children, work, server } = startQueues();
  server.maxRequestBytes = 100_000;
  await queue.add(0, KEPT);
  const child = { queue: children as never, value: 0 };
  await work((job) => (exceed(job, child) as Promise<unknown>).catch(() => 'caught'), { attempts: 5 });
  expect(await queue.failed()).toMatchObject([{ attempts: 1 }]);
  await expect(queue.result('A')).rejects.toThrow(/^(?!.*retr).*dead-lettered/);
});

test('unread messages leave a step its room, and do not keep out the message for which the job waits', async () => {
  const { queue, work } = startQueues();
  await queue.add(0, KEPT);
  await queue.send('A', 'typo', 'x'.repeat(30_000));
  for (let index = 1; index < 200; index++) await queue.send('A', 'typo', 0, { id: `${index}` });
  await expect(queue.send('A', 'typo', 0, { id: '200' })).rejects.toThrow('200 unread messages');
  const handler: Handler = async (job) => {
    await job.receive('go');
    return (await job.step('load', () => 'x'.repeat(50_000))).length;
  };
  await work(handler);
  await queue.send('A', 'go', true);
  await work(handler);
  expect(await queue.result('A')).toBe(50_000);
});

test('`transact` waits while the store is full, and uses up no attempt (Q3)', async () => {
  const { queue, store, clock, client } = startQueues();
  await queue.add(0, KEPT);
  const propose = client.propose.bind(client);
  const refusal = Object.assign(new Error('no space'), { code: 'NoSpace', outcome: 'notApplied' });
  let isFull = false;
  client.propose = (request, limits) => (isFull ? Promise.reject(refusal) : propose(request, limits));
  const handler: Handler = async (job) => {
    await job.step('fill', () => undefined);
    isFull = true;
    await job.transact('book', (t) => t.put('booked', 'yes'));
    return job.attempt;
  };
  void queue.work(handler, { attempts: 1 });
  await clock.sleep(60 * SECOND);
  isFull = false;
  expect([await queue.result('A'), (await store.get('booked')).entry?.text]).toEqual([1, 'yes']);
});

test('a job that continues stays at a constant size, and gets new idempotency keys (Q14)', async () => {
  const { queue, store, work } = startQueues();
  await queue.add(0, KEPT);
  const keys = new Set<string>();
  const sizes: number[] = [];
  await work(async (job) => {
    await job.step('charge', async ({ idempotencyKey }) => {
      keys.add(idempotencyKey);
      const { entries } = await store.range({ prefix: 'queues/a/.v3/data/' });
      sizes.push(entries[0]?.bytes.length ?? 0);
    });
    return job.value === 299 ? 'ended' : job.continue((job.value as number) + 1);
  });
  expect([await queue.result('A'), keys.size, sizes[299]]).toEqual(['ended', 300, sizes[100]]);
});

test('a job continues even if its handler does not return the promise, and then needs ids for its messages', async () => {
  const { queue, work } = startQueues();
  await queue.add('first', KEPT);
  await work((job) => (job.value === 'first' ? void job.continue('second') : job.receive('go')));
  expect(await queue.get('A')).toMatchObject({ value: 'second', round: 1, steps: [], waits: [{ name: 'go' }] });
  await expect(queue.send('A', 'go', 1)).rejects.toThrow('Give the message an id');
});

test.each<[string, Handler]>([
  ['receives its name again', (job) => job.receive('command')],
  ['continues', (job) => job.continue(1)],
])(
  'a handler that %s beside a receive that has lost a race fails, so that no message is swallowed',
  async (_, goOn) => {
    const { queue, work } = startQueues();
    await queue.add(0, KEPT);
    await work((job) => Promise.race([job.receive('command'), job.sleep('period', 1)]).then(() => goOn(job)));
    await expect(queue.result('A')).rejects.toThrow('A wait that has lost a race still takes what arrives');
  },
);

test('a transaction sends to a job that it adds, to one that runs it, and not at all if it fails (Q17)', async () => {
  const { queue, store, work } = startQueues();
  const send = (transaction: never, id: string) => queue.send('A', 'command', id, { id, transaction });
  const answers = await store.transact(async (t) => {
    await queue.add(0, { ...KEPT, transaction: t });
    return [await send(t as never, 'first'), await send(t as never, 'first')];
  });
  await expect(
    store.transact((t) => send(t as never, 'lost').then(() => Promise.reject(new Error('no')))),
  ).rejects.toThrow('no');
  await store.transact((t) => Promise.all(['second', 'third'].map((id) => send(t as never, id))));
  await work(async (job) => {
    await job.transact('remind', (t) => send(t as never, 'own'));
    const commands = [];
    for (let each; (each = await job.receive('command', { timeout: 0 })) !== undefined;) commands.push(each);
    return commands;
  });
  expect([answers, await queue.result('A')]).toEqual([
    [true, true],
    ['first', 'second', 'third', 'own'],
  ]);
});

test('`get` links a parent and its unfinished children, and shows unread messages', async () => {
  const { queue, children, work } = startQueues();
  await queue.add(0, KEPT);
  await work((job) =>
    job.fanOut(
      'ship',
      Array.from({ length: 30 }, (_, value) => ({ queue: children, value })),
    ),
  );
  await work((job) => (job.value === 0 ? 'shipped' : job.receive('truck')), {}, 'b');
  await queue.send('A', 'typo', 7, { id: 'm' });
  const { waits, messages } = (await queue.get('A')) ?? {};
  const { unfinished = [], queues } = waits?.[0]?.children ?? {};
  expect([unfinished.length, queues, messages]).toMatchObject([20, ['b'], [{ name: 'typo', id: 'm', value: 7 }]]);
  expect(await children.get(unfinished[0] as string)).toMatchObject({ value: 1, parent: { queue: 'a', id: 'A' } });
});

test('workers without `onEnd` warn of dead letters once a minute for each queue, and show no value', async () => {
  const { queue, children, clock, warnings } = startQueues();
  const fail: Handler = ({ value }) => Promise.reject(new Error(`cannot read ${value}`));
  for (const each of [queue, queue, children]) void each.work(fail, { attempts: 1 });
  for (let second = 0; second < 100; second += 10) {
    await Promise.all([queue, children].map((each) => each.add('secret')));
    await clock.sleep(11 * SECOND);
  }
  expect(warnings.map((text) => /queue "(.)" is dead-lettered/.exec(text)?.[1]).sort()).toEqual(['a', 'a', 'b', 'b']);
  expect(warnings.join()).not.toContain('secret');
});

test('a job counts as retrying from its failure until it is suspended', async () => {
  const { queue, store, work } = startQueues();
  await queue.add(0, KEPT);
  const charge = vi.fn().mockRejectedValueOnce(new Error('503'));
  const handler: Handler = (job) => job.step('charge', charge).then(() => job.sleep('period', '30d'));
  const countErrors = async () => (await store.range({ prefix: 'queues/a/.v3/errors/' })).count;
  await work(handler, { attempts: 2, retry: () => '1h' });
  expect([await countErrors(), (await queue.get('A'))?.error]).toEqual([1, '503']);
  await queue.reschedule('A', { after: 0 });
  await work(handler, { attempts: 2 });
  expect([await countErrors(), (await queue.get('A'))?.error]).toEqual([0, undefined]);
});

test('a deadline that passes during a slow count of the children beats a child that ends later (Q16)', async () => {
  const { queue, children, clock, connect } = startQueues();
  await queue.add(0, KEPT);
  const slow = connect();
  const parent: Handler = (job) => {
    const deadline = job.sleep('deadline', new Date(START_WALL_MS + 2 * SECOND)).then(() => 'late');
    const parts = [{ queue: slow.store.queue('b'), value: 0 }];
    // The step keeps the job from being suspended, and cuts its worker off while that polls the children.
    const busy = job.step('busy', async () => {
      await clock.sleep(SECOND);
      slow.client.partition();
      await clock.sleep(3 * SECOND);
    });
    return Promise.all([Promise.race([deadline, job.fanOut('parts', parts)]), busy]);
  };
  void slow.store.queue('a').work(parent);
  await clock.sleep(2.5 * SECOND);
  void children.work(() => 'part');
  await clock.sleep(0.5 * SECOND);
  slow.client.heal();
  expect(await queue.result('A')).toEqual(['late', null]);
});

test('large unread messages do not keep out the one for which the job waits (Q17)', async () => {
  const { queue, work } = startQueues();
  await queue.add(0, KEPT);
  const handler: Handler = (job) => job.receive<string>('verdict').then((text) => text?.length);
  await work(handler);
  await queue.send('A', 'note', 'x'.repeat(60_000));
  await queue.send('A', 'verdict', 'x'.repeat(10_000));
  await work(handler);
  expect(await queue.result('A')).toBe(10_000);
});
