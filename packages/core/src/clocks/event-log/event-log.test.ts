import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { type RandomRun, randomRun } from '../../../test/clocks/event-log/random-run.ts';
import { directCauses, shortestChain } from './causal-chain.ts';
import { inCausalOrder } from './causal-order.ts';
import type { EventId } from './event.ts';
import { EventLog } from './event-log.ts';
import type { EventRanges } from './event-ranges.ts';
import { EventRecorder } from './event-recorder.ts';
import { countRaces, findRaces } from './races.ts';

const sortAscending = (events: Iterable<EventId>): EventId[] => [...events].sort((a, b) => a - b);

function allEventIds({ events }: RandomRun): EventId[] {
  return events.map((_, event) => event);
}

function expectSet(run: RandomRun, ranges: EventRanges, expected: readonly EventId[]): void {
  expect(sortAscending(ranges.events())).toEqual(expected);
  const ordered = inCausalOrder(run.log, ranges);
  expect(sortAscending(ordered)).toEqual(expected);
  expect(ordered.filter((event, index) => ordered.slice(index).some((later) => run.past[event]?.has(later)))).toEqual(
    [],
  );
  expect(ranges.count).toBe(expected.length);
  for (const event of allEventIds(run)) {
    const { process, sequence } = run.log.event(event);
    expect(ranges.has(process, sequence)).toBe(expected.includes(event));
  }
}

describe('queries, compared with a brute-force causal order', () => {
  test('an event happened before another if and only if it is in that event’s causal past (EL1, S11, C1)', async () => {
    await fc.assert(
      fc.property(randomRun, (run) => {
        for (const a of allEventIds(run)) {
          for (const b of allEventIds(run)) {
            expect(run.log.happensBefore(a, b)).toBe(run.past[b]?.has(a));
            const expected = run.past[b]?.has(a) ? 'before' : run.past[a]?.has(b) ? 'after' : 'concurrent';
            expect(run.log.compare(a, b)).toBe(a === b ? 'equal' : expected);
            expect(run.events[a]?.clock.compare(run.events[b]?.clock as never)).toBe(run.log.compare(a, b));
          }
        }
      }),
      { numRuns: 60 },
    );
  });

  test('past, future and concurrent events, and their counts, match the causal order (EL2, S11)', async () => {
    await fc.assert(
      fc.property(randomRun, (run) => {
        for (const event of allEventIds(run)) {
          const past = sortAscending(run.past[event] as ReadonlySet<EventId>);
          const future = allEventIds(run).filter((other) => run.past[other]?.has(event));
          expectSet(run, run.log.past(event), past);
          expectSet(run, run.log.future(event), future);
          const concurrentEvents = allEventIds(run).filter(
            (other) => other !== event && !past.includes(other) && !future.includes(other),
          );
          expectSet(run, run.log.concurrent(event), concurrentEvents);
        }
      }),
      { numRuns: 60 },
    );
  });

  test('direct causes are the messages that advanced the clock (EL3)', async () => {
    await fc.assert(
      fc.property(randomRun, ({ log, predecessors, events }) => {
        events.forEach(({ process }, event) => {
          const messages = (predecessors[event] as EventId[]).filter((cause) => events[cause]?.process !== process);
          expect(sortAscending(directCauses(log, event))).toEqual(sortAscending(messages));
        });
      }),
    );
  });

  test('shortestChain returns a shortest path of real causal edges (EL4)', async () => {
    await fc.assert(
      fc.property(randomRun, (run) => {
        for (const from of allEventIds(run)) {
          const distances = chainLengthsFrom(run, from);
          for (const to of allEventIds(run)) {
            const chain = shortestChain(run.log, from, to);
            expect(chain?.length).toBe(distances.get(to));
            if (chain === null) continue;
            expect([chain[0], chain.at(-1)]).toEqual([from, to]);
            for (let i = 1; i < chain.length; i++)
              expect(run.predecessors[chain[i] as EventId]).toContain(chain[i - 1]);
          }
        }
      }),
      { numRuns: 60 },
    );
  });

  test('findRaces lists each concurrent pair on the same key once, and countRaces agrees (EL5)', async () => {
    await fc.assert(
      fc.property(randomRun, (run) => {
        const expected: string[] = [];
        for (const a of allEventIds(run)) {
          for (const b of allEventIds(run).slice(a + 1)) {
            const key = run.events[a]?.key;
            if (key == null || key !== run.events[b]?.key || run.past[b]?.has(a)) continue;
            expected.push(`${key} ${a} ${b}`);
          }
        }
        const races = [...findRaces(run.log)].map(
          ({ key, first, second }) => `${key} ${sortAscending([first, second]).join(' ')}`,
        );
        expect(races.sort()).toEqual(expected.sort());
        for (const { key, count } of countRaces(run.log)) {
          expect(count).toBe(expected.filter((race) => race.startsWith(`${key} `)).length);
        }
        expect(countRaces(run.log).reduce((sum, { count }) => sum + count, 0)).toBe(expected.length);
      }),
    );
  });
});

test('a log returns its events, and finds them by process and sequence (EL6)', async () => {
  await fc.assert(
    fc.property(randomRun, ({ log, events }) => {
      expect(log.size).toBe(events.length);
      events.forEach((event, id) => {
        const { sequence, line, clock, ...stored } = log.event(id);
        expect({ ...stored, clock: clock.toString() }).toEqual({ ...event, clock: event.clock.toString() });
        expect(sequence).toBe(event.clock.get(event.process));
        expect(line).toBe(0);
        expect(log.find(event.process, sequence)).toBe(id);
      });
      for (const process of log.processes) {
        expect(log.eventCount(process)).toBe(events.filter((event) => event.process === process).length);
        expect(log.find(process, 0)).toBeNull();
        expect(log.find(process, log.eventCount(process) + 1)).toBeNull();
      }
      expect(log.find('nobody', 1)).toBeNull();
      expect(log.eventCount('toString')).toBe(0);
    }),
  );
});

/** Returns the length of the shortest chain to each event. */
function chainLengthsFrom({ predecessors }: RandomRun, from: EventId): Map<EventId, number> {
  const distances = new Map([[from, 1]]);
  // Every edge leads to a later event of the run, so a single pass finds the minimum.
  for (let event = from + 1; event < predecessors.length; event++) {
    const causeDistances = (predecessors[event] as EventId[])
      .map((cause) => distances.get(cause))
      .filter((distance) => distance !== undefined);
    if (causeDistances.length > 0) distances.set(event, 1 + Math.min(...causeDistances));
  }
  return distances;
}

test('concurrent rejects a second event, because its result would pass for a yes', () => {
  const recorder = new EventRecorder({ process: 'a', sink: () => {} });
  const log = EventLog.from([recorder.local('first'), recorder.local('second')]);
  expect(() => Reflect.apply(log.concurrent.bind(log), null, [0, 1])).toThrow('log.compare(a, b)');
});
