import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { callOf, RpcClient } from './clients.ts';
import { Journal, Network } from './network.ts';
import type { Body } from './protocol.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A client, and a node n1 that the test controls. */
function client(): { client: RpcClient; network: Network; wrong: string[]; reply: (body: Body) => void } {
  const network = new Network({ journal: new Journal(), latencyMs: () => 0, after: () => undefined });
  network.attach('n1', () => undefined);
  const wrong: string[] = [];
  const onWrongMessage = (node: string, problem: string): void => void wrong.push(`${node} ${problem}`);
  const made = new RpcClient({ id: 'c1', network, timeoutMs: 1_000, onWrongMessage });
  return { client: made, network, wrong, reply: (body) => network.send({ src: 'n1', dest: 'c1', body }) };
}

test('matches responses to requests in any order, and ignores a second response', async () => {
  const { client: made, reply, wrong } = client();
  const [first, second] = [made.call('n1', { type: 'a' }), made.call('n1', { type: 'b' })];
  reply({ type: 'b_ok', in_reply_to: 2 });
  reply({ type: 'a_ok', in_reply_to: 1 });
  reply({ type: 'a_ok', in_reply_to: 1 });
  expect([(await first).type, (await second).type, wrong]).toEqual(['a_ok', 'b_ok', []]);
});

test('a time-out is error 0, and a late response is not a failure of the node', async () => {
  const { client: made, reply, wrong } = client();
  const call = made.call('n1', { type: 'a' });
  const failed = expect(call).rejects.toMatchObject({ code: 0, message: 'n1 did not answer a within 1000 ms' });
  vi.advanceTimersByTime(1_000);
  await failed;
  reply({ type: 'a_ok', in_reply_to: 1 });
  expect(wrong).toEqual([]);
});

test('an error keeps its code, and one without a code counts as a crash', async () => {
  const { client: made, reply } = client();
  const [first, second] = [made.call('n1', { type: 'a' }), made.call('n1', { type: 'a' })];
  reply({ type: 'error', code: 22, text: 'no', in_reply_to: 1 });
  reply({ type: 'error', in_reply_to: 2 });
  await expect(first).rejects.toMatchObject({ code: 22, message: 'no' });
  await expect(second).rejects.toMatchObject({ code: 13 });
});

test('a response without a request is a failure of the node', () => {
  const { reply, wrong } = client();
  reply({ type: 'a_ok' });
  reply({ type: 'a_ok', in_reply_to: 5 });
  expect(wrong[0]).toContain('n1 sent a_ok to client c1 without naming a request; expected in_reply_to');
  expect(wrong[1]).toBe('n1 answered request 5 of client c1, which never made it');
});

test('rejects a response of the wrong type', async () => {
  const { client: made, reply } = client();
  const call = callOf(made, 'n1')({ type: 'read' });
  reply({ type: 'write_ok', in_reply_to: 1 });
  await expect(call).rejects.toThrow('expected the type "read_ok" or "error"');
});

test('after closing, open and new requests fail', async () => {
  const { client: made } = client();
  const open = made.call('n1', { type: 'a' });
  made.close();
  await expect(open).rejects.toMatchObject({ code: 0 });
  await expect(made.call('n1', { type: 'a' })).rejects.toMatchObject({ code: 0 });
});
