import { describe, expect, test } from 'vitest';
import { canonicalJson } from '../history.ts';
import { EdnReader } from './edn.ts';

const read = (text: string): unknown => new EdnReader(text).readForm();

describe('two values are equal exactly when EDN says so (F2)', () => {
  test.each([
    ['[1 2]', '(1, 2)'],
    ['#{1 2 3}', '#{3 1 2}'],
    ['{:a 1 :b 2}', '{:b 2 :a 1}'],
    ['#:person{:name 1 :_/age 2 :other/x 3}', '{:person/name 1 :age 2 :other/x 3}'],
    ['7', '7N'],
    ['+7', '7'],
    ['-0', '0'],
    ['12345678901234567890', '12345678901234567890N'],
    ['1.50', '1.5'],
    ['1e3', '1000.0'],
    ['2/4', '1/2'],
    ['4/2', '2'],
    ['"\\u0041"', '"A"'],
    ['\\u0041', '\\A'],
    ['\\newline', '\\u000a'],
    ['#uuid "F81D4FAE-7DEC-11D0-A765-00A0C91E6BF6"', '#uuid "f81d4fae-7dec-11d0-a765-00a0c91e6bf6"'],
    ['#inst "2026-01-01T01:30:00.500+01:30"', '#inst "2026-01-01T00:00:00.5Z"'],
    ['#_ discarded 1', '1 ; a comment'],
    ['[1 #_ #_ 2 3 4]', '[1\u00a04]'],
    ['##Inf', '1e999'],
  ])('%s equals %s', (one, other) => {
    expect(canonicalJson(read(one))).toBe(canonicalJson(read(other)));
  });

  const distinctValues = [
    'nil',
    'false',
    '"false"',
    '1',
    '"1"',
    '1.0',
    '1M',
    '1.0M',
    '"1M"',
    '1/2',
    '"1/2"',
    '\\1',
    '"\'1"',
    ':1',
    '":1"',
    '1x',
    '9007199254740992',
    '9007199254740993',
    '"9007199254740993"',
    '[]',
    '{}',
    '#{}',
    '""',
    '[nil]',
    '#{nil}',
    '[[1]]',
    '[#{1}]',
    '{1 2}',
    '{"1" 2}',
    '{:1 2}',
    '{":1" 2}',
    '{nil 2}',
    '{"nil" 2}',
    '{"null" 2}',
    '{[1] 2}',
    '{"[1]" 2}',
    '#a 1',
    '#b 1',
    '{"#a" 1}',
    '{"#set" []}',
    '#inst "2026-01-01T00:00:00Z"',
    '"2026-01-01T00:00:00Z"',
    '#inst "2026-01-01T00:00:00.000000001Z"',
    '##Inf',
    '"##Inf"',
    '##NaN',
    '\\a',
    'a',
    '"a"',
    '"\\\\a"',
    '"\'a"',
    '"\\"a\\""',
    '#"a"',
  ];

  test('similar-looking values stay distinct', () => {
    const seen = new Map<string, string>();
    for (const text of distinctValues) {
      const value = canonicalJson(read(text));
      expect(seen.get(value), `${text} is read as ${value}`).toBeUndefined();
      seen.set(value, text);
    }
  });
});

test.each([
  ['{:a 1 :a 2}', 'has a map with the key ":a" twice'],
  ['#:person [1]', 'has a namespace without a map after it'],
  ['#', 'has a "#" with nothing to read after it'],
  ['#_', 'ends unexpectedly'],
])('%s is rejected (F3)', (text, message) => {
  expect(() => read(text)).toThrow(message);
});
