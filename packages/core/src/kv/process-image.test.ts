/**
 * The simulator can save and restore a member's process at any point. The saved image must include changes that the
 * store has not written yet.
 */
import { expect, test } from 'vitest';
import { MemoryStorage } from '../../test/kv/memory-storage.ts';
import { ByteReader, encodeToBytes, utf8 } from '../base/bytes.ts';
import { encodeKvRequest } from './codec.ts';
import { DurableKvStateMachine } from './durable-state-machine.ts';
import type { KvRequest } from './request.ts';

const READ_ALL: KvRequest = { type: 'range', key: utf8('a'), rangeEnd: utf8('z') };

function apply(machine: DurableKvStateMachine, ...requests: readonly KvRequest[]): void {
  for (const request of requests) {
    const index = machine.appliedIndex() + 1;
    const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: index - 1 };
    machine.apply({ term: 1, index, origin, command: encodeKvRequest(request) });
  }
}

const put = (key: string, value: string): KvRequest => ({ type: 'put', key: utf8(key), value: utf8(value) });

test('a state machine restored mid-checkpoint keeps its durable, in-flight and unwritten changes', () => {
  const storage = new MemoryStorage();
  const originalMachine = new DurableKvStateMachine({ storage });
  const completeDiskOperation = (): void => {
    storage.deliver('done');
    originalMachine.settle('done');
  };
  originalMachine.open(1, 'store-0-0');
  completeDiskOperation();
  apply(originalMachine, put('durable', '1'), put('deleted', '1'));
  originalMachine.checkpoint(2, 1);
  completeDiskOperation();
  apply(originalMachine, put('frozen', '2'), { type: 'deleteRange', key: utf8('deleted') });
  originalMachine.checkpoint(3, 1);
  apply(originalMachine, put('newest', '3'), put('frozen', '3'));

  const image = encodeToBytes((writer) => originalMachine.saveProcess(writer));
  const restoredMachine = new DurableKvStateMachine({ storage });
  restoredMachine.loadProcess(new ByteReader(image));
  expect(restoredMachine.query(READ_ALL)).toMatchObject({ response: { count: 3 } });
  for (const revision of [3, 4, 7]) {
    expect(restoredMachine.query({ ...READ_ALL, revision })).toEqual(originalMachine.query({ ...READ_ALL, revision }));
  }
  expect([restoredMachine.durable, restoredMachine.appliedIndex()]).toEqual([{ index: 2, term: 1 }, 6]);
  expect(encodeToBytes((writer) => restoredMachine.saveProcess(writer))).toEqual(image);
});
