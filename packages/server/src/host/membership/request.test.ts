import { describe, expect, it } from 'vitest';
import { parseMembershipCall } from './request.ts';

const parse = (request: unknown, extraFields: object = {}) =>
  parseMembershipCall(JSON.stringify({ request, ...extraFields }));

describe('a request to change the membership', () => {
  it('keeps all its fields when parsed, and has a default timeout of five seconds', () => {
    const changes = [
      { type: 'promote', member: 4 },
      { type: 'remove', member: 2 },
    ];
    expect(parse({ type: 'change', changes })).toEqual({
      request: { type: 'change', changes, waits: false },
      timeoutMs: 5_000,
    });
    expect(parse({ type: 'add', host: 'h', port: 1 }, { timeoutMs: 9 })).toEqual({
      request: { type: 'add', host: 'h', port: 1 },
      timeoutMs: 9,
    });
    expect(parse({ type: 'transfer', to: 0 }).request).toEqual({ type: 'transfer', to: 0 });
  });

  it.each([
    ['no request', undefined],
    ['an unknown type', { type: 'erase' }],
    ['no changes', { type: 'change', changes: [] }],
    ['too many changes', { type: 'change', changes: Array(32).fill({ type: 'remove', member: 1 }) }],
    ['an addLearner change', { type: 'change', changes: [{ type: 'addLearner', member: 1 }] }],
    ['a member name instead of an id', { type: 'change', changes: [{ type: 'remove', member: 'm1' }] }],
    ['an out-of-range port', { type: 'add', host: 'h', port: 65_536 }],
    ['no host', { type: 'readdress', member: 1, port: 1 }],
    ['an overlong host name', { type: 'add', host: 'h'.repeat(256), port: 1 }],
    ['a negative transfer target', { type: 'transfer', to: -1 }],
  ])('is rejected as a whole if it has %s', (_, request) => {
    expect(() => parse(request)).toThrow(expect.objectContaining({ code: 'InvalidRequest' }));
  });

  it.each([0, -1, 60_001, '5'])('is rejected if its timeout is %s ms', (timeoutMs) => {
    expect(() => parse({ type: 'transfer', to: 0 }, { timeoutMs })).toThrow('timeoutMs must be from 1 to 60000');
  });
});
