import { truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeEach, expect, test } from 'vitest';
import { runProgram } from '../program.ts';
import type { Terminal } from '../terminal.ts';
import { checkFile } from './check.ts';

let directory: string;

beforeEach(() => {
  directory = temporaryDirectory();
});

async function check(
  content: string | Uint8Array,
  ...options: string[]
): Promise<{ code: number; out: string; progress: string }> {
  const path = join(directory, 'history');
  writeFileSync(path, content);
  let [out, progress] = ['', ''];
  const terminal: Terminal = {
    data: (text) => {
      out += `${text}\n`;
    },
    bytes: () => {},
    progress: (text) => {
      progress += `${text}\n`;
    },
    style: (_style, text) => text,
  };
  return { code: await runProgram(['check', path, ...options], terminal), out, progress };
}

const LOG = `INFO  jepsen.util - 0	:invoke	:write	1
INFO  jepsen.util - 0	:ok	:write	1
INFO  jepsen.util - 1	:invoke	:read	nil
INFO  jepsen.util - 1	:ok	:read	VALUE
`;

test('check exits with 0 for valid, 1 for invalid and 2 for undecided histories', async () => {
  expect((await check(LOG.replace('VALUE', '1'))).code).toBe(0);
  expect((await check(LOG.replace('VALUE', 'nil'))).code).toBe(1);
  expect((await check('')).code).toBe(2);
});

test('rejects a file that is not a history, and names the detected format', async () => {
  const { code, progress } = await check('# Polder\n\nA replicated store.\n');
  expect(code).toBe(2);
  expect(progress).toMatch(/^error: Cannot check .*\nIs it a recorded history\? By its content it was read as EDN\./);
  expect((await check('# Polder\n', '--format', 'edn')).progress).not.toContain('Is it a recorded history?');
  expect((await check('Polder\n')).progress).not.toContain('Is it a recorded history?');
});

test('describes a violation with the shortest invalid prefix and a valid order leading up to it', async () => {
  const { out } = await check(LOG.replace('VALUE', '2'));
  expect(out.split('\n')).toEqual([
    'cas-register: operations on 1 key: read 1 ok, 0 failed, 0 unknown; write 1 ok, 0 failed, 0 unknown; cas 0 ok, 0 failed, 0 unknown',
    'NOT linearizable: Process 1 read 2 (events 2 to 3), but nobody had written that by then.',
    'the first 4 events cannot be explained, the first 3 can',
    'an order that explains everything before that:',
    '  process 0 write 1',
    '',
  ]);
});

test('--json prints the complete verdict; --model and --format override the detection', async () => {
  const verdict = JSON.parse((await check(LOG.replace('VALUE', 'nil'), '--json', '--format', 'log')).out);
  expect(verdict).toMatchObject({
    result: 'invalid',
    violation: { prefixLength: 4, order: [{ f: 'write', value: 1 }] },
  });
  const { code, progress } = await check(LOG, '--model', 'queue');
  expect(code).toBe(2);
  expect(progress).toContain('line 1 has the unknown f "write": the model queue knows enqueue, dequeue');
});

test('if a file is too large, suggests checking only a part', () => {
  const path = join(directory, 'large');
  writeFileSync(path, '');
  truncateSync(path, 600 * 2 ** 20);
  expect(() => checkFile(path)).toThrow(
    /MiB can be read, but the file is 600 MiB\..*one key.*grep .*first events.*head/s,
  );
});

test('recognizes a kv history, with revisions', async () => {
  const lines = [
    { process: 0, type: 'invoke', f: 'put', value: { key: 'a', value: 'x' } },
    { process: 0, type: 'ok', f: 'put', value: { revision: 2 } },
    { process: 1, type: 'invoke', f: 'range', value: { key: 'a' } },
    { process: 1, type: 'ok', f: 'range', value: { revision: 2, kvs: [] } },
  ];
  const { code, out } = await check(lines.map((line) => JSON.stringify(line)).join('\n'));
  expect(code).toBe(1);
  expect(out).toContain('kv: up to revision 2');
  expect(out).toContain('should have answered');
});

test('exits with 2 for a malformed file, and the error names the line', async () => {
  const { code, progress, out } = await check('{"process":0,"type":"invoke","f":"read","value":null}\n{"proc');
  expect(code).toBe(2);
  expect(progress).toContain('line 2 is not JSON');
  expect(out).toBe('');
});

const event = (process: number | string, type: string, f: string, value?: unknown): string =>
  JSON.stringify({ process, type, f, value });

test('checks transactions with their default model, or with --model', async () => {
  const writeSkew = [
    event(0, 'invoke', 'txn', [
      ['r', 'x', null],
      ['append', 'y', 1],
    ]),
    event(1, 'invoke', 'txn', [
      ['r', 'y', null],
      ['append', 'x', 2],
    ]),
    event(0, 'ok', 'txn', [
      ['r', 'x', []],
      ['append', 'y', 1],
    ]),
    event(1, 'ok', 'txn', [
      ['r', 'y', []],
      ['append', 'x', 2],
    ]),
  ].join('\n');
  const { code, out } = await check(writeSkew);
  expect(code).toBe(1);
  expect(out).toMatch(
    /^serializable: transactions: 2 ok, 0 failed, 0 unknown\nNOT serializable: one anomaly\n {2}G2-item: /,
  );
  const snapshotResult = await check(writeSkew, '--model', 'snapshot-isolation');
  expect(snapshotResult.code).toBe(0);
  expect(snapshotResult.out).toContain('also found, but snapshot-isolation allows it: G2-item');
  // The result is undecided, because a non-transactional write could explain what the transactions read.
  expect((await check(`${writeSkew}\n${event(0, 'invoke', 'write', 1)}`)).code).toBe(2);
});

test('a transaction history sets initial values with its first transaction, not with --first-value', async () => {
  const read = event(0, 'invoke', 'txn', [['r', 'x', null]]);
  const response = event(0, 'ok', 'txn', [['r', 'x', 100]]);
  expect((await check(`${read}\n${response}`)).out).toContain('start the file with a transaction that writes');
  const initialWrite = ['invoke', 'ok'].map((type) => event(1, type, 'txn', [['w', 'x', 100]])).join('\n');
  expect((await check(`${initialWrite}\n${read}\n${response}`)).code).toBe(0);
  expect((await check(`${read}\n${response}`, '--first-value', '100')).progress).toContain('Start the file with');
});

test('reports ignored lines, and is undecided if an ignored line looks like an operation', async () => {
  const { code, out } = await check(`${LOG.replace('VALUE', '1')}INFO jepsen.core - Everything looks good\n`);
  expect(code).toBe(0);
  expect(out).toContain('left out: lines without an operation (1, the first in line 5)');
  const damagedResult = await check(`${LOG.replace('VALUE', '2')}2\tinvoke\t:write\t2\n`);
  expect(damagedResult.code).toBe(2);
  expect(damagedResult.out).toContain('unknown: line 5 looks like an operation but cannot be read');
  const json = JSON.parse(
    (await check(`${event('nemesis', 'info', 'start')}\n${event(0, 'invoke', 'read')}`, '--json')).out,
  );
  expect(json.leftOut).toEqual([{ what: 'events of the nemesis', count: 1, firstLine: 1 }]);
});

test('is undecided if several models match the history but their verdicts differ', async () => {
  const emptyReadHistory = [event(0, 'invoke', 'read'), event(0, 'ok', 'read', [])].join('\n');
  const { code, out } = await check(emptyReadHistory);
  expect(code).toBe(2);
  expect(out).toContain('as cas-register it is invalid, as append-log it is valid; choose one with --model');
  expect((await check(emptyReadHistory, '--model', 'set')).code).toBe(0);
});

test('escapes control characters from a file, in both text and JSON output', async () => {
  const text = [event(0, 'invoke', 'read'), event(0, 'ok', 'read', '\u001b[2J\u009b2J\u202e')].join('\n');
  const { out } = await check(text);
  expect(out).toContain('\\u001b[2J\\u009b2J\\u202e');
  const json = (await check(text, '--json')).out;
  // oxlint-disable-next-line no-control-regex
  expect(json).not.toMatch(/[\u0080-\u009f\u202e]/);
  expect(JSON.parse(json).violation.operation.value).toBe('\u001b[2J\u009b2J\u202e');
  const { progress } = await check('{"process":0,"type":"\u009b2J"}');
  expect(progress).toContain('\\u009b2J');
});

test('states the assumed initial value, which --first-value overrides', async () => {
  const read = (process: number, key: string, value: unknown): string =>
    `{"process":${process},"type":"invoke","f":"read","key":"${key}"}\n` +
    `{"process":${process},"type":"ok","f":"read","key":"${key}","value":${JSON.stringify(value)}}\n`;
  const history = read(0, 'a', 7) + read(1, 'b', 'old text') + read(0, 'c', null);
  const { code, out } = await check(history);
  expect(code).toBe(1);
  expect(out).toContain(
    'this assumes that key "a" held no value at first; if it held 7, add --first-value a=7, or --first-value seen',
  );
  expect(JSON.parse((await check(history, '--json')).out).assumed).toBe('key "a" held no value at first');
  expect((await check(history, '--first-value', 'a=7')).out).toContain(`add --first-value 'b="old text"'`);
  const flags = ['--first-value', 'a=7', '--first-value', 'b="old text"'];
  expect((await check(history, ...flags)).code).toBe(0);
  expect(await check(history, '--first-value', 'seen')).toMatchObject({
    code: 0,
    out: expect.stringContaining('first values, inferred from the first responses: a=7, b="old text"\n'),
  });
  const withEqualsSigns = read(0, 'a=b', 'c=d');
  expect((await check(withEqualsSigns, '--first-value', 'a=b="c=d"')).code).toBe(0);
  for (const [flagValue, message] of [
    ['x=7', 'names the key "x", which no operation uses. Use one of "a", "b", "c"'],
    ['old text', 'It must be JSON'],
  ] as const) {
    expect(await check(history, '--first-value', flagValue)).toMatchObject({
      code: 2,
      progress: expect.stringContaining(message),
    });
  }
});

test('a kv history may start at any revision, and may contain kv transactions', async () => {
  const put = { f: 'put', key: 'a', value: 'x' };
  const lines = [
    { process: 0, type: 'invoke', f: 'txn', value: { compare: [], success: [put], failure: [] } },
    { process: 0, type: 'ok', f: 'txn', value: { revision: 58, succeeded: true } },
  ]
    .map((line) => JSON.stringify(line))
    .join('\n');
  const { code, out } = await check(lines);
  expect(code).toBe(1);
  expect(out).toContain('this assumes that the store was empty at revision 1');
  expect((await check(lines, '--first-revision', '57')).code).toBe(0);
  expect((await check(LOG, '--first-revision', '57')).progress).toContain('only for the model kv');
});

/** Returns JSON lines for concurrent operations: first all invocations, then all completions in the same order. */
function overlappingOperations(key: string, f: string, values: readonly unknown[], process?: string): string[] {
  return ['invoke', 'ok'].flatMap((type) =>
    values.map((value, index) => {
      const eventValue = type === 'invoke' && f === 'dequeue' ? null : value;
      return JSON.stringify({ process: process ?? index, type, f, key, value: eventValue });
    }),
  );
}

test('check refers to clients by name, in text and in JSON', async () => {
  const history = [
    ...overlappingOperations('a', 'enqueue', [1], 'ann'),
    ...overlappingOperations('a', 'dequeue', [2], 'bob'),
  ].join('\n');
  expect((await check(history)).out).toMatch(/Process bob dequeued 2.*process ann enqueue 1/s);
  const { violation } = JSON.parse((await check(history, '--json')).out);
  expect(violation).toMatchObject({ operation: { process: 'bob' }, order: [{ process: 'ann' }] });
});

test('check reports a prefix as valid only if the prefix was fully checked for every key', async () => {
  const slowToCheck = [
    ...overlappingOperations('a', 'enqueue', [0, 1, 2, 3, 4, 5]),
    ...[0, 1, 2, 3, 4, 5, 0].flatMap((value) => overlappingOperations('a', 'dequeue', [value])),
  ];
  const phantomDequeue = overlappingOperations('b', 'dequeue', ['ghost']);
  const { code, out } = await check([...slowToCheck, ...phantomDequeue].join('\n'), '--max-states', '20');
  expect(code).toBe(1);
  expect(out).toContain('the first 28 events cannot be explained; the search of key "a" was cut short');
  expect((await check([...slowToCheck, ...phantomDequeue].join('\n'))).out).toContain(
    '26 events cannot be explained, the first 25 can',
  );
  expect((await check([...phantomDequeue, ...slowToCheck].join('\n'), '--max-states', '20')).out).toContain(
    'the first 1 can',
  );
});

test('check counts all anomalies, even if it describes only the first few', async () => {
  const reads = Array.from({ length: 20 }, (_, value) => [['r', 'x', value]]);
  expect((await check(overlappingOperations('', 'txn', reads).join('\n'))).out).toMatch(/20 anomalies.*and 15 more/s);
});

test.each([
  { read: 'a stale read', seen: null, readAt: 30, codes: [2, 1, 0] },
  { read: 'a correct read', seen: 1, readAt: 30, codes: [2, 0, 1] },
  { read: 'a read that begins as the write ends', seen: null, readAt: 20, codes: [0, 0, 0] },
  { read: 'an invented value', seen: 7, readAt: 30, codes: [1, 1, 1] },
])(
  'concatenated logs with $read get a verdict only if the order is given or irrelevant',
  async ({ seen, readAt, codes }) => {
    const history = [
      { process: 0, type: 'invoke', f: 'read', time: readAt },
      { process: 0, type: 'ok', f: 'read', value: seen, time: 40 },
      { process: 1, type: 'invoke', f: 'write', value: 1, time: 10 },
      { process: 1, type: 'ok', f: 'write', value: 1, time: 20 },
    ]
      .map((event) => JSON.stringify(event))
      .join('\n');
    const runs = [
      await check(history),
      await check(history, '--order', 'time'),
      await check(history, '--order', 'lines'),
    ];
    expect(runs.map(({ code }) => code)).toEqual(codes);
    expect(runs[0]?.out.includes('backwards in line 3')).toBe(codes[0] === 2);
  },
);
