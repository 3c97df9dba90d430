/**
 * Tests rolling upgrades. Members restart one by one with a newer state machine version (`rules` in the API) while
 * clients write and leadership changes.
 */
import { describe, expect, it } from 'vitest';
import { equalBytes, utf8 } from '../../../base/bytes.ts';
import { PaxosCluster } from '../paxos/protocol.ts';
import { SimulatedCluster } from '../raft/protocol.ts';
import { SMALL_LOG_OPTIONS } from './types.ts';

const SEEDS = [1, 2, 3];
const PROTOCOLS = { raft: SimulatedCluster, paxos: PaxosCluster };

function startCluster(protocol: keyof typeof PROTOCOLS, seed: number, members = 3) {
  /** The state machine version that each member's binary supports. */
  const supportedVersions = new Map<number, number>();
  const cluster = new PROTOCOLS[protocol]({
    ...SMALL_LOG_OPTIONS,
    seed,
    members,
    durable: seed % 2 === 0,
    mayStop: true,
    supportedRules: (member) => supportedVersions.get(member) ?? 0,
  });
  let writeCount = 0;
  const write = (count: number): void => {
    for (let i = 0; i < count; i++) {
      let id = 0;
      const proposeAndPoll = (): boolean => {
        const { type } = cluster.outcome(id);
        const leader = cluster.leader();
        if ((id === 0 || type === 'rejected') && leader !== 0) {
          id = cluster.propose(leader, { type: 'put', key: utf8('k'), value: utf8(`${writeCount}`) });
        }
        return type === 'applied';
      };
      expect(cluster.runUntil(proposeAndPoll, 10_000_000), `seed ${seed}, write ${writeCount}`).toBe(true);
      writeCount++;
    }
  };
  const restartWithVersion = (member: number, version: number, writesWhileDown = 10): void => {
    cluster.crash(member);
    write(members === 1 ? 0 : writesWhileDown);
    supportedVersions.set(member, version);
    cluster.restart(member);
  };
  const agreedVersions = (): (number | undefined)[] => cluster.status().map((status) => status?.rules);
  /** Waits until all members have applied the same entries, and asserts that their states are equal. */
  const expectConvergence = (): void => {
    const getAppliedIndexes = () => cluster.status().map((status) => status?.appliedIndex);
    expect(cluster.runUntil(() => new Set(getAppliedIndexes()).size === 1 && cluster.leader() !== 0, 10_000_000)).toBe(
      true,
    );
    const [first, ...others] = cluster.ids.map((id) => cluster.member(id).stateBytes() as Uint8Array);
    expect(others.every((state) => equalBytes(state, first as Uint8Array))).toBe(true);
  };
  return { cluster, write, restartWithVersion, agreedVersions, expectConvergence };
}

describe.each(['raft', 'paxos'] as const)('with %s, an upgrade of the state machine version', (protocol) => {
  it('takes effect once every member supports it, at the same log index on all members (K20)', () => {
    for (const seed of SEEDS) {
      const { cluster, write, restartWithVersion, agreedVersions, expectConvergence } = startCluster(protocol, seed);
      write(5);
      for (const member of [1, 2, 3]) {
        expect(agreedVersions(), `seed ${seed}`).toEqual([0, 0, 0]);
        // Except with seed 1, the member is down long enough to need a snapshot.
        restartWithVersion(member, 1, seed === 1 ? 10 : 80);
        write(5);
      }
      const isUpgraded = () => agreedVersions().every((version) => version === 1);
      expect(cluster.runUntil(isUpgraded, 10_000_000), `seed ${seed}`).toBe(true);
      write(5);
      expectConvergence();
      expect([...cluster.stopped.values()], `seed ${seed}`).toEqual([]);
    }
  });

  it('stops a member that is later downgraded, while the others continue (K21)', () => {
    for (const seed of SEEDS) {
      const { cluster, write, restartWithVersion, agreedVersions, expectConvergence } = startCluster(protocol, seed);
      for (const member of [1, 2, 3]) {
        write(5);
        expectConvergence();
        restartWithVersion(member, 1);
      }
      expect(
        cluster.runUntil(() => agreedVersions().every((version) => version === 1), 10_000_000),
        `seed ${seed}`,
      ).toBe(true);
      write(5);
      restartWithVersion(2, 0);
      expect(
        cluster.runUntil(() => cluster.stopped.has(2), 10_000_000),
        `seed ${seed}`,
      ).toBe(true);
      expect(cluster.stopped.get(2)).toMatchObject({ code: 'UnsupportedRules' });
      write(5);
    }
  });

  it('takes effect in a single-member cluster (K20)', () => {
    const { cluster, write, restartWithVersion, agreedVersions } = startCluster(protocol, 1, 1);
    write(5);
    restartWithVersion(1, 1);
    expect(cluster.runUntil(() => agreedVersions()[0] === 1, 10_000_000)).toBe(true);
    write(5);
  });
});
