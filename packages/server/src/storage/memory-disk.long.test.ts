import type { DiskOperation, DiskResult } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { FileDisk } from './disk/file-disk.ts';
import { MemoryDisk } from './memory-disk.ts';

const file = fc.constantFrom('a', 'b');
const bytes = fc.uint8Array({ maxLength: 6 });
const size = fc.nat({ max: 12 });
const operation: fc.Arbitrary<DiskOperation> = fc.oneof(
  fc.record({ type: fc.constant('append'), file, bytes }),
  fc.record({ type: fc.constant('sync'), file }),
  fc.record({ type: fc.constant('read'), file, offset: size, length: size }),
  fc.record({ type: fc.constant('size'), file }),
  fc.record({ type: fc.constant('truncate'), file, length: size }),
  fc.record({ type: fc.constant('rename'), file: fc.constant('a'), to: fc.constant('b') }),
  fc.record({ type: fc.constant('remove'), file }),
  fc.constantFrom({ type: 'list' } as const, { type: 'syncDirectory' } as const),
);

/** Returns the result of each operation. Errors are reduced to their code, because messages depend on the system. */
async function runOperations(disk: MemoryDisk | FileDisk, operations: readonly DiskOperation[]): Promise<unknown[]> {
  const results: unknown[] = [];
  let isSubmitting = true;
  await new Promise<void>((resolve) => {
    disk.onComplete((token, result: DiskResult) => {
      expect(isSubmitting, 'nothing completes inside submit').toBe(false);
      results[token] = result.type === 'error' ? result.code : result;
      if (results.filter((each) => each !== undefined).length === operations.length) resolve();
    });
    for (const [token, each] of operations.entries()) disk.submit(token, each);
    isSubmitting = false;
    if (operations.length === 0) resolve();
  });
  await disk.close();
  return results;
}

describe('MemoryDisk', () => {
  it('gives the same results as FileDisk for any sequence of operations', async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(operation, { maxLength: 25 }), async (operations) => {
        const directory = temporaryDirectory();
        const fileDisk = await FileDisk.open(directory, { cluster: 'test', member: 'a' });
        expect(await runOperations(new MemoryDisk(), operations)).toEqual(await runOperations(fileDisk, operations));
      }),
      { numRuns: 60, seed: 1 },
    );
  });
});
