import dns from 'node:dns';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { ScriptedServer } from '../../test/scripted-server.ts';
import { connect } from '../connect/connect.ts';
import { resolveHost } from './lookup.ts';

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

/** Returns a function for each lookup that begins, which answers it. */
function holdLookups() {
  const answers: (() => void)[] = [];
  const lookup = (_host: string, _options: unknown, callback: (...results: unknown[]) => void) =>
    answers.push(() => callback(null, [{ address: '127.0.0.1', family: 4 }]));
  vi.spyOn(dns, 'lookup').mockImplementation(lookup as never);
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  return answers;
}

test('clients share one slow lookup, and connect when it answers', async () => {
  const server = await ScriptedServer.start();
  onTestFinished(() => server.close());
  const answers = holdLookups();
  const stores = Promise.all([1, 2, 3].map(() => connect(server.address.replace('127.0.0.1', 'slow.test'))));
  await vi.advanceTimersByTimeAsync(20_000);
  expect(answers).toHaveLength(1);
  answers[0]?.();
  for (const store of await stores) {
    expect((await store.get('key')).revision).toBe(server.revision);
    await store.close();
  }
});

test("the caller's own timeout includes the lookup", async () => {
  holdLookups();
  const outcome = connect('silent.test:2379', { timeout: '3s' }).catch((error) => error.code);
  await vi.advanceTimersByTimeAsync(3_000);
  expect(await outcome).toBe('NoAnswer');
});

test('a lookup that never answers is given up, and no answer is cached', async () => {
  const answers = holdLookups();
  const outcome = resolveHost('lost.test').catch((error) => error.code);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(await outcome).toBe('EAI_AGAIN');
  for (const count of [2, 3]) {
    const addresses = resolveHost('lost.test');
    expect(answers).toHaveLength(count);
    answers.at(-1)?.();
    await addresses;
  }
});
