import { expect, test } from 'vitest';
import { drawText } from '../drawing/text.ts';
import { clientOf, formatHistory, pairOperations } from '../history.ts';
import {
  checkCausal,
  checkConvergence,
  checkLinearizable,
  checkSequential,
  checkSessions,
  checkTransactions,
} from '../index.ts';
import { LinearizabilityChecker } from '../linearizable-stream.ts';
import { readHistory } from './read-history.ts';

type Row = readonly [client: unknown, f: string, value: unknown];

function jsonLines(...rows: readonly Row[]): string {
  const lines = rows.flatMap(([process, f, value]) => [
    { process, type: 'invoke', f, value: f === 'read' ? null : value },
    { process, type: 'ok', f, value },
  ]);
  return lines.map((line) => JSON.stringify(line)).join('\n');
}

const edn = (client: string): string =>
  `{:process ${client} :type :invoke :f :write :value 1}\n{:process ${client} :type :ok :f :write :value 1}`;
const jepsenLog = (prefix: string, separator = ' '): string =>
  ['invoke', 'ok'].map((type) => [prefix, `:${type}`, ':write', '1'].join(separator)).join('\n');
const UUID = 'f81d4fae-7dec-11d0-a765-00a0c91e6bf6';

test.each([
  ['ann', jsonLines(['ann', 'write', 1])],
  ['-1', jsonLines([-1, 'write', 1])],
  [1, jsonLines(['1', 'write', 1])],
  [1, edn('"1"')],
  ['ann', edn(':ann')],
  ['ann', edn('ann')],
  ['Ann Lee', edn('"Ann Lee"')],
  [UUID, edn(`#uuid "${UUID}"`)],
  ['ann', jepsenLog('INFO  jepsen.util - :ann')],
  ['n1:7000/ann', jepsenLog('n1:7000/ann')],
  ['Ann Lee', jepsenLog('"Ann Lee"')],
  ['Ann Lee', jepsenLog('Ann Lee', '\t')],
  ['Ann Lee', jepsenLog('INFO  jepsen.util - Ann Lee', '\t')],
  ['ann', jepsenLog('12:00:01 INFO ann', '\t')],
])('reads the client %j and writes it back (%#)', (client, text) => {
  const { events, doubt: uncertaintyReason } = readHistory(text);
  expect([events.map(clientOf), uncertaintyReason]).toEqual([[client, client], null]);
  expect(readHistory(formatHistory(events)).events.map(clientOf)).toEqual([client, client]);
});

test('a named client never gets the process number of a numbered client, even a later one', () => {
  const { events } = readHistory(
    jsonLines(['ann', 'write', 1], [0, 'write', 2], ['bob', 'write', 3], ['2', 'write', 4]),
  );
  expect(pairOperations(events).map(({ process }) => process)).toEqual([1, 0, 3, 2]);
});

test('the verdict is uncertain if a process named "nemesis" (the fault injector) invokes client functions', () => {
  const getUncertaintyReason = (f: string) => readHistory(jsonLines(['nemesis', f, 1], ['ann', 'write', 2])).doubt;
  expect([getUncertaintyReason('partition'), getUncertaintyReason('write')]).toEqual([
    null,
    expect.stringMatching(/^line 1 .* rename it$/),
  ]);
});

test('the messages of all checkers use client names', () => {
  const rows: Row[] = [
    ['ann', 'write', 1],
    ['bob', 'read', 1],
    ['bob', 'read', null],
    ['ann', 'read', 1],
  ];
  const { events } = readHistory(jsonLines(...rows));
  const operations = pairOperations(events);
  const streamingChecker = new LinearizabilityChecker('register');
  const staleReadHistory = jsonLines(['bob', 'txn', [['append', 'x', 1]]], ['bob', 'txn', [['r', 'x', []]]]);
  const verdicts = [
    ...[checkCausal, checkSessions, checkSequential, checkConvergence].map((check) => check(operations)),
    checkTransactions(pairOperations(readHistory(staleReadHistory).events), { model: 'strong-session-serializable' }),
  ];
  const violations = [
    checkLinearizable(events).violation,
    events.map((event) => streamingChecker.add(event)).at(-1),
    ...verdicts.map((verdict) => verdict.violations[0]),
  ];
  for (const violation of violations) {
    expect(violation?.sentence).toMatch(/process bob/i);
    expect(violation?.sentence).not.toMatch(/process \d/i);
  }
});

test('a drawing shows client names, and keeps long names within the maximum width', () => {
  const operations = pairOperations(
    readHistory(jsonLines(['<b>ann', 'write', 1], ['名'.repeat(60), 'read', 1])).events,
  );
  const text = drawText({ operations, ascii: true });
  expect(text).toContain('<b>ann');
  expect(Math.max(...text.split('\n').map((line) => line.length))).toBeLessThanOrEqual(80);
});
