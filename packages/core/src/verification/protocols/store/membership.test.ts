import { describe, expect, it } from 'vitest';
import { utf8 } from '../../../base/bytes.ts';
import { PaxosCluster } from '../paxos/protocol.ts';
import { paxosMembershipStorm, paxosMembershipWalk } from '../paxos/searches.ts';
import { SimulatedCluster } from '../raft/protocol.ts';
import { raftMembershipStorm, raftMembershipWalk } from '../raft/searches.ts';

const SECOND_US = 1_000_000;

type Cluster = SimulatedCluster | PaxosCluster;

const PROTOCOLS = [
  { name: 'Raft', Cluster: SimulatedCluster, walk: raftMembershipWalk, storm: raftMembershipStorm },
  { name: 'Paxos', Cluster: PaxosCluster, walk: paxosMembershipWalk, storm: paxosMembershipStorm },
] as const;

/** Whether somebody leads, and every running member of the cluster follows. */
function led(made: Cluster): number {
  const agreed = () => {
    const leader = made.leader();
    const voters = leader === 0 ? [] : made.voters(leader);
    return voters.length > 0 && voters.every((id) => [leader, undefined].includes(made.member(id).status()?.leader));
  };
  expect(made.runUntil(agreed, 10 * SECOND_US)).toBe(true);
  return made.leader();
}

function put(made: Cluster, value: string): void {
  const id = made.propose(led(made), { type: 'put', key: utf8('k'), value: utf8(value) });
  expect(made.runUntil(() => made.outcome(id).type !== 'pending', 10 * SECOND_US)).toBe(true);
  expect(made.outcome(id).type).toBe('applied');
}

/** Asks until it is done: a learner may have to catch up first. */
function change(made: Cluster, done: () => boolean, ...changes: readonly string[]): void {
  for (let i = 0; i < 20 && !done(); i++) {
    made.changeMembership(led(made), ...changes);
    made.runUntil(done, SECOND_US);
  }
  expect(done()).toBe(true);
}

const knows = (made: Cluster, member: number): boolean =>
  made
    .member(member)
    .status()
    ?.configuration.members.some(({ id }) => id === member) === true;

function grow(made: Cluster, id: number): void {
  change(made, () => knows(made, id), `add ${id}`);
  change(made, () => made.voters(made.leader()).includes(id), `promote ${id}`);
}

describe.each(PROTOCOLS)('a cluster whose members change by $name', ({ Cluster, walk, storm }) => {
  type Options = { readonly snapshotEntries?: number; readonly seed?: number; readonly mayStop?: boolean };

  function started(initial: number, members: number, options: Options = {}): Cluster {
    const made = new Cluster({ members, seed: 7, initial, trailingEntries: 5, ...options });
    // The first request for a change only gives a leader of Paxos another ballot.
    made.changeMembership(led(made), 'remove 99');
    led(made);
    return made;
  }

  it('waits if it has grown from one member to two and then lost its leader, and continues when the leader is back (R15)', () => {
    const made = started(1, 2);
    grow(made, 2);
    made.crash(1);
    made.run(2 * SECOND_US);
    expect(made.leader()).toBe(0);
    made.restart(1);
    put(made, 'after');
  });

  it('continues with three of four members if it has just grown from three to four and lost its leader (R15)', () => {
    const made = started(3, 4);
    grow(made, 4);
    made.crash(led(made));
    put(made, 'after');
  });

  it('sends a new member a snapshot with the membership if the log does not reach back (R17)', () => {
    const made = started(3, 4, { snapshotEntries: 10 });
    for (let i = 0; i < 30; i++) put(made, `before ${i}`);
    grow(made, 4);
    expect(made.invariants.snapshotsInstalled).toBeGreaterThan(0);
    made.crash(4);
    made.restart(4);
    put(made, 'after');
    made.run(SECOND_US);
    expect(made.member(4).stateBytes()).toEqual(made.member(led(made)).stateBytes());
    expect(made.voters(4)).toEqual([1, 2, 3, 4]);
  });

  it('stops removed members, even those that were down, and again if they are restarted (R12)', () => {
    const made = started(3, 3);
    const victim = [1, 2, 3].find((id) => id !== led(made)) as number;
    // A member without any entry does not know that it ever was one.
    made.run(SECOND_US / 10);
    made.crash(victim);
    change(made, () => made.voters(made.leader()).length === 2, `remove ${victim}`);
    for (let i = 0; i < 2; i++) {
      made.restart(victim);
      expect(made.runUntil(() => !made.member(victim).alive, 5 * SECOND_US)).toBe(true);
      expect(made.stopped.get(victim)).toMatchObject({ code: 'Removed' });
    }
    put(made, 'after');
  });

  it('gets a new leader without an election timeout when the leader removes itself (R16)', () => {
    const made = started(3, 3);
    put(made, 'before');
    const first = led(made);
    made.changeMembership(first, `remove ${first}`);
    // Election timeouts are 100 to 200 ms here.
    expect(made.runUntil(() => made.leader() !== 0 && made.leader() !== first, 50_000)).toBe(true);
    expect(made.voters(made.leader())).toHaveLength(2);
  });

  it('rejects an added member that lost its disk and uses its old ID (R26)', () => {
    const made = started(3, 4, { seed: 3, mayStop: true });
    grow(made, 4);
    made.wipe(4);
    made.restart(4);
    expect(made.runUntil(() => !made.member(4).alive, 5 * SECOND_US)).toBe(true);
    expect(made.stopped.get(4)).toMatchObject({ code: 'DirectoryReplaced' });
    put(made, 'after');
  });

  it('goes from one member to five, to five others, to one, while the network and processes fail', () => {
    const report = walk().run({ seeds: 30 });
    expect(report.violations).toEqual([]);
    expect(report.counts['walked']).toBeGreaterThan(5);
    expect(report.counts['membershipChanges']).toBeGreaterThan(300);
  });

  it('keeps its promises while members join and leave all the time', () => {
    const report = storm().run({ seeds: 30 });
    expect(report.violations).toEqual([]);
    expect(report.counts['membershipChanges']).toBeGreaterThan(100);
  });
});
