import { connect, type Job, type Store } from '@polder/client';
import { type Member, startMember } from '@polder/server';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runInProcess } from '../../test/in-process.ts';

let member: Member;
let store: Store;

beforeAll(async () => {
  member = await startMember({ name: 'm1', members: [{ name: 'm1', id: 1, clientPort: 0 }] });
  store = await connect([member.clientUrl ?? ''], { prefix: 'shop/', timeout: '60s' });
});
afterAll(async () => {
  await store.close();
  await member.close();
});

function runJob(...args: string[]) {
  return runInProcess('job', ...args, '--endpoints', member.clientUrl ?? '', '--prefix=shop/', '--timeout-ms=60000');
}

/** Runs a worker until the job has this state, or until it is gone. */
async function workUntil(name: string, id: string, state: string | undefined, handler: (job: Job<unknown>) => unknown) {
  const queue = store.queue(name);
  const stop = new AbortController();
  const worker = queue.work(handler, { attempts: 1, signal: stop.signal, onEnd: () => undefined });
  await expect.poll(async () => (await queue.get(id))?.state).toBe(state);
  stop.abort();
  await worker;
}

const refusal = (pattern: RegExp) => ({ code: 1, stdout: '', stderr: expect.stringMatching(pattern) });

test('get leads from a stuck parent to its children, and from a child back', async () => {
  const [orders, payments] = [store.queue('orders'), store.queue('payments')];
  await orders.add({ total: 7 }, { id: 'o1' });
  const children = Array.from({ length: 23 }, (_, value) => ({
    queue: payments,
    value,
    after: value === 0 ? 0 : 3_600_000,
  }));
  await workUntil('orders', 'o1', 'delayed', async (job) => {
    await job.step('reserve', () => 'shelf 4');
    await Promise.all([job.fanOut('pay', children), job.receive('approval', { timeout: '1h' })]);
  });
  const [failedId = '', delayedId = ''] =
    (await orders.get('o1'))?.waits?.flatMap((wait) => wait.children?.unfinished ?? []) ?? [];
  await workUntil('payments', failedId, 'failed', () => Promise.reject(new Error('declined')));
  await orders.send('o1', 'aproval', true, { id: 'm1' });
  const { stdout } = await runJob('get', 'orders', 'o1');
  expect(stdout).toMatch(/^state +suspended\n.*^steps +"reserve": "shelf 4"$/ms);
  expect(stdout).toMatch(/fanOut "pay" since \S+, 0 of 23 children have ended/);
  expect(stdout).toContain(`dead-lettered: "${failedId}" in the queue "payments"`);
  expect(stdout).toContain(`unfinished: "${delayedId}" in the queue "payments"`);
  expect(stdout).not.toContain(`unfinished: "${failedId}"`);
  expect(stdout).toContain('and 3 more');
  expect(stdout).toMatch(/receive "approval" since \S+, until /);
  expect(stdout).toMatch(/^unread +"aproval" with the ID "m1", sent at \S+: true$/m);
  expect((await runJob('get', 'payments', failedId)).stdout).toMatch(
    /^state +dead-lettered since .*^error +.*declined.*^parent +"o1" in the queue "orders"$/ms,
  );
  expect(JSON.parse((await runJob('get', 'orders', 'o1', '--json')).stdout)).toEqual(await orders.get('o1'));
});

test("a job's text can neither control the terminal nor add a line", async () => {
  const text = 'a\u001b[2J\u009b\u202e\r\nstate  done';
  await store.queue(text).add(text, { id: text, key: text });
  await workUntil(text, text, 'failed', async (job) => {
    await job.step(text, () => text);
    throw new Error(text);
  });
  const readable = await runJob('get', text, text);
  const json = await runJob('get', text, text, '--json');
  const refused = await runJob('cancel', text, text);
  expect(readable.stdout + json.stdout + refused.stderr).not.toMatch(/[^\P{Cc}\n]|\p{Bidi_Control}/u);
  expect(readable.stdout.match(/^state .*/gm)).toEqual([expect.stringContaining('dead-lettered')]);
  expect(JSON.parse(json.stdout)).toMatchObject({ id: text, value: text });
});

test.each([['get'], ['send', 'approval', '1'], ['retry'], ['cancel'], ['cancel', '--unwind']])(
  '%s fails for a job that does not exist, and says what to check',
  async (command, ...rest) => {
    expect(await runJob(command, 'empty', 'x', ...rest, '--json')).toEqual(
      refusal(/no job "x" in the queue "empty".*--prefix/),
    );
  },
);

test('send stores JSON, and takes a further message only with --id', async () => {
  const queue = store.queue('approvals');
  await queue.add(1, { id: 'a' });
  const send = (...args: string[]) => runJob('send', 'approvals', 'a', 'vote', ...args);
  expect(await send('yes')).toMatchObject({ code: 2, stderr: expect.stringContaining('needs double quotes') });
  expect(await send('{"by":"ann"}')).toEqual({ code: 0, stdout: 'OK\n', stderr: '' });
  expect(await send('-1')).toEqual(refusal(/already has another message "vote".*--id/));
  for (const _ of ['first', 'repeat'])
    expect(JSON.parse((await send('-1', '--id', 'v2', '--json')).stdout)).toEqual({ queue: 'approvals', id: 'a' });
  expect((await queue.get('a'))?.messages).toMatchObject([{ value: { by: 'ann' } }, { id: 'v2', value: -1 }]);
});

test('send says why a name takes no message, and that a job which has continued needs --id', async () => {
  const queue = store.queue('plans');
  await queue.add('first', { id: 'once' });
  await queue.add('renew', { id: 'ever' });
  const handler = async (job: Job<unknown>) => {
    if (job.value === 'renew') await job.continue('renewed');
    await job.step('charge', () => 1);
    await job.sleep('month', '30d');
  };
  for (const id of ['once', 'ever']) await workUntil('plans', id, 'delayed', handler);
  expect(await runJob('send', 'plans', 'once', 'charge', '2')).toEqual(refusal(/has finished its call "charge"/));
  expect(await runJob('send', 'plans', 'once', 'month', '2')).toEqual(refusal(/"month" for a sleep/));
  expect(await runJob('send', 'plans', 'ever', 'change', '2')).toEqual(refusal(/has continued.*Add --id/));
  expect((await runJob('send', 'plans', 'ever', 'change', '2', '--id=c1')).code).toBe(0);
});

test('retry requeues only a dead-lettered job, and cancel removes only a waiting one', async () => {
  await store.queue('mail').add(1, { id: 'm' });
  expect(await runJob('retry', 'mail', 'm')).toEqual(refusal(/is waiting\. Only a dead-lettered job/));
  await workUntil('mail', 'm', 'failed', () => Promise.reject(new Error('bounced')));
  expect(await runJob('cancel', 'mail', 'm')).toEqual(refusal(/is dead-lettered\. Retry it, or discard it/));
  expect((await runJob('retry', 'mail', 'm')).code).toBe(0);
  expect((await runJob('cancel', 'mail', 'm')).code).toBe(0);
  expect(await store.queue('mail').get('m')).toBeNull();
});

test('a job that has begun is removed with --running, and compensates with --unwind', async () => {
  const queue = store.queue('trips');
  const refundedIds: string[] = [];
  const handler = (job: Job<unknown>) =>
    job.receive('go').catch(() => job.step('refund', () => refundedIds.push(job.id)));
  for (const id of ['removed', 'unwound']) {
    await queue.add(1, { id });
    await workUntil('trips', id, 'delayed', handler);
  }
  expect(await runJob('cancel', 'trips', 'removed')).toEqual(
    refusal(/has begun its steps\. Add --unwind .* or --running/),
  );
  expect((await runJob('cancel', 'trips', 'removed', '--running', '--unwind')).code).toBe(2);
  expect((await runJob('cancel', 'trips', 'removed', '--running')).code).toBe(0);
  expect((await runJob('cancel', 'trips', 'unwound', '--unwind')).code).toBe(0);
  expect((await runJob('get', 'trips', 'unwound')).stdout).toContain('cancelled, but not yet unwound');
  await workUntil('trips', 'unwound', undefined, handler);
  expect([refundedIds, await queue.get('removed')]).toEqual([['unwound'], null]);
});
