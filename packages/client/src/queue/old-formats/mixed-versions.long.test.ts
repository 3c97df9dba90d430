/** Runs the latest release's producers and workers beside today's, in virtual time. Needs the git history. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { buildRelease, isInHistory, LATEST_RELEASE } from '@polder/test-support/releases';
import { seedCount } from '@polder/test-support/seeds';
import { expect, onTestFinished, test } from 'vitest';
import { withRecipes } from '../../connect/with-recipes.ts';
import type { Job, Queue } from '../../store/types.ts';
import { VirtualClock } from '../../testing/virtual-clock.ts';
import { VirtualServer } from '../../testing/virtual-server.ts';
import { embeddedStore } from '../../transport/in-process/in-process.ts';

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
