import { expect, test } from 'vitest';
import { PolderError } from '../../base/error.ts';
import { checkLinearizable, formatHistory, type HistoryEvent, parseHistory, readHistory } from './index.ts';

const LINE = { index: 0, process: 1, type: 'invoke', f: 'write', key: 'a', value: 1, time: 0 };
const READ = { index: 0, process: 1, type: 'invoke', f: 'read', key: 'a', time: 0 };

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

const MALFORMED: [string, unknown[], RegExp][] = [
  ['a completion without an invocation', [{ ...LINE, type: 'ok' }], /^line 1 completes .* never invoked: record/],
  ['two open invocations', [LINE, { ...LINE, index: 1 }], /^line 2 invokes, but process 1 still .* of line 1 open/],
  ['an unknown type', [{ ...LINE, type: 'done' }], /^line 1 has the unknown type "done": use one of invoke, ok/],
  ['an unknown f', [{ ...LINE, f: 'sing' }], /^line 1 has the unknown f "sing": use one of read, write, cas/],
  ['a completion of another key', [LINE, { ...LINE, index: 1, type: 'ok', key: 'b' }], /^line 2 .* make them the same/],
  [
    'a completion with another value',
    [LINE, { ...LINE, index: 1, type: 'ok', value: 2 }],
    /^line 2 .* repeat the value/,
  ],
  ['a non-increasing index', [LINE, { ...LINE, process: 2 }], /^line 2 has index 0 after 0: put the events in order/],
  ['a cas of one value', [{ ...LINE, f: 'cas' }], /^line 1 is a cas without its two values: write \[old, new\]/],
  [
    'an f of another object',
    [LINE, { ...LINE, index: 1, process: 2, f: 'append' }],
    /^line 2 has the unknown f "append": use one of read, write, cas/,
  ],
  ['a read without a result', [READ, { ...READ, index: 1, type: 'ok' }], /^line 2 completes a read without a value/],
  ['no process', [{ ...LINE, process: '' }], /^line 1 has no process/],
  ['no key', [{ ...LINE, key: {} }], /^line 1 has no key/],
  ['no time', [{ ...LINE, time: null }], /^line 1 has no time/],
  ['no index', [{ ...LINE, index: -1 }], /^line 1 has no index/],
  ['no object', [[1]], /^line 1 is not an object/],
];

for (const [name, lines, message] of MALFORMED) {
  test(`${name} is rejected with its line and a remedy (H1)`, () => {
    const error = parseAndCatch(...lines);
    expect(error.code).toBe('MalformedHistory');
    expect(error.message).toMatch(message);
  });
}

test('a truncated line is rejected with its line number, counting empty lines (H1)', () => {
  const error = catchError(() => parseHistory(`${JSON.stringify(LINE)}\n\n{"index":1,"pro`));
  expect(error.code).toBe('MalformedHistory');
  expect(error.message).toMatch(/^line 3 is not JSON: /);
});

test('the checker rejects unpaired events, and names the position (H2)', () => {
  const events = [{ ...LINE, type: 'ok' }] as HistoryEvent[];
  expect(catchError(() => checkLinearizable(events)).message).toMatch(/^the event at position 0 completes/);
});

test('a process may continue after an operation of unknown outcome (H3)', () => {
  const info = { ...LINE, index: 1, type: 'info' };
  const next = { ...LINE, index: 2, value: 2 };
  const lines = [LINE, info, next, { ...next, index: 3, type: 'ok' }].map((line) => JSON.stringify(line)).join('\n');
  expect(checkLinearizable(parseHistory(lines)).operations.write).toEqual({ ok: 1, fail: 0, info: 1 });
});

test('checks events from a program that have neither index nor time', () => {
  const events = (read: number) =>
    [
      ['write', 1],
      ['read', read],
    ].flatMap(([f, value]) => ['invoke', 'ok'].map((type) => ({ process: 0, type, f, key: 'x', value }))) as never;
  expect(checkLinearizable(events(1)).result).toBe('valid');
  expect(checkLinearizable(events(2)).violation?.operation).toMatchObject({ invokeIndex: 2, completeIndex: 3 });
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
])('compares %s by content, also after a round trip through a file', (_, written, same, other) => {
  const verdicts = [same, other].map((read) => {
    const steps = [
      ['invoke', 'write', written],
      ['ok', 'write', written],
      ['invoke', 'read', null],
      ['ok', 'read', read],
    ];
    const events = steps.map(([type, f, value]) => ({ process: 0, type, f, key: 'x', value })) as never;
    return [events, parseHistory(formatHistory(events))].map((history) => checkLinearizable(history).result);
  });
  expect(verdicts).toEqual([
    ['valid', 'valid'],
    ['invalid', 'invalid'],
  ]);
});
