import { expect, test } from 'vitest';
import { cluster } from './cluster.ts';

test.each(['raft', 'paxos'] as const)(
  "under %s, a log shows that a cut-off leader's entry is replaced",
  (consensus) => {
    const simulation = cluster(3, { consensus });
    const listPuts = (member: number) => simulation.log(member).filter(({ type }) => type === 'command');
    simulation.run('2s');
    const first = simulation.leader();
    simulation.partition(
      [first],
      [1, 2, 3].filter((id) => id !== first),
    );
    expect(() => simulation.put(first, 'x', 'lost')).toThrow();
    expect(listPuts(first)).toMatchObject([{ command: { type: 'put', key: 'x', value: 'lost' }, committed: false }]);
    simulation.run('2s');
    simulation.put(simulation.leader(), 'x', 'kept');
    simulation.heal();
    simulation.run('2s');
    expect(listPuts(first)).toMatchObject([{ command: { value: 'kept' }, committed: true }]);
    expect(simulation.log(first)).toEqual(simulation.log(simulation.leader()));
  },
);

test('a put takes two delays, and a network that loses everything elects nobody', () => {
  const simulation = cluster(3, { delay: '10ms' });
  simulation.run('2s');
  const startUs = simulation.nowUs;
  simulation.put(simulation.leader(), 'x', '1');
  expect(Math.round((simulation.nowUs - startUs) / 10_000)).toBe(2);
  simulation.setNetworkConditions({ loss: 1 });
  simulation.run('2s');
  expect(() => simulation.put(simulation.leader(), 'x', '2')).toThrow('There is no leader');
  simulation.setNetworkConditions({});
  simulation.run('2s');
  expect(simulation.get(simulation.leader(), 'x').entry?.text).toBe('1');
});

test.each([
  ['raft', '100ms'],
  ['paxos', '100ms'],
  ['raft', '250ms'],
] as const)('under %s, a cluster that starts with a delay of %s commits a write', (consensus, delay) => {
  const simulation = cluster(5, { consensus, delay });
  simulation.run('10s');
  expect(simulation.put(simulation.leader(), 'x', '1').revision).toBe(2);
});

test.each([
  [5, '90ms'],
  [1, '100ms'],
] as const)('%i members that elect a leader with a delay of %s keep their short election timeout', (size, delay) => {
  const [early, late] = [cluster(size, { delay }), cluster(size)];
  late.setNetworkConditions({ delay });
  for (const simulation of [early, late]) simulation.runUntil(() => simulation.leader() !== 0, 60_000_000);
  expect([early.leader() !== 0, early.nowUs]).toEqual([true, late.nowUs]);
});

test('a call that fails because of a later delay names the election timeout, and an option that works', () => {
  const simulation = cluster(3);
  simulation.setNetworkConditions({ delay: '200ms' });
  simulation.run('5s');
  const advice = /200 ms is too long for the election timeout of 100 ms.*electionTimeoutUs: 2000000 /;
  expect(() => simulation.put(1, 'x', '1')).toThrow(advice);
  expect(() => simulation.put(simulation.leader(), 'x', '1')).toThrow(advice);
  const advised = cluster(3, { timing: { electionTimeoutUs: 2_000_000 } });
  advised.setNetworkConditions({ delay: '200ms' });
  advised.run('10s');
  expect(advised.put(1, 'x', '1').revision).toBe(2);
});

test('a cluster that is healed of an initial delay of 200 ms has a leader after two seconds', () => {
  for (let seed = 1; seed <= 10; seed++) {
    const healed = cluster(3, { seed, delay: '200ms' });
    healed.run('1s');
    healed.setNetworkConditions({});
    healed.run('2s');
    expect(healed.leader(), `seed ${seed}`).not.toBe(0);
  }
});

test('a call to a crashed member does not blame the delay', () => {
  const simulation = cluster(3, { delay: '60ms' });
  simulation.crash(1);
  expect(() => simulation.put(1, 'x', '1')).toThrow(/reaches a majority\.$/);
});
