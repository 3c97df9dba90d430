import { describe, expect, it } from 'vitest';
import { utf8 } from '../base/bytes.ts';
import type { RaftMessage } from '../consensus/raft/index.ts';
import { SimulatedCluster } from '../verification/protocols/raft/protocol.ts';
import { generalRaft } from '../verification/protocols/raft/searches.ts';
import type { DriverObserver } from './options.ts';

interface Observation {
  readonly member: number;
  readonly event: string;
  readonly value: number;
  readonly timeUs: number;
}

function createRecorder(
  observations: Observation[],
): (member: number, nowUs: () => number) => DriverObserver<RaftMessage> {
  return (member, nowUs) => {
    const record = (event: string, value: number): void =>
      void observations.push({ member, event, value, timeUs: nowUs() });
    return {
      onProposed: (id) => record('proposed', id),
      onMessage: (from) => record('message', from),
      onAppended: (index) => record('appended', index),
      onWriting: () => record('writing', 0),
      onDurable: () => record('durable', 0),
      onCommitted: (index) => record('committed', index),
      onApplying: () => record('applying', 0),
      onApplied: (index) => record('applied', index),
    };
  };
}

describe('an observer', () => {
  it('has no side effects: a seed produces the same run with and without an observer', () => {
    for (let seed = 1; seed <= 2; seed++) {
      const observations: Observation[] = [];
      const observedRun = generalRaft({ observer: createRecorder(observations) }).record(seed);
      expect(observedRun.hash, `seed ${seed}`).toBe(generalRaft().record(seed).hash);
      expect(observations.length).toBeGreaterThan(100);
    }
  });

  it('sees every member persist and commit a proposal before applying it', () => {
    const observations: Observation[] = [];
    const cluster = new SimulatedCluster({ seed: 3, members: 3, observer: createRecorder(observations) });
    cluster.run(1_000_000);
    const leader = cluster.leader();
    observations.splice(0);
    const putId = cluster.propose(leader, { type: 'put', key: utf8('k'), value: utf8('v') });
    cluster.run(200_000);
    expect(cluster.outcome(putId).type).toBe('applied');
    const index = cluster.member(leader).status()?.lastIndex ?? 0;
    for (const member of [1, 2, 3]) {
      const memberEvents = observations.filter((each) => each.member === member);
      const positionOf = (event: string): number =>
        memberEvents.findIndex((each) => each.event === event && each.value === index);
      const durablePosition = memberEvents.findIndex(
        (each, i) => each.event === 'durable' && i > positionOf('appended'),
      );
      expect(positionOf('appended')).toBeGreaterThanOrEqual(0);
      expect(durablePosition).toBeGreaterThan(positionOf('appended'));
      expect(durablePosition).toBeLessThan(positionOf('applied'));
      expect(memberEvents.slice(positionOf('appended'), durablePosition).map(({ event }) => event)).toContain(
        'writing',
      );
      expect(memberEvents[positionOf('applied') - 1]?.event).toBe('applying');
      expect(positionOf('committed')).toBeGreaterThan(positionOf('appended'));
      expect(positionOf('committed')).toBeLessThan(positionOf('applied'));
      expect(memberEvents.filter((each) => each.event === 'proposed').length).toBe(member === leader ? 1 : 0);
      expect(memberEvents.map((each) => each.timeUs)).toEqual(
        memberEvents.map((each) => each.timeUs).sort((a, b) => a - b),
      );
    }
  });
});
