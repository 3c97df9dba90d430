/** Boundary tests for the limits that bound a member's memory. */
import { utf8 } from '@polder/core/internal';
import { describe, expect, onTestFinished, test } from 'vitest';
import { parseLinkRules } from './api/http/faults.ts';
import { JsonSplitter } from './api/http/gateway/json-objects.ts';
import { SYSTEM_CLOCK } from './base/clock.ts';
import { SessionRecords } from './embed/sessions/session-records.ts';
import { DiskSnapshotReceiver, DiskSnapshotSource } from './embed/state-machine/disk/disk-copy.ts';
import { PendingTransactions } from './sqlite/write/calls.ts';
import { FaultyLink } from './transport/link-faults.ts';

const MIB = 1024 * 1024;
const RULE = { peer: '*', direction: 'in', mode: 'block' };
const parseRules = (rules: readonly object[]) => parseLinkRules(JSON.stringify(rules), []);
const split = (json: string, maxBytes: number) => [...new JsonSplitter(maxBytes).push(utf8(json))];

function sendChunkLength(bytes: number): void {
  const length = Buffer.alloc(4);
  length.writeUInt32LE(bytes);
  new DiskSnapshotReceiver().write(new Uint8Array(length));
}

test.each<[name: string, max: number, attempt: (size: number) => unknown, error: RegExp]>([
  ['link fault rules in a request', 256, (count) => parseRules(Array(count).fill(RULE)), /at most 256/],
  ['the delay of a link', 60_000, (delayMs) => parseRules([{ ...RULE, mode: 'delay', delayMs }]), /delayMs/],
  ['the drop rate of a link', 1, (dropRate) => parseRules([{ ...RULE, mode: 'drop', dropRate }]), /dropRate/],
  ['bytes of a JSON request', 100, (bytes) => split(`{${' '.repeat(bytes - 2)}}`, 100), /100 bytes/],
  ['values in a JSON request', 50_000, (count) => split(`{"a":[${'0,'.repeat(count - 2)}0]}`, MIB), /50000 values/],
  [
    'bytes of a sent chunk',
    64 * MIB,
    (bytes) => new DiskSnapshotSource(1, () => [new Uint8Array(bytes)]),
    /failed to copy/,
  ],
  ['bytes of a received chunk', 64 * MIB, sendChunkLength, /too long/],
])('%s: %i is accepted, and one more is rejected', (_, max, attempt, error) => {
  expect(() => attempt(max)).not.toThrow();
  expect(() => attempt(max + 1)).toThrow(error);
});

test('a state snapshot is rejected if any byte has changed', () => {
  const bytes = new DiskSnapshotSource(1, () => [utf8('state')]).read(MIB);
  const isAccepted = (received: Uint8Array): boolean => {
    const receiver = new DiskSnapshotReceiver();
    try {
      receiver.write(received);
      return receiver.whole;
    } catch {
      return false;
    }
  };
  expect(isAccepted(bytes)).toBe(true);
  expect(
    [...bytes.keys()].filter((offset) => isAccepted(bytes.map((byte, i) => (i === offset ? byte ^ 1 : byte)))),
  ).toEqual([]);
});

test('a delayed link buffers 16 MiB, and drops anything beyond that', () => {
  const link = new FaultyLink(() => 0);
  onTestFinished(() => link.close());
  link.setFault({ type: 'delay', delayMs: 60_000 });
  expect([16 * MIB - 1, 1, 1].map((bytes) => link.forward(bytes, () => undefined))).toEqual([true, true, false]);
});

describe('sessions', () => {
  const EXECUTION = { sequence: 1, checksum: 7, proposer: null, isProposerReplicated: false };

  test('the oldest session ends when more than 4096 are open', () => {
    const records = new SessionRecords();
    for (let id = 1; id <= 4097; id++) records.open(id);
    expect([1, 2].map((id) => records.classify(id, 1, 0).type)).toEqual(['ended', 'new']);
  });

  test('cached results are limited to 64 KiB each and 32 MiB in total', () => {
    const records = new SessionRecords();
    const hasCachedResult = (id: number): boolean => {
      const verdict = records.classify(id, 1, 7);
      return verdict.type === 'duplicate' && verdict.result !== null;
    };
    records.record(0, EXECUTION, new Uint8Array(64 * 1024 + 1));
    expect(hasCachedResult(0)).toBe(false);
    const result = new Uint8Array(64 * 1024);
    for (let id = 1; id <= 513; id++) records.record(id, EXECUTION, result);
    expect([1, 2, 513].map(hasCachedResult)).toEqual([false, true, true]);
  });

  test('a retry must have the latest sequence number and the same command', () => {
    const records = new SessionRecords();
    records.record(1, { ...EXECUTION, sequence: 2 }, utf8('result'));
    const verdicts = [records.classify(1, 2, 7), records.classify(1, 2, 8), records.classify(1, 1, 7)];
    expect(verdicts.map(({ type }) => type)).toEqual(['duplicate', 'misused', 'overtaken']);
  });
});

describe('SQLite transactions that wait for a leader', () => {
  /** Starts calls while there is no leader, aborts them, and returns the error code of each call. */
  async function callAndAbort(argumentBytes: readonly number[]): Promise<unknown[]> {
    const calls = new PendingTransactions(SYSTEM_CLOCK, 1, () => undefined);
    const abort = new AbortController();
    const codes = argumentBytes.map((bytes) =>
      calls
        .callWithCopies(() => undefined, [new Uint8Array(bytes)], { signal: AbortSignal.any([abort.signal]) })
        .catch(({ code }) => code),
    );
    abort.abort();
    return Promise.all(codes);
  }

  test('a transaction is rejected while 256 MiB of arguments are waiting', async () => {
    expect(await callAndAbort([255 * MIB, 2 * MIB, 1])).toEqual(['Aborted', 'Aborted', 'TooManyRequests']);
  });
});
