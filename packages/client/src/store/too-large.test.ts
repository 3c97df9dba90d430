import { startMember } from '@polder/server';
import { loopbackMembers } from '@polder/test-support/ports';
import { expect, test } from 'vitest';
import { connect } from '../connect/connect.ts';
import { embeddedStore } from '../transport/in-process/in-process.ts';
import { get, type Operation, put, type Step } from './operations.ts';

function nest(success: readonly Operation[]): Step {
  return { operation: true, type: 'txn', when: [], success, failure: [] };
}

test('a transaction that is too large names the limits that its member was started with', async () => {
  const members = await loopbackMembers(1);
  const limits = { maxTxnOps: 2, maxRequestBytes: 1_000 };
  await using member = await startMember({ dataDirectory: null, name: 'm1', members, logLevel: 'silent', ...limits });
  await using grpcStore = await connect([member.clientUrl ?? '']);
  const cases = {
    'operations: 3, conditions: 0, bytes: 219': [get('a'), get('b'), get('c')],
    'operations: 3, conditions: 2, bytes: 218': [nest([put('a', ''), put('b', '')])],
    'operations: 1, conditions: 0, bytes: 1073': [put('a', 'x'.repeat(1_000))],
  };
  for (const store of [grpcStore, embeddedStore(member)]) {
    for (const [size, operations] of Object.entries(cases)) {
      await expect(store.txn([], operations)).rejects.toThrow(
        `(${size}). The member's limits are 2 operations, 2 conditions and 1000 bytes.`,
      );
    }
  }
});
