import { expect, test } from 'vitest';
import { canonicalJson, isDefinite, parseLine } from './protocol.ts';

test('a line without a required field is rejected, and the error names the field', () => {
  const validLine = '{"src":"n1","dest":"n2","body":{"type":"hello","msg_id":1}}';
  expect(parseLine(validLine, 'n1')).toEqual({ type: 'message', message: JSON.parse(validLine) });
  for (const [line, problem] of [
    ['hello', 'is not JSON'],
    ['[1]', 'is not an object'],
    [validLine.replace('n1', 'n2'), 'has the src "n2"; expected its own id "n1"'],
    ['{"src":"n1","body":{"type":"a"}}', 'has no dest'],
    ['{"src":"n1","dest":"n2"}', 'has no body'],
    ['{"src":"n1","dest":"n2","body":{}}', 'a body without a type'],
    [validLine.replace('"msg_id":1', '"in_reply_to":"1"'), 'in_reply_to that is not an integer'],
  ] as const) {
    const parsed = parseLine(line, 'n1');
    expect(parsed.type === 'invalid' && parsed.problem, line).toContain(problem);
  }
  // A node may forward a client's message unchanged.
  expect(parseLine(validLine.replace('n1', 'c7'), 'n1').type).toBe('message');
});

test('timeouts, crashes and unknown error codes are not definite errors', () => {
  expect([1, 10, 11, 12, 14, 20, 21, 22, 30].filter((code) => !isDefinite(code))).toEqual([]);
  expect([0, 13, 2, 999, 1000, 4711].filter(isDefinite)).toEqual([]);
});

test('JSON values are equal regardless of the order of their keys', () => {
  expect(canonicalJson({ b: [1, { d: 1, c: null }], a: 'x' })).toBe(
    canonicalJson({ a: 'x', b: [1, { c: null, d: 1 }] }),
  );
  expect(canonicalJson('1')).not.toBe(canonicalJson(1));
});

test('64-bit IDs keep all digits', () => {
  const line = '{"src":"n1","dest":"c1","body":{"type":"generate_ok","id":9007199254740993}}';
  const [first, second] = [line, line.replace('993}', '992}')].map((json) => {
    const parsed = parseLine(json, 'n1');
    return parsed.type === 'message' ? parsed.message : null;
  });
  expect(JSON.stringify(first)).toBe(line);
  expect(canonicalJson(first?.body['id'])).toBe('9007199254740993');
  expect(canonicalJson(second?.body['id'])).toBe('9007199254740992');
});
