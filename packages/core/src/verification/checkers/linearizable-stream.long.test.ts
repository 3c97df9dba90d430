import { expect, test } from 'vitest';
import { createRandomInt } from '../../../test/verification/checkers/clients.ts';
import { checkLinearizable, type HistoryEvent, IMPOSSIBLE, LinearizabilityChecker, type Model } from './index.ts';

type EventTuple = [number, HistoryEvent['type'], string, unknown?];

function history(...events: EventTuple[]): HistoryEvent[] {
  return events.map(([process, type, f, value = null], index) => ({
    index,
    process,
    type,
    f,
    key: '',
    value,
    time: index,
  }));
}

function feedEvents(events: readonly HistoryEvent[], checker = new LinearizabilityChecker()): LinearizabilityChecker {
  for (const event of events) checker.add(event);
  return checker;
}

test('a violation is reported at the event that makes it unavoidable, and stays reported (L6)', () => {
  const events = history(
    [1, 'invoke', 'write', 1],
    [1, 'ok', 'write', 1],
    [2, 'invoke', 'read'],
    [2, 'ok', 'read', 7],
    [3, 'invoke', 'read'],
    [3, 'ok', 'read', 1],
  );
  const checker = new LinearizabilityChecker();
  const reports = events.map((event) => checker.add(event)?.prefixLength ?? null);
  expect(reports).toEqual([null, null, null, 4, 4, 4]);
  expect(checker.verdict()).toMatchObject({ result: 'invalid', operations: { read: { ok: 2 } } });
});

test('an operation that fails after its effect was seen is itself the violation (L6)', () => {
  const events = history(
    [1, 'invoke', 'write', 1],
    [2, 'invoke', 'read'],
    [2, 'ok', 'read', 1],
    [1, 'fail', 'write', 1],
  );
  const { violation } = feedEvents(events).verdict();
  expect(violation).toMatchObject({ prefixLength: 4, operation: { process: 1, outcome: 'fail' } });
  expect(violation?.sentence).toContain('was told at event 3 that its write of 1 had failed');
});

test('a late response is checked against every state since its invocation (L6)', () => {
  const slowReadEvents: EventTuple[] = [[9, 'invoke', 'read']];
  for (let i = 1; i <= 200; i++) slowReadEvents.push([1, 'invoke', 'write', i], [1, 'ok', 'write', i]);
  expect(feedEvents(history(...slowReadEvents, [9, 'ok', 'read', 57])).verdict().result).toBe('valid');
  expect(feedEvents(history(...slowReadEvents, [9, 'ok', 'read', 201])).verdict().result).toBe('invalid');
});

test('a read is linearized earlier than first assumed if a later response requires it (L6)', () => {
  const steps: EventTuple[] = [
    [1, 'invoke', 'decrement'],
    [2, 'invoke', 'increment'],
    [2, 'info', 'increment'],
    [3, 'invoke', 'increment'],
    [4, 'invoke', 'decrement'],
    [5, 'invoke', 'read'],
    [3, 'ok', 'increment'],
    [4, 'ok', 'decrement'],
    [6, 'invoke', 'read'],
    [1, 'ok', 'decrement'],
    [5, 'ok', 'read', -1],
  ];
  // Process 6 can read 1 only if it sees the indeterminate increment. Process 5's read must then be linearized after
  // process 4's decrement and before process 3's increment.
  const historyEndingWith = (value: number): HistoryEvent[] => history(...steps, [6, 'ok', 'read', value]);
  for (const value of [-1, 0, 1, 2]) {
    const expected = checkLinearizable(historyEndingWith(value), { model: 'counter' }).result;
    expect(
      feedEvents(historyEndingWith(value), new LinearizabilityChecker('counter')).verdict().result,
      `${value}`,
    ).toBe(expected);
  }
  expect(checkLinearizable(historyEndingWith(1), { model: 'counter' }).result).toBe('valid');
});

test('an operation pending for too long makes the verdict unknown, but hides no violation (D6, L6)', () => {
  const events: EventTuple[] = [[9, 'invoke', 'read']];
  for (let i = 1; i <= 50; i++) events.push([1, 'invoke', 'write', i], [1, 'ok', 'write', i]);
  events.push([9, 'ok', 'read', 0], [2, 'invoke', 'read'], [2, 'ok', 'read', 50]);
  const options = { maxOpenReturns: 10 };
  expect(feedEvents(history(...events), new LinearizabilityChecker('register', options)).verdict().result).toBe(
    'unknown',
  );
  events.push([2, 'invoke', 'read'], [2, 'ok', 'read', 49]);
  expect(feedEvents(history(...events), new LinearizabilityChecker('register', options)).verdict().result).toBe(
    'invalid',
  );
});

test('memory use does not grow with the length of the history (L6)', () => {
  const randomInt = createRandomInt(5);
  const checker = new LinearizabilityChecker('register');
  const peaks: number[] = [];
  const pendingOperations: { process: number; f: string; value: number | null }[] = [];
  let [currentValue, index, peakRetained] = [null as number | null, 0, 0];
  const add = (process: number, type: HistoryEvent['type'], f: string, value: unknown): void => {
    expect(checker.add({ index, process, type, f, key: '', value, time: index })).toBeNull();
    index++;
    peakRetained = Math.max(peakRetained, checker.retainedCount);
  };
  // Five clients. Every write has a unique value, so that there are always new states to discard.
  for (let invocationIndex = 0; invocationIndex < 40_000; invocationIndex++) {
    const f = randomInt(2) === 0 ? 'read' : 'write';
    const process = invocationIndex % 5;
    const pendingIndex = pendingOperations.findIndex((each) => each.process === process);
    const [completedOperation] = pendingIndex < 0 ? [] : pendingOperations.splice(pendingIndex, 1);
    if (completedOperation !== undefined) add(process, 'ok', completedOperation.f, completedOperation.value);
    const value = f === 'read' ? currentValue : invocationIndex;
    add(process, 'invoke', f, f === 'read' ? null : value);
    pendingOperations.push({ process, f, value });
    currentValue = value;
    if (invocationIndex % 10_000 === 9999) {
      peaks.push(peakRetained);
      peakRetained = 0;
    }
  }
  expect(checker.verdict().result).toBe('valid');
  expect(peaks).toHaveLength(4);
  expect(Math.max(...peaks)).toBeLessThan(400);
});

test('a stream without events, or without successes, gets the verdict unknown (D5)', () => {
  expect(new LinearizabilityChecker().verdict()).toMatchObject({ result: 'unknown', keys: 0 });
  expect(feedEvents(history([1, 'invoke', 'write', 1])).verdict()).toMatchObject({
    result: 'unknown',
    operations: { write: { ok: 0, fail: 0, info: 1 } },
  });
});

test('the model is inferred from the operations, and errors name the event', () => {
  const counterHistory = history(
    [1, 'invoke', 'add', 2],
    [1, 'ok', 'add', 2],
    [1, 'invoke', 'read'],
    [1, 'ok', 'read', 3],
  );
  expect(feedEvents(counterHistory).verdict()).toMatchObject({ result: 'invalid', model: 'counter' });
  const setHistory = history(
    [1, 'invoke', 'add', 2],
    [1, 'ok', 'add', 2],
    [1, 'invoke', 'read'],
    [1, 'ok', 'read', [2]],
  );
  expect(feedEvents(setHistory).verdict()).toMatchObject({ result: 'valid', model: 'set' });
  expect(() => feedEvents(history([1, 'invoke', 'append', 2], [2, 'invoke', 'write', 1]))).toThrow(
    /^the event at position 1 has the unknown f "write"/,
  );
});

test('supports a custom model, and checks all keys together if the model is not partitioned by key', () => {
  const accounts: Model<readonly [number, number]> = {
    name: 'accounts',
    functions: {
      move: { reads: false, changes: false, answers: false },
      read: { reads: true, changes: false, answers: true },
    },
    partitioned: false,
    initial: () => [10, 0],
    identity: (state) => state.join(),
    complaint: () => null,
    step([a, b], { f, argument, result }) {
      if (f === 'move') return [a - (argument as number), b + (argument as number)];
      return result === undefined || (result as number[]).join() === `${a},${b}` ? [a, b] : IMPOSSIBLE;
    },
  };
  const historyEndingWith = (value: unknown): HistoryEvent[] =>
    history([1, 'invoke', 'move', 3], [2, 'invoke', 'read'], [2, 'ok', 'read', value], [1, 'ok', 'move', 3]);
  expect(checkLinearizable(historyEndingWith([7, 3]), { model: accounts }).result).toBe('valid');
  expect(checkLinearizable(historyEndingWith([10, 0]), { model: accounts }).result).toBe('valid');
  expect(checkLinearizable(historyEndingWith([7, 0]), { model: accounts }).result).toBe('invalid');
  expect(feedEvents(historyEndingWith([7, 0]), new LinearizabilityChecker(accounts)).verdict().result).toBe('invalid');
});
