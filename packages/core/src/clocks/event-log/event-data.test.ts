import { expect, test } from 'vitest';
import { EventLog } from './event-log.ts';
import { EventRecorder } from './event-recorder.ts';
import { readShiViz } from './shiviz-reader.ts';
import { writeShiViz } from './shiviz-writer.ts';

const record = (process: string) => new EventRecorder({ process, sink: () => {} });

test('an event keeps a copy of its data, through JSON and through a file', () => {
  const text = 'a \\data=1\n\u2028 {"b":1} c d';
  const data = { notes: [text] };
  const sent = JSON.parse(JSON.stringify(record('a').send(text, { data })));
  const events = [sent, record('b').receive(sent.clock, text, { data })];
  data.notes.length = 0;
  const [trace] = readShiViz(writeShiViz([{ label: '', events }]));
  for (const log of [EventLog.from(events), trace?.result.type === 'valid' ? trace.result.log : expect.unreachable()]) {
    expect(log.happensBefore(0, 1)).toBe(true);
    for (const id of [0, 1]) expect(log.event(id)).toMatchObject({ text, data: { notes: [text] } });
  }
});

test.each([new Set([1]), { map: new Map() }, 1n, () => {}])('data that JSON destroys is rejected: %o', (data) => {
  expect(() => record('a').local('pays', { data })).toThrow(expect.objectContaining({ code: 'InvalidArgument' }));
});
