import { describe, expect, it } from 'vitest';
import * as simulation from '../index.ts';

const { cluster, crash, kv, linearizable, partition, raft, scenario, seconds, swarm } = simulation;

/** Casts an invalid argument that only untyped JavaScript could pass. */
const wrong = (value?: unknown) => value as never;

describe('an invalid argument is rejected with a usage example', () => {
  const three = cluster(3);
  const base = scenario({ replicas: raft(3) });
  const calls: [problem: string, call: () => unknown][] = [
    ['members must be a number of members from 1 to 31, and is an object', () => cluster(wrong({ members: 3 }))],
    ['options must be an object, and is 7', () => cluster(3, wrong(7))],
    ['options has no field "sead": perhaps seed is meant', () => cluster(3, wrong({ sead: 7 }))],
    ['options has no field "consensus"', () => cluster(3, wrong({ consensus: 'paxos' }))],
    ['members must be a number of members from 1 to 31, and is missing', () => raft(wrong())],
    ['and is 32', () => simulation.paxos(32)],
    ['and is "4"', () => simulation.pbft(wrong('4'))],
    ['options lacks seed', () => new simulation.Simulation(wrong({ protocol: raft(3) }))],
    ['durationUs must be a number of microseconds', () => three.run(wrong('1s'))],
    ['limitUs must be a number of microseconds', () => three.runUntil(() => false, wrong())],
    ['A member id must be a number from 1 to 3, and is 0', () => three.crash(0)],
    ['A member id must be a number from 1 to 3, and is "1"', () => three.restart(wrong('1'))],
    ['power must be true or false', () => three.crash(1, wrong({ power: false }))],
    ['groups[0] must be a list, and is 1', () => three.partition(wrong(1), wrong(2))],
    ['groups[0] must be a list, and is missing', () => three.partition()],
    ['groups[1][0] must be a member id from 1 to 3', () => three.partition([1], [4])],
    ['weather lacks latency', () => three.setWeather(wrong({ lossPerMillion: 5 }))],
    ['request.key must be a Uint8Array', () => three.propose(1, wrong({ type: 'put', key: 'x', value: '1' }))],
    ['fault.type must be one of', () => simulation.applyFault(three, wrong('crash'))],
    ['options.replicas must be a protocol', () => scenario({ replicas: wrong(3) })],
    ['and is a promise', () => scenario({ replicas: wrong(Promise.resolve()) })],
    ['options has no field "faults"', () => scenario(wrong({ replicas: raft(3), faults: [crash()] }))],
    ['workload must be a workload', () => base.workload(wrong(kv))],
    ['faults[0] must be a fault, such as crash() or network.any(), and is a function', () => base.faults(wrong(crash))],
    ['faults[0] must be a fault, such as crash() or network.any(), and is a list', () => swarm(wrong([crash()]))],
    ['invariants[0] must be an object with name and holds', () => base.always(wrong('rule'))],
    ['predicate must be a function', () => base.sometimes('seen', wrong())],
    ['options must be an object with withinUs and holds', () => base.eventually('agree', wrong())],
    ['checks[0] must be a check', () => base.check(wrong(linearizable))],
    [
      'the value of a read must be a list of balances',
      () => base.workload(kv.registers()).check(simulation.conserved(10)).record(1),
    ],
    ['options lacks seeds', () => base.run(wrong({ seed: 7 }))],
    ['seed must be a whole number', () => base.record(wrong())],
    ['trace must be a trace', () => base.replay(wrong('bug.trace.json'))],
    ['shape must be one of split', () => partition(wrong([1, 2]))],
    ['options must be an object with loseUnsynced and aimed', () => crash(wrong(1))],
    ['ppm must be a whole number', () => simulation.clock.drift(wrong())],
    ['options has no field "key": perhaps keys is meant', () => kv.registers(wrong({ key: 1 }))],
    ['count must be a number from 0', () => seconds(wrong('5'))],
    ['name must be a string, and is a function', () => simulation.check(wrong(linearizable), wrong())],
    ['total must be a number', () => simulation.conserved(wrong())],
    ['options lacks messages', () => simulation.participants(wrong({ name: 'echo', members: 3 }))],
    ['report must be a report', () => simulation.unseen(wrong(base))],
  ];

  it.each(calls)('%s', (problem, call) => {
    expect(call).toThrow(problem);
    expect(call).toThrow(/\. Usage: \S/);
    expect(call).toThrow(expect.objectContaining({ code: 'InvalidArgument' }));
  });
});

describe('a partition', () => {
  function hashAfterCut(cut: (five: simulation.SimulatedCluster) => void): string {
    const five = cluster(5);
    cut(five);
    five.run(seconds(1));
    return five.hash;
  }

  it('of one group cuts it off from all other members', () => {
    const hash = hashAfterCut((five) => five.partition([1, 2]));
    expect(hash).toBe(hashAfterCut((five) => five.partition([1, 2], [3, 4, 5])));
    expect(hash).not.toBe(hashAfterCut(() => {}));
  });

  it('into three groups leaves no majority', () => {
    const five = cluster(5);
    five.run(seconds(1));
    expect(five.leader()).not.toBe(0);
    five.partition([1, 2], [3, 4], [5]);
    five.run(seconds(2));
    expect(five.leader()).toBe(0);
  });

  it.each([1, 2, 3, 4, 5, 6])('chosen by seed %i has two sides, and only the larger has a leader', (seed) => {
    const five = cluster(5, { seed });
    five.run(seconds(1));
    const groups = five.partitionRandomly();
    const [smaller = [], larger = []] = groups.toSorted((a, b) => a.length - b.length);
    five.run(seconds(2));
    expect(smaller).not.toEqual([]);
    expect(groups.flat().toSorted((a, b) => a - b)).toEqual(five.ids);
    expect(larger).toContain(five.leader());
    expect(cluster(5, { seed }).partitionRandomly()).toEqual(groups);
  });
});
