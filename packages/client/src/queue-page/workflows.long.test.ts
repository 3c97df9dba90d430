import { openStoreWithClockBehind } from '@polder/test-support/contracts/management-contract';
import {
  findUrlByLabel,
  pressButton,
  SAME_ORIGIN_HEADERS,
  useServers,
  visibleText,
} from '@polder/test-support/contracts/page-contract';
import { runWorkerUntil } from '@polder/test-support/contracts/queue-contract';
import { type ContractContext, createTestFunction } from '@polder/test-support/contracts/world';
import { expect } from 'vitest';
import { createMemberWorld } from '../../test/worlds.ts';
import type { Job, Store } from '../store/types.ts';
import { queueMetrics, queuePage } from './index.ts';

const serve = useServers();
const test = createTestFunction(createMemberWorld);
const allowAll = { allow: () => true };

type Handler = (job: Job<unknown>) => unknown;

/** Adds a job to the queue `mail`, and runs a worker until the job is suspended. */
async function suspend(context: ContractContext, store: Store, handler: Handler, id = 'A'): Promise<void> {
  const queue = store.queue('mail');
  await queue.add('first', { id });
  await runWorkerUntil(context, store, handler, async () => (await queue.get(id))?.state === 'delayed');
}

/** Suspends the job `A` of the queue `mail` with one child in each of these queues, and resolves with their ids. */
async function addParent(context: ContractContext, store: Store, queues: readonly string[]) {
  const children = queues.map((name) => ({ queue: store.queue(name), value: 1 }));
  const handler: Handler = (job) => job.fanOut('pay', children);
  await suspend(context, store, handler);
  return { handler, childIds: (await store.queue('mail').get('A'))?.waits?.[0]?.children?.unfinished ?? [] };
}

/** Fails the one job of the queue `billing`. Without a delay for its retry, the job is dead-lettered. */
async function failChild(store: Store, retryDelay: '1h' | null = null): Promise<void> {
  const stop = new AbortController();
  const options = { signal: stop.signal, retry: () => retryDelay, onEnd: () => stop.abort() };
  await store.queue('billing').work(() => Promise.reject(new Error('declined')), options);
}

function toMessageHeaders(id: string, json: string): Record<string, string> {
  return { ...SAME_ORIGIN_HEADERS, 'polder-message': String(new URLSearchParams({ id, json })) };
}

function findSendUrl({ body }: { readonly body: string }): string {
  return (/class="send"[^>]* action="([^"]*)"/.exec(body)?.[1] ?? expect.fail('no form')).replaceAll('&#38;', '&');
}

test('sends a message once, even to a job that has continued', async (context) => {
  const store = await context.open();
  await suspend(context, store, (job) => (job.value === 'first' ? job.continue('second') : job.receive('a\r\n<b>')));
  const send = await serve(queuePage(store, allowAll));
  const url = findSendUrl(await send('?queue=mail'));
  for (const _ of ['first', 'repeat']) {
    const { headers } = await send(url, 'POST', toMessageHeaders('m1', '{"by":"ann"}'));
    expect(visibleText(await send(headers.location ?? ''))).toMatch(/The message is stored.* continued 1 time/);
  }
  expect((await store.queue('mail').get('A'))?.messages).toMatchObject([{ name: 'a\r\n<b>', value: { by: 'ann' } }]);
});

test('sends nothing that is not JSON, comes from another site or from a read-only visitor', async (context) => {
  const store = await context.open();
  await suspend(context, store, (job) => job.receive('approval'));
  const send = await serve(queuePage(store, allowAll));
  const sendReadOnly = await serve(queuePage(store, { allow: (_, access) => access === 'look' }));
  const url = findSendUrl(await send('?queue=mail'));
  const replies = [
    await send(url, 'POST'),
    await send(url, 'POST', toMessageHeaders('m1', 'yes')),
    await send(url, 'POST', toMessageHeaders('m1', '1e999')),
    await send(url, 'POST', toMessageHeaders('', 'true')),
    await send(url.replace('name=approval', 'name='), 'POST', toMessageHeaders('m1', 'true')),
    await send(url, 'POST', { ...toMessageHeaders('m1', 'true'), 'sec-fetch-site': 'cross-site' }),
    await sendReadOnly(url, 'POST', toMessageHeaders('m1', 'true')),
  ];
  expect(replies.map(({ status }) => status)).toEqual([400, 400, 400, 400, 400, 403, 403]);
  expect((await sendReadOnly('?queue=mail')).body).not.toContain('method="post"');
  expect((await store.queue('mail').get('A'))?.messages).toBeUndefined();
});

test("a row's message never reaches a newer job with the same id", async (context) => {
  const store = await context.open();
  const queue = store.queue('mail');
  await suspend(context, store, (job) => job.receive('approval'));
  const send = await serve(queuePage(store, allowAll));
  const url = findSendUrl(await send('?queue=mail'));
  await queue.add('newer', { id: 'A', replace: true });
  expect((await send(url, 'POST', toMessageHeaders('m1', 'true'))).headers.location).toContain('no-send');
  expect((await queue.waiting()).map(({ messages }) => messages)).toEqual([undefined, undefined]);
});

test('without a worker, says that a message has arrived and waits for a worker', async (context) => {
  const store = await context.open();
  await suspend(context, store, (job) => job.receive('approval'));
  const send = await serve(queuePage(store, allowAll));
  expect(visibleText(await send('?queue=mail'))).toMatch(
    /No job is ready.* A suspended Waits for the message approval/,
  );
  await store.queue('mail').send('A', 'approval', 'yes');
  for (const query of ['?queue=mail', '?queue=mail&job=A']) {
    const text = visibleText(await send(query));
    expect(text).toMatch(/A waits for a worker The message approval has arrived\. 1 unread message .*"yes"/);
    expect(text).not.toMatch(/waits for (a|the) message|No job is ready/i);
  }
  expect(visibleText(await send(''))).toContain('mail no worker');
});

test('without a worker, says that a sleep and a timeout are over, even if a message came late', async (context) => {
  const store = await openStoreWithClockBehind(context, 7_200_000);
  await suspend(context, store, (job) =>
    Promise.all([job.sleep('nap', '1h'), job.receive('reply', { timeout: '1h' })]),
  );
  await (await context.open()).queue('mail').send('A', 'reply', 'late', { id: 'm1' });
  const text = visibleText(await (await serve(queuePage(store, allowAll)))('?queue=mail'));
  expect(text).toMatch(/A has waited .* The sleep nap ended at .* The wait for reply timed out at/);
  expect(text).not.toContain('until');
});

test('without a worker, a failed child does not hold up a parent that was removed', async (context) => {
  const store = await context.open();
  await addParent(context, store, ['billing']);
  await failChild(store);
  const send = await serve(queuePage(store, allowAll));
  expect(visibleText(await send('?queue=mail&list=failed'))).toContain('hold up their parents');
  await store.queue('mail').cancel('A', { running: true });
  expect(visibleText(await send('?queue=mail&list=failed'))).not.toContain('hold up');
});

test('shows a child that has not started as such, and says why Cancel all spares it', async (context) => {
  const store = await context.open();
  await store.queue('billing').pause();
  await addParent(context, store, ['billing']);
  const send = await serve(queuePage(store, allowAll));
  const page = await send('?queue=billing');
  expect(visibleText(page)).toMatch(
    /not started A child of A in mail\..* removed, and never runs\. If its parent, A in mail,/,
  );
  expect(visibleText(page)).not.toContain('has begun');
  expect(visibleText(await pressButton(send, page, 'Cancel all waiting jobs'))).toContain('except children');
  await pressButton(send, page, 'Cancel this job');
  expect(await store.queue('billing').waiting()).toEqual([]);
});

test('warns what discarding a child does to its parent, and that a retry cannot mend it', async (context) => {
  const store = await context.open();
  const { handler } = await addParent(context, store, ['billing']);
  await failChild(store);
  const send = await serve(queuePage(store, allowAll));
  const page = await send('?queue=billing&list=failed');
  expect(visibleText(page)).toMatch(/Discard all …[^…]* children of A in mail\.[^…]* is dead-lettered/);
  expect(visibleText(page)).toMatch(/Expire …[^…]* children of A in mail\./);
  expect(visibleText(page)).toMatch(/Discard …[^…]* If its parent, A in mail,[^…]* is dead-lettered/);
  await pressButton(send, page, 'Discard this job');
  expect(visibleText(await send('?queue=mail'))).toContain('A waits for a worker All children of pay have ended.');
  const hasFailed = async () => (await store.queue('mail').failed()).length === 1;
  await runWorkerUntil(context, store, handler, hasFailed, { onEnd: () => undefined });
  expect(visibleText(await send('?queue=mail&list=failed'))).toMatch(/Retry …[^…]* fails again at once/);
});

test('leads from a parent to a child that waits for its retry, and back', async (context) => {
  const store = await context.open();
  const { childIds } = await addParent(context, store, ['billing']);
  await failChild(store, '1h');
  const send = await serve(queuePage(store, allowAll));
  const parentPage = await send(findUrlByLabel(await send('?queue=mail'), 'Show the unfinished children'));
  const childPage = await send(findUrlByLabel(parentPage, `<bdi>${childIds[0]}</bdi>`));
  expect(visibleText(childPage)).toMatch(/1 job has a retry pending.* 1 attempt so far Error: .*declined/);
  expect(visibleText(childPage)).not.toContain('not started');
  expect(visibleText(await send(findUrlByLabel(childPage, '<bdi>A</bdi>')))).toContain('Waits for the children of pay');
});

test('finds each child of a parent that uses several queues, but only in the selected queues', async (context) => {
  const store = await context.open();
  const { childIds } = await addParent(context, store, ['billing', 'shipping']);
  const followLinks = async (queues?: string[]) => {
    const send = await serve(queuePage(store, { ...allowAll, queues }));
    const page = await send('?queue=mail&job=A');
    const replies = await Promise.all(childIds.map((id) => send(findUrlByLabel(page, `<bdi>${id}</bdi>`))));
    return {
      text: JSON.stringify([page, replies]),
      targets: replies.map(({ status, headers }) => headers.location ?? status),
    };
  };
  const [billingUrl, shippingUrl] = ['billing', 'shipping'].map(
    (name, index) => `?queue=${name}&list=waiting&job=${childIds[index]}`,
  );
  expect((await followLinks()).targets).toEqual([billingUrl, shippingUrl]);
  expect(await followLinks(['mail', 'billing'])).toEqual({
    text: expect.not.stringContaining('shipping'),
    targets: [billingUrl, 404],
  });
});

test('neither names nor links a parent or a child in a queue that is not selected', async (context) => {
  const store = await context.open();
  const { childIds } = await addParent(context, store, ['billing', 'billing']);
  await failChild(store);
  const parentSide = await serve(queuePage(store, { ...allowAll, queues: ['mail'] }));
  for (const query of ['?queue=mail', '?queue=mail&job=A']) {
    const { body } = await parentSide(query);
    expect(body).toContain('a queue that this page does not show');
    for (const secret of ['billing', ...childIds]) expect(body).not.toContain(secret);
  }
  const childSide = await serve(queuePage(store, { ...allowAll, queues: ['billing'] }));
  const page = await childSide('?queue=billing&list=failed');
  expect(visibleText(page)).toContain('A child of a job in a queue that this page does not show.');
  expect(page.body).not.toContain('mail');
  expect((await childSide('?job=A')).status).toBe(404);
});

test('cancels a workflow so that it compensates', async (context) => {
  const store = await context.open();
  const refundedIds: string[] = [];
  const handler: Handler = (job) => job.receive('go').catch(() => job.step('refund', () => refundedIds.push(job.id)));
  await suspend(context, store, handler);
  const send = await serve(queuePage(store, allowAll));
  const page = await send('?queue=mail');
  const cancelledText = visibleText(await pressButton(send, page, 'Cancel and unwind'));
  expect(cancelledText).toMatch(/A waits for a worker Cancelled\./);
  expect(cancelledText).not.toMatch(/Waits for the message|Cancel and unwind/);
  await runWorkerUntil(context, store, handler, async () => (await store.queue('mail').get('A')) === null);
  expect(refundedIds).toEqual(['A']);
  expect(visibleText(await pressButton(send, page, 'Cancel and unwind'))).toContain('The job was not cancelled');
});

test('cancels a running job, which aborts its signal', async (context) => {
  const store = await context.open();
  await store.queue('mail').add(1, { id: 'slow' });
  const send = await serve(queuePage(store, allowAll));
  const signals: AbortSignal[] = [];
  const handler: Handler = async ({ signal }) => {
    await pressButton(send, await send('?queue=mail&list=running'), 'Cancel this job');
    await context.waitUntil(() => signal.aborted);
    signals.push(signal);
  };
  await runWorkerUntil(context, store, handler, () => signals.length > 0);
  expect(await store.queue('mail').get('slow')).toBeNull();
});

test('a gauge counts a job from its failed attempt until it leaves the queue', async (context) => {
  const store = await context.open();
  const readGauge = async () =>
    /^polder_queue_retrying_jobs\{queue="billing"\} (.*)$/m.exec(
      await queueMetrics(store, { queues: ['billing'] })(),
    )?.[1];
  await store.queue('billing').add(1, { id: 'B' });
  expect(await readGauge()).toBe('0');
  await failChild(store, '1h');
  expect(await readGauge()).toBe('1');
  await store.queue('billing').reschedule('B', { after: 0 });
  await failChild(store);
  expect(await readGauge()).toBe('0');
});
