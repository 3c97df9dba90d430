import { describe, expect, it } from 'vitest';
import { createRecorderProtocol } from '../../../../test/verification/simulation/participants/recorder.ts';
import { createRegisterScenario, readsAndWrites } from '../../../../test/verification/simulation/search/register.ts';
import { crash, type FaultType, network, partition, pause } from '../faults/index.ts';
import type { ParticipantTypes } from '../participants/index.ts';
import { directWorkload } from '../workloads/index.ts';
import { type Scenario, scenario } from './scenario.ts';
import { milliseconds, type View } from './spec.ts';
import type { Trace } from './trace.ts';

type RunView = View<ParticipantTypes>;

/** Returns a scenario with many faults and one invariant. The invariant fails as soon as `isViolated` returns true. */
function scenarioWithInvariant(name: string, isViolated: (view: RunView) => boolean): Scenario<ParticipantTypes> {
  return scenario({
    name: 'promising',
    replicas: (_, members = 4) => createRecorderProtocol(members),
    timeScaleUs: milliseconds(20),
    faultPhaseUs: milliseconds(600),
    timeoutUs: milliseconds(50),
  })
    .workload(directWorkload('tells', 'none', ({ fresh }) => ({ f: 'tell', key: '', value: fresh() })))
    .faults(partition(), crash(), pause(), network.lossy())
    .always({ name, holds: (view) => !isViolated(view) || `${name} is broken` });
}

const hasFault = ({ faults }: RunView, type: FaultType): boolean => (faults[type] ?? 0) > 0;

/** Returns the first failing trace that satisfies `isWanted`. */
function findFailingTrace(
  failingScenario: Scenario<ParticipantTypes>,
  isWanted: (trace: Trace) => boolean = () => true,
): Trace {
  for (const { seed } of failingScenario.run({ seeds: 20 }).violations) {
    const { trace } = failingScenario.record(seed);
    if (trace !== null && isWanted(trace)) return trace;
  }
  throw new Error('no seed produced a matching trace');
}

const listStepKinds = (trace: Trace): string[] =>
  trace.script.map((step) => (step.do === 'fault' ? step.fault.type : step.operation.f)).sort();

describe('shrinking', () => {
  it('keeps only the necessary fault, with the fewest members and the shortest time', () => {
    const failingScenario = scenarioWithInvariant('Nobody is paused', (view) => hasFault(view, 'pause'));
    const trace = findFailingTrace(failingScenario);
    expect(trace.script.length).toBeGreaterThan(10);
    const shrinkResult = failingScenario.shrink(trace);
    expect(shrinkResult.minimal).toBe(true);
    expect(listStepKinds(shrinkResult.trace)).toEqual(['pause']);
    expect(shrinkResult.trace.frames).toEqual([]);
    expect(shrinkResult.trace.troubleUs).toBeLessThan(trace.troubleUs);
    const [step] = shrinkResult.trace.script;
    const pausedMember = step?.do === 'fault' && step.fault.type === 'pause' ? step.fault.member : 0;
    // Shrinking removes members from the highest ID down, and stops at the paused member.
    expect(shrinkResult.trace.members).toBe(pausedMember);
    expect(failingScenario.replay(shrinkResult.trace).violation).toEqual(shrinkResult.trace.violation);
    expect(shrinkResult.report.violation?.rule).toBe('Nobody is paused');
  });

  it('keeps two faults if both are needed, and an operation if it is needed', () => {
    const twoFaultScenario = scenarioWithInvariant(
      'Not both',
      (view) => hasFault(view, 'pause') && hasFault(view, 'crash'),
    );
    expect(listStepKinds(twoFaultScenario.shrink(findFailingTrace(twoFaultScenario)).trace)).toEqual([
      'crash',
      'pause',
    ]);
    // If the member serving a client is paused or crashes, the client never learns its operation's outcome.
    const unknownOutcomeScenario = scenarioWithInvariant('No doubt', ({ operations }) => operations.info > 0);
    const { trace } = unknownOutcomeScenario.shrink(findFailingTrace(unknownOutcomeScenario));
    expect(trace.script).toHaveLength(2);
    expect(listStepKinds(trace)).toContain('tell');
  });

  it('keeps only the one frame loss that the violation needs', () => {
    const failingScenario = scenarioWithInvariant(
      'Paused or lossy',
      (view) => hasFault(view, 'pause') && view.simulation.network.counts.lost > 0,
    );
    const lossyScenario = failingScenario.faults(network.lossy(), pause());
    const fullTrace = findFailingTrace(lossyScenario, ({ frames }) => frames.length > 3);
    const { trace } = lossyScenario.shrink(fullTrace);
    expect(trace.frames).toEqual([expect.objectContaining({ kind: 'told', delaysUs: [] })]);
    expect(listStepKinds(trace)).toEqual(['pause', 'tell']);
  });

  it('removes steps whose only effect is to renumber later frames', () => {
    const { violations } = createRegisterScenario().run({ seeds: 30, from: 1 });
    expect(violations.length).toBeGreaterThan(1);
    for (const { seed } of violations.slice(0, 3)) {
      const { trace } = createRegisterScenario().shrink(createRegisterScenario().record(seed).trace as Trace);
      expect(trace.script.length, `seed ${seed}`).toBeLessThanOrEqual(6);
    }
  });

  it('produces a trace that still reproduces the violation if the workload changes', () => {
    const { violations } = createRegisterScenario().run({ seeds: 30 });
    for (const { seed } of violations.slice(0, 3)) {
      const { trace, report } = createRegisterScenario().shrink(createRegisterScenario().record(seed).trace as Trace);
      const invocations = report.history.filter(({ type }) => type === 'invoke');
      expect(invocations.length, `seed ${seed}`).toBe(trace.script.filter((step) => step.do === 'operation').length);
      expect(createRegisterScenario().workload(readsAndWrites(9)).replay(trace).violation).toEqual(trace.violation);
    }
  });

  it('preserves the original violation, even if a smaller trace violates a different invariant', () => {
    const failingScenario = scenarioWithInvariant(
      'Not both',
      (view) => hasFault(view, 'pause') && hasFault(view, 'crash'),
    ).always({
      name: 'Never paused alone',
      holds: (view) => !hasFault(view, 'pause') || hasFault(view, 'crash') || 'paused alone',
    });
    const trace = findFailingTrace(failingScenario, ({ violation }) => violation?.rule === 'Not both');
    const shrinkResult = failingScenario.shrink(trace);
    expect(shrinkResult.trace.violation?.rule).toBe('Not both');
    expect(listStepKinds(shrinkResult.trace)).toEqual(['crash', 'pause']);
  });

  it('reports its progress, and says that the result is not minimal if it was stopped early', () => {
    const failingScenario = scenarioWithInvariant('Nobody is paused', (view) => hasFault(view, 'pause'));
    const sizes: number[] = [];
    const shrinkResult = failingScenario.shrink(findFailingTrace(failingScenario), {
      maxRuns: 4,
      onProgress: ({ operations, faults, frames }) => {
        sizes.push(operations + faults + frames);
        return undefined;
      },
    });
    expect(shrinkResult).toMatchObject({ runs: 4, minimal: false });
    expect(sizes.length).toBeGreaterThan(0);
    expect(sizes).toEqual(sizes.toSorted((a, b) => b - a));
  });

  it('rejects a trace without a violation', () => {
    const failingScenario = scenarioWithInvariant('Nobody is paused', (view) => hasFault(view, 'pause'));
    const trace = { ...findFailingTrace(failingScenario), script: [] };
    expect(() => failingScenario.shrink(trace)).toThrow(expect.objectContaining({ code: 'NothingToShrink' }));
  });
});
