import { generateStringHistory } from '@polder/test-support/string-history';
import { expect, test } from 'vitest';
import { createRandomInt } from '../../../test/verification/checkers/clients.ts';
import { type Call, checkLinearizable, type HistoryEvent, IMPOSSIBLE, type Model } from './index.ts';

/** A plain custom model, without optimization hints. */
const STRING_MODEL: Model<string> = {
  name: 'text',
  functions: {
    get: { reads: true, changes: false, answers: true },
    put: { reads: false, changes: false, answers: false },
    append: { reads: false, changes: false, answers: false },
  },
  partitioned: true,
  initial: () => '',
  identity: (state) => state,
  step(state: string, { f, argument, result }: Call) {
    if (f === 'get') return result === undefined || result === state ? state : IMPOSSIBLE;
    return f === 'put' ? `${argument}` : `${state}${argument}`;
  },
  complaint: () => null,
};

test.each([1, 2, 3])(
  'checking a history of 50 concurrent clients visits few states per request, seed %i (L8)',
  (seed) => {
    const events = generateStringHistory(createRandomInt(seed), 50, 10, 1_000);
    const { result, states } = checkLinearizable(events, { model: STRING_MODEL });
    expect(result).toBe('valid');
    expect(states).toBeLessThan(60 * 1_000);
  },
);

test.each([1, 2, 3])('a read that misses an append is detected among 50 clients, seed %i', (seed) => {
  const events = generateStringHistory(createRandomInt(seed), 50, 10, 1_000);
  const longReads = events.filter(
    ({ type, f, value }) => type === 'ok' && f === 'get' && `${value}`.split('y').length > 4,
  );
  const readToCorrupt = longReads[Math.floor(longReads.length / 2)] as HistoryEvent;
  const value = `${readToCorrupt.value}`.replace(/yx[^y]*y/, 'y');
  const alteredEvents = events.map((event) => (event === readToCorrupt ? { ...event, value } : event));
  const { result, violation } = checkLinearizable(alteredEvents, { model: STRING_MODEL });
  expect(result).toBe('invalid');
  expect(violation?.prefixLength).toBeLessThanOrEqual(readToCorrupt.index + 1);
});

/** Returns a history that dequeues in reverse invocation order, so the search must try many orders of the enqueues. */
function hardQueueHistory(key: string, clients: number, firstProcess: number): HistoryEvent[] {
  const clientIds = Array.from({ length: clients }, (_, i) => i);
  const createEvent = (process: number, type: 'invoke' | 'ok', f: string, value: unknown): HistoryEvent => {
    return { index: 0, process: firstProcess + process, type, f, key, value, time: 0 };
  };
  return [
    ...clientIds.map((i) => createEvent(i, 'invoke', 'enqueue', i)),
    ...clientIds.map((i) => createEvent(i, 'ok', 'enqueue', i)),
    ...clientIds.flatMap((i) => [
      createEvent(i, 'invoke', 'dequeue', null),
      createEvent(i, 'ok', 'dequeue', clients - 1 - i),
    ]),
  ];
}

test('checks concurrent appends from 50 clients by using the order that a read observed (L8)', () => {
  const randomInt = createRandomInt(5);
  const [events, log, pendingAppends]: [HistoryEvent[], number[], number[]] = [[], [], []];
  const emit = (process: number, type: 'invoke' | 'ok', f: string, value: unknown): void => {
    events.push({ index: events.length, process, type, f, key: '', value, time: 0 });
  };
  for (let value = 0; value < 1_000; value++) {
    emit(value, 'invoke', 'append', value);
    pendingAppends.push(value);
    if (pendingAppends.length < 50) continue;
    const [completedAppend] = pendingAppends.splice(randomInt(pendingAppends.length), 1) as [number];
    log.push(completedAppend);
    emit(completedAppend, 'ok', 'append', completedAppend);
  }
  const readEvents = (value: readonly number[]): HistoryEvent[] => [
    { index: events.length, process: 9_999, type: 'invoke', f: 'read', key: '', value: null, time: 0 },
    { index: events.length + 1, process: 9_999, type: 'ok', f: 'read', key: '', value, time: 0 },
  ];
  const { result, states } = checkLinearizable([...events, ...readEvents(log)]);
  expect(result).toBe('valid');
  expect(states).toBeLessThan(5_000);
  expect(checkLinearizable([...events, ...readEvents(log.toReversed())])).toMatchObject({
    result: 'invalid',
    violation: { prefixLength: events.length + 2 },
  });
});

test.each(['first', 'last'])(
  'finds an obvious violation that comes %s, without fully checking an expensive key (L8)',
  (position) => {
    const call = { index: 0, process: 99, f: 'dequeue', key: 'plain', time: 0 };
    const obviousViolation: HistoryEvent[] = [
      { ...call, type: 'invoke', value: null },
      { ...call, type: 'ok', value: 'ghost' },
    ];
    const hardHistory = hardQueueHistory('difficult', 12, 0);
    const events = position === 'first' ? [...obviousViolation, ...hardHistory] : [...hardHistory, ...obviousViolation];
    const verdict = checkLinearizable(events.map((event, index) => ({ ...event, index })));
    expect(verdict).toMatchObject({ result: 'invalid', violation: { key: 'plain' } });
    expect(verdict.states).toBeLessThan(30_000);
  },
);

test('the earliest violation across keys is reported', () => {
  const call = { index: 0, process: 0, f: 'dequeue', time: 0 };
  const events = ['a', 'b', 'c'].flatMap((key): HistoryEvent[] => [
    { ...call, key, type: 'invoke', value: null },
    { ...call, key, type: 'ok', value: key === 'a' ? null : 'ghost' },
  ]);
  const verdict = checkLinearizable(events.map((event, index) => ({ ...event, index })));
  expect(verdict.violation).toMatchObject({ key: 'b', prefixLength: 4 });
});
