import { describe, expect, it } from 'vitest';
import * as simulation from '../index.ts';

const { cluster, crash, kv, linearizable, partition, raft, scenario, seconds, swarm } = simulation;

/** Casts an invalid argument that only untyped JavaScript could pass. */
const asInvalid = (value?: unknown) => value as never;

describe('an invalid argument is rejected with a usage example', () => {
  const threeMembers = cluster(3);
  const base = scenario({ replicas: raft(3) });
  const calls: [problem: string, call: () => unknown][] = [
    ['members must be a number of members from 1 to 31, but is an object', () => cluster(asInvalid({ members: 3 }))],
    ['options must be an object, but is 7', () => cluster(3, asInvalid(7))],
    ['it accepts consensus, delay, loss, seed', () => cluster(3, asInvalid({ unheardOf: 7 }))],
    ['options has no field "sead": you may mean seed', () => cluster(3, asInvalid({ sead: 7 }))],
    ['options.consensus must be one of', () => cluster(3, asInvalid({ consensus: 'pbft' }))],
    ['members must be a number of members from 1 to 31, but is missing', () => raft(asInvalid())],
    ['but is 32', () => simulation.paxos(32)],
    ['but is "4"', () => simulation.pbft(asInvalid('4'))],
    ['options lacks seed', () => new simulation.Simulation(asInvalid({ protocol: raft(3) }))],
    ['duration must be a duration such as', () => threeMembers.run('1 second')],
    ['limit must be a duration such as', () => threeMembers.runUntil(() => false, asInvalid())],
    ['A member id must be a number from 1 to 3, but is 4', () => threeMembers.crash(4)],
    ['A member id must be a number from 1 to 3, but is "1"', () => threeMembers.restart(asInvalid('1'))],
    ['isPowerLoss must be true or false', () => threeMembers.crash(1, asInvalid({ power: false }))],
    ['groups[0] must be a list, but is 1', () => threeMembers.partition(asInvalid(1), asInvalid(2))],
    ['groups[0] must be a list, but is missing', () => threeMembers.partition()],
    ['groups[1][0] must be a member id from 1 to 3', () => threeMembers.partition([1], [4])],
    ['conditions lacks latency', () => threeMembers.setNetworkConditions(asInvalid({ lossPerMillion: 5 }))],
    [
      'request.key must be a Uint8Array',
      () => threeMembers.propose(1, asInvalid({ type: 'put', key: 'x', value: '1' })),
    ],
    ['fault.type must be one of', () => simulation.applyFault(threeMembers, asInvalid('crash'))],
    ['options.replicas must be a protocol', () => scenario({ replicas: asInvalid(3) })],
    ['but is a promise', () => scenario({ replicas: asInvalid(Promise.resolve()) })],
    ['options has no field "faults"', () => scenario(asInvalid({ replicas: raft(3), faults: [crash()] }))],
    ['workload must be a workload', () => base.workload(asInvalid(kv))],
    [
      'faults[0] must be a fault, such as crash() or network.any(), but is a function',
      () => base.faults(asInvalid(crash)),
    ],
    ['faults[0] must be a fault, such as crash() or network.any(), but is a list', () => swarm(asInvalid([crash()]))],
    ['invariants[0] must be an object with name and holds', () => base.always(asInvalid('rule'))],
    ['predicate must be a function', () => base.sometimes('seen', asInvalid())],
    ['options must be an object with withinUs, skipUs and holds', () => base.eventually('agree', asInvalid())],
    ['checks[0] must be a check', () => base.check(asInvalid(linearizable))],
    [
      'the value of a read must be a list of balances',
      () => base.workload(kv.registers()).check(simulation.conserved(10)).record(1),
    ],
    ['options lacks seeds', () => base.run(asInvalid({ seed: 7 }))],
    ['seed must be a whole number', () => base.record(asInvalid())],
    ['trace must be a trace', () => base.replay(asInvalid('bug.trace.json'))],
    ['shape must be one of split', () => partition(asInvalid([1, 2]))],
    ['options must be an object with loseUnsynced and targeted', () => crash(asInvalid(1))],
    ['ppm must be a whole number', () => simulation.clock.drift(asInvalid())],
    ['options has no field "key": you may mean keys', () => kv.registers(asInvalid({ key: 1 }))],
    ['count must be a number >= 0', () => seconds(asInvalid('5'))],
    ['name must be a string, but is a function', () => simulation.check(asInvalid(linearizable), asInvalid())],
    ['total must be a number', () => simulation.conserved(asInvalid())],
    ['options lacks messages', () => simulation.participants(asInvalid({ name: 'echo', members: 3 }))],
    ['report must be a report', () => simulation.unreachedConditions(asInvalid(base))],
  ];

  it.each(calls)('%s', (problem, call) => {
    expect(call).toThrow(problem);
    expect(call).toThrow(/\. Usage: \S/);
    expect(call).toThrow(expect.objectContaining({ code: 'InvalidArgument' }));
  });
});

describe('a partition', () => {
  function hashAfterPartition(applyPartition: (fiveMembers: simulation.SimulatedCluster) => void): string {
    const fiveMembers = cluster(5);
    applyPartition(fiveMembers);
    fiveMembers.run(seconds(1));
    return fiveMembers.hash;
  }

  it('isolates the group from all other members if only one group is given', () => {
    const hash = hashAfterPartition((fiveMembers) => fiveMembers.partition([1, 2]));
    expect(hash).toBe(hashAfterPartition((fiveMembers) => fiveMembers.partition([1, 2], [3, 4, 5])));
    expect(hash).not.toBe(hashAfterPartition(() => {}));
  });

  it('leaves no majority if it splits five members into groups of two, two and one', () => {
    const fiveMembers = cluster(5);
    fiveMembers.run(seconds(1));
    expect(fiveMembers.leader()).not.toBe(0);
    fiveMembers.partition([1, 2], [3, 4], [5]);
    fiveMembers.run(seconds(2));
    expect(fiveMembers.leader()).toBe(0);
  });

  it.each([1, 2, 3, 4, 5, 6])(
    'has two sides when chosen at random, and only the larger has a leader (seed %i)',
    (seed) => {
      const fiveMembers = cluster(5, { seed });
      fiveMembers.run(seconds(1));
      const groups = fiveMembers.partitionRandomly();
      const [smaller = [], larger = []] = groups.toSorted((a, b) => a.length - b.length);
      fiveMembers.run(seconds(2));
      expect(smaller).not.toEqual([]);
      expect(groups.flat().toSorted((a, b) => a - b)).toEqual(fiveMembers.ids);
      expect(larger).toContain(fiveMembers.leader());
      expect(cluster(5, { seed }).partitionRandomly()).toEqual(groups);
    },
  );
});
