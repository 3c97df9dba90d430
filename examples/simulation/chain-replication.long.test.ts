import { unreachedConditions } from '@polder/testing';
import { describe, expect, it } from 'vitest';
import { chainReplication, type InjectedBug } from './chain-replication.ts';

const TWO_WRITES = [
  { f: 'write', key: 'x', value: 1 },
  { f: 'write', key: 'x', value: 2 },
];

describe('chain replication', () => {
  it('is linearizable under faults, and every update reaches the tail once the faults end', () => {
    const report = chainReplication().run({ seeds: 25 });
    expect(report.violations).toEqual([]);
    expect(report.undecided).toBe(0);
    expect(unreachedConditions(report)).toEqual([]);
  });

  it('upholds the Update Propagation invariant in every interleaving of two writes, a timeout and a crash', () => {
    const scope = { operations: TWO_WRITES, timeouts: 1, crashes: 1 };
    expect(chainReplication('none', 2).explore(scope)).toMatchObject({ complete: true, violation: null });
    const buggyResult = chainReplication('forwards early', 2).explore(scope);
    expect(buggyResult.violation?.rule).toBe('Update Propagation');
    // The actions are the request, one message delivery, a crash, and the tail's disk write.
    expect(buggyResult.violation?.actions).toHaveLength(4);
  });

  it.each<[InjectedBug, string, number]>([
    ['reads anywhere', 'Linearizability', 6],
    ['forwards early', 'Update Propagation', 4],
  ])('the injected bug "%s" violates %s, and its trace shrinks to a few steps', (bug, rule, maxSteps) => {
    const buggyScenario = chainReplication(bug);
    const { violations } = buggyScenario.run({ seeds: 50, onSeed: ({ violation }) => violation === null });
    const { trace } = buggyScenario.record(violations[0]?.seed ?? 0);
    if (trace === null) throw new Error('the recorded run has no trace');
    const shrunk = buggyScenario.shrink(trace);
    expect(shrunk.trace.violation?.rule).toBe(rule);
    expect(shrunk.trace.script.length).toBeLessThanOrEqual(maxSteps);
    expect(buggyScenario.replay(shrunk.trace).violation).toEqual(shrunk.trace.violation);
    expect(chainReplication().replay(shrunk.trace).violation).toBeNull();
  });
});
