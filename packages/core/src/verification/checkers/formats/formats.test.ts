import { describe, expect, test } from 'vitest';
import { checkLinearizable, checkTransactions, type HistoryEvent, pairOperations, readHistory } from '../index.ts';
import { EdnReader } from './edn.ts';
import { detectHistoryFormat } from './read-history.ts';

/** The same small history in each format: a timed-out write that is then read, and a failed cas. */
const LOG = `INFO  jepsen.core - Run starting
INFO  jepsen.util - 0	:invoke	:write	3
INFO  jepsen.util - :nemesis	:info	:start	nil
2026-01-01 10:00:00,000 INFO  jepsen.util - 1	:invoke	:read	nil
INFO  jepsen.util - 0	:info	:write	:timed-out
INFO  jepsen.util - 1	:ok	:read	3
INFO  jepsen.util - 2	:invoke	:cas	[1 2]
INFO  jepsen.util - 2	:fail	:cas	[1 2]
`;

const EDN_LINES = `; a comment
{:process 0, :type :invoke, :f :write, :value 3, :time 10, :index 0}
{:process :nemesis, :type :info, :f :start, :value nil}
{:process 1 :type :invoke :f :read :value nil}
{:process 0 :type :info :f :write :value 3 :error [:timeout "no answer"]}
{:process 1 :type :ok :f :read :value 3}
{:process 2 :type :invoke :f :cas :value [1 2]}
{:process 2 :type :fail :f :cas :value [1 2]}
`;

const JSONL = `{"process":0,"type":"invoke","f":"write","value":3}
{"process":1,"type":"invoke","f":"read","value":null}
{"process":0,"type":"info","f":"write","value":null}

{"process":1,"type":"ok","f":"read","value":3}
{"process":2,"type":"invoke","f":"cas","value":[1,2]}
{"process":2,"type":"fail","f":"cas","value":null}
`;

function toTuples(events: readonly HistoryEvent[]): unknown[] {
  return events.map(({ process, type, f, value }) => [
    process,
    type,
    f,
    type === 'ok' || type === 'invoke' ? value : null,
  ]);
}

describe('a history means the same in each format (F1)', () => {
  const expected = toTuples(readHistory(JSONL, 'jsonl').events);

  test.each([
    ['jsonl', JSONL],
    ['log', LOG],
    ['edn', EDN_LINES],
    ['edn', `[${EDN_LINES}]`],
    ['edn', `#jepsen.history.History [${EDN_LINES.replaceAll('{:process', '#jepsen.history.Op{:process')}]`],
  ])('%s is detected from the content and parsed', (format, text) => {
    expect(detectHistoryFormat(text)).toBe(format);
    const { events } = readHistory(text);
    expect(toTuples(events)).toEqual(expected);
    expect(events.map((event) => event.index)).toEqual([0, 1, 2, 3, 4, 5]);
    expect(checkLinearizable(events)).toMatchObject({ result: 'valid', model: 'cas-register', keys: 1 });
  });

  test('the `:timed-out` marker is not read as the operation’s value', () => {
    const { events } = readHistory(LOG);
    expect(events[2]).toMatchObject({ type: 'info', f: 'write', value: null });
  });

  test('keys and times are kept where a format has them', () => {
    const datedEvents = readHistory('{"process":0,"type":"invoke","f":"read","time":"1970-01-01T00:00:07Z"}').events;
    expect(datedEvents[0]?.time).toBe(7000);
    const { events } = readHistory('{:process 0 :type :invoke :f :read :value nil :key :x :time 7}');
    expect(events[0]).toMatchObject({ key: ':x', time: 7 });
  });
});

describe('EDN (F2)', () => {
  test.each([
    ['[1 -2 +3 4.5 1e3 7N 2.5M]', [1, -2, 3, 4.5, JSON.rawJSON('1000.0'), 7, '2.5M']],
    ['#{:a "b\\n\\u0041" \\c \\newline}', { '#set': [':a', '\\\n', '\\c', 'b\nA'] }],
    ['{:a nil, "b" (true false)}', { ':a': null, b: [true, false] }],
    [
      '[#_ [skipped] #inst "2026" symbol/name ; comment\n 9007199254740993]',
      [{ '#inst': '2026' }, "'symbol/name", JSON.rawJSON('9007199254740993')],
    ],
  ])('%s is read', (text, value) => {
    expect(new EdnReader(text).readForm()).toEqual(value);
  });

  test.each([
    ['[{:process 0 :type :invoke\n :f :read', /^line 2 ends unexpectedly: a form is not closed/],
    ['{:process 0 :type}', /^line 1 has a map with a key and no value/],
    ['\n\n]', /^line 3 has a "]" with no matching opening bracket/],
    ['["abc', /^line 1 has a string that is not closed/],
    ['["\\q"]', /^line 1 has a string with the unknown escape "\\q"/],
    ['[', /^line 1 ends unexpectedly/],
    ['['.repeat(10_000), /^line 1 is nested more than 200 deep/],
    ['[1 2]', /^line 1 is not a map/],
    ['{:process 0 :type :invoke :value 1}', /^line 1 has no :f/],
    ['\n{:process 0 :type :begin :f :read}', /^line 2 has an unknown :type/],
    ['{:type :invoke :f :read}', /^line 1 has no :process/],
    ['{:process 0 :type :ok :f :read :value 1}', /^line 1 completes an operation that process 0 never invoked/],
    ['{:process [1] :type :invoke :f :read :value 1}', /^line 1 has no process/],
  ])('malformed text %# is rejected with its line (F3)', (text, message) => {
    expect(() => readHistory(text, 'edn')).toThrow(message);
  });
});

describe('malformed files are rejected with a line number (F3)', () => {
  test.each([
    ['log', 'nothing of the kind', /^the file holds no operations in the Jepsen log format/],
    ['log', 'INFO  jepsen.util - 0\t:invoke\t:cas\t[0 1', /^line 1 has a value that cannot be read/],
    [
      'log',
      'x\nINFO  jepsen.util - 0\t:ok\t:cas\t[0 1]',
      /^line 2 completes an operation that process 0 never invoked/,
    ],
    ['jsonl', '\u0000\u0001', /^line 1 is not JSON/],
    ['jsonl', 'null', /^line 1 is not an object/],
    ['xml', '<x/>', /^there is no format "xml": use one of jsonl, log, edn/],
  ])('%s %#', (format, text, message) => {
    expect(() => readHistory(text, format)).toThrow(message);
  });

  test('a validation error from the model also names the line', () => {
    const { events, where } = readHistory('\n\n{"process":0,"type":"invoke","f":"cas","value":[1]}', 'jsonl');
    expect(() => checkLinearizable(events, { where })).toThrow(/^line 3 is a cas without its two values/);
    const { events: log, where: logWhere } = readHistory('x\njepsen.util - 0\t:invoke\t:sing\tnil');
    expect(() => checkLinearizable(log, { where: logWhere })).toThrow(/^line 2 has the unknown f "sing"/);
  });
});

test('integers beyond 2^53 stay distinct, and are shown with all their digits (F1)', () => {
  const buildHistoryText = (
    readValue: string,
  ): string => `{"process":0,"type":"invoke","f":"write","value":9007199254740993}
{"process":0,"type":"ok","f":"write","value":9007199254740993}
{"process":1,"type":"invoke","f":"read","time":1700000000000000001}
{"process":1,"type":"ok","f":"read","value":${readValue}}`;
  expect(checkLinearizable(readHistory(buildHistoryText('9007199254740993')).events).result).toBe('valid');
  const { result, violation } = checkLinearizable(readHistory(buildHistoryText('9007199254740992')).events);
  expect([result, violation?.sentence]).toEqual(['invalid', expect.stringContaining('read 9007199254740992')]);
  expect(JSON.stringify(readHistory(buildHistoryText('0')).events[0])).toContain('"value":9007199254740993');
});

describe("Jepsen's values (F4)", () => {
  /** Events as [process, type, f, value]. */
  const edn = (...events: [number, string, string, string][]): string =>
    events
      .map(([process, type, f, value]) => `{:process ${process} :type :${type} :f :${f} :value ${value}}`)
      .join('\n');

  test('Jepsen’s [key value] tuples are split by key, and are not confused with plain pairs', () => {
    const keyed = readHistory(
      edn(
        [0, 'invoke', 'write', '[1 5]'],
        [0, 'info', 'write', '[1 5]'],
        [1, 'invoke', 'read', '["1" nil]'],
        [1, 'ok', 'read', '["1" 6]'],
      ),
    );
    expect(keyed.events.map(({ key, value }) => [key, value])).toEqual([
      ['1', 5],
      ['1', null],
      ['"1"', null],
      ['"1"', 6],
    ]);
    const plain = edn(
      [0, 'invoke', 'cas', '[5 6]'],
      [0, 'ok', 'cas', '[5 6]'],
      [1, 'invoke', 'read', 'nil'],
      [1, 'ok', 'read', '[1 2]'],
    );
    expect(readHistory(plain).events.map(({ key }) => key)).toEqual(['', '', '', '']);
    const mixed = edn([0, 'invoke', 'write', '5'], [1, 'invoke', 'read', '[1 nil]']);
    expect(() => readHistory(mixed)).toThrow('line 1 has no key, but line 2 has one');
  });

  test('a set in a result becomes a list, unless sets are also written as values', () => {
    const growOnlySetHistory = edn(
      [0, 'invoke', 'add', '1'],
      [0, 'ok', 'add', '1'],
      [0, 'invoke', 'read', 'nil'],
      [0, 'ok', 'read', '#{1}'],
    );
    expect(checkLinearizable(readHistory(growOnlySetHistory).events)).toMatchObject({ result: 'valid', model: 'set' });
    const buildSetWriteHistory = (read: string): string =>
      edn(
        [0, 'invoke', 'write', '#{1 2}'],
        [0, 'ok', 'write', '#{2 1}'],
        [0, 'invoke', 'read', 'nil'],
        [0, 'ok', 'read', read],
      );
    expect(checkLinearizable(readHistory(buildSetWriteHistory('#{2 1}')).events).result).toBe('valid');
    expect(checkLinearizable(readHistory(buildSetWriteHistory('[1 2]')).events).result).toBe('invalid');
  });

  test('parsed transactions can be passed to checkTransactions', () => {
    const writeSkew = edn(
      [0, 'invoke', 'txn', '[[:r :x nil] [:append :y 1]]'],
      [1, 'invoke', 'txn', '[[:r :y nil] [:append :x 2]]'],
      [0, 'ok', 'txn', '[[:r :x []] [:append :y 1]]'],
      [1, 'ok', 'txn', '[[:r :y []] [:append :x 2]]'],
    );
    expect(checkTransactions(pairOperations(readHistory(writeSkew).events)).anomalies).toEqual({ 'G2-item': 1 });
  });

  test.each([
    ['a', 'b', 'ab'],
    [':a', '1/2', ':a1/2'],
    ['"', '\\', '"\\'],
  ])('strings are appended without EDN quoting: %s and %s', (first, second, concatenated) => {
    const text = edn(
      [0, 'invoke', 'put', JSON.stringify(first)],
      [0, 'ok', 'put', JSON.stringify(first)],
      [0, 'invoke', 'append', JSON.stringify(second)],
      [0, 'ok', 'append', JSON.stringify(second)],
      [0, 'invoke', 'get', 'nil'],
      [0, 'ok', 'get', JSON.stringify(concatenated)],
    );
    const { events } = readHistory(text);
    expect(checkLinearizable(events)).toMatchObject({ result: 'valid', model: 'text' });
    expect(checkLinearizable(events.with(-1, { ...(events[5] as HistoryEvent), value: second })).result).toBe(
      'invalid',
    );
  });

  test('events without `f` are recognized as transactions by their steps, as in Elle', () => {
    const lines = `{:process 0, :type :invoke, :value [[:r 1 nil] [:append 2 1]]}
{:process 1, :type :invoke, :value [[:w "x" 1]]}
{:process 0, :type :ok, :value [[:r 1 []] [:append 2 1]]}
{:process 1, :type :info, :value :timed-out}`;
    const json = `[{"process":0,"type":"invoke","value":[["r",1,null],["append",2,1]]},
{"process":1,"type":"invoke","value":[["w","x",1]]},
{"process":0,"type":"ok","value":[["r",1,[]],["append",2,1]]},
{"process":1,"type":"info"}]`;
    for (const text of [lines, json]) {
      expect(readHistory(text).events.map(({ type, f }) => `${type} ${f}`)).toEqual([
        'invoke txn',
        'invoke txn',
        'ok txn',
        'info txn',
      ]);
    }
    expect(() => readHistory('{"process":0,"type":"invoke","value":[["x",1]]}')).toThrow(/^line 1 has no f/);
  });
});

describe('skipped lines are counted; any that look like events make the verdict uncertain (F5)', () => {
  test('nemesis events, header lines and footer lines are skipped', () => {
    const {
      leftOut: skippedLines,
      doubt: uncertaintyReason,
      events,
    } = readHistory(`Run 7\n{"process":"nemesis","type":"info","f":"start"}\n${JSONL}\nend\n`);
    expect(skippedLines).toEqual([
      { what: 'lines above the first event', count: 1, firstLine: 1 },
      { what: 'lines below the last event', count: 1, firstLine: 11 },
      { what: 'events of the nemesis', count: 1, firstLine: 2 },
    ]);
    expect([uncertaintyReason, events.length]).toEqual([null, 6]);
  });

  test('detects two runs in one file when the index restarts', () => {
    const run = '{:index 0 :process 0 :type :invoke :f :read}\n{:index 1 :process 0 :type :ok :f :read :value nil}\n';
    expect(readHistory(run).doubt).toBeNull();
    expect(readHistory(run + run).doubt).toMatch(/^line 3 has the index 0 after 1: if the file holds several runs/);
  });

  test('columns with spaces, ANSI colours or spreadsheet quotes are parsed, and a damaged line is reported', () => {
    const columns =
      '0       :invoke :write  "a"\n\u001b[32m0\t:ok\u001b[0m\t:write\t"a"\n"0"\t":invoke"\t":write"\t"""b"""';
    expect(readHistory(columns).events.map(({ type, value }) => [type, value])).toEqual([
      ['invoke', 'a'],
      ['ok', 'a'],
      ['invoke', 'b'],
    ]);
    expect(readHistory(`${columns}\n0\tok\t:write\t"b"`).doubt).toMatch(/^line 4 looks like an operation/);
    expect(() => readHistory('0 :invoke write 1\n0\t:ok\t:write\t1')).toThrow(/do not pair up: line 1 looks like/);
  });
});

describe('the histories of polder maelstrom (F6)', () => {
  const event = (type: string, f: string, value: unknown, result?: unknown): string =>
    JSON.stringify({ time: 1, process: 0, type, f, value, ...(type === 'invoke' ? {} : { result, error: null }) });

  test('the response is read from `result`, and the key from `value`', () => {
    const text = [
      event('invoke', 'write', { key: 3, value: 1 }),
      event('ok', 'write', { key: 3, value: 1 }, null),
      event('invoke', 'read', { key: 3, value: null }),
      event('ok', 'read', { key: 3, value: null }, 1),
    ].join('\n');
    expect(readHistory(text).events.map(({ key, value }) => [key, value])).toEqual([
      ['3', 1],
      ['3', 1],
      ['3', null],
      ['3', 1],
    ]);
  });

  test('an unsupported workload is rejected with the reason', () => {
    const text = `${event('invoke', 'broadcast', 1)}\n${event('ok', 'broadcast', 1, null)}`;
    expect(() => readHistory(text)).toThrow(/^line 2 is "broadcast" from a run of polder maelstrom/);
  });
});
