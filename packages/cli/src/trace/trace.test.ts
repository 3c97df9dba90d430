import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { EventRecorder, type LoggedEvent, writeShiViz } from '@polder/core/clocks';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeEach, expect, test } from 'vitest';
import { runProgram } from '../program.ts';
import type { Terminal } from '../terminal.ts';
import { traceDiagram } from './diagram.ts';

let directory: string;

beforeEach(() => {
  directory = temporaryDirectory();
});

function captureOutput(): { out: string; progress: string; terminal: Terminal } {
  const captured = { out: '', progress: '' };
  const terminal: Terminal = {
    data: (text) => {
      captured.out += `${text}\n`;
    },
    bytes: () => {},
    progress: (text) => {
      captured.progress += `${text}\n`;
    },
    style: (_style, text) => text,
  };
  return Object.assign(captured, { terminal });
}

async function run(...args: string[]): Promise<{ code: number; out: string; progress: string }> {
  const captured = captureOutput();
  const code = await runProgram(['trace', ...args], captured.terminal);
  return { code, out: captured.out, progress: captured.progress };
}

/**
 * Builds a small trace. `orders` sends a request to `stock` and `payments`. These two update the same order
 * concurrently, and then `stock` replies.
 */
function buildShopEvents(): LoggedEvent[] {
  const events: LoggedEvent[] = [];
  const [orders, stock, payments] = ['orders', 'stock', 'payments'].map(
    (process) => new EventRecorder({ process, sink: (event) => events.push(event) }),
  ) as [EventRecorder, EventRecorder, EventRecorder];
  const request = orders.send('asks both');
  stock.receive(request.clock, 'hears');
  payments.receive(request.clock, 'hears');
  stock.local('reserves', { key: 'order 17' });
  payments.local('charges', { key: 'order 17' });
  orders.receive(stock.send('answers').clock, 'completes');
  return events;
}

function writeLog(content: string, name = 'shop.log'): string {
  const path = join(directory, name);
  writeFileSync(path, content);
  return path;
}

test('`summary` counts events, messages and races, and checks all clocks', async () => {
  const path = writeLog(writeShiViz([{ label: 'first run', events: buildShopEvents() }]));
  const { code, out } = await run('summary', path);
  expect(code).toBe(0);
  expect(out.split('\n')).toEqual([
    'trace 1: first run',
    '7 events of 3 processes, 3 messages with new information; all clocks are valid',
    'PROCESS   EVENTS',
    'orders    2',
    'stock     3',
    'payments  2',
    '1 race (pairs of concurrent events) on 1 of 1 key, such as:',
    '  "order 17": stock:2 and payments:2',
    '',
  ]);
  const [json] = JSON.parse((await run('summary', path, '--json')).out);
  expect(json).toMatchObject({ valid: true, events: 7, messages: 3, races: [{ key: 'order 17', count: 1 }] });
});

test('`summary` exits with 1 and gives the location and expected value of the first bad clock (C4)', async () => {
  const path = writeLog(
    writeShiViz([{ label: '', events: buildShopEvents() }], 'default').replace(
      '{"orders":1,"stock":2}',
      '{"orders":1}',
    ),
  );
  const { code, out } = await run('summary', path);
  expect(code).toBe(1);
  expect(out).toContain(`${path}:10: stock: its clock does not count the event itself`);
  expect(out).toContain('  it says       {"orders":1}\n  should be     {"orders":1,"stock":2}');
  expect(JSON.parse((await run('summary', path, '--json')).out)[0].problem).toMatchObject({
    line: 10,
    expected: { orders: 1, stock: 2 },
  });
  const query = await run('past', path, 'orders:1');
  expect([query.code, query.out]).toEqual([1, '']);
  expect(query.progress).toContain('should be');
});

test('the commands `past`, `future` and `concurrent` list events with their line numbers (S11)', async () => {
  const path = writeLog(writeShiViz([{ label: '', events: buildShopEvents() }]));
  expect((await run('past', path, 'orders:2')).out.split('\n')).toEqual([
    '4 of 7 events happened before orders:2',
    'EVENT     KIND     WHERE    TEXT',
    'orders:1  send     line 3   asks both',
    'stock:1   receive  line 5   hears',
    'stock:2   local    line 9   reserves',
    'stock:3   send     line 13  answers',
    '',
  ]);
  expect((await run('concurrent', path, 'payments:2', '--limit', '0')).out.split('\n')).toEqual([
    '4 of 7 events are concurrent with payments:2',
    '… and 4 more; see --limit',
    '',
  ]);
  const future = JSON.parse((await run('future', path, 'orders:1', '--json', '--limit', '1')).out);
  expect(future).toMatchObject({
    count: 6,
    events: [{ process: 'orders', sequence: 2, clock: { orders: 2, stock: 3 } }],
  });
});

test('`chain` prints the shortest causal chain, or exits with 1 and explains why there is none', async () => {
  const path = writeLog(writeShiViz([{ label: '', events: buildShopEvents() }]));
  const { code, out } = await run('chain', path, 'orders:1', 'stock:2');
  expect(code).toBe(0);
  expect(out.split('\n').map((line) => line.split(' ')[0])).toEqual(['EVENT', 'orders:1', 'stock:1', 'stock:2', '']);
  const noChain = await run('chain', path, 'payments:2', 'orders:2');
  expect(noChain.code).toBe(1);
  expect(noChain.progress).toContain('payments:2 cannot have influenced orders:2: the two are concurrent');
  expect((await run('chain', path, 'orders:2', 'orders:1')).progress).toContain('it happened after orders:1');
});

test('`diagram` prints text when piped or with --text, and writes SVG on a TTY or with --output', async () => {
  const path = writeLog(writeShiViz([{ label: '', events: buildShopEvents() }]));
  const captured = captureOutput();
  traceDiagram(path, { limit: 10 }, captured.terminal, false);
  expect(captured.out).toContain('orders  stock  payments\n●       │      │         orders:1  send  asks both\n');
  traceDiagram(path, { limit: 10 }, captured.terminal, true);
  expect(readFileSync(`${path}.svg`, 'utf8')).toMatch(/^<svg /);
  const output = join(directory, 'x.svg');
  expect((await run('diagram', path, '--output', output)).out).toBe('');
  expect(readFileSync(output, 'utf8')).toBe(readFileSync(`${path}.svg`, 'utf8'));
  expect((await run('diagram', path, '--text', '--limit', '1')).out).toContain('… and 6 more events');
});

test('--trace chooses one of several traces by label or number', async () => {
  const path = writeLog(
    writeShiViz([
      { label: 'one', events: buildShopEvents() },
      { label: 'two', events: buildShopEvents().slice(0, 1) },
    ]),
  );
  const ambiguous = await run('past', path, 'orders:1');
  expect(ambiguous.code).toBe(2);
  expect(ambiguous.progress).toContain('2 traces. Choose one with --trace: "one", "two"');
  expect((await run('future', path, 'orders:1', '--trace', 'one', '--limit', '0')).out).toContain('6 of 7');
  expect((await run('future', path, 'orders:1', '--trace', '2', '--limit', '0')).out).toContain('0 of 1');
  expect((await run('past', path, 'orders:1', '--trace', 'three')).code).toBe(2);
});

test('wrong usage exits with 2 and explains what to do', async () => {
  const path = writeLog(writeShiViz([{ label: '', events: buildShopEvents() }]));
  for (const [args, expectedMessage] of [
    [['past', path, 'orders:9'], 'Event orders:9 does not exist: orders has events 1 to 2'],
    [['past', path, 'nobody'], 'use PROCESS:NUMBER with one of the processes orders, stock, payments'],
    [['past', path, 'orders:1', '--limit', 'all'], 'integer from 0'],
    [['summary', '/nowhere/x.log'], 'Cannot read /nowhere/x.log: no such file or directory\n'],
    [['summary', path, '--parser', '('], 'has no group (?<host>'],
    [['summary', writeLog('not\na log', 'other.log')], 'has no event that'],
    [['summary'], "missing required argument 'file'"],
  ] as const) {
    const { code, out, progress } = await run(...args);
    expect(progress, args.join(' ')).toContain(expectedMessage);
    expect([code, out], args.join(' ')).toEqual([2, '']);
  }
});

test('merges the event logs in a directory, omitting events whose causes are missing', async () => {
  const files = new Map<string, LoggedEvent[]>([
    ['m1', []],
    ['m2', []],
  ]);
  const recorders = [...files].map(
    ([name, events]) => new EventRecorder({ process: name, sink: (e) => events.push(e) }),
  );
  const [firstRecorder, secondRecorder] = recorders as [EventRecorder, EventRecorder];
  secondRecorder.receive(firstRecorder.send('first').clock, 'first');
  secondRecorder.receive(firstRecorder.send('second').clock, 'second');
  firstRecorder.receive(secondRecorder.send('third').clock, 'third');
  const write = (): void => {
    for (const [name, events] of files)
      writeFileSync(join(directory, `${name}.shiviz`), writeShiViz([{ label: '', events }]));
  };
  write();
  expect(await run('summary', directory)).toMatchObject({ code: 0, out: expect.stringContaining('6 events of 2') });

  // Simulate reading m1's log before m1 sent its second message. The summary must drop the receive event of that
  // message, and all later events.
  files.get('m1')?.splice(1);
  write();
  const { code, out } = await run('summary', directory);
  expect(code).toBe(0);
  expect(out).toContain('trace 1: without 2 events whose causes are not logged yet');
  expect(out).toContain('2 events of 2 processes');

  rmSync(join(directory, 'm1.shiviz'));
  expect((await run('summary', directory)).code).toBe(1);
  rmSync(join(directory, 'm2.shiviz'));
  expect(await run('summary', directory)).toMatchObject({
    code: 2,
    progress: expect.stringContaining(
      'has no event logs (*.shiviz or *-Log.txt). If yours have other names, join them',
    ),
  });
});

test('reads a directory of GoVector’s per-process logs, and prints a hint if given only one log', async () => {
  const logPathA = writeLog(
    'a {"a":1}\nInitialization Complete\na {"a":2}\nasks\na {"a":3, "b":2}\nhears\n',
    'a-Log.txt',
  );
  writeLog('b {"b":1}\nInitialization Complete\nb {"a":2, "b":2}\nanswers', 'b-Log.txt');
  expect(await run('summary', directory)).toMatchObject({ code: 0, out: expect.stringContaining('5 events of 2') });

  const { code, out } = await run('summary', logPathA);
  expect(code).toBe(1);
  expect(out).toContain(`${logPathA}:5: a: it counts 2 events of "b", which has none in this log`);
  expect(out).toContain('give the directory of the logs, or join them: cat LOG1 LOG2 > all.log');
  // The expected clock cannot be computed without the other log.
  expect(out).not.toContain('should be');
  expect((await run('summary', logPathA, logPathA)).progress).toContain('give their directory, or join them');
});

test('counts an event once if a merged log repeats it, and ignores a log that has only its pattern', async () => {
  const logs = { 'a-Log.txt': 'a {"a":1}\nsends\n', 'b-Log.txt': 'b {"a":1,"b":1}\nreceives\n' };
  const header = '(?<host>\\S*) (?<clock>{.*})\\n(?<event>.*)\n\n';
  for (const [name, text] of Object.entries(logs)) writeLog(text, name);
  writeLog(header + Object.values(logs).toReversed().join(''), 'all.shiviz');
  writeLog(header, 'c.shiviz');
  expect(await run('summary', directory)).toMatchObject({
    code: 0,
    out: expect.stringMatching(/2 events of 2 processes/),
  });
});

test('reads each file of a directory in its own format, and names the file of a line', async () => {
  writeLog('', 'a0.shiviz');
  writeLog(
    writeShiViz([{ label: '', events: buildShopEvents().filter(({ process }) => process === 'orders') }]),
    'a.shiviz',
  );
  writeLog(toJsonLines(buildShopEvents().filter(({ process }) => process !== 'orders')), 'b.shiviz');
  const path = writeLog('c {"c":1}\nstarts\n', 'c-Log.txt');
  writeLog('', 'd.jsonl');
  const summary = await run('summary', directory);
  expect(summary.out).toMatch(/8 events of 4 processes.*1 race/s);
  expect(summary.progress).toContain('Ignored d.jsonl.');
  expect((await run('past', directory, 'stock:2')).out).toMatch(/stock:1 .*line 1 of b.shiviz/);

  writeLog('c {"c":1}\nstarts\nc {"c":2}\nworks\nc {"c":2}\nends\n', 'c-Log.txt');
  expect(await run('summary', directory)).toMatchObject({ code: 1, out: expect.stringContaining(`${path}:5: c:`) });
  writeLog('{"process":"c","clo', 'c-Log.txt');
  expect((await run('summary', directory)).progress).toContain('c-Log.txt: line 1 is not JSON');
});

const toJsonLines = (events: readonly unknown[]): string =>
  events.map((event) => `${JSON.stringify(event)}\n`).join('');

test.each<[string, (events: LoggedEvent[]) => string]>([
  ['JSON Lines', toJsonLines],
  ['an array on one line', (events) => JSON.stringify(events)],
  ['an indented array', (events) => JSON.stringify(events, null, 1)],
  ['arrays joined with cat', (events) => JSON.stringify(events.slice(0, 2)) + JSON.stringify(events.slice(2))],
  ['JSON Lines from Windows', (events) => `\ufeff${toJsonLines(events).replaceAll('\n', '\r\n')}`],
])('reads events that were saved as %s', async (_, serialize) => {
  const events = buildShopEvents().map((event) => ({ ...event, text: `${event.text} {"id": 1}` }));
  const expected = await run('summary', writeLog(writeShiViz([{ label: '', events }])));
  expect(expected.out).toContain('1 race');
  expect(await run('summary', writeLog(serialize(events)))).toEqual(expected);
});

test('queries and clock problems name the line of a JSON event', async () => {
  const events = buildShopEvents();
  expect((await run('past', writeLog(toJsonLines(events)), 'stock:2')).out).toMatch(/stock:1 .*line 2/);
  const path = writeLog(toJsonLines(events.with(3, events[1] as LoggedEvent)));
  expect(await run('summary', path)).toMatchObject({ code: 1, out: expect.stringContaining(`${path}:4: stock`) });
});

test.each([
  ['{"process":"a","clo', /line 2 is not JSON: .* remove the line/],
  ['{"process":"a","clock":{"a":2}}', /line 2: .*text.* Save the events/],
  ['{"process":"","clock":{"a":2},"text":""}', /line 2: event.process must be .* Save the events/],
  ['{"process":"a","clock":[2],"text":""}', /line 2: event.clock must be an object/],
  ['{"process":"a","clock":{"a":4294967296},"text":""}', /line 2: event.clock.a must be a whole number/],
  ['{"process":"a","clock":{"a":2},"text":"","kind":"sent"}', /line 2: event.kind must be one of/],
  ['null', /line 2: event must be/],
])('rejects the JSON line %s with its number and a remedy', async (line, message) => {
  const path = writeLog(`{"process":"a","clock":{"a":1},"text":"starts"}\n${line}\n`);
  expect(await run('summary', path)).toMatchObject({ code: 2, progress: expect.stringMatching(message) });
});

test('reads a log with JSON texts and quoted process names as ShiViz', async () => {
  const { out } = await run('summary', writeLog('{"msg":"a"}\n"a" {"\\"a\\"":1}\n'), '--json');
  expect(JSON.parse(out)).toMatchObject([{ processes: [{ process: '"a"', events: 1 }] }]);
});

test('rejects an empty JSON array', async () => {
  const result = await run('summary', writeLog('[]'));
  expect(result).toMatchObject({ code: 2, progress: expect.stringContaining('array is empty') });
});

const JSON_PARSER = '"host":"(?<host>\\w+)","vc":(?<clock>{.*}),"message":"(?<event>.*)"';
const FOREIGN_JSON = '{"host":"a","vc":{"a":1},"message":"starts"}\n';

test.each([
  ['whose event texts are JSON', '{"process":"b","clock":{"b":1},"text":""}\na {"a":1}\n', []],
  ['of JSON with a pattern in its header', `${JSON_PARSER}\n\n${FOREIGN_JSON}`, []],
  ['of JSON with --parser', FOREIGN_JSON, ['--parser', JSON_PARSER]],
])('reads a log %s as ShiViz', async (_, content, flags) => {
  const { out } = await run('summary', writeLog(content), '--json', ...flags);
  expect(JSON.parse(out)).toMatchObject([{ processes: [{ process: 'a', events: 1 }] }]);
});
