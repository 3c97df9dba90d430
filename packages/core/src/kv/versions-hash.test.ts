import { describe, expect, it } from 'vitest';
import { ByteReader, ByteWriter, utf8 } from '../base/bytes.ts';
import { encodeKvRequest } from './codec.ts';
import type { KvRequest } from './request.ts';
import { KvStateMachine } from './state-machine.ts';
import { VersionsHash } from './versions-hash.ts';

const put = (key: string, value: string): KvRequest => ({ type: 'put', key: utf8(key), value: utf8(value) });
const remove = (key: string): KvRequest => ({ type: 'deleteRange', key: utf8(key) });
/** Requests that create revisions 2 to 7. */
const HISTORY = [put('a', '1'), put('b', '2'), put('a', '3'), remove('b'), put('b', '4'), put('c', '5')];

function machineAfter(...requests: readonly KvRequest[]): KvStateMachine {
  const machine = new KvStateMachine();
  apply(machine, requests);
  return machine;
}

function apply(machine: KvStateMachine, requests: readonly KvRequest[]): void {
  for (const request of requests) {
    const index = machine.appliedIndex() + 1;
    const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: 0 };
    machine.apply({ term: 1, index, origin, command: encodeKvRequest(request) });
  }
}

function computeHash(machine: KvStateMachine, revision = machine.revision(), maxBytes = 1_000_000): number {
  const hash = new VersionsHash(machine.versions.view(), revision);
  while (hash.read(maxBytes));
  return hash.value;
}

describe('the hash of all versions up to a revision (K18)', () => {
  it('is the same on a member that has applied more entries, and on one that loaded a snapshot', () => {
    const machine = machineAfter(...HISTORY);
    const advancedMachine = machineAfter(...HISTORY, put('a', '6'), remove('c'), put('d', '7'));
    const snapshot = new ByteWriter();
    advancedMachine.save(snapshot);
    const restored = new KvStateMachine();
    restored.load(new ByteReader(snapshot.finish()));
    for (const member of [advancedMachine, restored]) {
      for (let revision = 1; revision <= 7; revision++) {
        expect(computeHash(member, revision)).toBe(computeHash(machine, revision));
      }
      expect(computeHash(member)).not.toBe(computeHash(machine));
    }
  });

  it('is the same after the same compaction, and differs between different compactions', () => {
    const compact: KvRequest = { type: 'compact', revision: 5 };
    const machine = machineAfter(...HISTORY, compact);
    const advancedMachine = machineAfter(...HISTORY, put('a', '6'), compact, put('b', '7'));
    expect(computeHash(advancedMachine, 7)).toBe(computeHash(machine, 7));
    expect(computeHash(machine)).not.toBe(computeHash(machineAfter(...HISTORY)));
  });

  it('differs if a value, a key or the order differs, or if two values are exchanged', () => {
    const histories = [
      [put('a', '1'), put('b', '2')],
      [put('a', '2'), put('b', '1')],
      [put('b', '2'), put('a', '1')],
      [put('a', '1'), put('c', '2')],
      [put('a', '1'), put('b', '')],
      [put('a', '1'), put('b', '2'), remove('b')],
      [put('ab', ''), put('b', '2')],
    ];
    expect(new Set(histories.map((requests) => computeHash(machineAfter(...requests)))).size).toBe(histories.length);
  });

  it('does not depend on how many bytes each step reads', () => {
    const machine = machineAfter(...HISTORY);
    for (const maxBytes of [1, 100, 200]) expect(computeHash(machine, 6, maxBytes)).toBe(computeHash(machine, 6));
  });
});
