import { expect, test } from 'vitest';
import { cluster } from './cluster.ts';

test.each(['raft', 'paxos'] as const)(
  "under %s, a log shows that a cut-off leader's entry is replaced",
  (consensus) => {
    const simulation = consensus === 'paxos' ? cluster(3, { consensus }) : cluster(3);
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
