/** Tests disk-backed state machines whose `restore` fails, either on a backup or on a snapshot from the leader. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, onTestFinished, test } from 'vitest';
import { LocalNetwork } from '../../../host/local-network.ts';
import { restoreReplicated } from '../backup.ts';
import type { DiskStateMachine } from '../state-machine.ts';
import { startReplicatedOnDisk } from './replicated-on-disk.ts';

const NO_SPACE = Object.assign(new Error('no space left'), { code: 'ENOSPC' });
const LONG_TIMEOUT = { timeoutMs: 60_000 };

/** A state machine that stores a sum in a file. The first byte is the sum, and the rest is the last commit record. */
class Sum implements DiskStateMachine<number, number, number> {
  #file = '';
  #sum = 0;

  open(directory: string): Uint8Array | null {
    this.#file = join(directory, 'sum');
    if (!existsSync(this.#file)) return null;
    const bytes = readFileSync(this.#file);
    this.#sum = bytes.readUInt8();
    return bytes.subarray(1);
  }

  apply(amount: number): number {
    this.#sum += amount;
    return this.#sum;
  }

  commit(record: Uint8Array): void {
    writeFileSync(this.#file, Uint8Array.of(this.#sum, ...record));
  }

  view(): number {
    return this.#sum;
  }

  copy(): Iterable<Uint8Array> {
    return [readFileSync(this.#file)];
  }

  async restore(directory: string, copy: AsyncIterable<Uint8Array>): Promise<void> {
    for await (const piece of copy) writeFileSync(join(directory, 'sum'), piece);
  }

  close(): void {}
}

test('a failed restore aborts without reading the rest of the backup', async () => {
  const file = join(temporaryDirectory(), 'backup');
  const member = await startReplicatedOnDisk({ dataDirectory: temporaryDirectory(), stateMachine: () => new Sum() });
  await member.propose(1);
  await member.backup(file);
  await member.close();
  // Corrupt the end of the backup. If the restore kept reading after it failed, it would report the corruption instead
  // of NO_SPACE.
  writeFileSync(file, Buffer.concat([readFileSync(file).subarray(0, -8), Buffer.alloc(8)]));
  const stateMachine = () => Object.assign(new Sum(), { restore: () => Promise.reject(NO_SPACE) });
  await expect(restoreReplicated({ file, dataDirectory: temporaryDirectory(), stateMachine })).rejects.toBe(NO_SPACE);
});

test('a member whose disk is full during its first restore catches up from the next snapshot', async () => {
  const cluster = {
    members: ['a', 'b', 'c'].map((name, index) => ({ name, id: index + 1 })),
    network: new LocalNetwork(),
  };
  const sizes = { snapshotEntries: 5, trailingEntries: 1, checkpoints: { checkpointUs: 10_000 } };
  let restoreCount = 0;
  class SumWithFirstRestoreFailing extends Sum {
    override restore(directory: string, copy: AsyncIterable<Uint8Array>): Promise<void> {
      return restoreCount++ === 0 ? Promise.reject(NO_SPACE) : super.restore(directory, copy);
    }
  }
  const start = async (name: string) => {
    const options = {
      ...cluster,
      name,
      dataDirectory: temporaryDirectory(),
      stateMachine: () => new SumWithFirstRestoreFailing(),
    };
    const member = await startReplicatedOnDisk(options, { sizes });
    onTestFinished(() => member.close({ graceful: false }));
    return member;
  };
  const [a, b, c] = await Promise.all([start('a'), start('b'), start('c')]);
  await c.read(() => 0, LONG_TIMEOUT);
  cluster.network.cut('c');
  const growLogAndGetSnapshotIndex = async (): Promise<number> => {
    await a.propose(0).catch(() => undefined);
    return Math.min(a.health().snapshotIndex, b.health().snapshotIndex);
  };
  await expect.poll(growLogAndGetSnapshotIndex, { interval: 1 }).toBeGreaterThan(c.status().lastIndex + 20);
  await (await a.session()).propose(7);
  cluster.network.heal();
  await expect.poll(() => c.readLocal((sum) => sum)).toBe(7);
  expect(restoreCount).toBeGreaterThan(1);
});
