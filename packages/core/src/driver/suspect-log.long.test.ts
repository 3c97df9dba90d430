import { describe, expect, it } from 'vitest';
import { utf8 } from '../base/bytes.ts';
import { SUSPECT_MARKER } from '../log/log.ts';
import { PaxosCluster } from '../verification/protocols/paxos/protocol.ts';
import { SimulatedCluster } from '../verification/protocols/raft/protocol.ts';

const SECOND_US = 1_000_000;
const SEGMENT = 'log-1.wal';

describe.each([
  ['Raft', SimulatedCluster],
  ['Multi-Paxos', PaxosCluster],
])('with %s, a member whose log has an unreadable tail', (_, Cluster) => {
  function start(members = 3) {
    const cluster = new Cluster({ seed: 1, members });
    cluster.run(SECOND_US);
    const leader = cluster.leader();
    const files = (id: number) => cluster.member(id).world.files;
    const logSize = (id: number): number => files(id).contents(SEGMENT)?.length ?? 0;
    return {
      cluster,
      leader,
      damaged: (leader % 3) + 1,
      other: ((leader + 1) % 3) + 1,
      files,
      logSize,
      isMarked: (id: number): boolean => files(id).contents(SUSPECT_MARKER) !== null,
      write: (id: number): string => {
        const request = cluster.propose(id, { type: 'put', key: utf8('key'), value: utf8(`${cluster.nowUs}`) });
        cluster.run(SECOND_US);
        return cluster.outcome(request).type;
      },
      restartZeroedFrom: (id: number, offset: number): void => {
        cluster.crash(id);
        cluster.truncate(id, SEGMENT, logSize(id) - offset, true);
        cluster.restart(id);
      },
    };
  }

  it('helps no lagging peer to lead, even after another restart, and catches up once all voters are back', () => {
    const { cluster, leader, damaged, other, logSize, write, restartZeroedFrom, isMarked } = start();
    const offset = logSize(damaged);
    cluster.crash(other);
    expect(write(leader)).toBe('applied');
    cluster.crash(leader);
    restartZeroedFrom(damaged, offset);
    cluster.restart(other);
    cluster.run(SECOND_US);
    cluster.crash(damaged);
    cluster.restart(damaged);
    expect(cluster.runUntil(() => cluster.leader() !== 0, 2 * SECOND_US)).toBe(false);

    cluster.restart(leader);
    expect(cluster.runUntil(() => !isMarked(damaged), 5 * SECOND_US)).toBe(true);
    cluster.crash(leader);
    cluster.run(SECOND_US);
    expect(write(damaged)).toBe('applied');
  });

  it('gives no majority to a leader whose successor it has forgotten', () => {
    const { cluster, leader, damaged, other, logSize, write, restartZeroedFrom, isMarked } = start();
    const offset = logSize(damaged);
    cluster.pause(leader);
    cluster.partition([leader], [damaged, other]);
    cluster.run(SECOND_US);
    expect(write(other)).toBe('applied');
    cluster.crash(other);
    cluster.run(50_000);
    restartZeroedFrom(damaged, offset);
    cluster.run(50_000);
    cluster.heal();
    cluster.resume(leader);
    expect(write(leader)).not.toBe('applied');
    expect(isMarked(damaged)).toBe(true);
  });

  it('serves writes although it has lost the records of its latest starts', () => {
    const { cluster, damaged, logSize, write, restartZeroedFrom } = start();
    const offset = logSize(damaged);
    for (let round = 0; round < 3; round++) {
      restartZeroedFrom(damaged, offset);
      cluster.run(SECOND_US);
      expect(write(damaged)).toBe('applied');
    }
  });

  it('forms a majority with one peer if the tail merely ends early', () => {
    const { cluster, leader, damaged, other, files, write, isMarked } = start();
    cluster.crash(other);
    cluster.crash(damaged);
    cluster.crash(leader);
    for (const id of [damaged, leader]) {
      files(id).execute({ type: 'append', file: SEGMENT, bytes: utf8('POBT') });
      cluster.restart(id);
    }
    cluster.run(2 * SECOND_US);
    expect(write(damaged)).toBe('applied');
    expect(cluster.ids.filter(isMarked)).toEqual([]);
  });

  it.each([1, 2, 3])('recovers by itself if a power cut tore all %i logs', (members) => {
    const { cluster, files, write, isMarked } = start(members);
    for (const id of cluster.ids) {
      cluster.crash(id);
      files(id).execute({ type: 'append', file: SEGMENT, bytes: new Uint8Array(512) });
      cluster.restart(id);
    }
    cluster.run(2 * SECOND_US);
    expect(write(1)).toBe('applied');
    expect(cluster.ids.filter(isMarked)).toEqual([]);
  });
});
