/** A token's `pending` is the checksum of an operation, so today's code must compute the same one as the release. */
import { casesOf, readExpected, unpackPart } from '@polder/test-support/release-archives';
import { describe, expect, test } from 'vitest';
import { createCommand, startMachine } from './embedded-clusters.ts';
import type { ExpectedStoreToken, ExpectedToken } from './expected.ts';
import { PATIENT } from './members.ts';
import { startStore } from './store-cluster.ts';

describe.each([
  { behaviour: 'returns the first result of its pending operation', isResent: true },
  { behaviour: 'executes another operation after its pending one', isResent: false },
])('a resumed session $behaviour', ({ isResent }) => {
  test.concurrent.each(casesOf('store-token'))('in the store of $commit', async ({ commit, part }) => {
    const expected = readExpected<ExpectedStoreToken>(commit, part);
    const { token, operation, result } = expected;
    await using members = await startStore(unpackPart(commit, part), expected);
    const session = await members[0].session(token);
    const { revision } = await session.put(operation.key, isResent ? operation.value : 'another', PATIENT);
    expect(revision).toBe(isResent ? result : result + 1);
  });

  test.concurrent.each(casesOf('ledger-token'))('in the state machine of $commit', async ({ commit, part }) => {
    const { token, operation, result } = readExpected<ExpectedToken<unknown>>(commit, part);
    await using members = await startMachine('ledger', unpackPart(commit, part));
    const session = await members[0].session(token);
    const entryCount = await session.propose(isResent ? operation : createCommand('ledger', 3), PATIENT);
    expect(entryCount).toBe(isResent ? result : result + 1);
  });
});
