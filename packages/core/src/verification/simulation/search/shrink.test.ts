import { describe, expect, it } from 'vitest';
import type { Fault } from '../faults/index.ts';
import type { RunReport } from './run-state.ts';
import { createShrinkSearch, type ShrinkSearchOptions } from './shrink.ts';
import type { ScriptStep, Trace } from './trace.ts';

const SECOND_US = 1_000_000;

const order = (n: number): ScriptStep => ({
  atUs: n * SECOND_US,
  do: 'operation',
  operation: { client: n % 3, member: 1, timeoutUs: 1, f: 'order', key: `coupon-${n >> 1}`, value: `o${n}` },
});
const faultAt = (seconds: number, fault: Fault): ScriptStep => ({ atUs: seconds * SECOND_US, do: 'fault', fault });

const ORIGINAL: Trace = {
  polder: 'trace',
  version: 2,
  scenario: 'orders',
  seed: 1,
  members: 3,
  troubleUs: 60 * SECOND_US,
  complete: true,
  script: [
    ...Array.from({ length: 50 }, (_, n) => order(n)),
    ...[5.5, 15.5, 35.5].map((seconds) => faultAt(seconds, { type: 'crash', member: 3, power: false })),
    faultAt(20.5, { type: 'crashInCall', member: 1, step: 1, power: false }),
    faultAt(30.5, { type: 'crashAtPoint', members: [1, 2], point: 'charge', power: false }),
  ].sort((a, b) => a.atUs - b.atUs),
  frames: [],
  violation: null,
  hashes: [],
};

const EXPENSIVE_REPORT = { events: 30_000, trace: null, history: [{ type: 'ok', time: SECOND_US }] };

const AIMED_CRASHES = [
  { atUs: 31 * SECOND_US, point: 'charge', subject: '["o22",null]', members: [1, 2], power: false },
];

const findOrder = ({ script }: Trace, value: string): ScriptStep | undefined =>
  script.find((step) => step.do === 'operation' && step.operation.value === value);

/** Shrinks `ORIGINAL` against a stand-in for an expensive program, and returns the replayed traces too. */
function shrinkExpensive(sentence: string, isFailing: (trace: Trace) => boolean, options: ShrinkSearchOptions = {}) {
  const replay = (trace: Trace): RunReport => {
    const faultTimes = trace.script.flatMap(({ atUs, ...step }) => {
      if (step.do !== 'fault') return [];
      if (step.fault.type === 'crash') return [{ atUs, fault: step.fault }];
      return [{ atUs: atUs + 1, fault: { type: 'crash', member: 1, power: false } }];
    });
    const violation = trace === ORIGINAL || isFailing(trace) ? { rule: 'Once', sentence, atUs: trace.troubleUs } : null;
    return {
      ...EXPENSIVE_REPORT,
      simulatedUs: trace.troubleUs,
      faultTimes,
      aimedCrashes: AIMED_CRASHES,
      violation,
    } as unknown as RunReport;
  };
  const replayed: Trace[] = [];
  const search = createShrinkSearch(ORIGINAL, { report: replay(ORIGINAL), ...options });
  let step = search.next();
  for (; step.done !== true; step = search.next(replay(step.value))) replayed.push(step.value);
  const steps = step.value.trace.script.map((each) => (each.do === 'fault' ? each.fault : each.operation.value));
  return { steps, replayed };
}

describe('shrinking an expensive run', () => {
  it('tries the operations that the violation names first, and never replays the whole run', () => {
    const { steps, replayed } = shrinkExpensive('o12 is lost', (trace) => findOrder(trace, 'o12') !== undefined);
    expect(steps).toEqual(['o12']);
    expect(replayed.filter(({ script }) => script.length > 1)).toEqual([]);
    expect(replayed[0]?.script[0]?.atUs).toBe(SECOND_US);
    expect(replayed.length).toBeLessThan(10);
  });

  it('replaces the faults of a race with simultaneous operations', () => {
    const isRace = (trace: Trace): boolean => (findOrder(trace, 'o2')?.atUs ?? -1) === findOrder(trace, 'o3')?.atUs;
    expect(shrinkExpensive('coupon-1 was used twice', isRace).steps).toEqual(['o2', 'o3']);
  });

  it('moves an armed crash to the member that does the work once other operations are gone', () => {
    const isHit = (trace: Trace): boolean =>
      findOrder(trace, 'o19') !== undefined &&
      trace.script.some((step) => step.do === 'fault' && step.fault.type === 'crashInCall' && step.fault.member === 2);
    const { steps, replayed } = shrinkExpensive('the stock is wrong', isHit);
    expect(steps).toEqual(['o19', { type: 'crashInCall', member: 2, step: 1, power: false }]);
    expect(replayed.filter(({ script }) => script.length > 4)).toEqual([]);
  });

  it.each(['o22 was charged twice', 'the books are wrong'])(
    'arms a crash before the operation whose job it hit, if %s',
    (sentence) => {
      const isHit = (trace: Trace): boolean => trace.script[0]?.do === 'fault' && findOrder(trace, 'o22') !== undefined;
      const { steps, replayed } = shrinkExpensive(sentence, isHit);
      expect(steps).toEqual([expect.objectContaining({ point: 'charge' }), 'o22']);
      expect(replayed.filter(({ script }) => script.length > 2)).toEqual([]);
    },
  );

  const needsTwoOrders = (trace: Trace): boolean => ['o7', 'o41'].every((id) => findOrder(trace, id) !== undefined);

  it('falls back to delta debugging, and replays no candidate twice', () => {
    const { steps, replayed } = shrinkExpensive('o12 is innocent', needsTwoOrders);
    expect(steps).toEqual(['o7', 'o41']);
    const keys = replayed.map(({ script, members, troubleUs }) => JSON.stringify([script, members, troubleUs]));
    expect(new Set(keys).size).toBe(keys.length);
  });

  it('checks that the original still fails if no guess does', () => {
    const search = createShrinkSearch(ORIGINAL, {
      report: { ...EXPENSIVE_REPORT, faultTimes: [], violation: { rule: 'Once' } } as unknown as RunReport,
    });
    expect(() => {
      while (search.next({ violation: null } as RunReport).done !== true);
    }).toThrow(expect.objectContaining({ code: 'NothingToShrink' }));
  });

  it('announces each candidate, and is not affected by how far the caller looks ahead', () => {
    const announced = new Set<Trace>([ORIGINAL]);
    const onUpcoming = (candidates: Iterable<Trace>): void => {
      for (const candidate of candidates) announced.add(candidate);
    };
    const { replayed } = shrinkExpensive('o12 is innocent', needsTwoOrders, { onUpcoming });
    expect(replayed).toEqual(shrinkExpensive('o12 is innocent', needsTwoOrders).replayed);
    expect(replayed.filter((trace) => !announced.has(trace))).toEqual([]);
  });
});
