import { describe, expect, test } from 'vitest';
import { genericError, VirtualPlatform } from '../../test/policy-support.ts';
import { MemoryVotes } from '../testing/memory-votes.ts';
import { type SharedBreaker, sharedBreaker } from './shared-breaker.ts';

function createFleet(size: number, quorum: number) {
  const clock = new VirtualPlatform();
  const votes = new MemoryVotes(clock);
  const breakers = Array.from({ length: size }, (_, index) =>
    sharedBreaker({
      consecutiveFailures: 1,
      openFor: '10s',
      jitter: 0,
      runtime: clock.runtime,
      votes,
      target: 'users',
      observer: `client ${index}`,
      quorum,
    }),
  );
  const states = () => breakers.map((each) => each.state.state);
  const fail = async (index: number) => {
    await (breakers[index] as SharedBreaker).tryRun(() => Promise.reject(genericError()));
    await clock.settle();
  };
  return { clock, votes, breakers, states, fail };
}

describe('a shared breaker', () => {
  test('one faulty client opens only its own breaker', async () => {
    const { clock, states, fail } = createFleet(4, 2);
    for (let round = 0; round < 5; round++) {
      await fail(0);
      expect(states()).toEqual(['open', 'closed', 'closed', 'closed']);
      await clock.advance(100_000);
    }
  });

  test('a quorum of votes opens every observer’s breaker', async () => {
    const { states, fail } = createFleet(4, 2);
    await fail(0);
    await fail(1);
    expect(states()).toEqual(['open', 'open', 'open', 'open']);
  });

  test('stays open until the unexpired votes fall below the quorum, not until the last vote expires', async () => {
    const { clock, breakers, fail } = createFleet(3, 2);
    await fail(0);
    await clock.advance(6_000);
    await fail(1);
    expect(breakers[2]?.state.retryAfterMs).toBe(4_000);
  });

  test('after a local recovery, only new votes reopen the breaker', async () => {
    const { clock, votes, breakers, states, fail } = createFleet(3, 2);
    await fail(0);
    await fail(1);
    await clock.advance(10_000);
    await breakers[2]?.run(() => 1);
    expect(states()[2]).toBe('closed');
    votes.notifyListeners('users');
    expect(states()[2]).toBe('closed');
    await fail(0);
    await fail(1);
    expect(states()[2]).toBe('open');
  });

  test('the votes of a restarted observer count again', async () => {
    const { clock, votes, breakers, states, fail } = createFleet(3, 2);
    for (let round = 0; round < 3; round++) {
      await fail(0);
      await fail(1);
      await clock.advance(100_000);
      await breakers[2]?.run(() => 1);
    }
    expect(states()[2]).toBe('closed');
    const vote = { observer: 'client 0', sequence: 1, forMs: 10_000 };
    await votes.cast('users', vote);
    await votes.cast('users', { ...vote, observer: 'client 1' });
    expect(states()[2]).toBe('open');
  });

  test('listeners can read retryAfterMs, even when the breaker was opened by votes', async () => {
    const { breakers, fail } = createFleet(3, 2);
    const retryDelaysMs: number[] = [];
    breakers[2]?.subscribe(() => retryDelaysMs.push(breakers[2]?.state.retryAfterMs ?? -1));
    await fail(0);
    await fail(1);
    expect(retryDelaysMs).toEqual([10_000]);
  });

  test('acts as a local breaker while the vote store is unreachable', async () => {
    const { clock, votes, breakers, states, fail } = createFleet(3, 2);
    votes.reachable = false;
    await fail(0);
    await fail(1);
    expect(states()).toEqual(['open', 'open', 'closed']);
    expect(breakers[0]?.storeFailures).toBe(1);
    await clock.advance(10_000);
    await breakers[0]?.run(() => 1);
    expect(states()[0]).toBe('closed');
  });

  test('a recovery withdraws the vote', async () => {
    const { clock, breakers, states, fail } = createFleet(3, 2);
    await fail(0);
    await clock.advance(10_000);
    await breakers[0]?.run(() => 1);
    await fail(1);
    expect(states()).toEqual(['closed', 'open', 'closed']);
  });

  test('ignores votes after it is disposed', async () => {
    const { breakers, states, fail } = createFleet(3, 2);
    breakers[2]?.[Symbol.dispose]();
    await fail(0);
    await fail(1);
    expect(states()).toEqual(['open', 'open', 'closed']);
  });
});
