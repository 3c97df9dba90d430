import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { utf8 } from '../../../base/bytes.ts';
import { PolderError } from '../../../base/error.ts';
import { canonicalJson } from '../history.ts';
import { checkLinearizable, type HistoryEvent, readHistory } from '../index.ts';

/** Values that a parser could easily confuse. */
const VALUE = fc.constantFrom<unknown>(null, 0, 1, '1', 'é', 'è', '', 'nil', ':a', [1, null], '9007199254740993', -5);
const OPERATION = fc.record({
  process: fc.nat(2),
  f: fc.constantFrom('read', 'write'),
  key: fc.constantFrom('x', 'y'),
  value: VALUE,
});

type Event = Pick<HistoryEvent, 'process' | 'type' | 'f' | 'key' | 'value'>;

const HISTORY = fc.array(OPERATION, { minLength: 1, maxLength: 8 }).map((operations) => {
  return operations.flatMap(({ f, value, ...commonFields }): Event[] => [
    { ...commonFields, f, type: 'invoke', value: f === 'read' ? null : value },
    { ...commonFields, f, type: 'ok', value },
  ]);
});

const edn = (value: unknown): string =>
  Array.isArray(value) ? `[${value.map(edn).join(' ')}]` : value === null ? 'nil' : JSON.stringify(value);
const ednLines = (events: readonly Event[]): string[] =>
  events.map((event) => {
    const { process, type, f, key, value } = event;
    return `{:process ${process}, :type :${type}, :f :${f}, :key ${edn(key)}, :value ${edn(value)}}`;
  });

const LAYOUTS: Readonly<Record<string, (events: readonly Event[]) => string>> = {
  'JSON lines': (events) => events.map((event) => JSON.stringify(event)).join('\n'),
  'JSON lines with trailing commas': (events) =>
    events.map((event) => JSON.stringify(event).replace(/\}$/, ', }')).join('\n'),
  'JSON lines with all numbers written as strings': (events) =>
    events
      .map((event, i) => JSON.stringify({ ...event, process: `${event.process}`, index: `${i}`, time: `${i}` }))
      .join('\n'),
  'JSON lines with upper-case event types': (events) =>
    events.map((event) => JSON.stringify({ ...event, type: event.type.toUpperCase() })).join('\n'),
  'an indented array with trailing commas': (events) =>
    JSON.stringify(events, null, 2).replace(/(?<=[^\s[{,])(?=\n *[\]}])/g, ','),
  'a JSON array': (events) => JSON.stringify(events),
  'an indented array': (events) => JSON.stringify(events, null, 2),
  'indented objects': (events) => events.map((event) => JSON.stringify(event, null, 4)).join('\n'),
  'EDN lines': (events) => ednLines(events).join('\n'),
  'an EDN vector': (events) => `[${ednLines(events).join('\n ')}]`,
  'an EDN list of records': (events) => `(${ednLines(events).join(' ').replaceAll('{:p', '#jepsen.history.Op{:p')})`,
};

const TEXT_VARIANTS: Readonly<Record<string, (text: string) => string>> = {
  'without changes': (text) => text,
  'with CRLF': (text) => text.replaceAll('\n', '\r\n'),
  'with CR': (text) => `${text}\n`.replaceAll('\n', '\r'),
  'with empty lines': (text) => `\n\n${text.replaceAll('\n', '\n\n')}\n \n`,
  'with trailing whitespace': (text) => text.replaceAll('\n', ' \t\n'),
  'with a title': (text) => `Run 17 (draft), 10:30\n\n${text}`,
  'in a Markdown code fence': (text) => `\`\`\`\n${text}\n\`\`\`\n`,
};

const ENCODINGS: Readonly<Record<string, (text: string) => Uint8Array | string>> = {
  text: (text) => text,
  'UTF-8': utf8,
  'UTF-8 with a BOM': (text) => utf8(`\ufeff${text}`),
};

const oneOf = <Value>(choices: Readonly<Record<string, Value>>): fc.Arbitrary<string> =>
  fc.constantFrom(...Object.keys(choices));

test('a history parses the same in any layout, line ending and encoding (F1)', async () => {
  await fc.assert(
    fc.property(
      HISTORY,
      oneOf(LAYOUTS),
      oneOf(TEXT_VARIANTS),
      oneOf(ENCODINGS),
      (events, layout, variant, encoding) => {
        const text = (TEXT_VARIANTS[variant] as (text: string) => string)(
          (LAYOUTS[layout] as (events: readonly Event[]) => string)(events),
        );
        const parsedHistory = readHistory((ENCODINGS[encoding] as (text: string) => Uint8Array | string)(text));
        const expected = events.map((event, index) => ({ ...event, index, time: index }));
        expect(parsedHistory.events.map(({ process, type, f, key }) => [process, type, f, key])).toEqual(
          expected.map(({ process, type, f, key }) => [process, type, f, key]),
        );
        expect(checkLinearizable(parsedHistory.events).result).toBe(checkLinearizable(expected).result);
      },
    ),
    { numRuns: 400 },
  );
});

test('a randomly corrupted file either parses or throws MalformedHistory (F3)', async () => {
  const edit = fc.record({
    position: fc.nat(),
    deleteCount: fc.nat(5),
    insertion: fc.constantFrom('', '\n', '"', '{', ']', ':', '#', '\\', ' ', '0', '\r'),
  });
  await fc.assert(
    fc.property(HISTORY, oneOf(LAYOUTS), fc.array(edit, { minLength: 1, maxLength: 3 }), (events, layout, edits) => {
      let text = (LAYOUTS[layout] as (events: readonly Event[]) => string)(events);
      for (const { position, deleteCount, insertion } of edits) {
        const offset = position % (text.length + 1);
        text = text.slice(0, offset) + insertion + text.slice(offset + deleteCount);
      }
      try {
        for (const { value } of readHistory(text).events) canonicalJson(value);
      } catch (error) {
        expect(error).toBeInstanceOf(PolderError);
        expect((error as PolderError).code).toBe('MalformedHistory');
      }
    }),
    { numRuns: 600 },
  );
});
