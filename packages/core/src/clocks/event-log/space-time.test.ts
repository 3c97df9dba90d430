import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { randomRun } from '../../../test/clocks/event-log/random-run.ts';
import type { LoggedEvent } from './event.ts';
import { buildEventLog, type EventLog } from './event-log.ts';
import { EventRecorder } from './event-recorder.ts';
import { layOut, spaceTimeSvg, spaceTimeText } from './space-time.ts';

function createExampleLog(text = 'asks'): EventLog {
  const events: LoggedEvent[] = [];
  const [orders, stock] = ['orders', 'stock'].map(
    (process) => new EventRecorder({ process, sink: (event) => events.push(event) }),
  ) as [EventRecorder, EventRecorder];
  const sendEvent = orders.send(text);
  stock.local('starts');
  stock.receive(sendEvent.clock, 'hears');
  // Put the receive event before the send event that caused it.
  const result = buildEventLog([events[2], events[0], events[1]] as LoggedEvent[]);
  if (result.type === 'malformed') throw new Error(result.problem.reason);
  return result.log;
}

test('draws each event below all of its causes, and starts arrows at the sender’s row (ST1)', async () => {
  await fc.assert(
    fc.property(randomRun, fc.nat(50), ({ log, events, past, predecessors }, limit) => {
      const { rows, leftOut, processes } = layOut(log, limit);
      expect(rows.length).toBe(Math.min(limit, events.length));
      expect(rows.length + leftOut).toBe(events.length);
      const rowByEvent = new Map(rows.map(({ id }, row) => [id, row]));
      expect(rowByEvent.size).toBe(rows.length);
      rows.forEach(({ id, column, from }, row) => {
        for (const cause of past[id] as ReadonlySet<number>) expect(rowByEvent.get(cause)).toBeLessThan(row);
        expect(processes[column]).toBe(events[id]?.process);
        const senders = (predecessors[id] as number[]).filter(
          (cause) => events[cause]?.process !== events[id]?.process,
        );
        expect(from.toSorted()).toEqual(senders.map((cause) => rowByEvent.get(cause) as number).toSorted());
      });
    }),
  );
});

test('the text diagram has a column for each process and a line for each event (ST2)', () => {
  // The first event in the log is stock:2. Its causes are drawn above it: stock:1 (same process) first, then orders:1.
  expect(spaceTimeText(createExampleLog(), 10).split('\n')).toEqual([
    'stock  orders',
    '●      │       stock:1  local  starts',
    '│      ●       orders:1  send  asks',
    '●      │       stock:2  receive  ← orders:1  hears',
  ]);
  expect(spaceTimeText(createExampleLog(), 1).split('\n').at(-1)).toBe('… and 2 more events');
});

test('event text cannot inject terminal escape sequences or line breaks (ST3)', () => {
  const text = spaceTimeText(createExampleLog('\u001b[2J\nx\r\u0007'), 10);
  expect(text.split('\n').length).toBe(4);
  expect(/[\p{Cc}]/u.test(text.replaceAll('\n', ''))).toBe(false);
});

test('the SVG has a circle per event and an arrow per message, and escapes event text (ST4)', () => {
  const svg = spaceTimeSvg(createExampleLog('<script>alert("1")</script>&\u0000\ud800'), 10);
  expect(svg.match(/<circle /g)?.length).toBe(3);
  expect(svg.match(/class="arrow"/g)?.length).toBe(1);
  expect(svg).not.toContain('<script');
  expect(svg).toContain('&lt;script&gt;alert(&quot;1&quot;)&lt;/script&gt;&amp;\ufffd\ufffd');
  expect(svg).toContain('{&quot;orders&quot;:1,&quot;stock&quot;:2}');
  expect(spaceTimeSvg(createExampleLog(), 1)).toContain('… and 2 more events');
});
