import type { KvResult } from '@polder/core/kv/internal';
import { expect, test } from 'vitest';
import { hashToken, Tokens } from './tokens.ts';

const TTL_SECONDS = 20;
const TTL_US = TTL_SECONDS * 1_000_000;
const ANN = { user: 'ann', since: 3 };

function loginResult(token: string): KvResult {
  const answer = { type: 'letIn', caller: ANN, token: hashToken(token) } as const;
  return { type: 'ok', response: { type: 'auth', header: { revision: 1 }, answer } };
}

test('a token expires a fixed time after its last use', () => {
  const tokens = new Tokens(TTL_SECONDS);
  tokens.onApplied(0, loginResult('a'));
  tokens.onApplied(0, loginResult('b'));
  expect(tokens.findCaller(TTL_US - 1, 'a')).toEqual(ANN);
  expect(tokens.findCaller(TTL_US, 'b')).toBeNull();
  expect(tokens.findCaller(2 * TTL_US - 2, 'a')).toEqual(ANN);
  tokens.onApplied(2 * TTL_US, loginResult('c'));
  expect(tokens.size).toBe(2);
  expect(tokens.findCaller(4 * TTL_US, 'a')).toBeNull();
});
