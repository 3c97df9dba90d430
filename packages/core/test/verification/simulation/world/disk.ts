import { utf8 } from '../../../../src/base/bytes.ts';
import { randomAt, scaleRandom } from '../../../../src/base/random.ts';
import { type RandomBelow, SimulatedDisk } from '../../../../src/verification/simulation/world/disk.ts';
import type { DiskResult } from '../../../../src/world/world.ts';

/** Returns a deterministic random source for the given seed and stream. */
export function createSeededRandom(seed: number, streamId: number): RandomBelow {
  let n = 0;
  return (bound) => scaleRandom(randomAt(seed, streamId, 0, n++), bound);
}

export function append(disk: SimulatedDisk, file: string, value: string): DiskResult {
  return disk.execute({ type: 'append', file, bytes: utf8(value) });
}

/** Returns a disk with a durable file `a` that contains `value`. */
export function createDiskWithFile(value: string): SimulatedDisk {
  const disk = new SimulatedDisk();
  append(disk, 'a', value);
  disk.execute({ type: 'sync', file: 'a' });
  disk.execute({ type: 'syncDirectory' });
  return disk;
}
