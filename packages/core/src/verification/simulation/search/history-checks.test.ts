import { expect, test } from 'vitest';
import type { HistoryEvent } from '../../checkers/index.ts';
import { linearizable } from './check.ts';
import { HistoryChecks } from './history-checks.ts';

test('a violation is thrown again on the next update, in case a member swallowed the first error', () => {
  const checks = new HistoryChecks([linearizable()], 'register', () => 7);
  const createEvent = (index: number, type: HistoryEvent['type'], value: number | null): HistoryEvent => ({
    index,
    process: 1,
    type,
    f: 'read',
    key: 'x',
    value,
    time: index,
  });
  const history = [createEvent(0, 'invoke', null), createEvent(1, 'ok', 5)];
  const violationMessage = /nobody had written that/;
  expect(() => checks.update(history)).toThrow(violationMessage);
  history.push(createEvent(2, 'invoke', null));
  expect(() => checks.update(history)).toThrow(violationMessage);
});
