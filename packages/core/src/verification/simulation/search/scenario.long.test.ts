import { describe, expect, it } from 'vitest';
import {
  type BroadcastMessage,
  createRecorderProtocol,
  Recorder,
} from '../../../../test/verification/simulation/participants/recorder.ts';
import { RAFT_RULES } from '../../../consensus/raft/index.ts';
import type { HistoryEvent } from '../../checkers/index.ts';
import { raft } from '../../protocols/raft/protocol.ts';
import { generalRaft } from '../../protocols/raft/searches.ts';
import { crash, pause } from '../faults/index.ts';
import type { ParticipantTypes, Self } from '../participants/index.ts';
import type { Json } from '../protocol.ts';
import { directWorkload } from '../workloads/index.ts';
import { check } from './check.ts';
import { type Scenario, scenario, swarm } from './scenario.ts';
import { addReports, unreachedConditions } from './search.ts';
import { milliseconds, type ScenarioOptions, seconds } from './spec.ts';
import { parseTrace } from './trace-file.ts';

/**
 * Workloads for the `Recorder` test members. The operation `tell` makes a member broadcast and then respond. The
 * operation `stay` never gets a response.
 */
const broadcastWorkload = directWorkload('tells', 'none', ({ fresh }) => ({ f: 'tell', key: '', value: fresh() }));
const unansweredWorkload = directWorkload('silent', 'none', ({ fresh }) => ({
  f: 'stay',
  key: 'k',
  value: fresh(),
}));

class TickingRecorder extends Recorder {
  readonly #scheduleTick: () => void;

  constructor(self: Self<BroadcastMessage>) {
    super(self);
    this.#scheduleTick = () => self.setTimer('tick', milliseconds(10));
  }

  override onStart(stored: Readonly<Record<string, Json>>): void {
    super.onStart(stored);
    this.#scheduleTick();
  }

  override onTimer(): void {
    this.#scheduleTick();
  }
}

function shortScenario(options: Partial<ScenarioOptions<ParticipantTypes>> = {}): Scenario<ParticipantTypes> {
  const faultPhaseUs = milliseconds(200);
  const merged = {
    name: 'quick',
    replicas: createRecorderProtocol(3),
    timeScaleUs: milliseconds(10),
    faultPhaseUs,
    ...options,
  };
  return scenario(merged).always({ name: 'Anything', holds: () => true });
}

describe('a scenario', () => {
  it('is immutable: each method returns a new one', () => {
    const base = shortScenario();
    const originalSpec = JSON.stringify(base.spec);
    const derived = [
      base.workload(broadcastWorkload),
      base.faults(crash()),
      base.always({ rule: 'One' }),
      base.always({ name: 'Two', holds: () => true }),
      base.sometimes('three', () => true),
      base.eventually('four', { withinUs: 1 }),
      base.check(check('five', () => ({ result: 'valid', sentence: '' }))),
    ];
    expect(new Set([base, ...derived]).size).toBe(derived.length + 1);
    expect(JSON.stringify(base.spec)).toBe(originalSpec);
    const changedFields = derived.map(({ spec }) =>
      Object.keys(spec).filter((field) => spec[field as keyof typeof spec] !== base.spec[field as keyof typeof spec]),
    );
    expect(changedFields.map((fields) => fields.join(' '))).toEqual([
      'workload',
      'faults',
      'rules always',
      'always',
      'sometimes',
      'eventually',
      'checks',
    ]);
  });

  it('accumulates `sometimes` conditions, and keeps only the last `faults` call', () => {
    const derived = shortScenario()
      .faults(crash())
      .faults(pause(), swarm(crash()))
      .sometimes('a', () => true)
      .sometimes('b', () => true);
    expect(derived.spec.sometimes.map(({ name }) => name)).toEqual(['a', 'b']);
    expect(derived.spec.faults.sources.map(({ name }) => name)).toEqual(['pause', 'crash']);
    expect(derived.spec.faults.swarm).toBe(true);
  });

  it('rejects a liveness deadline of zero', () => {
    expect(() => shortScenario().eventually('now', { withinUs: 0 })).toThrow('microseconds above 0');
  });

  it('can be explored only if its protocol supports exploration', () => {
    const { explore: _, ...unexplorableProtocol } = createRecorderProtocol(2);
    expect(() => scenario({ replicas: unexplorableProtocol }).explore()).toThrow(
      expect.objectContaining({ code: 'NotExplorable' }),
    );
  });

  it('replays a trace only with the same number of members', () => {
    const { trace } = shortScenario().workload(broadcastWorkload).record(1);
    if (trace === null) throw new Error('expected the recorded run to have a trace');
    const expectedError = { code: 'TraceDoesNotFit' };
    expect(() =>
      shortScenario({ replicas: createRecorderProtocol(4) })
        .workload(broadcastWorkload)
        .replay(trace),
    ).toThrow(expect.objectContaining(expectedError));
  });
});

describe('the invariants of a scenario', () => {
  const buggyScenario = generalRaft({ rules: { ...RAFT_RULES, majority: () => 1 }, checksGuarantees: false }).sometimes(
    '',
    () => true,
  );

  it('all built-in invariants are checked, unless `always` selects a subset', () => {
    const findViolatedInvariants = (raftScenario: typeof buggyScenario): Set<string> => {
      const { violations } = raftScenario.run({ from: 11, seeds: 2 });
      return new Set(violations.map(({ rule }) => rule));
    };
    const violatedInvariants = findViolatedInvariants(buggyScenario);
    expect([...violatedInvariants]).toContain('Leader Completeness');
    expect([...findViolatedInvariants(buggyScenario.always(raft.electionSafety))]).not.toContain('Leader Completeness');
    expect([...findViolatedInvariants(buggyScenario.always(raft.leaderCompleteness))]).toContain('Leader Completeness');
  });

  it('a participant invariant is skipped if `always` selects only other invariants', () => {
    const always = [{ name: 'Nobody lives', holds: () => 'somebody lives' }];
    const failingScenario = shortScenario({ replicas: createRecorderProtocol(1, { always }) }).workload(
      broadcastWorkload,
    );
    expect(failingScenario.record(1).violation).toMatchObject({ rule: 'Nobody lives', sentence: 'somebody lives' });
    expect(failingScenario.always({ rule: 'Nobody lives' }).record(1).violation?.rule).toBe('Nobody lives');
    expect(failingScenario.always({ rule: 'Another' }).record(1).violation).toBeNull();
  });

  it('custom invariants are checked after every event, and a violation ends the run', () => {
    const report = shortScenario()
      .workload(broadcastWorkload)
      .always({ name: 'Few events', holds: ({ simulation }) => simulation.events < 100 || 'a hundred events' })
      .record(1);
    expect(report.violation).toMatchObject({ rule: 'Few events', sentence: 'a hundred events' });
    expect(report.events).toBe(100);
  });
});

describe('a campaign (a run of many seeds)', () => {
  it('reports unreached `sometimes` conditions, and how many seeds reached the others (D5)', () => {
    const report = shortScenario()
      .workload(broadcastWorkload)
      .faults(swarm(crash(), pause()))
      .sometimes('an impossible condition', () => false)
      .sometimes('a client is answered', ({ operations }) => operations.ok > 0)
      .sometimes('somebody is paused', ({ faults }) => faults.pause !== undefined)
      .run({ seeds: 20 });
    expect(unreachedConditions(report)).toEqual(['an impossible condition']);
    expect(report.sometimes['a client is answered']).toBe(20);
    expect(report.sometimes['somebody is paused']).toBeGreaterThan(0);
    expect(report.sometimes['somebody is paused']).toBeLessThan(20);
    expect(report.violations).toEqual([]);
  });

  it('counts events, with the same totals when separate seed ranges are merged (D5)', () => {
    const faultyScenario = shortScenario().workload(broadcastWorkload).faults(swarm(crash(), pause()));
    const fullReport = faultyScenario.run({ seeds: 10 });
    expect(addReports(faultyScenario.run({ seeds: 4 }), faultyScenario.run({ seeds: 6, from: 5 }))).toEqual(fullReport);
    expect(fullReport.seeds).toBe(10);
    expect(fullReport.operations.ok).toBeGreaterThan(100);
    expect(fullReport.faults.crash).toBeGreaterThan(0);
    expect(fullReport.frames.sent).toBeGreaterThan(100);
  });

  it('ends when onSeed returns false', () => {
    expect(
      shortScenario()
        .workload(broadcastWorkload)
        .run({ seeds: 100, onSeed: ({ seed }) => seed < 3 }).seeds,
    ).toBe(3);
  });

  it('counts the seeds for which a history check was inconclusive (D5)', () => {
    const report = shortScenario()
      .check(check('Inconclusive', () => ({ result: 'unknown', sentence: 'cannot decide' })))
      .run({ seeds: 2 });
    expect(report).toMatchObject({ undecided: 2, violations: [] });
  });
});

describe('after the faults have ended', () => {
  it('members that never respond violate liveness (D7)', () => {
    const report = shortScenario({ timeoutUs: milliseconds(50) })
      .workload(unansweredWorkload)
      .record(1);
    expect(report.violation).toMatchObject({ rule: 'Liveness' });
    expect(report.violation?.sentence).toContain('no operation succeeded within 600 ms after the faults ended');
    expect(report.violation?.atUs).toBe(milliseconds(200 + 600));
  });

  it('an `eventually` property must hold before its deadline (D7)', () => {
    // These members have a periodic timer, because predicates are evaluated only after events.
    const tickingScenario = shortScenario({
      replicas: createRecorderProtocol(3, { create: (self) => new TickingRecorder(self) }),
    });
    const holdsAfter = (ms: number) => (view: { readonly simulation: { readonly nowUs: number } }) =>
      view.simulation.nowUs >= milliseconds(ms);
    const withinUs = milliseconds(500);
    expect(tickingScenario.eventually('soon', { withinUs, holds: holdsAfter(400) }).record(1).violation).toBeNull();
    const lateReport = tickingScenario.eventually('at last', { withinUs, holds: holdsAfter(1_000) }).record(1);
    expect(lateReport.violation?.sentence).toBe('"at last" did not come true within 500 ms after the faults ended');
  });

  it('members that never settle cause a violation that says what is missing (D7)', () => {
    const neverSettlingProtocol = createRecorderProtocol(3, {
      settled: (states) => `${states.length} members are unsettled`,
    });
    const report = shortScenario({ replicas: neverSettlingProtocol })
      .eventually('rest', { withinUs: seconds(1) })
      .record(1);
    expect(report.violation?.sentence).toBe(
      '"rest" did not come true within 1000 ms after the faults ended: 3 members are unsettled',
    );
  });

  it('crashed and paused members run again and must make progress (D7)', () => {
    const faultyScenario = shortScenario()
      .workload(broadcastWorkload)
      .faults(crash(), pause())
      .eventually('everybody runs', {
        withinUs: milliseconds(50),
        holds: ({ simulation }) =>
          simulation.ids.every((id) => simulation.member(id).alive && !simulation.member(id).paused),
      });
    expect(faultyScenario.run({ seeds: 10 }).violations).toEqual([]);
  });
});

describe("clients' history", () => {
  it('records an unanswered operation as `info`, and continues under a new process ID (D6)', () => {
    const { history, operations } = shortScenario({ timeoutUs: milliseconds(50), clients: 2 })
      .workload(unansweredWorkload)
      .record(1);
    const completions = history.filter(({ type }) => type !== 'invoke');
    expect(completions.length).toBeGreaterThan(3);
    expect(completions.every(({ type }) => type === 'info')).toBe(true);
    expect(operations).toMatchObject({ ok: 0, fail: 0 });
    expectWellFormed(history);
    const clientIds = new Set(history.map(({ process }) => process % 2));
    expect([...clientIds].sort()).toEqual([0, 1]);
    const retiredProcesses = new Set(completions.map(({ process }) => process));
    expect(retiredProcesses.size).toBe(completions.length);
  });

  it('is well-formed under faults, and never records a read as `info` (D6)', () => {
    const reads = directWorkload('reads', 'none', ({ draw }) => ({
      f: draw(2) === 0 ? 'read' : 'stay',
      key: '',
      value: null,
    }));
    const { history } = shortScenario({ timeoutUs: milliseconds(30) })
      .workload(reads)
      .faults(crash(), pause())
      .record(2);
    expectWellFormed(history);
    const completions = history.filter(({ type }) => type !== 'invoke');
    const isOperation = (event: HistoryEvent, f: string): boolean => String(event.f) === f;
    expect(completions.some((event) => isOperation(event, 'stay') && event.type === 'info')).toBe(true);
    expect(completions.some((event) => isOperation(event, 'read') && event.type === 'info')).toBe(false);
  });
});

/** Asserts that each process has one operation in flight at a time, and none after an unknown outcome. */
function expectWellFormed(history: readonly HistoryEvent[]): void {
  const inFlight = new Map<number, HistoryEvent>();
  const retired = new Set<number>();
  for (const [i, event] of history.entries()) {
    const { index, process, type, f, key } = event;
    expect(index).toBe(i);
    expect(retired.has(process)).toBe(false);
    if (type === 'invoke') {
      expect(inFlight.has(process)).toBe(false);
      inFlight.set(process, event);
      continue;
    }
    expect(inFlight.get(process)).toMatchObject({ f, key });
    inFlight.delete(process);
    if (type === 'info') retired.add(process);
  }
}

describe('a trace of a run', () => {
  it('replays the same run, with the same violation at the same time (S14)', () => {
    const failingScenario = shortScenario()
      .workload(broadcastWorkload)
      .faults(swarm(crash(), pause()))
      .always({ name: 'No pause', holds: ({ faults }) => faults.pause === undefined || 'somebody is paused' });
    const [violation] = failingScenario.run({ seeds: 20 }).violations;
    const recorded = failingScenario.record(violation?.seed ?? 0);
    const replayed = failingScenario.replay(parseTrace(JSON.stringify(recorded.trace)));
    expect(replayed.violation).toEqual(recorded.violation);
    expect(recorded.violation).toMatchObject({ rule: 'No pause', atUs: violation?.atUs });
    expect(replayed.hash).toBe(recorded.hash);
    expect(replayed.history).toEqual(recorded.history);
  });
});
