import { describe, expect, it } from 'vitest';
import { crash, type FaultType, network, partition, pause } from '../faults/index.ts';
import type { ParticipantTypes } from '../participants/index.ts';
import { recorders } from '../participants/recorder.test-support.ts';
import { direct } from '../workloads/index.ts';
import { readsAndWrites, register } from './register.test-support.ts';
import { type Scenario, scenario } from './scenario.ts';
import { milliseconds, type View } from './spec.ts';
import type { Trace } from './trace.ts';

type Seen = View<ParticipantTypes>;

/** A world full of trouble, in which a promise is broken as soon as `broken` says so. */
function promising(name: string, broken: (view: Seen) => boolean): Scenario<ParticipantTypes> {
  return scenario({
    name: 'promising',
    replicas: (_, members = 4) => recorders(members),
    paceUs: milliseconds(20),
    faultPhaseUs: milliseconds(600),
    timeoutUs: milliseconds(50),
  })
    .workload(direct('tells', 'none', ({ fresh }) => ({ f: 'tell', key: '', value: fresh() })))
    .faults(partition(), crash(), pause(), network.lossy())
    .always({ name, holds: (view) => !broken(view) || `${name} is broken` });
}

const happened = ({ faults }: Seen, type: FaultType): boolean => (faults[type] ?? 0) > 0;

/** The first trace that breaks a promise, and of which more is so. */
function found(broken: Scenario<ParticipantTypes>, isWanted: (trace: Trace) => boolean = () => true): Trace {
  for (const { seed } of broken.run({ seeds: 20 }).violations) {
    const { trace } = broken.record(seed);
    if (trace !== null && isWanted(trace)) return trace;
  }
  throw new Error('no seed gives what is wanted');
}

const kindsOf = (trace: Trace): string[] =>
  trace.script.map((step) => (step.do === 'fault' ? step.fault.type : step.operation.f)).sort();

describe('shrinking', () => {
  it('leaves only the fault that is needed, with the fewest members and the shortest time', () => {
    const broken = promising('Nobody is paused', (view) => happened(view, 'pause'));
    const trace = found(broken);
    expect(trace.script.length).toBeGreaterThan(10);
    const shrunk = broken.shrink(trace);
    expect(shrunk.minimal).toBe(true);
    expect(kindsOf(shrunk.trace)).toEqual(['pause']);
    expect(shrunk.trace.frames).toEqual([]);
    expect(shrunk.trace.troubleUs).toBeLessThan(trace.troubleUs);
    const [step] = shrunk.trace.script;
    const paused = step?.do === 'fault' && step.fault.type === 'pause' ? step.fault.member : 0;
    // Members go from the last on. Paused ones stay.
    expect(shrunk.trace.members).toBe(paused);
    expect(broken.replay(shrunk.trace).violation).toEqual(shrunk.trace.violation);
    expect(shrunk.report.violation?.rule).toBe('Nobody is paused');
  });

  it('leaves two faults if two are needed, and an operation if it is needed', () => {
    const both = promising('Not both', (view) => happened(view, 'pause') && happened(view, 'crash'));
    expect(kindsOf(both.shrink(found(both)).trace)).toEqual(['crash', 'pause']);
    // A client that asks a paused member, or one that dies, never learns the outcome.
    const asked = promising('No doubt', ({ operations }) => operations.info > 0);
    const { trace } = asked.shrink(found(asked));
    expect(trace.script).toHaveLength(2);
    expect(kindsOf(trace)).toContain('tell');
  });

  it('leaves only the frame that must be lost, out of many', () => {
    const broken = promising(
      'Paused or lossy',
      (view) => happened(view, 'pause') && view.simulation.network.counts.lost > 0,
    );
    const lossy = broken.faults(network.lossy(), pause());
    const whole = found(lossy, ({ frames }) => frames.length > 3);
    const { trace } = lossy.shrink(whole);
    expect(trace.frames).toEqual([expect.objectContaining({ kind: 'told', delaysUs: [] })]);
    expect(kindsOf(trace)).toEqual(['pause', 'tell']);
  });

  it('leaves nothing that only shifts the numbers of frames', () => {
    const { violations } = register().run({ seeds: 30, from: 1 });
    expect(violations.length).toBeGreaterThan(1);
    for (const { seed } of violations.slice(0, 3)) {
      const { trace } = register().shrink(register().record(seed).trace as Trace);
      expect(trace.script.length, `seed ${seed}`).toBeLessThanOrEqual(6);
    }
  });

  it('leaves a trace that shows the same with another workload', () => {
    const { violations } = register().run({ seeds: 30 });
    for (const { seed } of violations.slice(0, 3)) {
      const { trace, report } = register().shrink(register().record(seed).trace as Trace);
      const asked = report.history.filter(({ type }) => type === 'invoke');
      expect(asked.length, `seed ${seed}`).toBe(trace.script.filter((step) => step.do === 'operation').length);
      expect(register().workload(readsAndWrites(9)).replay(trace).violation).toEqual(trace.violation);
    }
  });

  it('preserves the violated invariant, even if a smaller trace violates another one', () => {
    const broken = promising('Not both', (view) => happened(view, 'pause') && happened(view, 'crash')).always({
      name: 'Never paused alone',
      holds: (view) => !happened(view, 'pause') || happened(view, 'crash') || 'paused alone',
    });
    const trace = found(broken, ({ violation }) => violation?.rule === 'Not both');
    const shrunk = broken.shrink(trace);
    expect(shrunk.trace.violation?.rule).toBe('Not both');
    expect(kindsOf(shrunk.trace)).toEqual(['crash', 'pause']);
  });

  it('reports its progress, and says that the result is not minimal if it was stopped early', () => {
    const broken = promising('Nobody is paused', (view) => happened(view, 'pause'));
    const sizes: number[] = [];
    const shrunk = broken.shrink(found(broken), {
      maxRuns: 4,
      onProgress: ({ operations, faults, frames }) => {
        sizes.push(operations + faults + frames);
        return undefined;
      },
    });
    expect(shrunk).toMatchObject({ runs: 4, minimal: false });
    expect(sizes.length).toBeGreaterThan(0);
    expect(sizes).toEqual(sizes.toSorted((a, b) => b - a));
  });

  it('rejects a trace without a violation', () => {
    const broken = promising('Nobody is paused', (view) => happened(view, 'pause'));
    const trace = { ...found(broken), script: [] };
    expect(() => broken.shrink(trace)).toThrow(expect.objectContaining({ code: 'NothingToShrink' }));
  });
});
