import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { randomRun } from '../../../test/clocks/event-log/random-run.ts';
import { VectorClock } from '../vector-clock.ts';
import type { ClockProblem } from './check-clocks.ts';
import type { LoggedEvent } from './event.ts';
import { buildEventLog } from './event-log.ts';

type Counts = Record<string, number>;

function event(process: string, counts: Counts): LoggedEvent {
  return { process, clock: VectorClock.from(Object.entries(counts)), kind: null, key: null, text: `${process} does` };
}

function findProblem(events: readonly LoggedEvent[]): ClockProblem | null {
  const result = buildEventLog(events);
  return result.type === 'malformed' ? result.problem : null;
}

/** Reference implementation: checks the clock rules by brute force, for each pair of events. */
function isValid(events: readonly LoggedEvent[]): boolean {
  const ownCount = (e: LoggedEvent): number => e.clock.get(e.process);
  const findEvent = (process: string, count: number): LoggedEvent | undefined =>
    events.find((e) => e.process === process && ownCount(e) === count);
  const isBeforeOrEqual = (a: LoggedEvent, b: LoggedEvent): boolean =>
    ['before', 'equal'].includes(a.clock.compare(b.clock));
  return events.every((e) => {
    const processEvents = events.filter((each) => each.process === e.process);
    if (
      ownCount(e) < 1 ||
      ownCount(e) > processEvents.length ||
      processEvents.some((each) => each !== e && ownCount(each) === ownCount(e))
    )
      return false;
    const previous = findEvent(e.process, ownCount(e) - 1);
    if (previous !== undefined && !isBeforeOrEqual(previous, e)) return false;
    return e.clock.entries().every(([process, count]) => {
      if (process === e.process) return true;
      const cause = findEvent(process, count);
      return cause !== undefined && isBeforeOrEqual(cause, e) && cause.clock.get(e.process) < ownCount(e);
    });
  });
}

describe('clock validation', () => {
  test('accepts the log of every real run, with its lines in any order (CL1)', async () => {
    await fc.assert(
      fc.property(randomRun, fc.iterator(fc.nat()), ({ events }, randomSortKeys) => {
        const shuffled = events
          .map((each) => ({ each, order: randomSortKeys.next().value as number }))
          .sort((a, b) => a.order - b.order);
        expect(findProblem(shuffled.map(({ each }) => each))).toBeNull();
      }),
    );
  });

  test('accepts a log with one or two mutated clocks if and only if it breaks no rule (CL2, C4)', async () => {
    const change = fc.record({
      eventChoice: fc.nat(),
      process: fc.constantFrom('a', '__proto__', '10', 'z'),
      count: fc.nat(6),
    });
    let malformedCount = 0;
    await fc.assert(
      fc.property(randomRun, fc.array(change, { minLength: 1, maxLength: 2 }), (run, changes) => {
        const events = [...run.events];
        for (const { eventChoice, process, count } of changes) {
          const index = eventChoice % events.length;
          const original = events[index] as LoggedEvent;
          const counts = new Map(original.clock.entries()).set(process, count);
          events[index] = { ...original, clock: VectorClock.from(counts) };
        }
        const valid = isValid(events);
        if (!valid) malformedCount++;
        expect(findProblem(events) === null).toBe(valid);
      }),
      { numRuns: 500 },
    );
    expect(malformedCount).toBeGreaterThan(100);
  });
});

describe('diagnosis of the first bad line and its expected clock', () => {
  test('an event missing from its own clock is reported, with the expected clock (CL3, C4)', async () => {
    await fc.assert(
      fc.property(randomRun, fc.nat(), (run, eventChoice) => {
        const events = [...run.events];
        const index = eventChoice % events.length;
        const original = events[index] as LoggedEvent;
        events[index] = {
          ...original,
          clock: VectorClock.from(original.clock.entries().filter(([id]) => id !== original.process)),
        };
        const problem = findProblem(events);
        expect(problem?.event).toBe(index);
        expect(problem?.reason).toContain('does not count the event itself');
        expect(problem?.expected.toString()).toBe(original.clock.toString());
      }),
    );
  });

  test('a too-low clock entry is blamed on its own event, not on later events that copied it (CL3, C4)', async () => {
    await fc.assert(
      fc.property(randomRun, fc.nat(), fc.nat(), (run, eventChoice, entryChoice) => {
        const events = [...run.events];
        const index = eventChoice % events.length;
        const original = events[index] as LoggedEvent;
        const others = original.clock.entries().filter(([id]) => id !== original.process);
        const [id, count] = others[entryChoice % Math.max(1, others.length)] ?? ['', 0];
        if (count === 0) return;
        events[index] = { ...original, clock: VectorClock.from(new Map(original.clock.entries()).set(id, count - 1)) };
        const problem = findProblem(events);
        if (problem === null) return;
        expect(problem.event).toBe(index);
        expect(problem.expected.get(id)).toBeGreaterThan(count - 1);
      }),
    );
  });

  const cases: {
    title: string;
    events: [string, Counts][];
    blamedEvent: number;
    expectedReason: string;
    expectedClock: string;
  }[] = [
    {
      title: 'C4: a first event whose count is not 1',
      events: [
        ['a', { a: 2 }],
        ['a', { a: 3 }],
      ],
      blamedEvent: 0,
      expectedReason: 'the first event of "a" counts 2, not 1',
      expectedClock: '{"a":1}',
    },
    {
      title: 'C4: a skipped count, without blaming the events that refer past the gap',
      events: [
        ['b', { b: 1, a: 4 }],
        ['a', { a: 1 }],
        ['a', { a: 2 }],
        ['a', { a: 4 }],
      ],
      blamedEvent: 3,
      expectedReason: '"a" goes from 2 to 4: a line is missing before this one',
      expectedClock: '{"a":3}',
    },
    {
      title: 'C4: a duplicate count',
      events: [
        ['a', { a: 1 }],
        ['a', { a: 1 }],
      ],
      blamedEvent: 1,
      expectedReason: 'two events of "a" have the counter 1',
      expectedClock: '{"a":2}',
    },
    {
      title: 'C4: a process that is not in the log',
      events: [
        ['a', { a: 1 }],
        ['a', { a: 2, z: 1 }],
      ],
      blamedEvent: 1,
      expectedReason: 'it counts 1 events of "z", which has none in this log',
      expectedClock: '{"a":2}',
    },
    {
      title: 'C4: a count higher than the number of events of that process',
      events: [
        ['b', { b: 1 }],
        ['a', { a: 1, b: 1 }],
        ['a', { a: 2, b: 7 }],
      ],
      blamedEvent: 2,
      expectedReason: 'it counts 7 events of "b", which has only 1 in this log',
      expectedClock: '{"a":2,"b":1}',
    },
    {
      title: 'C4: a clock entry that decreases between consecutive events of a process',
      events: [
        ['b', { b: 1 }],
        ['a', { a: 1, b: 1 }],
        ['a', { a: 2 }],
        ['a', { a: 3, b: 1 }],
      ],
      blamedEvent: 2,
      expectedReason:
        'its clock goes backwards: it counts 0 events of "b", but the previous event of its process counts 1',
      expectedClock: '{"a":2,"b":1}',
    },
    {
      title: 'C4: a clock that covers an event but not that event’s causes',
      events: [
        ['c', { c: 1 }],
        ['b', { b: 1, c: 1 }],
        ['a', { a: 1, b: 1 }],
      ],
      blamedEvent: 2,
      expectedReason: 'it counts 0 events of "c", but one of its causes counts 1',
      expectedClock: '{"a":1,"b":1,"c":1}',
    },
    {
      title: 'C4: two events whose clocks cover each other',
      events: [
        ['a', { a: 1, b: 1 }],
        ['b', { b: 1, a: 1 }],
      ],
      blamedEvent: 0,
      expectedReason: 'causal cycle: this event and event 1 of "b" each precede the other',
      expectedClock: '{"a":1}',
    },
    {
      title: 'C4: the root cause is blamed even if its consequences come first in the file',
      events: [
        ['b', { b: 1, a: 2, z: 3 }],
        ['a', { a: 1 }],
        ['a', { a: 2, z: 3 }],
      ],
      blamedEvent: 2,
      expectedReason: 'it counts 3 events of "z"',
      expectedClock: '{"a":2}',
    },
  ];
  test.each(cases)('$title (CL4)', ({ events, blamedEvent, expectedReason, expectedClock }) => {
    const problem = findProblem(events.map(([process, counts]) => event(process, counts)));
    expect(problem?.reason).toContain(expectedReason);
    expect(problem?.event).toBe(blamedEvent);
    expect(problem?.process).toBe(events[blamedEvent]?.[0]);
    expect(problem?.found.toString()).toBe(
      VectorClock.from(Object.entries(events[blamedEvent]?.[1] as Counts)).toString(),
    );
    expect(problem?.expected.toString()).toBe(expectedClock);
    const loggedProcesses = new Set(events.map(([process]) => process));
    expect(problem?.absent).toBe(expectedReason.includes('"z"') && !loggedProcesses.has('z') ? 'z' : null);
  });
});
