import { expect, test } from 'vitest';
import { VectorClock } from '../vector-clock.ts';
import type { LoggedEvent } from './event.ts';
import { EventRecorder } from './event-recorder.ts';

function createRecorder(process: string): { recorder: EventRecorder; events: LoggedEvent[] } {
  const events: LoggedEvent[] = [];
  return { recorder: new EventRecorder({ process, sink: (event) => events.push(event) }), events };
}

test('counts its own events from 1 and merges received clocks (ER1)', () => {
  const [a, b] = [createRecorder('a'), createRecorder('b')];
  const sent = a.recorder.send('asks', { key: 'k' });
  expect(sent).toMatchObject({ process: 'a', kind: 'send', key: 'k', text: 'asks' });
  b.recorder.local('starts');
  b.recorder.receive(sent.clock, 'hears');
  b.recorder.receive(null, 'receives a message without a clock');
  expect(b.events.map(({ kind, clock }) => `${kind} ${clock}`)).toEqual([
    'local {"b":1}',
    'receive {"a":1,"b":2}',
    'receive {"a":1,"b":3}',
  ]);
  expect(b.recorder.clock.toString()).toBe('{"a":1,"b":3}');
});

test('receive throws ForgottenPast and records nothing if a restarted process reuses its name (ER2, G6)', () => {
  const { recorder: restarted, events } = createRecorder('a');
  restarted.local('starts again');
  const peerClock = VectorClock.from([['a', 17]]);
  expect(() => restarted.receive(peerClock, 'hears')).toThrow(expect.objectContaining({ code: 'ForgottenPast' }));
  expect(events.length).toBe(1);
  expect(restarted.clock.toString()).toBe('{"a":1}');
});

test('an event is not recorded if its sink fails (ER3)', () => {
  let isDiskFull = true;
  const recorder = new EventRecorder({
    process: 'a',
    sink: () => {
      if (isDiskFull) throw new Error('disk full');
    },
  });
  expect(() => recorder.local('one')).toThrow('disk full');
  isDiskFull = false;
  expect(recorder.local('one').clock.toString()).toBe('{"a":1}');
});

test('the constructor rejects a process name that cannot be written to a log (ER4)', () => {
  for (const process of ['', 'a b', 'a\n', 'x'.repeat(256), '\ud800']) {
    expect(() => createRecorder(process)).toThrow(expect.objectContaining({ code: 'InvalidProcessName' }));
  }
  expect(createRecorder('__proto__').recorder.local('x').clock.toString()).toBe('{"__proto__":1}');
});
