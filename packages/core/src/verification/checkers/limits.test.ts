import { expect, test } from 'vitest';
import type { HistoryEvent } from './history.ts';
import { checkLinearizable } from './linearizable.ts';
import { LinearizabilityChecker } from './linearizable-stream.ts';

/**
 * Returns a counter history: additions of unknown outcome, then reads. Thousands of subsets of the additions have the
 * same sum, which makes the history expensive to check.
 */
function counterHistory(additionCount: number, readResults: readonly number[], key = 'x'): HistoryEvent[] {
  const operations = [
    ...Array.from({ length: additionCount }, (_, i) => ({
      f: 'add',
      argument: 1 + (i % 5),
      type: 'info' as const,
      value: null,
    })),
    ...readResults.map((value) => ({ f: 'read', argument: null, type: 'ok' as const, value })),
  ];
  return operations.flatMap(({ f, argument, type, value }, process) => [
    { index: 2 * process, time: 0, process, f, key, type: 'invoke', value: argument },
    { index: 2 * process + 1, time: 0, process, f, key, type, value },
  ]);
}

function checkStreaming(history: readonly HistoryEvent[], maxStates: number) {
  const checker = new LinearizabilityChecker('counter', { maxStates });
  for (const event of history) checker.add(event);
  return checker.verdict();
}

const MAX_STATES = 10_000;

test.each([
  [
    'a whole history',
    (history: HistoryEvent[]) => checkLinearizable(history, { model: 'counter', maxStates: MAX_STATES }),
  ],
  ['a stream', (history: HistoryEvent[]) => checkStreaming(history, MAX_STATES)],
])('L4: checking %s stops early if states are costly to compare, but decides an easy case', (_, check) => {
  const { result, reason, states } = check(counterHistory(400, [300, 200]));
  expect(result).toBe('unknown');
  expect(reason).toContain('raise maxStates');
  expect(states).toBeLessThan(MAX_STATES);
  expect(check(counterHistory(10, [20, 10])).result).toBe('invalid');
});

test('L4: the streaming checker finds a violation on one key after hitting maxStates on another', () => {
  const invalidKeyHistory = counterHistory(0, [7], 'y').map((event) => ({
    ...event,
    process: 1_000,
    index: event.index + 1_000,
  }));
  expect(checkStreaming([...counterHistory(400, [300, 200, 100]), ...invalidKeyHistory], 1_000).violation?.key).toBe(
    'y',
  );
});
