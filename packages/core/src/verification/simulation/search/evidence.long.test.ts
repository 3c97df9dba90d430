import { afterEach, describe, expect, it, vi } from 'vitest';
import { createRecorderProtocol, Recorder } from '../../../../test/verification/simulation/participants/recorder.ts';
import { randomAt, scaleRandom } from '../../../base/random.ts';
import { raft } from '../../protocols/raft/protocol.ts';
import { crash } from '../faults/index.ts';
import type { ParticipantTypes } from '../participants/index.ts';
import { directWorkload } from '../workloads/index.ts';
import { type Check, check, consistent, linearizable } from './check.ts';
import {
  EventOrderSketch,
  estimateEventOrderCount,
  listCheckedProperties,
  measureCoverageGrowth,
  mergeEventOrders,
  type SampledEventOrder,
  vacuityWarnings,
} from './evidence.ts';
import { type Scenario, scenario } from './scenario.ts';
import { addReports, emptyReport, reproducibleViolations } from './search.ts';
import { milliseconds } from './spec.ts';

/** A workload whose every operation asks a member to broadcast a unique value. */
const broadcastWorkload = directWorkload('tells', 'none', ({ fresh }) => ({ f: 'tell', key: '', value: fresh() }));
const acceptAll = check('Anything', () => ({ result: 'valid', sentence: '' }));

/** Returns a scenario of `Recorder` test members that call `onStart` at each start. */
function createScenario(onStart: (recorder: Recorder) => void = () => {}): Scenario<ParticipantTypes> {
  const replicas = createRecorderProtocol(2, {
    create: (self) => {
      const recorder = new Recorder(self);
      return Object.assign(recorder, { onStart: () => onStart(recorder) });
    },
  });
  return scenario({ name: 'quick', replicas, timeScaleUs: milliseconds(10), faultPhaseUs: milliseconds(100) }).workload(
    broadcastWorkload,
  );
}

describe('a nondeterministic campaign', () => {
  afterEach(() => vi.restoreAllMocks());

  it('fails, and reports the first difference and the nondeterministic call', () => {
    let n = 0;
    vi.spyOn(Math, 'random').mockImplementation(() => randomAt(1, 0, 0, n++) / 2 ** 32);
    const nondeterministic = createRecorderProtocol(2, {
      create: (self) => {
        const recorder = new Recorder(self);
        return Object.assign(recorder, {
          onStart: function throwsDice() {
            self.setTimer('a', 1_000 + Math.floor(Math.random() * 1_000));
          },
        });
      },
    });
    const report = scenario({ replicas: nondeterministic })
      .workload(broadcastWorkload)
      .check(acceptAll)
      .run({ seeds: 2 });
    const [violation] = report.violations;
    expect(violation).toMatchObject({ rule: 'Determinism', seed: 1, ofScenario: true });
    expect(violation?.sentence).toMatch(/the same seed gave a different run: at event \d+ they differ in timeUs/);
    expect(violation?.sentence).toMatch(
      /The run calls Math\.random at .*throwsDice .*\(evidence\.long\.test\.ts:\d+:\d+\)/,
    );
    expect(reproducibleViolations(report)).toEqual([]);
  });

  it('fails if only the responses differ, and lists common causes if no suspicious call is found', () => {
    let sharedCounter = 0;
    const countingReplicas = createRecorderProtocol(1, {
      create: (self) =>
        Object.assign(new Recorder(self), { onOperation: (id: number) => self.ok(id, ++sharedCounter) }),
    });
    const [violation] = scenario({ replicas: countingReplicas })
      .workload(broadcastWorkload)
      .check(acceptAll)
      .run({ seeds: 1 }).violations;
    expect(violation?.sentence).toMatch(
      /"tell" returned 1 in the first run and \d+ in the second\n {2}Usual causes are variables outside `state`/,
    );
  });

  it('restores the global functions that it patches', () => {
    const originalGlobals = [Date, Date.now, Math.random, performance.now, Object.keys(performance)];
    createScenario(() => new Date())
      .check(acceptAll)
      .run({ seeds: 1 });
    expect([Date, Date.now, Math.random, performance.now, Object.keys(performance)]).toEqual(originalGlobals);
  });
});

describe('a campaign that checks nothing', () => {
  it('fails and explains why', () => {
    const { violations, evidence } = createScenario().run({ seeds: 3 });
    expect(evidence?.judged).toEqual([]);
    expect(violations).toMatchObject([{ rule: 'Checks', seed: 1, ofScenario: true }]);
    expect(violations[0]?.sentence).toContain('checks nothing');
  });

  it('fails if no check fits the workload’s model, or if there is no workload', () => {
    expect(createScenario().check(consistent()).run({ seeds: 1 }).violations).toMatchObject([{ rule: 'Checks' }]);
    const withoutWorkload = scenario({ replicas: createRecorderProtocol(2) }).check(acceptAll);
    expect(withoutWorkload.run({ seeds: 1 }).violations).toMatchObject([{ rule: 'Checks' }]);
  });

  it('passes once it has a check, an invariant or a liveness property, and reports their names', () => {
    const always = [{ name: 'One', holds: () => true as const }];
    const report = scenario({ replicas: createRecorderProtocol(2, { always }) })
      .workload(broadcastWorkload)
      .always({ name: 'Two', holds: () => true })
      .eventually('three', { withinUs: 1_000 })
      .check(acceptAll)
      .run({ seeds: 1 });
    expect(report.evidence?.judged).toEqual(['One', 'Two', 'three', 'Anything']);
    expect(report.violations).toEqual([]);
    const raftScenario = scenario({ replicas: raft(1), faultPhaseUs: 1_000 });
    expect(raftScenario.run({ seeds: 1 }).evidence?.judged).toEqual(['invariants of raft']);
    expect(listCheckedProperties(raftScenario.always(raft.logMatching).spec, raft(1))).toEqual([raft.logMatching.rule]);
  });
});

describe('checks that are run on mutated responses', () => {
  const register = directWorkload('register', 'register', ({ draw: random, fresh }) =>
    random(2) === 0 ? { f: 'read', key: 'x', value: null } : { f: 'write', key: 'x', value: fresh() },
  );
  const runWithChecks = (...checks: readonly Check[]) => {
    const replicas = createRecorderProtocol(1, {
      create: (self) => {
        const recorder = new Recorder(self);
        let registerValue: unknown = null;
        return Object.assign(recorder, {
          onOperation: (id: number, { f, value }: { f: string; value: unknown }) => {
            if (f === 'write') registerValue = value;
            self.ok(id, registerValue as number);
          },
        });
      },
    });
    return scenario({ replicas, faultPhaseUs: milliseconds(300) })
      .workload(register)
      .check(...checks)
      .run({ seeds: 4 });
  };

  it('cause a warning if they accept every mutated response', () => {
    expect(vacuityWarnings(runWithChecks(linearizable()))).toEqual([]);
    expect(vacuityWarnings(runWithChecks(acceptAll))[0]).toMatch(
      /^The checks may be too weak: 4 responses were mutated/,
    );
  });
});

describe('a stateful check', () => {
  it('sees the real history last, after the mutated ones', () => {
    const seenHistories: unknown[] = [];
    const statefulCheck = check('Stateful', (history) => {
      seenHistories.push(history);
      return { result: 'valid', sentence: '' };
    });
    const histories: unknown[] = [];
    createScenario()
      .check(statefulCheck)
      .run({ seeds: 1, onSeed: ({ history }) => histories.push(history) > 0 });
    expect(seenHistories.length).toBeGreaterThan(2);
    expect(seenHistories.at(-1)).toEqual(histories[0]);
  });
});

describe('the coverage of a campaign', () => {
  it('includes the fraction of event orders first seen in the second half of the seeds', () => {
    const faultFreeGrowth = measureCoverageGrowth(createScenario().check(acceptAll).run({ seeds: 40 }));
    expect(faultFreeGrowth?.newInLastHalf).toBeLessThan(0.1);
    const report = createScenario().faults(crash()).check(acceptAll).run({ seeds: 4 });
    expect(measureCoverageGrowth(report)?.orders).toBeGreaterThan(faultFreeGrowth?.orders ?? 0);
    expect(measureCoverageGrowth(report)?.newInLastHalf).toBeGreaterThan(0);
    expect(measureCoverageGrowth(createScenario().check(acceptAll).run({ seeds: 1 }))).toBeNull();
  });

  it('is independent of how seeds are sharded, and is unknown for legacy reports', () => {
    const crashScenario = createScenario().faults(crash()).check(acceptAll);
    const fullReport = crashScenario.run({ seeds: 4 });
    const partialReports = [
      crashScenario.run({ seeds: 1, from: 4 }),
      crashScenario.run({ seeds: 2 }),
      crashScenario.run({ seeds: 1, from: 3 }),
    ];
    expect(partialReports.reduce(addReports, emptyReport(crashScenario.spec)).evidence).toEqual(fullReport.evidence);
    const { evidence: _, ...legacyReport } = fullReport;
    expect(measureCoverageGrowth(legacyReport)).toBeNull();
    expect(addReports(legacyReport, fullReport).evidence).toEqual(fullReport.evidence);
  });

  it('is estimated from a sample if there are many event orders', () => {
    const sampleOrders = (seed: number, kindCount: number): readonly SampledEventOrder[] => {
      const orders = new EventOrderSketch({ members: 1, kindOf: ([kind = 0]) => kind }, []);
      for (let n = 0; n < 20_000; n++) {
        const frame = new Uint8Array([scaleRandom(randomAt(seed, 0, 0, n), kindCount)]);
        orders.record({ timeUs: n, sequence: n, event: { type: 'frame', member: 1, from: 2, frame } });
      }
      return orders.sample(seed);
    };
    // An "order" is a sequence of four consecutive event kinds. 2 kinds give 2^4 = 16 orders, and 8 kinds give 8^4 =
    // 4,096. The shorter sequences at the start of a run add a few more.
    expect(estimateEventOrderCount(sampleOrders(1, 2))).toBeGreaterThanOrEqual(16);
    expect(estimateEventOrderCount(sampleOrders(1, 2))).toBeLessThan(20);
    const merged = mergeEventOrders(sampleOrders(1, 8), sampleOrders(2, 8));
    expect(estimateEventOrderCount(merged)).toBeGreaterThan(3_500);
    expect(estimateEventOrderCount(merged)).toBeLessThan(4_700);
  });
});
