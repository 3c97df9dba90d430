import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { VectorClock } from '../vector-clock.ts';
import type { ClockProblem } from './check-clocks.ts';
import type { LoggedEvent } from './event.ts';
import { buildEventLog } from './event-log.ts';
import { randomRun } from './random-run.test-support.ts';

type Counts = Record<string, number>;

function event(process: string, counts: Counts): LoggedEvent {
  return { process, clock: VectorClock.from(Object.entries(counts)), kind: null, key: null, text: `${process} does` };
}

function findProblem(events: readonly LoggedEvent[]): ClockProblem | null {
  const built = buildEventLog(events);
  return built.type === 'malformed' ? built.problem : null;
}

/** Reference implementation: checks the clock rules by brute force, for each pair of events. */
function isValid(events: readonly LoggedEvent[]): boolean {
  const ownCount = (e: LoggedEvent): number => e.clock.get(e.process);
  const at = (process: string, count: number): LoggedEvent | undefined =>
    events.find((e) => e.process === process && ownCount(e) === count);
  const isBeforeOrEqual = (a: LoggedEvent, b: LoggedEvent): boolean =>
    ['before', 'equal'].includes(a.clock.compare(b.clock));
  return events.every((e) => {
    const siblings = events.filter((each) => each.process === e.process);
    if (
      ownCount(e) < 1 ||
      ownCount(e) > siblings.length ||
      siblings.some((each) => each !== e && ownCount(each) === ownCount(e))
    )
      return false;
    const previous = at(e.process, ownCount(e) - 1);
    if (previous !== undefined && !isBeforeOrEqual(previous, e)) return false;
    return e.clock.entries().every(([process, count]) => {
      if (process === e.process) return true;
      const cause = at(process, count);
      return cause !== undefined && isBeforeOrEqual(cause, e) && cause.clock.get(e.process) < ownCount(e);
    });
  });
}

describe('clock validation', () => {
  test('accepts the log of every real run, with its lines in any order (CL1)', () => {
    fc.assert(
      fc.property(randomRun, fc.infiniteStream(fc.nat()), ({ events }, numbers) => {
        const shuffled = events
          .map((each) => ({ each, order: numbers.next().value as number }))
          .sort((a, b) => a.order - b.order);
        expect(findProblem(shuffled.map(({ each }) => each))).toBeNull();
      }),
    );
  });

  test('accepts a log with one or two mutated clocks if and only if it breaks no rule (CL2, C4)', () => {
    const change = fc.record({
      where: fc.nat(),
      process: fc.constantFrom('a', '__proto__', '10', 'z'),
      count: fc.nat(6),
    });
    let malformed = 0;
    fc.assert(
      fc.property(randomRun, fc.array(change, { minLength: 1, maxLength: 2 }), (run, changes) => {
        const events = [...run.events];
        for (const { where, process, count } of changes) {
          const at = where % events.length;
          const before = events[at] as LoggedEvent;
          const counts = new Map(before.clock.entries()).set(process, count);
          events[at] = { ...before, clock: VectorClock.from(counts) };
        }
        const valid = isValid(events);
        if (!valid) malformed++;
        expect(findProblem(events) === null).toBe(valid);
      }),
      { numRuns: 500 },
    );
    expect(malformed).toBeGreaterThan(100);
  });
});

describe('diagnosis of the first bad line and its expected clock', () => {
  test('an event missing from its own clock is reported, with the expected clock (CL3, C4)', () => {
    fc.assert(
      fc.property(randomRun, fc.nat(), (run, where) => {
        const events = [...run.events];
        const at = where % events.length;
        const good = events[at] as LoggedEvent;
        events[at] = { ...good, clock: VectorClock.from(good.clock.entries().filter(([id]) => id !== good.process)) };
        const problem = findProblem(events);
        expect(problem?.event).toBe(at);
        expect(problem?.reason).toContain('does not count the event itself');
        expect(problem?.expected.toString()).toBe(good.clock.toString());
      }),
    );
  });

  test('a too-low clock entry is blamed on its own event, not on later events that copied it (CL3, C4)', () => {
    fc.assert(
      fc.property(randomRun, fc.nat(), fc.nat(), (run, where, which) => {
        const events = [...run.events];
        const at = where % events.length;
        const good = events[at] as LoggedEvent;
        const others = good.clock.entries().filter(([id]) => id !== good.process);
        const [id, count] = others[which % Math.max(1, others.length)] ?? ['', 0];
        if (count === 0) return;
        events[at] = { ...good, clock: VectorClock.from(new Map(good.clock.entries()).set(id, count - 1)) };
        const problem = findProblem(events);
        if (problem === null) return;
        expect(problem.event).toBe(at);
        expect(problem.expected.get(id)).toBeGreaterThan(count - 1);
      }),
    );
  });

  const cases: { title: string; events: [string, Counts][]; at: number; says: string; expected: string }[] = [
    {
      title: 'C4: a first event whose count is not 1',
      events: [
        ['a', { a: 2 }],
        ['a', { a: 3 }],
      ],
      at: 0,
      says: 'the first event of "a" counts 2, not 1',
      expected: '{"a":1}',
    },
    {
      title: 'C4: a skipped count, without blaming the events that refer past the gap',
      events: [
        ['b', { b: 1, a: 4 }],
        ['a', { a: 1 }],
        ['a', { a: 2 }],
        ['a', { a: 4 }],
      ],
      at: 3,
      says: '"a" goes from 2 to 4: a line is missing before this one',
      expected: '{"a":3}',
    },
    {
      title: 'C4: a duplicate count',
      events: [
        ['a', { a: 1 }],
        ['a', { a: 1 }],
      ],
      at: 1,
      says: 'two events of "a" count 1',
      expected: '{"a":2}',
    },
    {
      title: 'C4: a process that is not in the log',
      events: [
        ['a', { a: 1 }],
        ['a', { a: 2, z: 1 }],
      ],
      at: 1,
      says: 'it counts 1 events of "z", which has none in this log',
      expected: '{"a":2}',
    },
    {
      title: 'C4: a count higher than the number of events of that process',
      events: [
        ['b', { b: 1 }],
        ['a', { a: 1, b: 1 }],
        ['a', { a: 2, b: 7 }],
      ],
      at: 2,
      says: 'it counts 7 events of "b", which has only 1 in this log',
      expected: '{"a":2,"b":1}',
    },
    {
      title: 'C4: a clock entry that decreases between consecutive events of a process',
      events: [
        ['b', { b: 1 }],
        ['a', { a: 1, b: 1 }],
        ['a', { a: 2 }],
        ['a', { a: 3, b: 1 }],
      ],
      at: 2,
      says: 'its clock goes backwards: it counts 0 events of "b", but the previous event of its process counts 1',
      expected: '{"a":2,"b":1}',
    },
    {
      title: 'C4: a clock that covers an event but not that event’s causes',
      events: [
        ['c', { c: 1 }],
        ['b', { b: 1, c: 1 }],
        ['a', { a: 1, b: 1 }],
      ],
      at: 2,
      says: 'it counts 0 events of "c", but one of its causes counts 1',
      expected: '{"a":1,"b":1,"c":1}',
    },
    {
      title: 'C4: two events whose clocks cover each other',
      events: [
        ['a', { a: 1, b: 1 }],
        ['b', { b: 1, a: 1 }],
      ],
      at: 0,
      says: 'it counts event 1 of "b", which itself counts this event',
      expected: '{"a":1}',
    },
    {
      title: 'C4: the root cause is blamed even if its consequences come first in the file',
      events: [
        ['b', { b: 1, a: 2, z: 3 }],
        ['a', { a: 1 }],
        ['a', { a: 2, z: 3 }],
      ],
      at: 2,
      says: 'it counts 3 events of "z"',
      expected: '{"a":2}',
    },
  ];
  test.each(cases)('$title (CL4)', ({ events, at, says, expected }) => {
    const problem = findProblem(events.map(([process, counts]) => event(process, counts)));
    expect(problem?.reason).toContain(says);
    expect(problem?.event).toBe(at);
    expect(problem?.process).toBe(events[at]?.[0]);
    expect(problem?.found.toString()).toBe(VectorClock.from(Object.entries(events[at]?.[1] as Counts)).toString());
    expect(problem?.expected.toString()).toBe(expected);
    const logged = new Set(events.map(([process]) => process));
    expect(problem?.absent).toBe(says.includes('"z"') && !logged.has('z') ? 'z' : null);
  });
});
