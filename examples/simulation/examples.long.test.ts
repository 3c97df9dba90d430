import { describe, expect, it } from 'vitest';
import primaryBackup from './primary-backup.ts';
import { type InjectedBug, twoPhaseCommit } from './two-phase-commit.ts';

describe('primary and backup', () => {
  it('finds the split brain during a partition, and shrinks it to a few faults, writes and reads', () => {
    const [firstViolation] = primaryBackup.run({ seeds: 50, onSeed: ({ violation }) => violation === null }).violations;
    expect(firstViolation?.rule).toBe('Linearizability');
    const { trace } = primaryBackup.record(firstViolation?.seed ?? 0);
    if (trace === null) throw new Error('the recorded run has no trace');
    const shrunk = primaryBackup.shrink(trace);
    expect(shrunk.minimal).toBe(true);
    expect(shrunk.trace.script.length).toBeLessThanOrEqual(8);
    expect(primaryBackup.replay(shrunk.trace).violation).toEqual(shrunk.trace.violation);
  });
});

describe('two-phase commit', () => {
  it('makes the same decision everywhere, and leaves no member in doubt after the faults end', () => {
    const report = twoPhaseCommit().run({ seeds: 40 });
    expect(report.violations).toEqual([]);
    expect(report.sometimes['a member is in doubt']).toBeGreaterThan(10);
  });

  it('upholds Agreement in every interleaving of one transaction, two timeouts and one crash', () => {
    const scope = { operations: [{ f: 'commit', key: '', value: 1 }], timeouts: 2, crashes: 1 };
    expect(twoPhaseCommit('none', 3).explore(scope)).toMatchObject({ complete: true, violation: null });
    const buggyResult = twoPhaseCommit('decision', 3).explore(scope);
    expect(buggyResult.violation?.rule).toBe('Agreement');
    // A shortest trace: the request, two prepares, a timeout and its abort, a crash, and both votes. The
    // coordinator then commits what a member has aborted.
    expect(buggyResult.violation?.actions).toHaveLength(10);
  });

  it.each<InjectedBug>(['vote', 'decision'])('violates an invariant if a %s is sent before it is durable', (bug) => {
    const shouldContinue = ({ violation }: { readonly violation: unknown }): boolean => violation === null;
    const { violations } = twoPhaseCommit(bug).run({ seeds: 300, onSeed: shouldContinue });
    expect(violations[0]?.rule).toMatch(/Agreement|Liveness/);
  });
});
