import { connect, type Job } from '@polder/client';
import { casesOf, readExpected, unpackPart } from '@polder/test-support/release-archives';
import { waitFor } from '@polder/test-support/waiting';
import { expect, test } from 'vitest';
import type { ExpectedWorkflows, StoreSetup } from './expected.ts';
import { startStore } from './store-cluster.ts';
import { createHandler, openQueues, type WorkflowQueue, withWorker } from './workflow-program.ts';

const POLLING = { pollMs: 50 };

/** A step's result is `old` if the release has stored it, and `new` if today's code has run the step. */
const resumed = (outcome: unknown) => ['old', outcome, 'new'];
const FINISHED = ['old', 'no wait', 'old'];
const NOT_BEGUN = ['new', 'no wait', 'new'];

/** What each handler returns: the result of the step `first`, the outcome of the waits, and the result of `last`. */
const RESULTS = {
  'overdue sleep': resumed('slept near'),
  'no timeout': resumed('yes'),
  'open timeout': resumed('yes'),
  'overdue timeout': resumed('timed out'),
  'timely message': resumed('in time'),
  'overdue race': resumed('slept near'),
  'open race': resumed('yes'),
  'decided race': resumed(['early', 'yes']),
  'unread message': resumed(['yes', 'early']),
  parent: resumed([FINISHED, NOT_BEGUN, resumed('yes'), resumed('new')]),
  'waiting child': NOT_BEGUN,
  'suspended child': resumed('yes'),
  'failed child': resumed('new'),
  'joined parent': resumed([FINISHED]),
  keyed: resumed('yes'),
  follower: NOT_BEGUN,
  urgent: resumed('yes'),
  'dormant wait': resumed(['yes', 'timed out']),
  retrying: resumed('new'),
  'dead letter': resumed([['yes', 'new'], 'early']),
  'dead worker': resumed(['yes', 'new']),
  'not begun': NOT_BEGUN,
};

/** The steps that the release has not stored. */
const REMAINING_STEPS = [
  ...Object.keys(RESULTS).map((name) => `${name}/last`),
  ...['waiting child', 'follower', 'not begun'].map((name) => `${name}/first`),
  ...['failed child', 'retrying', 'dead letter'].map((name) => `${name}/flaky`),
  'dead worker/slow',
];

const waitUntilLeft = (queue: WorkflowQueue, waiting: number) =>
  expect.poll(() => queue.status(), { interval: POLLING.pollMs }).toMatchObject({ waiting, running: 0 });

/** Returns the program's handler, and what it records. */
function recordRuns(parts: WorkflowQueue) {
  const steps: { path: string; idempotencyKey: string }[] = [];
  const starts: string[] = [];
  const results: Record<string, unknown> = {};
  const run = createHandler(parts, {
    // The durations are the reverse of the writer's, so a wait that has lost its stored deadline ends differently.
    nearMs: 86_400_000,
    farMs: 1,
    callsDormantWait: true,
    runStep(path, idempotencyKey) {
      steps.push({ path, idempotencyKey });
      return 'new';
    },
  });
  const handler = async (job: Job<string>) => {
    starts.push(job.value);
    results[job.value] = await run(job);
    return results[job.value];
  };
  return { handler, steps, starts, results };
}

test.concurrent.each(casesOf('workflows'))(
  '`get` shows each workflow of $commit as that release did',
  async ({ commit, part }) => {
    const expected = readExpected<ExpectedWorkflows>(commit, part);
    await using members = await startStore(unpackPart(commit, part), expected);
    await using store = await connect([`${members[0].clientUrl}`], { timeout: '60s' });
    for (const [name, jobs] of Object.entries(expected.jobs)) {
      for (const [id, job] of Object.entries(jobs))
        expect({ job: await store.queue(name).get(id) }, id).toMatchObject({ job });
    }
    const { orders } = openQueues(store);
    expect(await orders.status()).toMatchObject({
      failedChildren: [{ queue: 'parts', id: expected.childIds['failed child'], parentId: 'parent' }],
    });
    expect(await orders.result('kept result')).toEqual(FINISHED);
    await expect(orders.result('expired result')).rejects.toMatchObject({ code: 'NoResult' });
  },
);

test.each(casesOf('workflows'))(
  'each workflow of $commit goes on with its stored steps, waits, messages, children and idempotency keys',
  async ({ commit, part }) => {
    const { childIds, idempotencyKeys, jobs, ...setup } = readExpected<ExpectedWorkflows>(commit, part);
    await using members = await startStore(unpackPart(commit, part), setup);
    await using store = await connect([`${members[0].clientUrl}`], { timeout: '60s' });
    const { orders, parts, exports } = openQueues(store);
    const { handler, steps, starts, results } = recordRuns(parts);
    const answer = async (queue: WorkflowQueue, ...ids: string[]) => {
      for (const id of ids) expect(await queue.send(id, 'answer', 'yes'), id).toBe(true);
    };

    expect(await orders.send('overdue timeout', 'answer', 'too late')).toBe(false);
    await orders.pause();
    await withWorker(orders, handler, async () => {
      // This job is woken after `not begun` was added, so only its priority lets it start first.
      await answer(orders, 'urgent');
      await waitFor('the wake-up', async () => (await orders.get('urgent'))?.state === 'waiting', POLLING);
      await orders.resume();
      const unblocked = ['urgent', 'not begun', 'retrying', 'timely message', 'joined parent'];
      const overdue = ['overdue sleep', 'overdue timeout', 'overdue race'];
      await expect.poll(() => Object.keys(results).toSorted()).toEqual([...unblocked, ...overdue].toSorted());
      expect(starts[0]).toBe('urgent');

      // Replays that come before the deadlines must leave the waits open.
      for (const id of ['long sleep', 'open timeout', 'open race']) {
        expect(await orders.reschedule(id, { after: 0 }), id).toBe(true);
        await expect.poll(() => starts).toContain(id);
        await expect.poll(() => orders.get(id)).toMatchObject({ state: 'delayed', waits: jobs.orders[id]?.waits });
      }
      expect(starts).not.toContain('follower');

      expect(await orders.retry('dead letter')).toBe(true);
      await answer(orders, 'no timeout', 'open timeout', 'open race', 'decided race', 'unread message');
      await answer(orders, 'keyed', 'dormant wait', 'dead letter');
      await answer(parts, `${childIds['suspended child']}`);
      expect(await parts.retry(`${childIds['failed child']}`)).toBe(true);
      await withWorker(parts, handler, () => waitUntilLeft(parts, 0));
      // Only `long sleep` stays.
      await waitUntilLeft(orders, 1);
    });
    await answer(exports, 'dead worker');
    await withWorker(exports, handler, () => waitUntilLeft(exports, 0));

    expect(results).toEqual(RESULTS);
    expect(steps.map(({ path }) => path).toSorted()).toEqual(REMAINING_STEPS.toSorted());
    for (const { path, idempotencyKey } of steps) {
      // The release has given a key to each step that it started. The keys of one job differ only in the step's name.
      const [name, step] = path.split('/');
      const releasedKey = idempotencyKeys[path] ?? idempotencyKeys[`${name}/first`]?.replace(/first$/, `${step}`);
      if (releasedKey !== undefined) expect(idempotencyKey, path).toBe(releasedKey);
    }
    for (const id of ['open timeout', 'parent', 'not begun'] as const)
      expect(await orders.result(id), id).toEqual(RESULTS[id]);
    expect(await orders.result('kept result')).toEqual(FINISHED);
    expect(await orders.cancel('long sleep', { running: true })).toBe(true);
    await waitUntilLeft(orders, 0);
    for (const queue of [orders, parts, exports]) expect(await queue.failed()).toEqual([]);
  },
);

test.concurrent.each(casesOf('job-patience'))(
  'a suspended job for which $commit has stored a `patienceMs` goes on after its message',
  async ({ commit, part }) => {
    await using members = await startStore(unpackPart(commit, part), readExpected<StoreSetup>(commit, part));
    await using store = await connect([`${members[0].clientUrl}`], { timeout: '60s' });
    const { orders } = openQueues(store);
    expect(await orders.get('patient')).toMatchObject({ state: 'delayed', waits: [{ name: 'answer' }] });
    await withWorker(
      orders,
      (job) => Promise.all([job.receive('answer'), job.step('ask', () => 'new')]),
      async () => {
        expect(await orders.send('patient', 'answer', 'yes')).toBe(true);
        expect(await orders.result('patient', { timeout: '60s' })).toEqual(['yes', 'old']);
      },
    );
  },
);
