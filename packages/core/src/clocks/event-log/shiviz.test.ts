import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { randomRun } from '../../../test/clocks/event-log/random-run.ts';
import { utf8 } from '../../base/bytes.ts';
import { PolderError } from '../../base/error.ts';
import { VectorClock } from '../vector-clock.ts';
import type { LoggedEvent } from './event.ts';
import type { EventLog } from './event-log.ts';
import { DEFAULT_PARSER, HOST_FIRST_PARSER, POLDER_PARSER, type ShiVizPatterns } from './shiviz-pattern.ts';
import { readShiViz } from './shiviz-reader.ts';
import { formatShiViz, writeShiViz } from './shiviz-writer.ts';

function readLogs(text: string, patterns?: Partial<ShiVizPatterns>): { label: string; log: EventLog }[] {
  return readShiViz(text, patterns).map(({ label, result }) => {
    if (result.type === 'malformed') throw new Error(`line ${result.problem.line}: ${result.problem.reason}`);
    return { label, log: result.log };
  });
}

function listEvents(log: EventLog): LoggedEvent[] {
  return Array.from({ length: log.size }, (_, id) => {
    const { process, clock, kind, key, text } = log.event(id);
    return { process, clock, kind, key, text };
  });
}

const toComparable = (events: readonly LoggedEvent[]): unknown =>
  events.map((event) => ({ ...event, clock: event.clock.toString() }));

function catchErrorCode(action: () => unknown): string {
  try {
    action();
    return 'nothing thrown';
  } catch (error) {
    expect(error).toBeInstanceOf(PolderError);
    return (error as PolderError).code;
  }
}

describe('Polder’s output', () => {
  test('several traces round-trip with their kinds, keys and arbitrary text (SV1)', async () => {
    const trickyText = fc.constantFrom(
      '',
      '=== b ===',
      'x\ny',
      '\\n',
      '\\',
      '\r\n',
      '\u2028',
      'a {"a":1}',
      '{"a":1}',
      '- -',
      '=',
      '\\=',
      'é',
    );
    const label = fc.constantFrom('', 'run 1', 'a=b', '===');
    const trace = fc.record({
      label,
      run: randomRun,
      texts: fc.array(trickyText),
      keys: fc.array(fc.constantFrom(null, '-', '', 'a b', '%', '}', '\n')),
    });
    await fc.assert(
      fc.property(fc.array(trace, { minLength: 1, maxLength: 3 }), (traces) => {
        const written = traces.map(({ label: name, run, texts, keys }) => ({
          label: name,
          events: run.events.map((event, i) => ({ ...event, text: texts[i] ?? event.text, key: keys[i] ?? event.key })),
        }));
        const parsedTraces = readLogs(writeShiViz(written));
        expect(parsedTraces.map((each) => each.label)).toEqual(written.map((each) => each.label.replace(/^=/, ' =')));
        parsedTraces.forEach(({ log }, i) =>
          expect(toComparable(listEvents(log))).toEqual(toComparable(written[i]?.events ?? [])),
        );
      }),
      { numRuns: 60 },
    );
  });

  test('the default format keeps processes and clocks, and flattens event text to one line (SV2)', async () => {
    await fc.assert(
      fc.property(randomRun, ({ events }) => {
        const written = events.map((event, i) => ({ ...event, text: i % 3 === 0 ? 'two\nlines' : event.text }));
        const [parsedTrace] = readLogs(writeShiViz([{ label: '', events: written }], 'default'));
        const expected = written.map((event) => ({
          ...event,
          kind: null,
          key: null,
          text: event.text.replace('\n', ' '),
        }));
        expect(toComparable(listEvents(parsedTrace?.log as EventLog))).toEqual(toComparable(expected));
      }),
      { numRuns: 60 },
    );
  });

  test('a file starts with the parser and delimiter regexes, as ShiViz expects (SV3)', () => {
    const event: LoggedEvent = { process: 'a', clock: [] as never, kind: 'send', key: 'k 1', text: 'asks\nb' };
    const clock = VectorClock.empty.tick('a');
    expect(formatShiViz({ ...event, clock }, 'polder')).toBe('a {"a":1} send k%201\nasks\\nb\n');
    expect(formatShiViz({ ...event, clock }, 'default')).toBe('asks b\na {"a":1}\n');
    expect(writeShiViz([]).split('\n')).toEqual([POLDER_PARSER, '^=== (?<trace>.*) ===$', '']);
    expect(catchErrorCode(() => formatShiViz({ ...event, clock, process: 'a b' }, 'polder'))).toBe(
      'InvalidProcessName',
    );
  });
});

const DEFAULT_BODY = 'asks\na {"a":1}\nhears\nb {"b":1, "a":1}\n';
const HOST_FIRST_BODY = 'a {"a":1}\nasks\nb {"b":1, "a":1}\nhears\n';

describe('logs of other tools', () => {
  test.each([
    ['the default pattern, named in the file', `${DEFAULT_PARSER}\n\n${DEFAULT_BODY}`],
    ['the default pattern, as an empty first line', `\n\n${DEFAULT_BODY}`],
    ['the default pattern, without a header', DEFAULT_BODY],
    ['the host line first, as GoVector writes it', `${HOST_FIRST_PARSER}\n\n${HOST_FIRST_BODY}`],
    ['the host line first, without a header', HOST_FIRST_BODY],
    ['CRLF line endings', DEFAULT_BODY.replaceAll('\n', '\r\n')],
    ['blank lines between events', DEFAULT_BODY.replace('hears', '\n\nhears')],
    ['clock entries of 0 for processes that are not known yet', DEFAULT_BODY.replace('"a":1}', '"a":1, "b":0}')],
  ])('%s (SV4)', (_, text) => {
    const [parsedTrace] = readLogs(text);
    expect(toComparable(listEvents(parsedTrace?.log as EventLog))).toEqual([
      { process: 'a', clock: '{"a":1}', kind: null, key: null, text: 'asks' },
      { process: 'b', clock: '{"a":1,"b":1}', kind: null, key: null, text: 'hears' },
    ]);
  });

  test.each([
    ['an empty line above', `\n${HOST_FIRST_BODY}`],
    ['two empty lines above', `\n\n${HOST_FIRST_BODY}`],
    ['a title and an empty line above', `Run 7\n\n${HOST_FIRST_BODY}`],
    ['a trailing line in the default format', `\n\n${DEFAULT_BODY}end\n`],
    ['whitespace after the clocks', HOST_FIRST_BODY.replaceAll('}\n', '} \t\n')],
    ['a clock as TLA+ prints it', DEFAULT_BODY.replace('{"a":1}', '{\\"a\\":1}')],
    ['a byte-order mark, in bytes', utf8(`\ufeff${HOST_FIRST_BODY}`)],
    [
      'the time before the process, as GoVector can write it',
      HOST_FIRST_BODY.replace(/^(?=[ab] )/gm, '1700000000000 '),
    ],
  ])('pairs each event with its text, given %s (SV14)', (_, source) => {
    const [trace] = readShiViz(source);
    const log = trace?.result.type === 'valid' ? trace.result.log : null;
    expect(log && listEvents(log).map(({ process, text }) => `${process} ${text}`)).toEqual(['a asks', 'b hears']);
  });

  test('a log with an ambiguous layout is rejected, and the error suggests patterns (SV14)', () => {
    for (const text of [`Run 7\n${HOST_FIRST_BODY}`, `${DEFAULT_BODY}end\n`]) {
      expect(catchErrorCode(() => readShiViz(text))).toBe('UnknownPattern');
      expect(() => readShiViz(text)).toThrow(HOST_FIRST_PARSER);
    }
  });

  test('titles between traces are recognized without a header (SV6)', () => {
    const traces = readLogs(`=== one ===\n${HOST_FIRST_BODY}=== two ===\n${HOST_FIRST_BODY}`);
    expect(traces.map(({ label, log }) => [label, log.size])).toEqual([
      ['one', 2],
      ['two', 2],
    ]);
    const timestampedBody = HOST_FIRST_BODY.replace(/^(?=[ab] )/gm, '17 ');
    expect(readLogs(`17  \n=== one ===\n${timestampedBody}17  \n=== two ===\n${timestampedBody}`)).toHaveLength(2);
    // A delimiter in the text of an event does not separate traces.
    expect(readLogs(DEFAULT_BODY.replace('hears', '=== x ==='))).toHaveLength(1);
  });

  test('a custom pattern may have extra named groups, and may be in the file or passed in (SV5)', () => {
    const parser = '\\[(?<date>[^\\]]*)\\] \\[(?<host>\\S*)\\] (?<clock>{.*}) (?<key>\\w+): (?<event>.*)';
    const body = '[10:00] [a] {"a" : 1} x: asks\n[10:01] [b] {"a" : 1, "b" : 1} x: hears\n';
    for (const traces of [readLogs(`${parser}\n\n${body}`), readLogs(body, { parser })]) {
      const log = traces[0]?.log as EventLog;
      expect(listEvents(log).map(({ key, text }) => `${key} ${text}`)).toEqual(['x asks', 'x hears']);
    }
  });

  test('the delimiter splits a log into independent traces, and its capture group names them (SV6)', () => {
    const delimiter = '^## (?<trace>\\w+)$';
    const text = `${DEFAULT_PARSER}\n${delimiter}\n## one\n${DEFAULT_BODY}## two\n${DEFAULT_BODY}\n## three\n`;
    expect(readLogs(text).map(({ label, log }) => [label, log.size])).toEqual([
      ['one', 2],
      ['two', 2],
    ]);
    const unnamed = readLogs(`${DEFAULT_BODY}\n=====\n${DEFAULT_BODY}`, { delimiter: '^=+$' });
    expect(unnamed.map(({ label, log }) => [label, log.size])).toEqual([
      ['', 2],
      ['', 2],
    ]);
  });
});

test('the concatenated files of several processes form one log, ignoring repeated headers (SV12)', async () => {
  await fc.assert(
    fc.property(randomRun, fc.constantFrom('polder' as const, 'default' as const), ({ events, log }, format) => {
      const files = log.processes.map((process) =>
        writeShiViz([{ label: '', events: events.filter((event) => event.process === process) }], format),
      );
      const [trace] = readShiViz(files.join(''));
      expect(trace?.result.type).toBe('valid');
      expect(trace?.skipped.count).toBe(0);
      expect(trace?.result.type === 'valid' && trace.result.log.size).toBe(events.length);
    }),
    { numRuns: 60 },
  );
});

describe('malformed logs', () => {
  const findProblem = (text: string, patterns?: Partial<ShiVizPatterns>): [number, string, string] => {
    for (const { result } of readShiViz(text, patterns)) {
      if (result.type === 'malformed')
        return [result.problem.line, result.problem.reason, result.problem.expected.toString()];
    }
    throw new Error('expected a malformed log');
  };

  test('an error gives the bad clock’s line number, for any pattern and any trace (SV7, C4)', () => {
    const malformedBody = DEFAULT_BODY.replace('"b":1, ', '');
    const expected = '{"a":1,"b":1}';
    const reason = 'its clock does not count the event itself: "b" is missing or 0';
    expect(findProblem(malformedBody)).toEqual([4, reason, expected]);
    expect(findProblem(`\n\n${malformedBody}`)).toEqual([6, reason, expected]);
    expect(findProblem(`\n^--$\n${DEFAULT_BODY}--\nnoise\n\n${malformedBody}`)).toEqual([13, reason, expected]);
    expect(findProblem(HOST_FIRST_BODY.replace('"b":1, ', ''))).toEqual([3, reason, expected]);
    const parser = '(?<event>.*)\\n+(?<host>\\S+)\\n(?<clock>{.*})';
    expect(findProblem('asks\na\n{"a":1}\nhears\n\nb\n{"a":1}\n', { parser })).toEqual([7, reason, expected]);
  });

  test.each([
    ['{"b":1, "a":1}x}', 'its clock is not JSON'],
    ['{"b":1, "a":-1}', 'it counts -1 events of "a"'],
    ['{"b":1, "a":1.5}', 'it counts 1.5 events of "a"'],
    ['{"b":1, "a":"1"}', 'it counts "1" events of "a"'],
    ['{"b":1, "a":1e99}', 'it counts 1e+99 events of "a"'],
    ['{"b":1, "a":{}}', 'it counts {} events of "a"'],
  ])('the error for the invalid clock %s names its line (SV8, C4)', (clock, expectedReason) => {
    const [line, reason] = findProblem(`asks\na {"a":1}\nhears\nb ${clock}\n`);
    expect(line).toBe(4);
    expect(reason).toContain(expectedReason);
  });

  test('lines that belong to no event are counted, and the first is reported (SV9)', () => {
    const [trace] = readShiViz(`\n\n${DEFAULT_BODY}what is this\n\nand this\n`);
    expect(trace?.skipped).toEqual({ count: 2, firstLine: 7 });
    expect(readShiViz(DEFAULT_BODY)[0]?.skipped.count).toBe(0);
  });

  test('a file without events, and an invalid pattern, are rejected with a code (SV10)', () => {
    expect(catchErrorCode(() => readShiViz(''))).toBe('NoEvents');
    expect(catchErrorCode(() => readShiViz('just\nsome\ntext\n'))).toBe('NoEvents');
    expect(catchErrorCode(() => readShiViz(DEFAULT_BODY, { parser: '(?<host>.*) (?<clock>.*)' }))).toBe(
      'MalformedPattern',
    );
    expect(catchErrorCode(() => readShiViz(DEFAULT_BODY, { parser: '(?<host>(?<clock>(?<event>' }))).toBe(
      'MalformedPattern',
    );
    expect(catchErrorCode(() => readShiViz(DEFAULT_BODY, { delimiter: 'x*' }))).toBe('MalformedPattern');
    expect(catchErrorCode(() => readShiViz(DEFAULT_BODY, { parser: '(?<host>)(?<clock>)(?<event>)' }))).toBe(
      'NoEvents',
    );
    expect(catchErrorCode(() => readShiViz(`x\n${'h'.repeat(300)} {"a":1}`))).toBe('InvalidMemberId');
  });

  test('too many processes are rejected with a code (SV11)', () => {
    const lines = Array.from({ length: 1025 }, (_, i) => `x\np${i} {"p${i}":1}\n`);
    expect(catchErrorCode(() => readShiViz(lines.join('')))).toBe('EventLogLimit');
    expect(readLogs(lines.slice(1).join(''))[0]?.log.processes.length).toBe(1024);
  });

  test('a mutated file yields traces or an error code, and clock errors point to a real line (SV13)', async () => {
    const edit = fc.record({
      offset: fc.nat(),
      deleteCount: fc.nat(6),
      insertedText: fc.constantFrom('', '\n', '{', '}', '"', '0', '9', 'a', ' ', '=== x ===\n'),
    });
    const format = fc.constantFrom('polder' as const, 'default' as const);
    await fc.assert(
      fc.property(randomRun, format, fc.array(edit, { minLength: 1, maxLength: 4 }), ({ events }, logFormat, edits) => {
        let text = writeShiViz([{ label: '', events }], logFormat);
        for (const { offset, deleteCount, insertedText } of edits) {
          const position = offset % (text.length + 1);
          text = text.slice(0, position) + insertedText + text.slice(position + deleteCount);
        }
        const code = catchErrorCode(() => {
          for (const { result } of readShiViz(text)) {
            if (result.type !== 'malformed') continue;
            expect(text.split('\n')[result.problem.line - 1]).toContain(result.problem.process);
            expect(result.problem.reason).not.toBe('');
          }
        });
        expect(['nothing thrown', 'NoEvents', 'MalformedPattern', 'UnknownPattern', 'InvalidMemberId']).toContain(code);
      }),
      { numRuns: 300 },
    );
  });
});
