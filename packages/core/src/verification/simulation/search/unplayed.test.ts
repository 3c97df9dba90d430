import { describe, expect, it } from 'vitest';
import {
  createRegisterScenario,
  DUPLICATE_WRITE_TRACE,
  readsAndWrites,
} from '../../../../test/verification/simulation/search/register.ts';
import { generalRaft } from '../../protocols/raft/searches.ts';
import { kv } from '../../protocols/store/workloads/kv.ts';
import type { ScriptStep, Trace } from './trace.ts';

const getReplayWarnings = (trace: Trace, scenario = createRegisterScenario()): readonly string[] =>
  scenario.replay(trace).unplayed;
const [firstStep, ...laterSteps] = DUPLICATE_WRITE_TRACE.script as readonly [ScriptStep, ...ScriptStep[]];
const [frame] = DUPLICATE_WRITE_TRACE.frames;

describe('a replay that cannot play all of its trace', () => {
  it('reports messages that the protocol no longer has', () => {
    expect(createRegisterScenario().replay(DUPLICATE_WRITE_TRACE)).toMatchObject({
      violation: { rule: 'Linearizability' },
      unplayed: [],
    });
    expect(createRegisterScenario('request').replay(DUPLICATE_WRITE_TRACE)).toMatchObject({
      violation: null,
      unplayed: ['The protocol has no message "ask". It has "request", "have".'],
    });
  });

  it('reports frames that were not sent, or whose link was cut', () => {
    const completeTrace = { ...DUPLICATE_WRITE_TRACE, version: 2, complete: true } as const;
    const lateFrameTrace = { ...completeTrace, frames: [{ ...frame, sinceUs: 2_000, delaysUs: [] }] } as Trace;
    expect(getReplayWarnings(lateFrameTrace)).toEqual(['Member 2 did not send "ask" number 1 after 2 ms to member 1.']);
    const links = [[2, 1]] as const;
    const partitionStep: ScriptStep = { atUs: 500, do: 'fault', fault: { type: 'partition', shape: 'one-way', links } };
    expect(getReplayWarnings({ ...completeTrace, script: [partitionStep, firstStep, ...laterSteps] })).toEqual([
      'The link from member 2 to 1 was cut when "ask" number 1 was sent.',
    ]);
  });

  it('reports operations that the workload no longer generates', () => {
    const trace = { ...DUPLICATE_WRITE_TRACE, frames: [] };
    expect(getReplayWarnings(trace)).toEqual([]);
    const readOnlyScenario = createRegisterScenario().workload({
      ...readsAndWrites(2),
      begin: () => ({ f: 'read', key: 'x', value: null }),
    });
    expect(getReplayWarnings(trace, readOnlyScenario)).toEqual([
      'The workload "register" has no operation "write". It has "read".',
    ]);
  });

  it('reports files that were too short to be damaged', () => {
    const bitRot = { type: 'rot', member: 2, file: 'values', offset: 9_000, bit: 1 } as const;
    const trace: Trace = { ...DUPLICATE_WRITE_TRACE, frames: [], script: [{ atUs: 1, do: 'fault', fault: bitRot }] };
    expect(getReplayWarnings(trace)).toEqual([
      'The file "values" of member 2 was not damaged, because it had only 0 bytes.',
    ]);
  });

  it('does not report an operation that the workload generates only after other operations', () => {
    const scenario = generalRaft().workload(kv.locks()).check();
    const step = { do: 'operation', operation: { client: 0, member: 1, timeoutUs: 9_000, key: 'lock-0', value: 1 } };
    const script = ['acquire', 'release'].map((f, i) => {
      return { ...step, atUs: 1_000 + i * 10_000, operation: { ...step.operation, f } } as ScriptStep;
    });
    expect(
      getReplayWarnings({ ...DUPLICATE_WRITE_TRACE, scenario: 'raft', frames: [], script }, scenario as never),
    ).toEqual([]);
  });
});
