import { expect, it } from 'vitest';
import { text, utf8 } from '../../base/bytes.ts';
import { SimulatedCluster } from '../../verification/index.ts';

it('a proposal that is forwarded three times is in the log three times and takes effect once (R27, RI14)', () => {
  const cluster = new SimulatedCluster({ seed: 27, members: 3 });
  expect(cluster.runUntil(() => cluster.leader() !== 0, 2_000_000)).toBe(true);
  cluster.run(100_000);
  const leader = cluster.leader();
  const follower = leader === 1 ? 2 : 1;
  const put = (value: string): void => {
    const id = cluster.propose(follower, { type: 'put', key: utf8('k'), value: utf8(value) });
    expect(cluster.runUntil(() => cluster.outcome(id).type === 'applied', 2_000_000)).toBe(true);
  };
  let forwardCount = 0;
  cluster.filter = (_from, _to, message) => (message.type === 'forward' && forwardCount++ === 0 ? 'hold' : 'deliver');
  put('A');
  put('B');
  const commitIndex = () => cluster.status()[leader - 1]?.commitIndex ?? 0;
  const previousCommitIndex = commitIndex();
  expect(cluster.releaseHeld(2)).toBe(1);
  cluster.run(100_000);
  // The held message arrived twice, and both copies were committed. Only the session table can deduplicate them.
  expect(commitIndex() - previousCommitIndex).toBe(2);
  const readId = cluster.read(follower, { type: 'range', key: utf8('k') });
  expect(cluster.runUntil(() => cluster.outcome(readId).type === 'answer', 2_000_000)).toBe(true);
  const outcome = cluster.outcome(readId);
  if (outcome.type !== 'answer' || outcome.answer.type !== 'ok' || outcome.answer.response.type !== 'range') {
    throw new Error('the read returned no range response');
  }
  const [kv] = outcome.answer.response.kvs;
  expect([text(kv?.value ?? utf8('')), kv?.version]).toEqual(['B', 2]);
});
