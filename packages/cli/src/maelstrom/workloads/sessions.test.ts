import { describe, expect, test } from 'vitest';
import { SeededStream, StreamPurpose } from '../../chaos/seeded-stream.ts';
import type { Body } from '../protocol.ts';
import { createWorkload, WORKLOAD_NAMES, type WorkloadName } from './registry.ts';
import { InvalidReplyError, type Workload } from './workload.ts';

function createTestWorkload(name: WorkloadName, seed = 1): Workload {
  return createWorkload(name, {
    random: new SeededStream(seed, StreamPurpose.operations),
    topology: 'line',
    concurrency: 2,
    keyCount: 2,
    maxTransactionLength: 3,
    maxWritesPerKey: 4,
    consistencyModel: 'read-committed',
  });
}

/** Creates a session that records its requests and receives `replies` in order. */
function scriptedSession(name: WorkloadName, ...replies: Body[]) {
  const requests: Body[] = [];
  const session = createTestWorkload(name).createSession((request) => {
    requests.push(request);
    return Promise.resolve(replies.shift() ?? { type: 'nothing' });
  });
  return { requests, perform: (f: string, value: unknown = null) => session.perform({ f, value }) };
}

test.each(WORKLOAD_NAMES)('%s: the same seed generates the same operations', (name) => {
  const operations = (seed: number): unknown[] => {
    const workload = createTestWorkload(name, seed);
    return Array.from({ length: 50 }, (_, index) => workload.nextInvocation(index % 2));
  };
  expect(operations(1)).toEqual(operations(1));
});

test.each([
  ['echo', 'echo', 'hello'],
  ['unique-ids', 'generate', null],
  ['broadcast', 'read', null],
  ['g-set', 'read', null],
  ['g-counter', 'read', null],
  ['lin-kv', 'read', { key: 1, value: null }],
  ['kafka', 'send', { key: '1', message: 1 }],
  ['kafka', 'poll', null],
  ['kafka', 'assign', ['1']],
  ['txn-rw-register', 'txn', [['r', 1, null]]],
] as const)('%s: rejects a response to %s that lacks a required field', async (name, f, value) => {
  const { perform } = scriptedSession(name, { type: `${f}_ok` });
  await expect(perform(f, value)).rejects.toThrow(InvalidReplyError);
});

test('broadcast first sends the topology to every node', async () => {
  const requests: unknown[] = [];
  const call = (request: Body): Promise<Body> => {
    requests.push(request['topology']);
    return Promise.resolve({ type: 'topology_ok' });
  };
  await createTestWorkload('broadcast').setup?.(new Map(['n1', 'n2', 'n3'].map((id) => [id, call])));
  expect(requests).toEqual(Array(3).fill({ n1: ['n2'], n2: ['n1', 'n3'], n3: ['n2'] }));
});

describe('transactions', () => {
  test('generates unique write values, and respects maxWritesPerKey', () => {
    const workload = createTestWorkload('txn-rw-register');
    const writes = new Map<unknown, unknown[]>();
    for (let i = 0; i < 300; i++) {
      const operations = workload.nextInvocation(0).value as [string, unknown, unknown][];
      expect(operations.length).toBeLessThanOrEqual(3);
      for (const [f, key, value] of operations) if (f === 'w') writes.set(key, [...(writes.get(key) ?? []), value]);
    }
    for (const values of writes.values()) expect(values).toEqual([1, 2, 3, 4].slice(0, values.length));
    expect(writes.size).toBeGreaterThan(10);
  });

  test('rejects a response that omits or changes an operation', async () => {
    const txnOperations = [
      ['r', 1, null],
      ['w', 1, 2],
    ];
    const performWithResponse = (txn: unknown) =>
      scriptedSession('txn-rw-register', { type: 'txn_ok', txn }).perform('txn', txnOperations);
    expect(
      await performWithResponse([
        ['r', 1, 7],
        ['w', 1, 2],
      ]),
    ).toEqual([
      ['r', 1, 7],
      ['w', 1, 2],
    ]);
    for (const invalidTxn of [
      [['r', 1, 7]],
      [
        ['r', 1, 7],
        ['w', 1, 3],
      ],
      [
        ['w', 1, 2],
        ['r', 1, 7],
      ],
      [...txnOperations, ...txnOperations],
    ]) {
      await expect(performWithResponse(invalidTxn)).rejects.toThrow('expected the same operations in the same order');
    }
  });
});

describe('kafka', () => {
  test('a client polls, commits its offset, and resumes from that offset after an assignment', async () => {
    const { requests, perform } = scriptedSession(
      'kafka',
      {
        type: 'poll_ok',
        msgs: {
          '0': [
            [0, 'a'],
            [3, 'b'],
          ],
        },
      },
      { type: 'poll_ok', msgs: {} },
      { type: 'commit_offsets_ok' },
      { type: 'list_committed_offsets_ok', offsets: { '0': 3 } },
      { type: 'poll_ok', msgs: {} },
    );
    await perform('poll');
    await perform('poll');
    expect(await perform('commit')).toEqual({ '0': 3 });
    await perform('assign', ['0', '1']);
    await perform('poll');
    expect(requests.map((request) => request['offsets'] ?? request['keys'])).toEqual([
      { '0': 0, '1': 0 },
      { '0': 4, '1': 0 },
      { '0': 3 },
      ['0', '1'],
      { '0': 4, '1': 0 },
    ]);
  });

  test('the final read polls from the start until nothing more is returned', async () => {
    const { requests, perform } = scriptedSession(
      'kafka',
      { type: 'poll_ok', msgs: { '1': [[0, 'a']] } },
      { type: 'poll_ok', msgs: { '1': [[1, 'b']] } },
      { type: 'poll_ok', msgs: { '0': [] } },
    );
    expect(await perform('drain')).toHaveLength(2);
    expect(requests.map((request) => (request['offsets'] as Record<string, number>)['1'])).toEqual([0, 1, 2]);
  });

  test('rejects a poll response with messages for a key that was not requested', async () => {
    const { perform } = scriptedSession('kafka', { type: 'poll_ok', msgs: { '9': [[0, 'a']] } });
    await expect(perform('poll')).rejects.toThrow('with messages of key 9');
  });
});
