import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createCall, RpcClient } from './clients.ts';
import { Journal, Network } from './network.ts';
import type { Body } from './protocol.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Creates a client, and a node n1 that the test controls. */
function setUp(): { client: RpcClient; network: Network; problems: string[]; reply: (body: Body) => void } {
  const network = new Network({ journal: new Journal(), latencyMs: () => 0, schedule: () => undefined });
  network.attach('n1', () => undefined);
  const problems: string[] = [];
  const onUnexpectedMessage = (node: string, problem: string): void => void problems.push(`${node} ${problem}`);
  const client = new RpcClient({ id: 'c1', network, timeoutMs: 1_000, onUnexpectedMessage });
  return {
    client,
    network,
    problems,
    reply: (body) => network.send({ src: 'n1', dest: 'c1', body }),
  };
}

test('matches responses to requests in any order, and ignores a second response', async () => {
  const { client, reply, problems } = setUp();
  const [first, second] = [client.call('n1', { type: 'a' }), client.call('n1', { type: 'b' })];
  reply({ type: 'b_ok', in_reply_to: 2 });
  reply({ type: 'a_ok', in_reply_to: 1 });
  reply({ type: 'a_ok', in_reply_to: 1 });
  expect([(await first).type, (await second).type, problems]).toEqual(['a_ok', 'b_ok', []]);
});

test('a timeout has error code 0, and a late response is not a protocol violation', async () => {
  const { client, reply, problems } = setUp();
  const call = client.call('n1', { type: 'a' });
  const rejection = expect(call).rejects.toMatchObject({ code: 0, message: 'n1 did not answer a within 1000 ms' });
  vi.advanceTimersByTime(1_000);
  await rejection;
  reply({ type: 'a_ok', in_reply_to: 1 });
  expect(problems).toEqual([]);
});

test('an error response keeps its code, and a missing code defaults to 13 (crash)', async () => {
  const { client, reply } = setUp();
  const [first, second] = [client.call('n1', { type: 'a' }), client.call('n1', { type: 'a' })];
  reply({ type: 'error', code: 22, text: 'no', in_reply_to: 1 });
  reply({ type: 'error', in_reply_to: 2 });
  await expect(first).rejects.toMatchObject({ code: 22, message: 'no' });
  await expect(second).rejects.toMatchObject({ code: 13 });
});

test('a response without a request is a protocol violation', () => {
  const { reply, problems } = setUp();
  reply({ type: 'a_ok' });
  reply({ type: 'a_ok', in_reply_to: 5 });
  expect(problems[0]).toContain('n1 sent a_ok to client c1 without naming a request; expected in_reply_to');
  expect(problems[1]).toBe('n1 answered request 5 of client c1, which sent no such request');
});

test('rejects a response of the wrong type', async () => {
  const { client, reply } = setUp();
  const call = createCall(client, 'n1')({ type: 'read' });
  reply({ type: 'write_ok', in_reply_to: 1 });
  await expect(call).rejects.toThrow('expected the type "read_ok" or "error"');
});

test('after closing, pending and new requests fail', async () => {
  const { client } = setUp();
  const pendingCall = client.call('n1', { type: 'a' });
  client.close();
  await expect(pendingCall).rejects.toMatchObject({ code: 0 });
  await expect(client.call('n1', { type: 'a' })).rejects.toMatchObject({ code: 0 });
});
