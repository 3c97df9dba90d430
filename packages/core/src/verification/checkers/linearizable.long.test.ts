import { describe, expect, test } from 'vitest';
import { randomAt, scaleRandom } from '../../base/random.ts';
import { checkLinearizable, formatHistory, type HistoryEvent, parseHistory } from './index.ts';
import { inferInitialValues } from './models/initial-value.ts';

type OperationTemplate = { f: HistoryEvent['f']; value: unknown; outcome: 'ok' | 'fail' | 'info' };
type RandomInt = (bound: number) => number;

/** An event as [process, type, f, value, key]. The key defaults to "a". */
type EventTuple = readonly [number, HistoryEvent['type'], HistoryEvent['f'], unknown?, string?];

function history(...events: EventTuple[]): HistoryEvent[] {
  return events.map(([process, type, f, value, key], index) => {
    return { index, process, type, f, key: key ?? 'a', value: value ?? null, time: index };
  });
}

/** A reference checker that tries every subset of the indeterminate operations, in every order. */
function bruteForce(events: readonly HistoryEvent[]): boolean {
  return [...new Set(events.map((event) => event.key))].every((key) => {
    const spans: { f: string; value: unknown; from: number; to: number; isRequired: boolean }[] = [];
    for (const [from, event] of events.entries()) {
      if (event.type !== 'invoke' || event.key !== key) continue;
      const completionIndex = events.findIndex((other, position) => position > from && other.process === event.process);
      const end = completionIndex < 0 ? undefined : events[completionIndex];
      if (end?.type === 'fail') continue;
      const isRequired = end?.type === 'ok';
      const value = event.f === 'read' ? end?.value : event.value;
      if (!isRequired && event.f === 'read') continue;
      spans.push({ f: event.f, value, from, to: isRequired ? completionIndex : Number.POSITIVE_INFINITY, isRequired });
    }
    const canLinearize = (rest: typeof spans, value: unknown): boolean => {
      if (rest.every((span) => !span.isRequired)) return true;
      return rest.some((span, i) => {
        if (rest.some((other) => other.to < span.from)) return false;
        const others = rest.filter((_, j) => j !== i);
        if (span.f === 'read') return span.value === value && canLinearize(others, value);
        if (span.f === 'write') return canLinearize(others, span.value);
        const [old, next] = span.value as [unknown, unknown];
        return old === value && canLinearize(others, next);
      });
    };
    return canLinearize(spans, null);
  });
}

const TEMPLATES: OperationTemplate[] = [
  ...[null, 1, 2].map((value): OperationTemplate => ({ f: 'read', value, outcome: 'ok' })),
  ...[1, 2].flatMap((value): OperationTemplate[] => [
    { f: 'write', value, outcome: 'ok' },
    { f: 'write', value, outcome: 'info' },
  ]),
  ...[
    [1, 2],
    [null, 1],
  ].flatMap((value): OperationTemplate[] => [
    { f: 'cas', value, outcome: 'ok' },
    { f: 'cas', value, outcome: 'info' },
  ]),
  { f: 'write', value: 1, outcome: 'fail' },
];

/**
 * Returns every interleaving of the given number of operations. Each operation's index appears twice: first for its
 * invocation, then for its completion.
 */
function allInterleavings(operations: number): number[][] {
  const all: number[][] = [];
  const extend = (interleaving: number[], invokedCount: number, inFlight: number[]): void => {
    if (interleaving.length === 2 * operations) return void all.push(interleaving);
    if (invokedCount < operations)
      extend([...interleaving, invokedCount], invokedCount + 1, [...inFlight, invokedCount]);
    for (const process of inFlight) {
      extend(
        [...interleaving, process],
        invokedCount,
        inFlight.filter((other) => other !== process),
      );
    }
  };
  extend([], 0, []);
  return all;
}

function buildHistory(
  interleaving: readonly number[],
  templates: readonly OperationTemplate[],
  keys: readonly string[] = [],
): HistoryEvent[] {
  const invoked = new Set<number>();
  return interleaving.map((process, index) => {
    const { f, value, outcome } = templates[process] as OperationTemplate;
    const type = invoked.has(process) ? outcome : 'invoke';
    invoked.add(process);
    const isResultPending = f === 'read' && type === 'invoke';
    return { index, process, type, f, key: keys[process] ?? 'a', value: isResultPending ? null : value, time: index };
  });
}

function expectAgreement(events: readonly HistoryEvent[], replayHint: string): 'valid' | 'invalid' | 'unknown' {
  const verdict = checkLinearizable(events);
  if (verdict.result === 'unknown') {
    expect(
      Object.values(verdict.operations).every((count) => count.ok === 0),
      replayHint,
    ).toBe(true);
    return 'unknown';
  }
  const context = `${replayHint}\n${formatHistory(events)}`;
  expect(verdict.result, context).toBe(bruteForce(events) ? 'valid' : 'invalid');
  if (verdict.violation !== undefined) checkPrefix(events, verdict.violation.prefixLength, context);
  return verdict.result;
}

/**
 * Asserts that the reported prefix is the shortest invalid prefix. A failed operation never took effect, so it is left
 * out of the prefix even if its `fail` event comes after the prefix.
 */
function checkPrefix(events: readonly HistoryEvent[], length: number, context: string): void {
  const failedProcesses = new Set(events.filter((event) => event.type === 'fail').map((event) => event.process));
  const prefix = (end: number): HistoryEvent[] =>
    events.slice(0, end).filter((event) => !failedProcesses.has(event.process));
  expect(bruteForce(prefix(length)), `the prefix fails: ${context}`).toBe(false);
  expect(bruteForce(prefix(length - 1)), `a prefix one event shorter passes: ${context}`).toBe(true);
}

/**
 * Generates a register history that is linearizable by construction. An indeterminate operation may take effect late or
 * never.
 */
function generateHistory(randomInt: RandomInt, operations: number, clients: number): HistoryEvent[] {
  const events: HistoryEvent[] = [];
  const registers = new Map<string, unknown>();
  type Call = { process: number; f: HistoryEvent['f']; key: string; value: unknown; done: boolean; result: unknown };
  const calls: Call[] = [];
  const timedOutCalls: Call[] = [];
  let nextProcess = 0;
  let nextValue = 1;
  const emit = (call: Call, type: HistoryEvent['type'], value: unknown): void => {
    events.push({ index: events.length, process: call.process, type, f: call.f, key: call.key, value, time: 0 });
  };
  const apply = (call: Call): void => {
    const currentValue = registers.get(call.key) ?? null;
    call.done = true;
    call.result = currentValue;
    if (call.f === 'write') registers.set(call.key, call.value);
    const [old, next] = call.f === 'cas' ? (call.value as unknown[]) : [];
    if (call.f === 'cas' && old === currentValue) registers.set(call.key, next);
  };
  for (let invoked = 0; invoked < operations || calls.length > 0;) {
    const timedOutCall = timedOutCalls[randomInt(40)];
    if (timedOutCall !== undefined && !timedOutCall.done) apply(timedOutCall);
    if (invoked < operations && calls.length < clients && randomInt(2) === 0) {
      const f = (['read', 'write', 'cas'] as const)[randomInt(3)] as HistoryEvent['f'];
      const key = `k${randomInt(3)}`;
      const value = f === 'read' ? null : f === 'write' ? nextValue++ : [registers.get(key) ?? null, nextValue++];
      const call = { process: nextProcess++, f, key, value, done: false, result: null };
      emit(call, 'invoke', value);
      calls.push(call);
      invoked++;
      continue;
    }
    const index = randomInt(clients);
    const call = calls[index];
    if (call === undefined) continue;
    if (randomInt(30) === 0) {
      emit(call, 'info', call.value);
      timedOutCalls.push(call);
      calls.splice(index, 1);
    } else if (!call.done) {
      apply(call);
    } else {
      const succeeded = call.f !== 'cas' || (call.value as unknown[])[0] === call.result;
      emit(call, succeeded ? 'ok' : 'fail', call.f === 'read' ? call.result : call.value);
      calls.splice(index, 1);
    }
  }
  return events;
}

function createRandomInt(seed: number): RandomInt {
  let n = 0;
  return (bound) => scaleRandom(randomAt(seed, 1, 0, n++), bound);
}

describe('the verdict matches brute force (L1)', () => {
  test('on every history of up to three operations', () => {
    const verdictCounts = { valid: 0, invalid: 0, unknown: 0 };
    for (const count of [1, 2, 3]) {
      for (const interleaving of allInterleavings(count)) {
        for (let code = 0; code < TEMPLATES.length ** count; code++) {
          const templates = interleaving
            .slice(0, count)
            .map((_, i) => TEMPLATES[Math.floor(code / TEMPLATES.length ** i) % TEMPLATES.length]);
          verdictCounts[
            expectAgreement(
              buildHistory(interleaving, templates as OperationTemplate[]),
              `shape ${interleaving} code ${code}`,
            )
          ]++;
        }
      }
    }
    expect(verdictCounts.valid).toBeGreaterThan(1000);
    expect(verdictCounts.invalid).toBeGreaterThan(1000);
  });

  test('on 30000 random histories of four to seven operations on one or two keys', () => {
    const verdictCounts = { valid: 0, invalid: 0, unknown: 0 };
    for (let seed = 0; seed < 30_000; seed++) {
      const randomInt = createRandomInt(seed);
      const count = 4 + randomInt(4);
      const keys = Array.from({ length: count }, () => (randomInt(4) === 0 ? 'b' : 'a'));
      const templates = Array.from(
        { length: count },
        () => TEMPLATES[randomInt(TEMPLATES.length)] as OperationTemplate,
      );
      const interleaving: number[] = [];
      const inFlight: number[] = [];
      for (let invoked = 0; interleaving.length < 2 * count;) {
        if (invoked < count && (inFlight.length === 0 || randomInt(5) < 3)) {
          inFlight.push(invoked);
          interleaving.push(invoked++);
        } else {
          interleaving.push(...inFlight.splice(randomInt(inFlight.length), 1));
        }
      }
      verdictCounts[expectAgreement(buildHistory(interleaving, templates, keys), `seed ${seed}`)]++;
    }
    expect(verdictCounts.valid).toBeGreaterThan(3000);
    expect(verdictCounts.invalid).toBeGreaterThan(3000);
  });
});

describe('unknown outcomes (L2)', () => {
  const timedOutWrite: EventTuple[] = [
    [1, 'invoke', 'write', 1],
    [1, 'info', 'write', 1],
  ];
  const read = (process: number, value: unknown): EventTuple[] => [
    [process, 'invoke', 'read'],
    [process, 'ok', 'read', value],
  ];

  test('a timed-out write may have happened, so a read of it is valid (D6)', () => {
    expect(checkLinearizable(history(...timedOutWrite, ...read(2, 1))).result).toBe('valid');
  });

  test('a timed-out write may take effect after later reads, or never (D6)', () => {
    expect(checkLinearizable(history(...timedOutWrite, ...read(2, null), ...read(2, 1))).result).toBe('valid');
    expect(checkLinearizable(history(...timedOutWrite, ...read(2, null))).result).toBe('valid');
  });

  test('an operation that never completed is counted as indeterminate too (D6)', () => {
    const verdict = checkLinearizable(history([1, 'invoke', 'write', 1], ...read(2, 1)));
    expect(verdict.result).toBe('valid');
    expect(verdict.operations.write).toEqual({ ok: 0, fail: 0, info: 1 });
  });

  test('a timed-out write takes effect at most once', () => {
    expect(checkLinearizable(history(...timedOutWrite, ...read(2, 1), ...read(2, null))).result).toBe('invalid');
    const laterWrite: EventTuple[] = [
      [3, 'invoke', 'write', 2],
      [3, 'ok', 'write', 2],
    ];
    const appliedTwiceHistory = history(...timedOutWrite, ...read(2, 1), ...laterWrite, ...read(2, 2), ...read(2, 1));
    expect(checkLinearizable(appliedTwiceHistory).result).toBe('invalid');
  });

  test('a failed write definitely did not happen', () => {
    const verdict = checkLinearizable(history([1, 'invoke', 'write', 1], [1, 'fail', 'write', 1], ...read(2, 1)));
    expect(verdict.result).toBe('invalid');
    expect(verdict.violation?.sentence).toContain('had failed');
  });
});

describe('client histories (L3)', () => {
  test.each([
    [{ a: 1, b: undefined }, { a: 1 }, 'valid'],
    [new Date(1), '1970-01-01T00:00:00.001Z', 'valid'],
    [new Date(1), new Date(2), 'invalid'],
    [{ toJSON: () => ({ a: 1, toJSON: () => 'never asked' }) }, { a: 1 }, 'valid'],
  ])('values are compared as JSON, before and after serialization: wrote %o, read %o', (written, read, result) => {
    const events = history(
      [0, 'invoke', 'write', written],
      [0, 'ok', 'write'],
      [0, 'invoke', 'read'],
      [0, 'ok', 'read', read],
    );
    // Adding a cas forces the full search. A history of only reads and writes would take the fast path (the zone
    // check).
    const casEvents = history([1, 'invoke', 'cas', [7, 8]]).map((event) => ({ ...event, index: events.length }));
    for (const each of [events, [...events, ...casEvents]]) {
      expect(checkLinearizable(each).result).toBe(result);
      expect(checkLinearizable(parseHistory(formatHistory(each))).result).toBe(result);
    }
  });

  test('a history that is linearizable by construction is valid, despite indeterminate operations', () => {
    for (let seed = 0; seed < 20; seed++) {
      const events = generateHistory(createRandomInt(seed), 1500, 5);
      const verdict = checkLinearizable(events, { minimumOk: 500 });
      expect(verdict.result, `seed ${seed}: ${verdict.reason ?? verdict.violation?.sentence}`).toBe('valid');
      expect(verdict.operations.write?.info).toBeGreaterThan(0);
    }
  });

  test('one altered read is reported as the violation', () => {
    for (let seed = 0; seed < 20; seed++) {
      const events = generateHistory(createRandomInt(seed), 300, 5);
      const reads = events.filter((event) => event.type === 'ok' && event.f === 'read');
      const alteredRead = reads[createRandomInt(seed + 1000)(reads.length)] as HistoryEvent;
      const alteredEvents = events.map((event) => (event === alteredRead ? { ...event, value: -1 } : event));
      const { result, violation } = checkLinearizable(alteredEvents);
      expect(result, `seed ${seed}`).toBe('invalid');
      expect(violation?.operation.completeIndex).toBe(alteredRead.index);
      expect(violation?.prefixLength).toBe(alteredRead.index + 1);
      expect(violation?.sentence).toContain('nobody had written that by then');
    }
  });

  test('a history that loses an acknowledged write is invalid', () => {
    const { result, violation } = checkLinearizable(
      history(
        [1, 'invoke', 'write', 1],
        [1, 'ok', 'write', 1],
        [1, 'invoke', 'write', 2],
        [1, 'ok', 'write', 2],
        [3, 'invoke', 'read'],
        [3, 'ok', 'read', 1],
      ),
    );
    expect(result).toBe('invalid');
    expect(violation).toMatchObject({ key: 'a', prefixLength: 6, operation: { f: 'read', process: 3, value: 1 } });
    expect(violation?.sentence).toBe(
      'Process 3 read 1 at key "a" (events 4 to 5), but process 1\'s write of 2 was acknowledged at event 3, ' +
        'before that began, and no order of the operations brings 1 back.',
    );
  });

  test('removing an acknowledged write that was read makes the history invalid', () => {
    const events = generateHistory(createRandomInt(7), 300, 5);
    const observedRead = events.find((event) => event.type === 'ok' && event.f === 'read' && event.value !== null);
    const removedWrite = events.find(
      (event) => event.f === 'write' && event.type === 'ok' && event.value === observedRead?.value,
    );
    const writer =
      removedWrite ??
      events.find((event) => event.f === 'cas' && (event.value as unknown[])[1] === observedRead?.value);
    const remainingEvents = events.filter((event) => event.process !== writer?.process);
    expect(remainingEvents.length).toBe(events.length - 2);
    expect(checkLinearizable(remainingEvents).result).toBe('invalid');
  });

  test('two cas operations that expect the same value cannot both succeed', () => {
    const { result } = checkLinearizable(
      history(
        [1, 'invoke', 'cas', [null, 1]],
        [2, 'invoke', 'cas', [null, 2]],
        [1, 'ok', 'cas', [null, 1]],
        [2, 'ok', 'cas', [null, 2]],
      ),
    );
    expect(result).toBe('invalid');
  });

  test('keys are independent, and values are compared as JSON', () => {
    const verdict = checkLinearizable(
      history(
        [1, 'invoke', 'write', { x: 1, y: [2] }, 'a'],
        [1, 'ok', 'write', null, 'a'],
        [1, 'invoke', 'read', null, 'b'],
        [1, 'ok', 'read', null, 'b'],
        [1, 'invoke', 'read', null, 'a'],
        [1, 'ok', 'read', { y: [2], x: 1 }, 'a'],
      ),
    );
    expect(verdict).toMatchObject({ result: 'valid', keys: 2 });
  });
});

describe('a no-op is not linearized eagerly (L7)', () => {
  test('a write of the current value may hide a concurrent write', () => {
    const { result } = checkLinearizable(
      history(
        [1, 'invoke', 'cas', [null, 3]],
        [5, 'invoke', 'write', 1],
        [6, 'invoke', 'write', 3],
        [6, 'ok', 'write', 3],
        [5, 'ok', 'write', 1],
        [1, 'ok', 'cas', [null, 3]],
        [0, 'invoke', 'cas', [3, 2]],
        [0, 'ok', 'cas', [3, 2]],
      ),
    );
    expect(result).toBe('valid');
  });

  test('a write of the current value may be linearized later, to restore that value', () => {
    const events = history(
      [1, 'invoke', 'write', 1],
      [1, 'ok', 'write', 1],
      [2, 'invoke', 'write', 1],
      [1, 'invoke', 'write', 2],
      [1, 'ok', 'write', 2],
      [3, 'invoke', 'read'],
      [3, 'ok', 'read', 1],
      [2, 'ok', 'write', 1],
    );
    expect(checkLinearizable(events).result).toBe('valid');
  });

  test('more than 32 concurrent operations are kept distinct', () => {
    const invocations = Array.from(
      { length: 70 },
      (_, i): EventTuple => [i, 'invoke', 'cas', [i === 0 ? null : i, i + 1]],
    );
    const completions = Array.from({ length: 70 }, (_, i): EventTuple => [i, 'ok', 'cas', [i === 0 ? null : i, i + 1]]);
    expect(checkLinearizable(history(...invocations, ...completions)).result).toBe('valid');
    expect(checkLinearizable(history(...invocations.slice(1), ...completions.slice(1))).result).toBe('invalid');
    const duplicateCas: EventTuple[] = [
      [99, 'invoke', 'cas', [35, 36]],
      [99, 'ok', 'cas', [35, 36]],
    ];
    expect(checkLinearizable(history(...invocations, ...duplicateCas, ...completions)).result).toBe('invalid');
  });
});

describe('a verdict is valid only with enough evidence (L4)', () => {
  test('an empty history gets the verdict unknown (D5)', () => {
    expect(checkLinearizable([])).toMatchObject({ result: 'unknown', keys: 0 });
  });

  test('a history in which nothing succeeded gets the verdict unknown (D5)', () => {
    const verdict = checkLinearizable(history([1, 'invoke', 'write', 1], [1, 'info', 'write', 1]));
    expect(verdict.result).toBe('unknown');
    expect(verdict.reason).toContain('only 0 operations succeeded');
  });

  test('with fewer successes than minimumOk the result is unknown, unless there is a violation (D5)', () => {
    const good = history([1, 'invoke', 'read'], [1, 'ok', 'read', null]);
    const bad = history([1, 'invoke', 'read'], [1, 'ok', 'read', 1]);
    expect(checkLinearizable(good, { minimumOk: 2 }).result).toBe('unknown');
    expect(checkLinearizable(good, { minimumOk: 1 }).result).toBe('valid');
    expect(checkLinearizable(bad, { minimumOk: 2 }).result).toBe('invalid');
  });

  test('a search that exceeds maxStates returns unknown and names the key', () => {
    const writes = Array.from({ length: 12 }, (_, i): EventTuple => [i, 'invoke', 'write', i % 6]);
    const completions = Array.from({ length: 12 }, (_, i): EventTuple => [i, 'ok', 'write', i % 6]);
    const verdict = checkLinearizable(history(...writes, ...completions), { maxStates: 50 });
    expect(verdict.result).toBe('unknown');
    expect(verdict.reason).toContain('key "a": no answer within 50 states');
  });

  test('a hundred identical indeterminate writes cost no more than one', () => {
    const events: EventTuple[] = [];
    for (let i = 0; i < 100; i++) events.push([i, 'invoke', 'write', 1], [i, 'info', 'write', 1]);
    for (let i = 0; i < 100; i++) {
      events.push(
        [200, 'invoke', 'write', 2],
        [200, 'ok', 'write', 2],
        [200, 'invoke', 'read'],
        [200, 'ok', 'read', 1],
      );
    }
    expect(checkLinearizable(history(...events))).toMatchObject({ result: 'valid' });
    expect(checkLinearizable(history(...events)).states).toBeLessThan(2000);
    const extraRound: EventTuple[] = [
      [200, 'invoke', 'write', 2],
      [200, 'ok', 'write', 2],
      [200, 'invoke', 'read'],
      [200, 'ok', 'read', 1],
    ];
    expect(checkLinearizable(history(...events, ...extraRound)).result).toBe('invalid');
  });

  test('indeterminate writes that nobody read cost nothing', () => {
    const events: EventTuple[] = [];
    for (let i = 0; i < 1000; i++) events.push([i, 'invoke', 'write', i], [i, 'info', 'write', i]);
    for (let i = 0; i < 100; i++) {
      events.push([2000, 'invoke', 'write', -i - 1], [2000, 'ok', 'write', -i - 1]);
      events.push([2000, 'invoke', 'read'], [2000, 'ok', 'read', -i - 1]);
    }
    expect(checkLinearizable(history(...events)).states).toBeLessThan(500);
  });
});

test('a history round-trips through formatHistory and parseHistory (L5)', () => {
  const events = generateHistory(createRandomInt(3), 200, 4);
  expect(parseHistory(formatHistory(events))).toEqual(events);
});

describe('initial values (L9)', () => {
  const prepopulatedHistory = history(
    [0, 'invoke', 'read'],
    [0, 'ok', 'read', 0],
    [1, 'invoke', 'write', 5],
    [1, 'ok', 'write', 5],
    [2, 'invoke', 'read', null, 'b'],
    [2, 'ok', 'read', 'old', 'b'],
  );

  test('initial values can be given for all keys or per key', () => {
    expect(checkLinearizable(prepopulatedHistory, { firstValue: 0, firstValues: new Map([['b', 'old']]) }).result).toBe(
      'valid',
    );
    expect(checkLinearizable(prepopulatedHistory, { firstValue: 0 })).toMatchObject({
      result: 'invalid',
      violation: { key: 'b' },
    });
    expect(() => checkLinearizable(prepopulatedHistory.slice(0, 2), { model: 'counter', firstValue: 'x' })).toThrow(
      /not a valid first value for the model/,
    );
  });

  test('the verdict mentions the assumed initial value only if no earlier operation read or overwrote the key', () => {
    expect(checkLinearizable(prepopulatedHistory).assumed).toBe('key "a" held no value at first');
    const readFirstHistory = history(
      [0, 'invoke', 'read'],
      [0, 'ok', 'read', null],
      ...[[1, 'invoke', 'read'] as const],
      [1, 'ok', 'read', 3],
    );
    const writeFirstHistory = history(
      [0, 'invoke', 'write', 1],
      [0, 'ok', 'write', 1],
      [1, 'invoke', 'read'],
      [1, 'ok', 'read', 3],
    );
    for (const events of [readFirstHistory, writeFirstHistory]) {
      const verdict = checkLinearizable(events);
      expect([verdict.result, verdict.assumed]).toEqual(['invalid', undefined]);
    }
    const counterHistory = history(
      [0, 'invoke', 'add', 1],
      [0, 'ok', 'add', 1],
      [1, 'invoke', 'read'],
      [1, 'ok', 'read', 9],
    );
    expect(checkLinearizable(counterHistory).assumed).toBe('key "a" was 0 at first');
  });

  test('initial values are inferred from responses that no earlier write can explain', () => {
    expect(inferInitialValues(prepopulatedHistory)).toEqual(
      new Map<string, unknown>([
        ['a', 0],
        ['b', 'old'],
      ]),
    );
    const concurrentOps: EventTuple[] = [
      [0, 'invoke', 'write', 1],
      [1, 'invoke', 'read'],
      [2, 'invoke', 'cas', [7, 8]],
      [1, 'ok', 'read', 1],
    ];
    expect(inferInitialValues(history(...concurrentOps))).toEqual(new Map());
    expect(inferInitialValues(history(...concurrentOps, [2, 'ok', 'cas', [7, 8]]))).toEqual(new Map([['a', 7]]));
    const appendHistory = history([0, 'invoke', 'read'], [1, 'invoke', 'append', 1], [0, 'ok', 'read', [1]]);
    expect(inferInitialValues(appendHistory)).toEqual(new Map());
  });

  test('a recording that starts mid-run is valid with the inferred initial values', () => {
    let inferenceNeededCount = 0;
    for (let seed = 0; seed < 300; seed++) {
      const events = generateHistory(createRandomInt(seed), 60, 2);
      // Split the history at a point where no operation is in flight. Indeterminate operations stay in flight forever.
      let inFlightCount = 0;
      const isQuiescentAfter = events.map(
        ({ type }) => (inFlightCount += type === 'invoke' ? 1 : type === 'info' ? 0 : -1) === 0,
      );
      const rest = events.slice(isQuiescentAfter.lastIndexOf(true, events.length / 2) + 1);
      const { result } = checkLinearizable(rest, { firstValues: inferInitialValues(rest) });
      if (result !== 'valid') expect.fail(`seed ${seed}: ${result}\n${formatHistory(rest)}`);
      if (checkLinearizable(rest).result === 'invalid') inferenceNeededCount++;
    }
    expect(inferenceNeededCount).toBeGreaterThan(50);
  });
});

test('get and put are aliases of read and write, and an empty string means no value', () => {
  const events = history(
    [0, 'invoke', 'get'],
    [0, 'ok', 'get', ''],
    [0, 'invoke', 'put', 'x'],
    [0, 'ok', 'put', 'x'],
    [1, 'invoke', 'get'],
    [1, 'ok', 'get', 'x'],
  );
  expect(checkLinearizable(events)).toMatchObject({
    result: 'valid',
    model: 'cas-register',
    operations: { read: { ok: 2 }, write: { ok: 1 } },
  });
  expect(
    checkLinearizable(events.with(5, { ...(events[5] as HistoryEvent), value: 'y' })).violation?.sentence,
  ).toContain('Process 1 read "y"');
});
