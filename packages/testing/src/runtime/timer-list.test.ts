import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { TimerList } from './timer-list.ts';

const createTimer = (atUs: number) => ({ atUs, callback: () => {} });

it('lists due timers by time, and ties in the order of their addition', () => {
  const list = new TimerList();
  const timers = [20, 10, 31, 20, 30, 10].map(createTimer);
  for (const timer of timers) list.add(timer);
  expect(list.listDue(30).map((timer) => timers.indexOf(timer))).toEqual([1, 5, 0, 3, 4]);
  expect(list.listDue(9)).toEqual([]);
});

it('removes a timer once, and keeps the others', () => {
  const list = new TimerList();
  const early = createTimer(10);
  const late = createTimer(20);
  list.add(early);
  list.add(late);
  expect([list.nextUs, list.remove(early), list.remove(early), list.nextUs]).toEqual([10, true, false, 20]);
  expect([list.remove(late), list.nextUs]).toEqual([true, Number.POSITIVE_INFINITY]);
});

it('agrees with a sorted list after any additions and removals', async () => {
  const action = fc.record({ atUs: fc.nat(20), removedIndex: fc.option(fc.nat(), { freq: 2 }) });
  const property = fc.property(fc.array(action, { minLength: 40, maxLength: 80 }), (actions) => {
    const list = new TimerList();
    const model: ReturnType<typeof createTimer>[] = [];
    for (const { atUs, removedIndex } of actions) {
      model.push(createTimer(atUs));
      list.add(model.at(-1) as (typeof model)[number]);
      if (removedIndex !== null) for (const timer of model.splice(removedIndex % model.length, 1)) list.remove(timer);
      const due = model.filter((timer) => timer.atUs <= atUs).toSorted((a, b) => a.atUs - b.atUs);
      expect(list.listDue(atUs).map((timer) => model.indexOf(timer))).toEqual(due.map((timer) => model.indexOf(timer)));
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 30 });
});
