import { expect, test } from 'vitest';
import { PolderError } from '../../base/error.ts';
import { checkLinearizable, formatHistory, type HistoryEvent, parseHistory, readHistory } from './index.ts';

const WRITE_EVENT = { index: 0, process: 1, type: 'invoke', f: 'write', key: 'a', value: 1, time: 0 };
const READ_EVENT = { index: 0, process: 1, type: 'invoke', f: 'read', key: 'a', time: 0 };

function catchError(action: () => unknown): { code: string; message: string } {
  try {
    action();
  } catch (error) {
    expect(error).toBeInstanceOf(PolderError);
    const { code, message } = error as PolderError;
    return { code, message };
  }
  throw new Error('nothing was thrown');
}

function parseAndCatch(...lines: unknown[]): { code: string; message: string } {
  return catchError(() => {
    const { events, where } = readHistory(lines.map((line) => JSON.stringify(line)).join('\n'), 'jsonl');
    checkLinearizable(events, { where });
  });
}

const MALFORMED_HISTORIES: [string, unknown[], RegExp][] = [
  [
    'a completion without an invocation',
    [{ ...WRITE_EVENT, type: 'ok' }],
    /^line 1 completes .* never invoked: record/,
  ],
  [
    'two open invocations',
    [WRITE_EVENT, { ...WRITE_EVENT, index: 1 }],
    /^line 2 is an invocation, but process 1 still .* of line 1 open/,
  ],
  ['an unknown type', [{ ...WRITE_EVENT, type: 'done' }], /^line 1 has the unknown type "done": use one of invoke, ok/],
  ['an unknown f', [{ ...WRITE_EVENT, f: 'sing' }], /^line 1 has the unknown f "sing": use one of read, write, cas/],
  [
    'a completion for a different key',
    [WRITE_EVENT, { ...WRITE_EVENT, index: 1, type: 'ok', key: 'b' }],
    /^line 2 .* make them the same/,
  ],
  [
    'a completion with a different value',
    [WRITE_EVENT, { ...WRITE_EVENT, index: 1, type: 'ok', value: 2 }],
    /^line 2 .* repeat the value/,
  ],
  [
    'a non-increasing index',
    [WRITE_EVENT, { ...WRITE_EVENT, process: 2 }],
    /^line 2 has index 0 after 0: put the events in order/,
  ],
  [
    'a cas with only one value',
    [{ ...WRITE_EVENT, f: 'cas' }],
    /^line 1 is a cas without its two values: write \[old, new\]/,
  ],
  [
    'an f from a different model',
    [WRITE_EVENT, { ...WRITE_EVENT, index: 1, process: 2, f: 'append' }],
    /^line 2 has the unknown f "append": use one of read, write, cas/,
  ],
  [
    'a read without a result',
    [READ_EVENT, { ...READ_EVENT, index: 1, type: 'ok' }],
    /^line 2 completes a read without a value/,
  ],
  ['an empty process', [{ ...WRITE_EVENT, process: '' }], /^line 1 has no process/],
  ['an invalid key', [{ ...WRITE_EVENT, key: {} }], /^line 1 has no key/],
  ['a null time', [{ ...WRITE_EVENT, time: null }], /^line 1 has no valid time/],
  ['a negative index', [{ ...WRITE_EVENT, index: -1 }], /^line 1 has no valid index/],
  ['a non-object event', [[1]], /^line 1 is not an object/],
];

for (const [name, lines, message] of MALFORMED_HISTORIES) {
  test(`${name} is rejected with its line and a remedy (H1)`, () => {
    const error = parseAndCatch(...lines);
    expect(error.code).toBe('MalformedHistory');
    expect(error.message).toMatch(message);
  });
}

test('a truncated line is rejected with its line number, counting empty lines (H1)', () => {
  const error = catchError(() => parseHistory(`${JSON.stringify(WRITE_EVENT)}\n\n{"index":1,"pro`));
  expect(error.code).toBe('MalformedHistory');
  expect(error.message).toMatch(/^line 3 is not JSON: /);
});

test('the checker rejects unpaired events, and names the position (H2)', () => {
  const events = [{ ...WRITE_EVENT, type: 'ok' }] as HistoryEvent[];
  expect(catchError(() => checkLinearizable(events)).message).toMatch(/^the event at position 0 completes/);
});

test('a process may continue after an operation of unknown outcome (H3)', () => {
  const info = { ...WRITE_EVENT, index: 1, type: 'info' };
  const next = { ...WRITE_EVENT, index: 2, value: 2 };
  const lines = [WRITE_EVENT, info, next, { ...next, index: 3, type: 'ok' }]
    .map((line) => JSON.stringify(line))
    .join('\n');
  expect(checkLinearizable(parseHistory(lines)).operations.write).toEqual({ ok: 1, fail: 0, info: 1 });
});

test('accepts in-memory events that have neither index nor time', () => {
  const historyWithRead = (readValue: number) =>
    [
      ['write', 1],
      ['read', readValue],
    ].flatMap(([f, value]) => ['invoke', 'ok'].map((type) => ({ process: 0, type, f, key: 'x', value }))) as never;
  expect(checkLinearizable(historyWithRead(1)).result).toBe('valid');
  expect(checkLinearizable(historyWithRead(2)).violation?.operation).toMatchObject({
    invokeIndex: 2,
    completeIndex: 3,
  });
});

test.each<[string, unknown, unknown, unknown]>([
  ['a Set', new Set([1, 2]), new Set([2, 1]), new Set([1])],
  [
    'a Map',
    new Map([
      ['a', 1],
      ['b', 2],
    ]),
    new Map([
      ['b', 2],
      ['a', 1],
    ]),
    new Map([['a', 2]]),
  ],
  ['a nested Set', { tags: new Set([1]) }, { tags: new Set([1]) }, { tags: new Set() }],
  ['a BigInt', 2n ** 60n, 2n ** 60n, 2n ** 60n + 1n],
])(
  'compares %s by content, both before and after a round trip through a file',
  (_, writtenValue, equalValue, differentValue) => {
    const verdicts = [equalValue, differentValue].map((readValue) => {
      const steps = [
        ['invoke', 'write', writtenValue],
        ['ok', 'write', writtenValue],
        ['invoke', 'read', null],
        ['ok', 'read', readValue],
      ];
      const events = steps.map(([type, f, value]) => ({ process: 0, type, f, key: 'x', value })) as never;
      return [events, parseHistory(formatHistory(events))].map((history) => checkLinearizable(history).result);
    });
    expect(verdicts).toEqual([
      ['valid', 'valid'],
      ['invalid', 'invalid'],
    ]);
  },
);
