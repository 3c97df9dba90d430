import { describe, expect, it } from 'vitest';
import type { Replica } from '../../../consensus/replica.ts';
import { zeroedLogTail } from '../../simulation/faults/disks-and-clocks.ts';
import { disk } from '../../simulation/faults/index.ts';
import { Run } from '../../simulation/search/run.ts';
import { unreachedConditions } from '../../simulation/search/search.ts';
import { formatTrace, parseTrace } from '../../simulation/search/trace-file.ts';
import { BUGS } from '../catalog.ts';
import { paxosBadDisks } from '../paxos/searches.ts';
import { generalRaft, raftBadDisks } from '../raft/searches.ts';
import { detect } from '../zoo/bug.ts';
import { createEmptyBugHooks } from './bug-hooks.ts';
import { intercept } from './observed.ts';

describe.each([
  ['Raft', raftBadDisks],
  ['Multi-Paxos', paxosBadDisks],
])('%s with stalled, corrupted and lost disks', (_, createScenario) => {
  it('keeps every guarantee, and restores all its members without an operator', () => {
    const report = createScenario().run({ seeds: 8 });
    expect(report.violations).toEqual([]);
    expect(unreachedConditions(report)).toEqual([]);
  });

  it('resumes a run identically from any saved state', () => {
    const { spec } = createScenario();
    const hasRepairAndReplacement = (candidateSeed: number): boolean => {
      const { replacements = 0, repairs = 0 } = new Run(spec, candidateSeed).play().counts;
      return replacements > 0 && repairs > 0;
    };
    const seed =
      [1, 2, 3, 4, 5, 6, 7].find(hasRepairAndReplacement) ?? expect.fail('No seed has a repair and a replacement.');
    const uninterruptedRun = new Run(spec, seed).play();
    let run = new Run(spec, seed);
    for (let steps = 1; run.step(); steps++) {
      if (steps % 1_500 !== 0) continue;
      const saved = run.save();
      run = new Run(spec, seed);
      run.load(saved);
    }
    const { hash, violation } = run.report();
    expect({ hash, violation }, `seed ${seed}`).toEqual({ hash: uninterruptedRun.hash, violation: null });
  });
});

function ignoreMarker<Message>(replica: Replica<Message>): Replica<Message> {
  return intercept(replica, (event, forward) =>
    forward(event.type === 'start' ? { ...event, isLogSuspect: false } : event),
  );
}

describe('the invariants for bad disks', () => {
  it.each([
    ['stalled-leader-revokes-leases', 'Lease Liveness', 'kept renewing'],
    ['replacement-keeps-its-number', 'Liveness', 'not back at full strength'],
  ])('the injected bug %s is caught', (id, rule, messagePart) => {
    const { violation } = detect(BUGS.find((bug) => bug.id === id) ?? expect.fail(id), { seeds: 20 });
    expect(violation).toMatchObject({ rule, sentence: expect.stringContaining(messagePart) });
  });

  it.each([
    [
      'Leader Completeness',
      raftBadDisks({ durable: false, bugHooks: { ...createEmptyBugHooks(), replica: ignoreMarker } }),
    ],
    [
      'One value chosen',
      paxosBadDisks({ durable: false, bugHooks: { ...createEmptyBugHooks(), replica: ignoreMarker } }),
    ],
  ])('a member that votes as usual with a suspect log violates "%s"', (rule, scenario) => {
    const { spec } = scenario.faults(zeroedLogTail());
    const seeds = Array.from({ length: 30 }, (_, i) => i + 1);
    expect(seeds.find((seed) => new Run(spec, seed).play().violation?.rule === rule)).toBeDefined();
  });

  it('a store that serves damaged data is caught', () => {
    const scenario = raftBadDisks({ bugHooks: { ...createEmptyBugHooks(), integrityRules: { isIntact: () => true } } });
    // This needs many seeds: corruption usually stops the member, or fails the comparison of replica states, before a
    // client reads the damaged data.
    const { spec } = scenario.faults(disk.storeRot());
    const seeds = Array.from({ length: 100 }, (_, i) => i + 1);
    expect(seeds.find((seed) => new Run(spec, seed).play().violation?.rule === 'Integrity')).toBeDefined();
  });
});

describe('a trace of the default Raft scenario', () => {
  /**
   * An *edition* is a version of the way in which the scenario derives a run from a seed. With this seed, edition 2
   * enables newer cluster features such as repairs, and edition 1 does not.
   */
  const SEED = 12;

  it.each([1, 2, 3])('replays with the cluster options of the edition that recorded it (edition %i)', (edition) => {
    const recorded = generalRaft({}, { edition }).record(SEED);
    const replayed = generalRaft().replay(parseTrace(formatTrace(recorded.trace ?? expect.fail())));
    expect(replayed.faults).toEqual(recorded.faults);
    expect('repairs' in replayed.counts).toBe(edition > 1);
  });

  it('is rejected by an earlier edition', () => {
    const { trace } = generalRaft().record(SEED);
    expect(() => generalRaft({}, { edition: 1 }).replay(trace ?? expect.fail())).toThrow(/edition 3 .* is newer/);
  });
});
