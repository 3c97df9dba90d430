import { describe, expect, it } from 'vitest';
import { generalRaft } from '../../protocols/raft/searches.ts';
import { kv } from '../../protocols/store/workloads/kv.ts';
import { readsAndWrites, register, WRITTEN_TWICE } from './register.test-support.ts';
import type { ScriptStep, Trace } from './trace.ts';

const getUnplayed = (trace: Trace, scenario = register()): readonly string[] => scenario.replay(trace).unplayed;
const [first, ...others] = WRITTEN_TWICE.script as readonly [ScriptStep, ...ScriptStep[]];
const [frame] = WRITTEN_TWICE.frames;

describe('a replay', () => {
  it('names messages that the protocol no longer has', () => {
    expect(register().replay(WRITTEN_TWICE)).toMatchObject({ violation: { rule: 'Linearizability' }, unplayed: [] });
    expect(register('request').replay(WRITTEN_TWICE)).toMatchObject({
      violation: null,
      unplayed: ['The protocol has no message "ask". It has "request", "have".'],
    });
  });

  it('names frames that were not sent, or whose link was cut', () => {
    const complete = { ...WRITTEN_TWICE, version: 2, complete: true } as const;
    const late = { ...complete, frames: [{ ...frame, sinceUs: 2_000, delaysUs: [] }] } as Trace;
    expect(getUnplayed(late)).toEqual(['Member 2 did not send "ask" number 1 after 2 ms to member 1.']);
    const links = [[2, 1]] as const;
    const cut: ScriptStep = { atUs: 500, do: 'fault', fault: { type: 'partition', shape: 'one-way', links } };
    expect(getUnplayed({ ...complete, script: [cut, first, ...others] })).toEqual([
      'The link from member 2 to 1 was cut when "ask" number 1 was sent.',
    ]);
  });

  it('names operations that the workload no longer generates', () => {
    const trace = { ...WRITTEN_TWICE, frames: [] };
    expect(getUnplayed(trace)).toEqual([]);
    const onlyReads = register().workload({
      ...readsAndWrites(2),
      begin: () => ({ f: 'read', key: 'x', value: null }),
    });
    expect(getUnplayed(trace, onlyReads)).toEqual(['The workload "register" has no operation "write". It has "read".']);
  });

  it('names files that were too short to be damaged', () => {
    const rot = { type: 'rot', member: 2, file: 'values', offset: 9_000, bit: 1 } as const;
    const trace: Trace = { ...WRITTEN_TWICE, frames: [], script: [{ atUs: 1, do: 'fault', fault: rot }] };
    expect(getUnplayed(trace)).toEqual(['The file "values" of member 2 was not damaged, because it had only 0 bytes.']);
  });

  it('recognizes operations that the workload generates only after others', () => {
    const scenario = generalRaft().workload(kv.locks()).check();
    const step = { do: 'operation', operation: { client: 0, member: 1, timeoutUs: 9_000, key: 'lock-0', value: 1 } };
    const script = ['acquire', 'release'].map((f, i) => {
      return { ...step, atUs: 1_000 + i * 10_000, operation: { ...step.operation, f } } as ScriptStep;
    });
    expect(getUnplayed({ ...WRITTEN_TWICE, scenario: 'raft', frames: [], script }, scenario as never)).toEqual([]);
  });
});
