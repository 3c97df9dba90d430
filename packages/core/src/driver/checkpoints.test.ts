/** Tests how a store on disk is reconciled with its log at startup, and how failed store writes are handled. */
import { describe, expect, test, vi } from 'vitest';
import { MemoryStorage } from '../../test/kv/memory-storage.ts';
import { utf8 } from '../base/bytes.ts';
import { PolderError } from '../base/error.ts';
import type { Entry, RecoveredState } from '../consensus/replica.ts';
import { encodeKvRequest } from '../kv/codec.ts';
import { DurableKvStateMachine } from '../kv/durable-state-machine.ts';
import type { DiskResult } from '../world/world.ts';
import { type CheckpointOptions, Checkpoints } from './checkpoints.ts';

const DONE: DiskResult = { type: 'done' };
const SECOND_US = 1_000_000;
const diskError = (code: string): DiskResult => ({ type: 'error', code, message: 'the write failed' });
const errorWithCode = (code: string) => expect.objectContaining({ code });

function entryAt(index: number, term = 2): Entry {
  const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: index - 1 };
  return { index, term, origin, command: encodeKvRequest({ type: 'put', key: utf8(`k${index}`) }) };
}

/** Creates a store that has applied entries 1 to 3 of term 2, and starts a checkpoint if one is due. */
function startCheckpoint(options: CheckpointOptions = { checkpointUs: 0 }) {
  const storage = new MemoryStorage();
  const machine = new DurableKvStateMachine({ storage });
  const checkpoints = new Checkpoints(machine, () => 1, options);
  const complete = (result: DiskResult) => {
    storage.deliver(result.type === 'error' ? 'error' : 'done');
    return checkpoints.onDisk(0, 1, result);
  };
  checkpoints.open('');
  complete(DONE);
  for (const index of [1, 2, 3]) machine.apply(entryAt(index));
  checkpoints.maybeBegin(0, 2);
  return { storage, machine, checkpoints, complete };
}

describe('a member whose store is at index 3', () => {
  function reconcile(snapshotIndex: number, ...entries: readonly Entry[]): RecoveredState {
    const { checkpoints, complete } = startCheckpoint();
    complete(DONE);
    return checkpoints.reconcile({ snapshotIndex, entries } as RecoveredState);
  }

  test('starts if the log contains that index or begins right after it', () => {
    expect(reconcile(1, entryAt(2), entryAt(3), entryAt(4))).toMatchObject({ snapshotIndex: 3, snapshotTerm: 2 });
    expect(reconcile(3)).toMatchObject({ snapshotIndex: 3, snapshotTerm: 2 });
  });

  test('refuses to start if the log begins after a gap', () => {
    expect(() => reconcile(4, entryAt(5))).toThrow(errorWithCode('StoreBehindLog'));
  });

  test('refuses to start if the log ends earlier, or has a different entry at that index', () => {
    expect(() => reconcile(1, entryAt(2))).toThrow(errorWithCode('LogBehindStore'));
    expect(() => reconcile(2, entryAt(3, 1), entryAt(4))).toThrow(errorWithCode('LogBehindStore'));
  });
});

test('a checkpoint that fails with ENOSPC is retried after a second', () => {
  const { machine, checkpoints, complete } = startCheckpoint();
  complete(diskError('ENOSPC'));
  checkpoints.maybeBegin(SECOND_US - 1, 2);
  expect([checkpoints.isDiskFull, checkpoints.isBusy, machine.durable.index]).toEqual([true, false, 0]);
  checkpoints.maybeBegin(SECOND_US, 2);
  complete(DONE);
  expect([checkpoints.isDiskFull, machine.durable.index]).toEqual([false, 3]);
});

test('any other failure of a checkpoint stops the member', () => {
  expect(() => startCheckpoint().complete(diskError('EIO'))).toThrow(errorWithCode('DiskError'));
});

test('a peer’s snapshot waits for a checkpoint in progress, and is dropped if the disk is full', () => {
  const { storage, machine, checkpoints, complete } = startCheckpoint();
  const snapshot = { index: 9, term: 3 };
  checkpoints.stage(snapshot);
  expect(storage.stores.size).toBe(1);
  expect([complete(DONE), complete(DONE)]).toEqual([{ type: 'written' }, { type: 'flushed' }]);
  expect(storage.stores.size).toBe(2);
  checkpoints.flush();
  expect(complete(diskError('ENOSPC'))).toEqual({ type: 'stagingFailed', snapshot });
  expect([checkpoints.hasPeerSnapshot, [...storage.stores.keys()], machine.durable.index]).toEqual([
    false,
    ['store-0-0'],
    3,
  ]);
});

describe('the interval for a light load', () => {
  const options = { lightLoadCheckpointUs: 5 * SECOND_US, checkpointBytes: 40_000 };

  test('postpones a checkpoint, but not its retry', () => {
    const { checkpoints, complete } = startCheckpoint(options);
    checkpoints.maybeBegin(5 * SECOND_US - 1, 2);
    expect(checkpoints.dueUs).toBe(5 * SECOND_US);
    checkpoints.maybeBegin(5 * SECOND_US, 2);
    complete(diskError('ENOSPC'));
    expect(checkpoints.dueUs).toBe(SECOND_US);
  });

  test('does not apply while work waits for the checkpoint', () => {
    expect(startCheckpoint({ ...options, isAwaited: () => true }).checkpoints.dueUs).toBe(SECOND_US);
  });

  test('ends when changes accumulate', () => {
    const { machine, checkpoints } = startCheckpoint(options);
    for (let index = 4; machine.overlayBytes < 10_000; index++) machine.apply(entryAt(index));
    expect(checkpoints.dueUs).toBe(SECOND_US);
  });
});

describe('damage', () => {
  const throwDamage = (): never => {
    throw new PolderError('CorruptStore', 'A page is damaged.');
  };

  test('that prevents a checkpoint leaves no write to wait for', () => {
    const { machine, checkpoints } = startCheckpoint({ checkpointUs: SECOND_US });
    vi.spyOn(machine, 'checkpoint').mockImplementation(throwDamage);
    expect(() => checkpoints.maybeBegin(60 * SECOND_US, 2)).toThrow(errorWithCode('CorruptStore'));
    expect(checkpoints.isBusy).toBe(false);
  });

  test('that a checkpoint finds does not hold up a peer’s snapshot', () => {
    const { checkpoints, complete } = startCheckpoint();
    checkpoints.stage({ index: 9, term: 3 });
    expect(() => complete(diskError('CorruptStore'))).toThrow(errorWithCode('CorruptStore'));
    expect(complete(DONE)).toEqual({ type: 'flushed' });
  });

  test('in a staged store discards only that store', () => {
    const { storage, machine, checkpoints, complete } = startCheckpoint();
    const snapshot = { index: 9, term: 3 };
    complete(DONE);
    checkpoints.stage(snapshot);
    complete(DONE);
    vi.spyOn(machine, 'flushStage').mockImplementation(throwDamage);
    expect(checkpoints.flush()).toEqual({ type: 'stagingFailed', snapshot });
    expect([...storage.stores.keys()]).toEqual(['store-0-0']);
  });
});
