import { describe, expect, it } from 'vitest';
import { text, utf8 } from '../../../base/bytes.ts';
import { SimulatedCluster } from './protocol.ts';

const SEEDS = Array.from({ length: 12 }, (_, i) => i + 1);
const SLOW_DISK = { minLatencyUs: 2_000, maxLatencyUs: 6_000 };
const put = (value: string) => ({ type: 'put', key: utf8('k'), value: utf8(value) }) as const;

function readValue(cluster: SimulatedCluster): string {
  let id = 0;
  const hasResponse = (): boolean => {
    if (id !== 0 && cluster.outcome(id).type === 'answer') return true;
    if ((id === 0 || cluster.outcome(id).type === 'rejected') && cluster.leader() !== 0) {
      id = cluster.read(cluster.leader(), { type: 'range', key: utf8('k') });
    }
    return false;
  };
  if (!cluster.runUntil(hasResponse, 5_000_000)) return 'no answer';
  const outcome = cluster.outcome(id);
  if (outcome.type !== 'answer' || outcome.answer.type !== 'ok' || outcome.answer.response.type !== 'range') return '?';
  const [found] = outcome.answer.response.kvs;
  return found === undefined ? 'nothing' : text(found.value);
}

function write(cluster: SimulatedCluster, value: string): boolean {
  if (!cluster.runUntil(() => cluster.leader() !== 0, 3_000_000)) return false;
  const id = cluster.propose(cluster.leader(), put(value));
  return cluster.runUntil(() => cluster.outcome(id).type === 'applied', 2_000_000);
}

function restartAll(cluster: SimulatedCluster): void {
  for (const id of cluster.ids) if (cluster.member(id).alive) cluster.crash(id);
  for (const id of cluster.ids) cluster.restart(id);
}

describe('Raft on a slow disk', () => {
  it.each([1, 3])('a write survives if all %i members crash right after acknowledging it', (members) => {
    for (const seed of SEEDS) {
      const cluster = new SimulatedCluster({ seed, members, diskSpeed: SLOW_DISK });
      for (const value of ['one', 'two']) {
        expect(write(cluster, value), `seed ${seed}`).toBe(true);
        restartAll(cluster);
        expect(readValue(cluster), `seed ${seed}`).toBe(value);
      }
    }
  });

  it('a vote survives if the voter crashes right after sending it (R2)', () => {
    for (const seed of SEEDS) {
      const cluster = new SimulatedCluster({ seed, members: 3, diskSpeed: SLOW_DISK });
      let voter = 0;
      let term = 0;
      cluster.filter = (from, _, message) => {
        if (voter === 0 && message.type === 'voteReply' && message.granted && !message.preVote) {
          voter = from;
          term = message.term;
        }
        return 'deliver';
      };
      expect(
        cluster.runUntil(() => voter !== 0, 3_000_000),
        `seed ${seed}`,
      ).toBe(true);
      cluster.crash(voter);
      cluster.restart(voter);
      cluster.filter = () => 'drop';
      cluster.runUntil(() => cluster.member(voter).status()?.phase === 'running', 1_000_000);
      expect(cluster.member(voter).status()?.term, `seed ${seed}`).toBeGreaterThanOrEqual(term);
    }
  });

  it('a member applies only entries that are durable in its own log (R28)', () => {
    for (const seed of SEEDS) {
      const cluster = new SimulatedCluster({ seed, members: 3, diskSpeed: SLOW_DISK });
      const hasLeader = cluster.runUntil(() => cluster.leader() !== 0, 3_000_000);
      expect(hasLeader, `seed ${seed}`).toBe(true);
      const leader = cluster.leader();
      const initialIndex = cluster.member(leader).status()?.appliedIndex ?? 0;
      for (let i = 0; i < 20; i++) cluster.propose(leader, put(`${i}`));
      const getAppliedIndex = (): number => cluster.member(leader).status()?.appliedIndex ?? 0;
      expect(
        cluster.runUntil(() => getAppliedIndex() > initialIndex, 2_000_000),
        `seed ${seed}`,
      ).toBe(true);
      const index = getAppliedIndex();
      cluster.crash(leader);
      cluster.restart(leader);
      cluster.filter = () => 'drop';
      cluster.runUntil(() => cluster.member(leader).status()?.phase === 'running', 1_000_000);
      expect(cluster.member(leader).status()?.lastIndex, `seed ${seed}`).toBeGreaterThanOrEqual(index);
    }
  });
});

describe('Raft after a disk failure or a lost leader', () => {
  it.each([
    ['sync', 'EIO'],
    ['append', 'ENOSPC'],
  ] as const)('if %s fails with %s, the leader stops and no acknowledged write is lost (R24)', (type, code) => {
    for (const seed of [1, 2, 3]) {
      const cluster = new SimulatedCluster({ seed, members: 3, mayStop: true });
      expect(write(cluster, 'kept'), `seed ${seed}`).toBe(true);
      const leader = cluster.leader();
      cluster.member(leader).world.files.failNext(type, code);
      const inDoubtWriteId = cluster.propose(leader, put('in doubt'));
      expect(
        cluster.runUntil(() => cluster.stopped.has(leader), 1_000_000),
        `seed ${seed}`,
      ).toBe(true);
      expect(cluster.stopped.get(leader)?.message).toContain(code);
      expect(cluster.outcome(inDoubtWriteId)).toEqual({ type: 'rejected', reason: 'Unknown' });
      expect(['kept', 'in doubt']).toContain(readValue(cluster));
      expect(write(cluster, 'later'), `seed ${seed}`).toBe(true);
      cluster.restart(leader);
      cluster.run(1_000_000);
      expect(readValue(cluster), `seed ${seed}`).toBe('later');
      expect(cluster.member(leader).status()?.appliedIndex).toBe(cluster.invariants.appliedIndex);
    }
  });

  it('a member whose log is corrupt in the middle refuses to start, and reports the file and offset (R20)', () => {
    const cluster = new SimulatedCluster({ seed: 1, members: 3, mayStop: true });
    for (let i = 0; i < 10; i++) expect(write(cluster, `${i}`)).toBe(true);
    cluster.run(500_000);
    // Damage at the end of a log looks like a torn write, so write more entries after the ones that will be corrupted.
    expect(write(cluster, 'last')).toBe(true);
    cluster.run(500_000);
    const victim = cluster.ids.find((id) => id !== cluster.leader()) as number;
    cluster.crash(victim);
    const { files } = cluster.member(victim).world;
    files.corrupt('log-1.wal', (files.contents('log-1.wal') as Uint8Array).length >> 1);
    cluster.restart(victim);
    cluster.run(1_000_000);
    expect(cluster.stopped.get(victim)).toMatchObject({ code: 'CorruptLog' });
    expect(cluster.stopped.get(victim)?.message).toMatch(/log-1\.wal.*[0-9]+/);
    expect(write(cluster, 'the others go on')).toBe(true);
  });

  it('a write whose leader died after appending it is Unknown or applied, never NotApplied (R23)', () => {
    let lateApplyCount = 0;
    for (const seed of SEEDS) {
      const cluster = new SimulatedCluster({ seed, members: 3 });
      expect(write(cluster, 'before'), `seed ${seed}`).toBe(true);
      const leader = cluster.leader();
      const follower = cluster.ids.find((id) => id !== leader) as number;
      let wasAppendSent = false;
      cluster.filter = (from, _, message) => {
        if (from === leader && message.type === 'append' && message.entries.length > 0) wasAppendSent = true;
        return 'deliver';
      };
      const id = cluster.propose(follower, put('in doubt'));
      expect(
        cluster.runUntil(() => wasAppendSent, 1_000_000),
        `seed ${seed}`,
      ).toBe(true);
      cluster.run(seed * 50);
      if (cluster.outcome(id).type === 'pending') cluster.crash(leader);
      expect(
        cluster.runUntil(() => cluster.outcome(id).type !== 'pending', 3_000_000),
        `seed ${seed}`,
      ).toBe(true);
      const outcome = cluster.outcome(id);
      const value = readValue(cluster);
      if (value === 'in doubt') lateApplyCount++;
      if (outcome.type === 'applied') expect(value, `seed ${seed}`).toBe('in doubt');
      else if (value === 'in doubt') expect(outcome, `seed ${seed}`).toEqual({ type: 'rejected', reason: 'Unknown' });
    }
    expect(lateApplyCount).toBeGreaterThan(0);
  });

  it('a forwarded write whose response is lost is reported as Unknown, although it is applied (R23)', () => {
    const cluster = new SimulatedCluster({ seed: 1, members: 3 });
    expect(write(cluster, 'before')).toBe(true);
    cluster.run(100_000);
    const leader = cluster.leader();
    const follower = cluster.ids.find((id) => id !== leader) as number;
    let wasAppendSent = false;
    cluster.filter = (from, to, message) => {
      if (from === leader && message.type === 'append' && message.entries.length > 0) wasAppendSent = true;
      return to === follower ? 'drop' : 'deliver';
    };
    const id = cluster.propose(follower, put('in doubt'));
    expect(cluster.runUntil(() => wasAppendSent, 1_000_000)).toBe(true);
    expect(cluster.runUntil(() => cluster.outcome(id).type !== 'pending', 3_000_000)).toBe(true);
    expect(cluster.outcome(id)).toEqual({ type: 'rejected', reason: 'Unknown' });
    cluster.filter = null;
    expect(readValue(cluster)).toBe('in doubt');
  });
});
