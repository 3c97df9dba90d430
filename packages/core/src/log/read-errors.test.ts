import { expect, test } from 'vitest';
import { SimulatedDisk } from '../verification/simulation/world/disk.ts';
import type { DiskOperation, DiskResult } from '../world/world.ts';
import { Log } from './index.ts';

function openLog(execute: (operation: DiskOperation) => DiskResult): Log {
  const operations: DiskOperation[] = [];
  const log = new Log({ submit: (operation) => operations.push(operation) });
  log.open();
  for (const [index, operation] of operations.entries()) log.onDisk(index + 1, execute(operation));
  return log;
}

test.each<[string, DiskOperation['type'], DiskResult, string]>([
  ['is too large', 'size', { type: 'size', sizeBytes: 2 ** 40 }, 'CorruptLog'],
  ['shrinks while it is read', 'read', { type: 'bytes', bytes: new Uint8Array() }, 'DiskError'],
  ['is unreadable', 'read', { type: 'error', code: 'Unreadable', message: '' }, 'CorruptLog'],
  ['gets no descriptor', 'read', { type: 'error', code: 'EMFILE', message: '' }, 'OutOfResources'],
])('a log does not open while a segment %s', (_, type, result, code) => {
  const disk = new SimulatedDisk();
  const execute = (operation: DiskOperation) => disk.execute(operation);
  openLog(execute);
  expect(openLog((operation) => (operation.type === type ? result : execute(operation))).failure).toMatchObject({
    code,
  });
  expect(openLog(execute).recovered?.boot).toBe(2);
});
