import { describe, expect, it } from 'vitest';
import { createRecorderProtocol } from '../../../../test/verification/simulation/participants/recorder.ts';
import type { Fault } from '../faults/index.ts';
import { directWorkload } from '../workloads/index.ts';
import { scenario } from './scenario.ts';
import { generateVariations, type Trace } from './trace.ts';

const INVARIANT_NAME = 'Nobody is paused late';

/** A scenario whose invariant is violated only if the run lasts longer than 30 ms. */
const lateFailureScenario = scenario({ name: 'late', replicas: createRecorderProtocol(3) })
  .workload(directWorkload('tells', 'none', ({ fresh }) => ({ f: 'tell', key: '', value: fresh() })))
  .always({ name: INVARIANT_NAME, holds: ({ simulation }) => simulation.nowUs < 30_000 || 'a member is paused' });

function createTrace(...faults: readonly Fault[]): Trace {
  return {
    polder: 'trace',
    version: 2,
    scenario: 'late',
    seed: 1,
    members: 3,
    troubleUs: 25_000,
    complete: true,
    violation: { rule: INVARIANT_NAME, sentence: '', atUs: 25_000 },
    hashes: [],
    script: faults.map((fault, i) => ({ atUs: 5_000 * (i + 1), do: 'fault', fault })),
    frames: [{ from: 1, to: 2, kind: 'told', sinceUs: 5_000, nth: 0, delaysUs: [200] }],
  };
}

describe('a replay with variations', () => {
  const trace = createTrace({ type: 'pause', member: 1 }, { type: 'resume', member: 1 });

  it('reproduces a bug whose timing has shifted', () => {
    expect(lateFailureScenario.replay(trace).violation).toBeNull();
    const { violation, trace: variedTrace } = lateFailureScenario.replay(trace, { variations: 30 });
    expect(violation?.rule).toBe(INVARIANT_NAME);
    expect(lateFailureScenario.replay(variedTrace as Trace).violation).toEqual(violation);
  });

  it('returns the result of the original trace if no variation reproduces the violation', () => {
    const otherTrace = { ...trace, violation: { rule: 'Another rule', sentence: '', atUs: 1 } };
    expect(lateFailureScenario.replay(otherTrace, { variations: 30 })).toEqual(lateFailureScenario.replay(otherTrace));
  });

  it("keeps the steps in order, and shifts the frames' times along with them", () => {
    const variations = [...generateVariations(trace, 20)];
    expect(variations).toHaveLength(20);
    for (const { script, frames, troubleUs: faultPhaseUs } of variations) {
      const [firstStepUs = 0, secondStepUs = 0] = script.map(({ atUs }) => atUs);
      expect(firstStepUs).toBeLessThan(secondStepUs);
      expect(secondStepUs).toBeLessThan(faultPhaseUs);
      expect(frames[0]?.sinceUs).toBe(firstStepUs);
    }
  });

  it('does not vary traces with disk damage, because surviving the damage depends on its timing', () => {
    expect([...generateVariations(createTrace({ type: 'wipe', member: 1 }), 20)]).toEqual([]);
  });
});
