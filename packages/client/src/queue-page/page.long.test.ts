import {
  pageContract,
  pressButton,
  SAME_ORIGIN_HEADERS,
  useServers,
  visibleText,
} from '@polder/test-support/contracts/page-contract';
import { ContractContext } from '@polder/test-support/contracts/world';
import express from 'express';
import fastify from 'fastify';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { createMemberWorld } from '../../test/worlds.ts';
import type { Store } from '../store/types.ts';
import { ClientError } from '../support/error.ts';
import { type QueuePageOptions, queuePage } from './index.ts';

pageContract('a member in this process', createMemberWorld);

const serve = useServers();
const allow = (): boolean => true;
let context: ContractContext;
let store: Store;

beforeAll(async () => {
  context = new ContractContext(await createMemberWorld());
  store = await context.open();
  await store.queue('mail').add('a private letter');
});
afterAll(() => context.close());

/** Presses Pause. Returns the HTTP status, and whether the queue is paused afterwards. */
async function pressPause(options: QueuePageOptions, headers: Record<string, string>, method = 'POST') {
  const { status } = await (await serve(queuePage(store, options)))('?queue=mail&do=pause', method, headers);
  const { isPaused } = await store.queue('mail').status();
  await store.queue('mail').resume();
  return [status, isPaused];
}

describe('authorization', () => {
  test('the page requires `options.allow`, and rejects invalid options', () => {
    for (const options of [
      {},
      { allow: true },
      { allow, hosts: 'a' },
      { allow, hosts: ['http://a/'] },
      { allow, queues: 'a' },
      { allow, user: 'a' },
    ]) {
      expect(() => queuePage(store, options as QueuePageOptions)).toThrow(expect.objectContaining({ code: 'Misused' }));
    }
  });

  test.each([false, undefined, 'admin', Promise.resolve(false)])(
    'denies access if `allow` returns %s',
    async (result) => {
      const options = { allow: () => result as boolean };
      const page = await (await serve(queuePage(store, options)))('?queue=mail');
      expect([page.status, page.body.includes('letter')]).toEqual([403, false]);
      expect(await pressPause(options, SAME_ORIGIN_HEADERS)).toEqual([403, false]);
    },
  );

  test('a read-only visitor sees no buttons, and can change nothing', async () => {
    // The access level 'look' means read-only.
    const options: QueuePageOptions = { allow: async (_, access) => access === 'look' };
    const { body } = await (await serve(queuePage(store, options)))('?queue=mail');
    expect([body.includes('a private letter'), body.includes('method="post"')]).toEqual([true, false]);
    expect(await pressPause(options, SAME_ORIGIN_HEADERS)).toEqual([403, false]);
  });

  test('an error thrown by `allow` goes to `onError` and is hidden from the visitor', async () => {
    const errors: unknown[] = [];
    const error = new Error('session store password');
    const send = await serve(
      queuePage(store, { allow: () => Promise.reject(error), onError: (each) => errors.push(each) }),
    );
    const { status, body } = await send('');
    expect([status, body.includes('password'), errors]).toEqual([500, false, [error]]);
  });

  test('queues not listed in `options.queues` are neither shown nor changed', async () => {
    const options = { allow, queues: ['video'] };
    const send = await serve(queuePage(store, options));
    expect(visibleText(await send(''))).toMatch(/Workers video 0 0 0 – 0 $/);
    expect((await send('?queue=mail')).status).toBe(404);
    expect(await pressPause(options, SAME_ORIGIN_HEADERS)).toEqual([404, false]);
  });
});

describe('cross-site requests', () => {
  const options = { allow, hosts: ['Admin.example:8080'] };

  test.each([
    SAME_ORIGIN_HEADERS,
    { host: 'localhost:1', origin: 'http://localhost:1' },
    { host: '[::1]:1', origin: 'http://[::1]:1' },
    { host: 'admin.example:8080', origin: 'http://admin.example:8080' },
    { host: '127.0.0.1:1', origin: 'http://admin.example:8080' },
  ])('accepts a same-origin action with %j', async (headers) => {
    expect(await pressPause(options, headers)).toEqual([303, true]);
  });

  test.each<Record<string, string>>([
    {},
    { 'sec-fetch-site': 'cross-site' },
    { 'sec-fetch-site': 'same-site' },
    { origin: 'null' },
    { origin: 'http://other.example' },
    { host: 'admin.example:8080', origin: 'http://admin.example:9090' },
    { host: 'other.example', origin: 'http://other.example', ...SAME_ORIGIN_HEADERS },
  ])('rejects an action with %j', async (headers) => {
    expect(await pressPause(options, headers)).toEqual([403, false]);
  });

  test('only POST triggers an action', async () => {
    expect(await pressPause(options, SAME_ORIGIN_HEADERS, 'GET')).toEqual([200, false]);
    expect(await pressPause(options, SAME_ORIGIN_HEADERS, 'PUT')).toEqual([405, false]);
  });

  test('blocks DNS rebinding and embedding in an iframe', async () => {
    const send = await serve(queuePage(store, options));
    const rebindingResponse = await send('?queue=mail', 'GET', { host: 'other.example' });
    expect([rebindingResponse.status, visibleText(rebindingResponse)]).toEqual([
      403,
      expect.stringContaining('the option hosts'),
    ]);
    expect((await send('')).headers['content-security-policy']).toContain("frame-ancestors 'none'");
  });
});

test('escapes strings from jobs and from the URL', async () => {
  const text = `"'><mark>&amp;`;
  const queue = store.queue(text);
  await queue.add({ [text]: text }, { id: text, key: text });
  const failedJobJson = JSON.stringify({ key: text, value: text, error: text, details: `${text}!`, attempts: text });
  await store.put(`queues/${text}/failed/${encodeURIComponent(text)}`, failedJobJson);
  const send = await serve(queuePage(store, { allow }));
  const encoded = encodeURIComponent(text);
  for (const query of [
    '',
    `?queue=${encoded}&outcome=${encoded}`,
    `?queue=${encoded}&list=failed&from=${encoded}`,
    `?queue=${encoded}&job=${encoded}`,
    `?queue=${encoded}&job=x${encoded}&outcome=expire&count=${encoded}`,
  ]) {
    const page = await send(query);
    expect(page.body).not.toContain('<mark');
    expect(visibleText(page)).toContain(text);
  }
});

test('works when mounted at a path in Express, behind its body parsers', async () => {
  const page = queuePage<express.Request>(store, { allow: (request) => request.baseUrl === '/admin/jobs' });
  const app = express().use(express.urlencoded(), express.json()).use('/admin/jobs', page);
  for (const path of ['/admin/jobs', '/admin/jobs/']) {
    const send = await serve(app, path);
    const pausedPage = await pressButton(send, await send('?queue=mail'), 'Pause');
    expect(visibleText(pausedPage)).toContain('Paused');
    expect(visibleText(await pressButton(send, pausedPage, 'Resume'))).not.toContain('Paused');
  }
});

test('works in an ordinary Fastify route, although Fastify parses each form body', async () => {
  const page = queuePage(store, { allow });
  const app = fastify().all('/jobs', (request, reply) => page(request.raw, reply.hijack().raw));
  onTestFinished(() => app.close());
  const url = `${await app.listen({ host: '127.0.0.1', port: 0 })}/jobs?queue=mail`;
  const form = /<form method="post"[^>]*>/.exec(await (await fetch(url)).text())?.[0] ?? '';
  const type = /enctype="(.*?)"/.exec(form)?.[1] ?? 'application/x-www-form-urlencoded';
  for (const button of ['pause', 'resume']) {
    const headers = { ...SAME_ORIGIN_HEADERS, 'content-type': type };
    expect((await fetch(`${url}&do=${button}`, { method: 'POST', headers, body: '' })).status).toBe(200);
    expect((await store.queue('mail').status()).isPaused).toBe(button === 'pause');
  }
});

test('shows the store’s error, and warns that the change may have been applied', async () => {
  const rejectWithTimeout = () => Promise.reject(new ClientError('Timeout', 'unknown', 'No member answered.'));
  const send = await serve(queuePage({ ...store, put: rejectWithTimeout }, { allow }));
  const page = await send('?queue=mail&do=pause', 'POST');
  expect([page.status, visibleText(page)]).toEqual([
    503,
    expect.stringContaining('No member answered. The change may have'),
  ]);
  expect((await send('?queue=mail&do=constructor', 'POST')).status).toBe(400);
});
