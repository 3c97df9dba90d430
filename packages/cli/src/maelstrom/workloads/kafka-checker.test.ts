import { expect, test } from 'vitest';
import { history, type PartialOperation } from '../../../test/maelstrom/history.ts';
import { checkLog, type OffsetMessage } from './kafka-checker.ts';
import type { Operation } from './workload.ts';

const send = (message: number, result: number, overrides: Partial<Operation> = {}) => ({
  f: 'send',
  value: { key: 'k', message },
  result,
  ...overrides,
});
const poll = (from: number, pairs: OffsetMessage[], overrides: Partial<Operation> = {}) => ({
  f: 'poll',
  value: null,
  result: [{ from: { k: from }, messages: { k: pairs } }],
  ...overrides,
});
const drain = (...pairs: OffsetMessage[]) => ({ ...poll(0, pairs, { final: true }), f: 'drain' });

function countAnomalies(...operations: PartialOperation[]): Record<string, number> {
  return checkLog(history(...operations)).metrics['anomalies'] as Record<string, number>;
}

test('a log that all clients read in order is valid, even with gaps between offsets', () => {
  const findings = checkLog(
    history(send(1, 0), send(2, 5), poll(0, [[0, 1]]), poll(1, [[5, 2]]), drain([0, 1], [5, 2])),
  );
  expect(findings).toMatchObject({ result: 'valid', metrics: { sent: 2, acknowledged: 2, anomalies: {} } });
});

test('finds and names each anomaly', () => {
  const twoSends = [send(1, 0), send(2, 1)];
  expect(countAnomalies(send(1, 0), send(2, 0, { process: 1 }), drain([0, 1]))).toMatchObject({
    'inconsistent-offsets': 1,
  });
  expect(countAnomalies(send(1, 0), drain([0, 1], [1, 1]))).toEqual({ duplicate: 1 });
  expect(countAnomalies(...twoSends, drain([1, 2]))).toEqual({ 'lost-write': 1, 'poll-skip': 1 });
  expect(countAnomalies(...twoSends, drain([0, 1]))).toEqual({ unseen: 1 });
  expect(
    countAnomalies(...twoSends, send(3, 2), poll(0, [[0, 1]]), poll(1, [[2, 3]]), drain([0, 1], [1, 2], [2, 3])),
  ).toEqual({
    'poll-skip': 1,
  });
  expect(
    countAnomalies(
      ...twoSends,
      send(3, 2),
      poll(0, [
        [0, 1],
        [2, 3],
      ]),
      drain([0, 1], [1, 2], [2, 3]),
    ),
  ).toEqual({
    'int-poll-skip': 1,
  });
  expect(countAnomalies(...twoSends, poll(1, [[0, 1]]), drain([0, 1], [1, 2]))).toEqual({ 'nonmonotonic-poll': 1 });
  expect(
    countAnomalies(
      ...twoSends,
      poll(0, [
        [0, 1],
        [0, 1],
      ]),
      drain([0, 1], [1, 2]),
    ),
  ).toEqual({ 'int-nonmonotonic-poll': 1 });
  expect(countAnomalies(send(1, 1), send(2, 0), drain([0, 2], [1, 1]))).toEqual({ 'nonmonotonic-send': 1 });
  expect(countAnomalies(send(1, 0, { outcome: 'fail', result: null }), drain([0, 1]))).toEqual({ 'aborted-read': 1 });
  expect(countAnomalies(drain([0, 7]))).toEqual({ 'invented-message': 1 });
});

test('offsets from two processes may be in any order', () => {
  expect(countAnomalies(send(1, 1), send(2, 0, { process: 1 }), drain([0, 2], [1, 1]))).toEqual({});
});

test('flags a committed offset that no commit wrote, unless some commit has an unknown outcome', () => {
  const commit = { f: 'commit', value: null, result: { k: 0 } };
  const assign = { f: 'assign', value: ['k'], result: { k: 1 } };
  const sendAndDrain = [send(1, 0), drain([0, 1])];
  expect(countAnomalies(commit, assign, ...sendAndDrain)).toEqual({ 'invented-commit': 1 });
  expect(countAnomalies(commit, { ...assign, result: { k: 0 } }, ...sendAndDrain)).toEqual({});
  expect(countAnomalies({ ...commit, outcome: 'info', result: null }, assign, ...sendAndDrain)).toEqual({});
});

test('a message with an unknown outcome may be missing', () => {
  const indeterminate = send(2, 0, { outcome: 'info', result: null });
  expect(countAnomalies(send(1, 0), indeterminate, drain([0, 1]))).toEqual({});
  expect(countAnomalies(send(1, 0), indeterminate, drain([0, 1], [1, 2]))).toEqual({});
});

test('without a complete final read, the result is unknown and no message is reported as unseen', () => {
  expect(checkLog(history(send(1, 0)))).toMatchObject({ result: 'unknown', metrics: { anomalies: {} } });
});
