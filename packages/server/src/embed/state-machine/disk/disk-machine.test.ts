/** Tests the failure paths of a user's disk-backed state machine, including abandoned snapshot transfers. */
import { readdirSync } from 'node:fs';
import { type DiskResult, utf8 } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { encodePlain } from '../../sessions/envelope.ts';
import { jsonCodec } from '../codec/codec.ts';
import { resultCodec } from '../codec/result-codec.ts';
import type { DiskStateMachine } from '../state-machine.ts';
import { DiskSnapshotSource } from './disk-copy.ts';
import { DiskMachine } from './disk-machine.ts';

type UserMachine = DiskStateMachine<number, number, null>;

const NO_OP_MACHINE: UserMachine = {
  open: () => null,
  apply: (command) => command,
  commit: () => undefined,
  view: () => null,
  copy: () => [],
  restore: async () => undefined,
  close: () => undefined,
};
const NO_SPACE = Object.assign(new Error('no space left'), { code: 'ENOSPC' });
const throwNoSpace = (): never => {
  throw NO_SPACE;
};

/**
 * Wraps a state machine in a `DiskMachine`. The returned `run` function stands in for the driver: it starts a disk
 * operation, awaits the result, and calls `machine.settle`.
 */
function createAdapter(overrides: Partial<UserMachine>) {
  const directory = temporaryDirectory();
  let outcome = Promise.withResolvers<DiskResult>();
  const machine = new DiskMachine({
    create: () => ({ ...NO_OP_MACHINE, ...overrides }),
    commands: jsonCodec<number>(),
    resultCodec: resultCodec<number>(undefined),
    version: undefined,
    directory,
    deliver: (_, result) => outcome.resolve(result),
  });
  const run = async (startOperation: () => void): Promise<DiskResult> => {
    outcome = Promise.withResolvers();
    startOperation();
    const result = await outcome.promise;
    machine.settle(result.type === 'error' ? 'error' : 'done');
    return result;
  };
  const origin = { member: 1, boot: 1, sequence: 1, acknowledgedThrough: 0 };
  return {
    directory,
    machine,
    run,
    open: () => run(() => machine.open(1, 'store-0-0')),
    applyOne: () => machine.apply({ term: 3, index: 1, origin, command: encodePlain(utf8('7')) }),
  };
}

/** Returns the start of a snapshot stream: one chunk, without the final digest. */
const firstChunk = (): Uint8Array => new DiskSnapshotSource(9, () => [Uint8Array.of(1, 2, 3)]).read(7);

test('a state that cannot be opened fails with RestoreFailed', async () => {
  expect(await createAdapter({ open: throwNoSpace }).open()).toMatchObject({ type: 'error', code: 'RestoreFailed' });
});

test('a commit that throws fails with CommitFailed', async () => {
  const { machine, open, applyOne } = createAdapter({ commit: throwNoSpace });
  await open();
  applyOne();
  expect(() => machine.checkpoint(2)).toThrow(expect.objectContaining({ code: 'CommitFailed', cause: NO_SPACE }));
});

test('entries count as durable only after a sync has succeeded', async () => {
  let syncs = 0;
  const { machine, run, open, applyOne } = createAdapter({
    sync: async () => (syncs++ === 0 ? throwNoSpace() : undefined),
  });
  await open();
  applyOne();
  expect(await run(() => machine.checkpoint(2))).toMatchObject({ type: 'error', code: 'ENOSPC' });
  expect(machine.durable).toEqual({ index: 0, term: 0 });
  await run(() => machine.checkpoint(3));
  expect(machine.durable).toEqual({ index: 1, term: 3 });
});

test('abandoning a snapshot fails its restore and removes its directory, but keeps the old state', async () => {
  const restoreOutcome = Promise.withResolvers<unknown>();
  const received: Uint8Array[] = [];
  const restore: UserMachine['restore'] = async (_, chunks) => {
    try {
      for await (const chunk of chunks) received.push(chunk);
      restoreOutcome.resolve('complete');
    } catch (error) {
      restoreOutcome.resolve(error);
    }
  };
  const { directory, machine, run, open } = createAdapter({ restore });
  await open();
  await run(() => machine.stage(2, 'store-9-1'));
  machine.staging.write(firstChunk());
  await run(() => machine.flushStage(3));
  expect([received, machine.stagedBytes]).toEqual([[Uint8Array.of(1, 2, 3)], 0]);
  machine.discardStage();
  expect(await restoreOutcome.promise).toMatchObject({ code: 'MalformedBytes' });
  await expect.poll(() => readdirSync(directory)).toEqual(['store-0-0']);
  expect(machine.store).toBe('store-0-0');
});

test('a restore that fails halfway is reported by the next flush', async () => {
  const restore: UserMachine['restore'] = async (_, chunks) => {
    for await (const _chunk of chunks) throwNoSpace();
  };
  const { machine, run, open } = createAdapter({ restore });
  await open();
  await run(() => machine.stage(2, 'store-9-1'));
  machine.staging.write(firstChunk());
  expect(await run(() => machine.flushStage(3))).toMatchObject({ type: 'error', code: 'ENOSPC' });
});

test('a flush that begins after the restore has failed reports that failure too', async () => {
  const { machine, run, open } = createAdapter({ restore: () => Promise.reject(NO_SPACE) });
  await open();
  await run(() => machine.stage(2, 'store-9-1'));
  machine.staging.write(firstChunk());
  expect(await run(() => machine.flushStage(3))).toMatchObject({ type: 'error', code: 'ENOSPC' });
});
