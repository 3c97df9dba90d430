import { describe, expect, it } from 'vitest';
import type { Level } from '../../../registers/index.ts';
import type { HistoryEvent } from '../../checkers/index.ts';
import type { Check } from '../../simulation/search/check.ts';
import { causalSessions, validResponses } from './checks.ts';

interface Step {
  readonly f: 'read' | 'write';
  readonly key?: string;
  readonly requestedLevel: Level;
  /** The weakest consistency level that the client accepts instead of the requested one. */
  readonly degradeTo?: Level;
  /** The consistency level at which the request was actually served. */
  readonly level: Level;
  /** The value that is written or read. */
  readonly v: number | null;
  readonly fails?: boolean;
  /** The client whose session includes this step. If absent, the step belongs to no session. */
  readonly client?: number;
}

function checkSteps(steps: readonly Step[], check: Check = validResponses(new Map([['preloaded', -1]]))): string {
  const history = steps.flatMap(
    ({ f, key = 'k', requestedLevel, degradeTo = null, level, v, fails = false, client }, i): HistoryEvent[] => {
      const commonFields = { process: client ?? 100 + i, f, key, time: 0 };
      const request = {
        level: requestedLevel,
        v: f === 'write' ? v : null,
        token: '',
        session: client !== undefined,
        degradeTo,
      };
      return [
        { ...commonFields, index: 2 * i, type: 'invoke', value: request },
        {
          ...commonFields,
          index: 2 * i + 1,
          type: fails ? 'fail' : 'ok',
          value: fails ? 'NoMajority' : { level, token: null, v },
        },
      ];
    },
  );
  const checker = check.begin('levels');
  for (const event of history) checker.add(event);
  return checker.judge().sentence;
}

const WRITE = { f: 'write', requestedLevel: 'eventual', level: 'eventual', v: 1 } as const;

describe('the validResponses check', () => {
  it('accepts responses with a permitted level and a previously written value', () => {
    const reads = [
      { f: 'read', requestedLevel: 'weak', level: 'weak', v: 1 },
      { f: 'read', requestedLevel: 'strong', degradeTo: 'eventual', level: 'eventual', v: null },
      { f: 'read', key: 'preloaded', requestedLevel: 'causal', level: 'causal', v: -1 },
    ] as const;
    expect(checkSteps([WRITE, ...reads])).toBe('');
  });

  it('rejects a response with a weaker consistency level than the client accepts', () => {
    expect(checkSteps([{ ...WRITE, requestedLevel: 'strong' }])).toContain(
      'served at eventual, but its client requires strong',
    );
    expect(checkSteps([{ ...WRITE, requestedLevel: 'strong', degradeTo: 'causal' }])).toContain('requires causal');
  });

  it.each([
    ['belongs to another key', [WRITE, { f: 'read', key: 'other', requestedLevel: 'weak', level: 'weak', v: 1 }]],
    [
      'comes from a failed write',
      [
        { ...WRITE, fails: true },
        { f: 'read', requestedLevel: 'weak', level: 'weak', v: 1 },
      ],
    ],
    ['was written only later', [{ f: 'read', requestedLevel: 'weak', level: 'weak', v: 1 }, WRITE]],
  ] as const)('rejects a read of a value that %s', (_, steps) => {
    expect(checkSteps(steps)).toContain('which nobody had written there');
  });
});

describe('sessions', () => {
  const causalWrite = { f: 'write', requestedLevel: 'causal', level: 'causal', v: 1, client: 1 } as const;

  it.each(['causal', 'strong'] as const)('a %s read must see its session’s causal writes', (level) => {
    const matchingRead = { f: 'read', requestedLevel: level, level, v: 1, client: 1 } as const;
    expect(checkSteps([causalWrite, matchingRead], causalSessions())).toBe('');
    expect(checkSteps([causalWrite, { ...matchingRead, v: null }], causalSessions())).not.toBe('');
    expect(checkSteps([causalWrite, { ...matchingRead, v: null, client: 2 }], causalSessions())).toBe('');
  });
});
