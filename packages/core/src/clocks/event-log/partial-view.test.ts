import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { randomRun } from '../../../test/clocks/event-log/random-run.ts';
import { EventLog } from './event-log.ts';

test('EL7 any subset of events keeps its clocks and its causal order, also after JSON and with repeats', async () => {
  await fc.assert(
    fc.property(randomRun, fc.array(fc.nat(), { maxLength: 20 }), ({ events, past }, picks) => {
      const ids = picks.map((pick) => pick % events.length);
      const received = JSON.parse(JSON.stringify(events));
      const log = EventLog.from(
        ids.map((id) => received[id]),
        { partial: true },
      );
      for (const id of ids) {
        const expected = new Set(ids.filter((other) => past[id]?.has(other)).map((other) => `event ${other}`));
        const causes = [...log.past(received[id]).events()].map((cause) => log.event(cause));
        expect(new Set(causes.map(({ text }) => text))).toEqual(expected);
        const { clock } = log.event(received[id]);
        expect(String(clock)).toBe(String(events[id]?.clock));
        expect(events.filter((other) => other.clock.happensBefore(clock)).length).toBe(past[id]?.size);
      }
    }),
  );
});
