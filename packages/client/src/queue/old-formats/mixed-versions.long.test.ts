/** Runs the latest release's producers and workers beside today's, in virtual time. Needs the git history. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { buildRelease, isInHistory, LATEST_RELEASE } from '@polder/test-support/releases';
import { seedCount } from '@polder/test-support/seeds';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { VirtualClock } from '../../../test/virtual-clock.ts';
import { type Handler, SECOND } from '../../../test/virtual-queues.ts';
import { VirtualServer } from '../../../test/virtual-server.ts';
import { withRecipes } from '../../connect/with-recipes.ts';
import { bytes } from '../../store/operations.ts';
import type { Job, Queue, WorkOptions } from '../../store/types.ts';
import { embeddedStore } from '../../transport/in-process/in-process.ts';
import { prefixEnd, QueueKeys } from '../layout/keys.ts';

const LIMITS: Record<string, number> = { ann: 1, bob: 1, cy: 2, dee: 3 };
const GROUPS = Object.keys(LIMITS);
const current = { withRecipes, embeddedStore };

async function loadRelease(): Promise<typeof current> {
  const dist = join(buildRelease(LATEST_RELEASE), 'packages/client/dist');
  const load = (path: string) => import(pathToFileURL(join(dist, path)).href);
  return { ...(await load('connect/with-recipes.js')), ...(await load('transport/in-process/in-process.js')) };
}

const seeds = Array.from({ length: seedCount({ sample: 60, full: 2_000 }) }, (_, index) => index + 1);

test.runIf(isInHistory(LATEST_RELEASE)).each(seeds)(
  'both versions drain a queue with jobs of the first layout, in order and within the limits (Q1, Q5, Q6, Q12; seed %i)',
  async (seed) => {
    const released = await loadRelease();
    const clock = new VirtualClock(seed);
    onTestFinished(() => clock.stop());
    const server = new VirtualServer(clock);
    const below = (bound: number) => Math.floor(clock.random() * bound);
    const connect = (version: typeof current) => {
      const member = server.connect();
      member.maxLatencyMs = 1 + below(60);
      return version.withRecipes(version.embeddedStore(member, { clock }), clock);
    };
    const admin = connect(current);
    const producers = [connect(released), connect(current)];

    const added: { id: string; key: string | undefined }[] = [];
    const add = async (producer: number, key = GROUPS[below(GROUPS.length + 1)]) => {
      const id = String(added.length);
      added.push({ id, key });
      await producers[producer]?.queue('q').add(id, { id, key, concurrency: LIMITS[key ?? ''] });
      await clock.sleep(2);
    };
    const finished: string[] = [];
    const firstStarts: string[] = [];
    // A job holds its slot from its first start to its end, also while it waits for a retry.
    const holders = new Map(GROUPS.map((key) => [key, new Set<string>()]));
    const excesses: string[] = [];
    const handler = async ({ id, attempt }: Job<unknown>) => {
      const key = added[Number(id)]?.key ?? '';
      if (attempt === 1) firstStarts.push(id);
      const held = holders.get(key)?.add(id);
      if (held !== undefined && held.size > (LIMITS[key] ?? 0)) excesses.push([...held].join());
      await clock.sleep(below(400));
      if (attempt < 3 && below(4) === 0) throw new Error('Try again.');
      held?.delete(id);
      finished.push(id);
    };
    const startWorker = (version: typeof current) => {
      const controller = new AbortController();
      const options = { concurrency: 1 + below(4), retry: () => below(1_500), signal: controller.signal };
      const running = connect(version).queue('q').work(handler, options);
      return () => {
        controller.abort();
        return running;
      };
    };

    for (let count = below(20); count > 0; count--) {
      await admin.put(`queues/q/jobs/${added.length}/value`, '0');
      added.push({ id: String(added.length), key: undefined });
    }
    for (let count = 10 + below(50); count > 0; count--) await add(0);

    const oldWorkers = Array.from({ length: 1 + below(2) }, () => startWorker(released));
    const traffic = (async () => {
      for (let count = 0; count < 40; count++) await clock.sleep(below(200)).then(() => add(below(4) === 0 ? 1 : 0));
    })();
    const newWorkers: typeof oldWorkers = [];
    for (const stopOldWorker of oldWorkers) {
      await clock.sleep(below(2_000));
      // This migration ends halfway, like that of a process that crashes.
      const crash = new AbortController();
      void clock.sleep(below(400)).then(() => crash.abort());
      await admin
        .queue('q')
        .status({ signal: crash.signal })
        .catch(() => undefined);
      const overlaps = below(2) === 0;
      if (overlaps) newWorkers.push(startWorker(current));
      await clock.sleep(below(2_000));
      await stopOldWorker();
      if (!overlaps) newWorkers.push(startWorker(current));
    }
    await traffic;
    await clock.sleep(120_000);
    await Promise.all(newWorkers.map((stop) => stop()));

    expect(excesses).toEqual([]);
    expect(finished.toSorted()).toEqual(added.map(({ id }) => id).toSorted());
    for (const group of ['ann', 'bob']) {
      const ids = added.filter(({ key }) => key === group).map(({ id }) => id);
      expect(firstStarts.filter((id) => ids.includes(id))).toEqual(ids);
    }
    const { entries } = await admin.range({ prefix: 'queues/' });
    expect(entries.filter(({ lease }) => !lease).map(({ key }) => key)).toEqual([]);
  },
);

test.runIf(isInHistory(LATEST_RELEASE))(
  'a begun job that the release retries keeps its steps, and stays (Q15)',
  async () => {
    const versions = [await loadRelease(), current];
    const clock = new VirtualClock();
    onTestFinished(() => clock.stop());
    const server = new VirtualServer(clock);
    const [old, queue] = versions.map((version) =>
      version.withRecipes(version.embeddedStore(server.connect(), { clock }), clock).queue('q'),
    );
    await queue?.add(1, { id: 'A' });
    const stop = new AbortController();
    const handler = (job: Job<unknown>) => job.step('charge', () => 1).then(() => Promise.reject(new Error('closed')));
    await queue?.work(handler, { attempts: 1, signal: stop.signal, onEnd: () => stop.abort() });
    await old?.retry('A');
    expect(await queue?.cancelAll()).toBe(0);
    expect((await queue?.get('A'))?.steps).toEqual([{ name: 'charge', value: 1 }]);
  },
);

test.runIf(isInHistory(LATEST_RELEASE)).each(['the latest release', "today's code"])(
  'a workflow that %s has begun keeps its steps, waits and result when the other version retries and ends it',
  async (beginner) => {
    const released = await loadRelease();
    const clock = new VirtualClock();
    onTestFinished(() => clock.stop());
    const server = new VirtualServer(clock);
    const versions = beginner === 'the latest release' ? [released, current] : [current, released];
    const [first, second] = versions.map((version) =>
      version.withRecipes(version.embeddedStore(server.connect(), { clock }), clock).queue('q'),
    ) as [Queue<unknown>, Queue<unknown>];
    const work = async (worked: Queue<unknown>, handler: (job: Job<unknown>) => unknown) => {
      const stop = new AbortController();
      const worker = worked.work(handler, { attempts: 1, signal: stop.signal });
      await clock.sleep(10_000);
      stop.abort();
      await worker;
    };
    await first.add(0, { id: 'kept', keepResult: '1h' });
    await second.add(0, { id: 'sleeps' });
    await work(first, async (job) => {
      if (job.id === 'sleeps') return job.sleep('nap', '15s');
      await job.step('charge', () => 'first');
      throw new Error('once');
    });
    expect(await second.get('sleeps')).toMatchObject({ state: 'delayed', waits: [{ name: 'nap', type: 'sleep' }] });
    expect([await first.send('kept', 'answer', 'yes'), await second.retry('kept')]).toEqual([true, true]);
    await work(second, async (job) =>
      job.id === 'sleeps'
        ? job.sleep('nap', '1h')
        : [await job.step('charge', () => 'second'), await job.receive('answer')],
    );
    for (const queue of [first, second]) {
      expect(await queue.result('kept')).toEqual(['first', 'yes']);
      expect(await queue.status()).toEqual({ waiting: 0, running: 0, isPaused: false });
      expect(await queue.failed()).toEqual([]);
    }
  },
);

describe.runIf(isInHistory(LATEST_RELEASE))('beside processes of 0.10.0 (Q22)', () => {
  const KEPT = { id: 'A', keepResult: '1d' };
  const UNWIND = { unwind: true };
  const fail = (): never => {
    throw new Error('503');
  };

  async function startVersions() {
    const released = await loadRelease();
    const clock = new VirtualClock();
    onTestFinished(() => clock.stop());
    const server = new VirtualServer(clock);
    const connect = (version: typeof current) => {
      const client = server.connect();
      const store = version.withRecipes(version.embeddedStore(client, { clock: client.clock }), client.clock);
      return { client, queue: store.queue('q') };
    };
    /** Works on a queue for 15 s, which is longer than a dead worker's lease lasts. */
    const work = async (worked: Queue<unknown>, handler: Handler, options: WorkOptions = {}) => {
      const stop = new AbortController();
      const worker = worked.work(handler, { signal: stop.signal, onEnd: () => undefined, ...options });
      await clock.sleep(15 * SECOND);
      stop.abort();
      await worker;
    };
    const old = connect(released).queue;
    const { queue } = connect(current);
    /** Checks that an old worker alone passes over the ready job A, and serves a plain job that was added later. */
    const expectGuarded = async () => {
      const ids: string[] = [];
      const { id } = await old.add('plain');
      await work(old, (job) => ids.push(job.id));
      expect([ids, await queue.get('A')]).toMatchObject([[id], { state: 'waiting' }]);
    };
    /** Starts a worker that is killed as soon as a payload contains `text`, before it can make another request. */
    const workUntilStored = (text: string, handler: Handler) => {
      const doomed = connect(current);
      const { payloads } = new QueueKeys('q');
      doomed.client.chooseFault = () => {
        const result = server.query({ type: 'range', key: bytes(payloads), rangeEnd: bytes(prefixEnd(payloads)) });
        const stored = result.type === 'ok' && result.response.type === 'range' ? result.response.kvs : [];
        if (!stored.some(({ value }) => new TextDecoder().decode(value).includes(text))) return 'none';
        doomed.client.kill();
        return 'lostRequest';
      };
      void doomed.queue.work(handler);
      return clock.sleep(SECOND);
    };
    return { clock, old, queue, work, expectGuarded, workUntilStored };
  }

  /** Each handler does one thing that 0.10.0 would misread, which `storedText` shows in the payload. */
  describe.each<{ deed: string; storedText: string; begin: Handler }>([
    { deed: 'continued', storedText: '"round":1', begin: (job) => (job.value === 0 ? job.continue(1) : 'expected') },
    {
      deed: 'received a name again',
      storedText: '"turn":1',
      begin: (job) => job.receive('order').then(() => job.receive('order')),
    },
    {
      deed: 'begun to wait for a name again',
      storedText: '"turn":1',
      begin: async (job) => {
        await job.receive('refund', { timeout: 0 });
        return (await job.receive('refund', { timeout: '20s' })) ?? 'expected';
      },
    },
    {
      deed: 'stored a failure',
      storedText: '"failure"',
      begin: (job) => job.step('charge', fail, { attempts: 1 }).catch(() => 'expected'),
    },
  ])('a job that has $deed', ({ storedText, begin }) => {
    const handler: Handler = async (job) => {
      const result = await begin(job);
      await job.sleep('rest', '20s');
      return result;
    };

    test.each(['stops', 'is killed right after that write'])(
      'never goes to an old worker if the new one %s',
      async (fate) => {
        const { queue, work, expectGuarded, workUntilStored } = await startVersions();
        await queue.add(0, KEPT);
        for (const value of ['first', 'expected']) await queue.send('A', 'order', value, { id: value });
        await (fate === 'stops' ? work(queue, handler) : workUntilStored(storedText, handler));
        expect((await queue.get('A'))?.state).toBe(fate === 'stops' ? 'delayed' : 'running');
        await expectGuarded();
        for (let count = 0; count < 3; count++) await work(queue, handler);
        expect(await queue.result('A', { timeout: '1s' })).toBe('expected');
      },
    );
  });

  test.each(['is suspended', 'is ready', 'waits for its retry'])(
    'an old worker does not claim a job that was cancelled while it %s',
    async (state) => {
      const { old, queue, work, expectGuarded } = await startVersions();
      const charge = vi.fn(() => 'charged');
      if (state === 'waits for its retry') charge.mockImplementationOnce(fail);
      const handler: Handler = async (job) => {
        const receipt = await job.step('charge', charge);
        return job.sleep('trip', '20s').catch(({ code }) => [receipt, code]);
      };
      await old.add(0, KEPT);
      await work(old, handler, { retry: () => '20s' });
      if (state === 'is ready') await old.reschedule('A', { after: 0 });
      expect(await queue.cancel('A', UNWIND)).toBe(true);
      await expectGuarded();
      await work(queue, handler);
      expect(await queue.result('A', { timeout: '1s' })).toEqual(['charged', 'Cancelled']);
    },
  );

  test.each(['before', 'after'])(
    'a job that is cancelled while an old worker holds it, %s its wait is stored, unwinds once that worker has suspended it',
    async (moment) => {
      const { clock, old, queue, work } = await startVersions();
      const handler: Handler = async (job) => {
        const startTrip = () => job.sleep('trip', '30d').catch(({ code }) => code);
        const earlyTrip = moment === 'after' ? startTrip() : undefined;
        await job.step('charge', () => clock.sleep(5 * SECOND));
        return earlyTrip ?? startTrip();
      };
      await old.add(0, KEPT);
      const oldWorker = work(old, handler);
      await clock.sleep(SECOND);
      expect([(await queue.get('A'))?.state, await queue.cancel('A', UNWIND)]).toEqual(['running', true]);
      // The new worker sees the cancellation's alert while the old one still holds the job.
      await Promise.all([oldWorker, work(queue, handler)]);
      await work(queue, handler);
      expect(await queue.result('A', { timeout: '1s' })).toBe('Cancelled');
    },
  );

  test.each([
    ['receives a timely', 0, 'spring'],
    ['does not receive a late', 10 * SECOND, 'none'],
  ])('an old worker %s message with an id', async (_, delayMs, expected) => {
    const { clock, old, queue, work } = await startVersions();
    const handler: Handler = async (job) => {
      const coupon = await job.receive('coupon', { timeout: '20s' });
      await job.step('price', () => coupon ?? 'none');
      await job.sleep('trip', '30d');
    };
    await queue.add(0, KEPT);
    await work(old, handler);
    await clock.sleep(delayMs);
    expect(await queue.send('A', 'coupon', 'spring', { id: '1' })).toBe(true);
    await work(old, handler);
    const job = await queue.get('A');
    expect(job?.steps?.at(-1)).toMatchObject({ name: 'price', value: expected });
    expect(job?.messages?.map(({ value }) => value)).toEqual(expected === 'none' ? ['spring'] : undefined);
  });

  test.each(['waits for the name again', 'sleeps', 'is dead-lettered'])(
    'an old sender cannot repeat a message into the next round of a job that %s',
    async (state) => {
      const { old, queue, work } = await startVersions();
      const payments: unknown[] = [];
      const handler: Handler = async (job) => {
        if (job.value !== 0 && state === 'sleeps') await job.sleep('period', '20s');
        if (job.value !== 0 && state === 'is dead-lettered') fail();
        const payment = await job.receive('payment');
        await job.step('book', () => payments.push(payment));
        return job.continue(1);
      };
      await old.add(0, KEPT);
      expect(await old.send('A', 'payment', 5)).toBe(true);
      await work(queue, handler, { attempts: 1 });
      await expect(old.send('A', 'payment', 5)).rejects.toThrow();
      for (let count = 0; count < 2; count++) await work(queue, handler);
      expect([payments, (await queue.get('A'))?.messages]).toEqual([[5], undefined]);
    },
  );

  test("an old client's `send` keeps a job's message ids and cancellation", async () => {
    const { old, queue, work } = await startVersions();
    const handler: Handler = async (job) => {
      await job.step('plan', () => 'pro');
      return job.sleep('period', '30d').catch(async ({ code }) => [code, await job.receive('address')]);
    };
    await queue.add(0, KEPT);
    await queue.send('A', 'coupon', 'spring', { id: '1' });
    await work(queue, handler);
    expect([await queue.cancel('A', UNWIND), await old.send('A', 'address', 'Delft')]).toEqual([true, true]);
    expect(await queue.send('A', 'coupon', 'spring', { id: '1' })).toBe(true);
    const messages = [{ name: 'coupon' }, { name: 'address' }];
    expect(await queue.get('A')).toMatchObject({ isCancelled: true, messages });
    await work(queue, handler);
    expect(await queue.result('A', { timeout: '1s' })).toEqual(['Cancelled', 'Delft']);
  });

  test("an old client's `retry` keeps a job's round, message ids and cancellation", async () => {
    const { old, queue, work, expectGuarded } = await startVersions();
    const charge = vi.fn(() => 'charged').mockImplementationOnce(fail);
    const handler: Handler = async (job) => {
      if (job.value === 0) return job.continue(await job.receive('plan'));
      await job.step('charge', charge);
      return job.sleep('period', '30d').catch(({ code }) => code);
    };
    await queue.add(0, KEPT);
    await queue.send('A', 'plan', 'pro', { id: '1' });
    await work(queue, handler, { attempts: 1 });
    expect([await queue.cancel('A', UNWIND), (await queue.get('A'))?.state]).toEqual([true, 'failed']);
    expect([await old.retry('A'), await queue.send('A', 'plan', 'pro', { id: '1' })]).toEqual([true, true]);
    const job = await queue.get('A');
    expect([job?.value, job?.round, job?.isCancelled, job?.messages]).toEqual(['pro', 1, true, undefined]);
    await expectGuarded();
    await work(queue, handler);
    expect(await queue.result('A', { timeout: '1s' })).toBe('Cancelled');
  });

  test("an old worker's dead letter keeps the job's message ids, and a cancellation that came while it held the job", async () => {
    const { old, queue, work, expectGuarded } = await startVersions();
    const charge = vi.fn(async () => 'charged').mockImplementationOnce(() => queue.cancel('A', UNWIND).then(fail));
    const handler: Handler = async (job) => {
      const plan = await job.receive('plan');
      await job.step('charge', charge);
      return job.sleep('period', '30d').catch(({ code }) => [plan, code]);
    };
    await queue.add(0, KEPT);
    await queue.send('A', 'plan', 'pro', { id: '1' });
    await work(old, handler, { attempts: 1 });
    expect(await queue.send('A', 'plan', 'pro', { id: '1' })).toBe(true);
    const job = await queue.get('A');
    expect([job?.state, job?.isCancelled, job?.messages]).toEqual(['failed', true, undefined]);
    await old.retry('A');
    await expectGuarded();
    await work(queue, handler);
    expect(await queue.result('A', { timeout: '1s' })).toEqual(['pro', 'Cancelled']);
  });

  test.each(['ready', 'delayed and due'])(
    'an old worker alone serves plain jobs behind 2,000 guarded jobs that are %s',
    async (state) => {
      const { clock, old, queue, work } = await startVersions();
      const dueDate = new Date(clock.wallMs() + 20 * SECOND);
      await queue.addAll(Array.from({ length: 2_000 }, () => ({ value: 0 })));
      await work(queue, (job) => (job.value === 0 ? job.continue(1) : job.sleep('period', dueDate)), {
        concurrency: 100,
      });
      await clock.sleep(10 * SECOND);
      // The old worker's scheduler makes the due jobs ready.
      if (state === 'ready') await work(old, () => undefined);
      await old.addAll([
        { value: 'ready' },
        { value: 'delayed', after: 1 },
        { value: 'low', priority: 'low' },
        { value: 'keyed', key: 'ann' },
      ]);
      const values: unknown[] = [];
      await work(old, (job) => values.push(job.value));
      expect(values.toSorted()).toEqual(['delayed', 'keyed', 'low', 'ready']);
      expect([await queue.status(), await queue.failed()]).toMatchObject([{ waiting: 2_000, running: 0 }, []]);
    },
  );
});
