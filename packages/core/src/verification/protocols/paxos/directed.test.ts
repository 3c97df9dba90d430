/**
 * Hand-written tests of risky interleavings of messages, crashes and lost writes. In titles, M3 and the like are the
 * rules of zoo/README.md.
 */
import { describe, expect, it } from 'vitest';
import { text, utf8 } from '../../../base/bytes.ts';
import type { PaxosMessage } from '../../../consensus/paxos/index.ts';
import { SMALL_LOG_OPTIONS } from '../store/types.ts';
import { PaxosCluster, type PaxosClusterOptions } from './protocol.ts';

const put = (value: string) => ({ type: 'put', key: utf8('k'), value: utf8(value) }) as const;
const SLOW_DISK = { minLatencyUs: 2_000, maxLatencyUs: 6_000 };
const SEEDS = [1, 2, 3, 4];

function startCluster(options: PaxosClusterOptions): PaxosCluster {
  const cluster = new PaxosCluster(options);
  expect(cluster.runUntil(() => cluster.leader() !== 0, 3_000_000)).toBe(true);
  return cluster;
}

/** Retries a write at the current leader. Returns whether it was applied in time. */
function write(cluster: PaxosCluster, value: string, withinUs = 3_000_000): boolean {
  let id = 0;
  return cluster.runUntil(() => {
    const { type } = cluster.outcome(id);
    if ((id === 0 || type === 'rejected') && cluster.leader() !== 0) id = cluster.propose(cluster.leader(), put(value));
    return type === 'applied';
  }, withinUs);
}

function read(cluster: PaxosCluster): string {
  let id = 0;
  cluster.runUntil(() => {
    const { type } = cluster.outcome(id);
    if ((id === 0 || type === 'rejected') && cluster.leader() !== 0) {
      id = cluster.read(cluster.leader(), { type: 'range', key: utf8('k') });
    }
    return type === 'answer';
  }, 5_000_000);
  const outcome = cluster.outcome(id);
  if (outcome.type !== 'answer' || outcome.answer.type !== 'ok' || outcome.answer.response.type !== 'range') return '?';
  return text(outcome.answer.response.kvs[0]?.value ?? utf8('nothing'));
}

const carriesEntries = (message: PaxosMessage): boolean => message.type === 'accept' && message.entries.length > 0;

describe('Paxos on a slow disk', () => {
  it.each([1, 3])('a write survives if all %i members crash as soon as it is acknowledged (M3)', (members) => {
    for (const seed of SEEDS) {
      const cluster = startCluster({ seed, members, diskSpeed: SLOW_DISK });
      for (const value of ['one', 'two']) {
        expect(write(cluster, value), `seed ${seed}`).toBe(true);
        for (const id of cluster.ids) cluster.crash(id);
        for (const id of cluster.ids) cluster.restart(id);
        expect(read(cluster), `seed ${seed}`).toBe(value);
      }
    }
  });

  it('a candidate that gets promises but crashes before its own sync may reuse its ballot (M3)', () => {
    for (const seed of SEEDS) {
      const cluster = startCluster({ seed, members: 3, diskSpeed: SLOW_DISK });
      expect(write(cluster, 'kept')).toBe(true);
      cluster.crash(cluster.leader());
      let candidate = 0;
      // Promises to the candidate are held back, and delivered when its next incarnation campaigns.
      cluster.filter = (_, to, message) => {
        if (message.type !== 'promise' || candidate !== 0) return 'deliver';
        candidate = to;
        return 'hold';
      };
      expect(cluster.runUntil(() => candidate !== 0, 3_000_000)).toBe(true);
      cluster.crash(candidate);
      cluster.restart(candidate);
      cluster.runUntil(() => cluster.member(candidate).status()?.role === 'candidate', 1_000_000);
      cluster.releaseHeld(2);
      expect(read(cluster), `seed ${seed}`).toBe('kept');
      expect(write(cluster, 'later'), `seed ${seed}`).toBe(true);
    }
  });
});

describe('when the leader dies', () => {
  it('all members agree on the outcome of an entry that only one follower had accepted (M4)', () => {
    for (const seed of SEEDS) {
      const cluster = startCluster({ seed, members: 3 });
      expect(write(cluster, 'before')).toBe(true);
      const leader = cluster.leader();
      const [acceptor = 0, other = 0] = cluster.ids.filter((id) => id !== leader);
      cluster.filter = (from, to, message) =>
        from === leader && to === other && carriesEntries(message) ? 'drop' : 'deliver';
      cluster.propose(leader, put('perhaps'));
      cluster.run(1_000);
      cluster.crash(leader);
      cluster.filter = null;
      const firstRead = read(cluster);
      expect(['before', 'perhaps']).toContain(firstRead);
      cluster.restart(leader);
      cluster.crash(acceptor);
      expect(read(cluster), `seed ${seed}`).toBe(firstRead);
    }
  });

  it('a lagging member catches up from a member with a compacted log (M1)', () => {
    for (const seed of SEEDS) {
      const cluster = startCluster({ seed, members: 3, ...SMALL_LOG_OPTIONS });
      const leader = cluster.leader();
      const [laggingMember = 0, other = 0] = cluster.ids.filter((id) => id !== leader);
      cluster.partition([laggingMember], [leader, other]);
      for (let i = 0; i < 90; i++) expect(write(cluster, `${i}`)).toBe(true);
      cluster.heal();
      cluster.crash(leader);
      expect(read(cluster), `seed ${seed}`).toBe('89');
      expect(
        cluster.runUntil(
          () => cluster.member(laggingMember).status()?.appliedIndex === cluster.invariants.appliedIndex,
          3_000_000,
        ),
      ).toBe(true);
    }
  });
});

describe('leadership', () => {
  it('the leader is not disturbed by a member that returns after a long absence (M7, R12)', () => {
    for (const seed of SEEDS) {
      const cluster = startCluster({ seed, members: 5 });
      cluster.run(500_000);
      const leader = cluster.leader();
      const ballot = cluster.member(leader).status()?.term;
      const absentMember = cluster.ids.find((id) => id !== leader) ?? 0;
      cluster.partition(
        [absentMember],
        cluster.ids.filter((id) => id !== absentMember),
      );
      cluster.run(2_000_000);
      cluster.heal();
      cluster.run(500_000);
      expect(cluster.member(absentMember).status(), `seed ${seed}`).toMatchObject({
        role: 'follower',
        leader,
        term: ballot,
      });
    }
  });

  it('leadership moves away from a member that can send but not receive (M8, R11)', () => {
    for (const seed of SEEDS) {
      const cluster = startCluster({ seed, members: 5 });
      cluster.run(500_000);
      const deafLeader = cluster.leader();
      for (const id of cluster.ids) if (id !== deafLeader) cluster.blockOneWay(id, deafLeader);
      expect(
        cluster.runUntil(() => ![0, deafLeader].includes(cluster.leader()), 3_000_000),
        `seed ${seed}`,
      ).toBe(true);
      expect(write(cluster, 'through'), `seed ${seed}`).toBe(true);
    }
  });

  it('leadership is transferred immediately, while writes continue (R22)', () => {
    for (const seed of SEEDS) {
      const cluster = startCluster({ seed, members: 3, timing: { electionTimeoutUs: 1_000_000 } });
      cluster.run(500_000);
      const leader = cluster.leader();
      const other = cluster.ids.find((id) => id !== leader) ?? 0;
      const proposalIds: number[] = [];
      for (let i = 0; i < 60; i++) {
        proposalIds.push(cluster.propose((i % 3) + 1, put(`${i}`)));
        if (i === 20) cluster.transferLeadership(leader, other);
        cluster.run(1_000);
      }
      expect(cluster.leader(), `seed ${seed}`).toBe(other);
      cluster.run(10_000);
      const outcomes = proposalIds.map((id) => cluster.outcome(id).type);
      expect(
        outcomes.filter((type) => type !== 'applied'),
        `seed ${seed}`,
      ).toEqual([]);
    }
  });

  it('the leader picks a higher ballot than one promised to a crashed candidate (M7)', () => {
    const cluster = startCluster({ seed: 5, members: 3 });
    expect(write(cluster, 'before')).toBe(true);
    const leader = cluster.leader();
    const [crashedCandidate = 0, other = 0] = cluster.ids.filter((id) => id !== leader);
    // Two members briefly lose contact with the leader. One of them campaigns, and the other sends it a promise.
    cluster.filter = (from, to, message) => {
      if (message.type === 'prepare') return from === crashedCandidate && to === other ? 'deliver' : 'drop';
      return from === leader || message.type === 'promise' ? 'drop' : 'deliver';
    };
    const previousBallot = cluster.member(leader).status()?.term ?? 0;
    expect(cluster.runUntil(() => (cluster.member(other).status()?.term ?? 0) > previousBallot, 1_000_000)).toBe(true);
    cluster.crash(crashedCandidate);
    cluster.filter = null;
    expect(write(cluster, 'after')).toBe(true);
    expect(read(cluster)).toBe('after');
  });
});
