/** Contract tests of `copy` between any two real servers. */

import { type BasicStore, connect, type Entry, type Lease, type Operation } from '@polder/client';
import { copy } from '@polder/client/migration';
import { randomAt } from '@polder/core/internal';
import { expect, test } from 'vitest';
import type { ProxiedServer } from '../proxied-server.ts';
import { deleteBinary, putBinary } from './binary-keys.ts';

type StartServer = () => Promise<ProxiedServer>;

const BATCH_SIZE = 100;

export function copyContract(
  title: string,
  [startSource, startTarget]: readonly [StartServer, StartServer],
  keyCount: number,
): void {
  test(`${title}: ${keyCount} keys are copied despite an interruption, writes, deletions and compactions`, async () => {
    const seed = Number(process.env['SEED'] ?? 1);
    const servers = await Promise.all([startSource(), startTarget()]);
    const [source, target] = servers;
    const stores = [await open(source), await open(target)] as const;
    try {
      await migrate(new RandomOperations(seed), servers, stores, keyCount);
    } catch (error) {
      throw new Error(`Reproduce with SEED=${seed}`, { cause: error });
    } finally {
      await Promise.all(stores.map((store) => store.close()));
      await Promise.all(servers.map((server) => server.close()));
    }
  });
}

const open = ({ proxy }: ProxiedServer): Promise<BasicStore> => connect([proxy.address], { timeout: '60s' });

async function migrate(
  random: RandomOperations,
  [sourceServer]: readonly ProxiedServer[],
  [source, target]: readonly [BasicStore, BasicStore],
  keyCount: number,
): Promise<void> {
  const lease = await source.lease({ ttl: '1h' });
  for (let first = 0; first < keyCount; first += BATCH_SIZE) {
    const steps = Array.from({ length: BATCH_SIZE }, (_, index) =>
      random.put(first + index, index === 0 ? lease : null),
    );
    await source.txn([], steps, [], { timeout: '60s' });
  }

  const stop = new AbortController();
  const interruptedCopy = copy(source, target, {
    signal: stop.signal,
    onProgress: ({ written }) => written >= keyCount / 2 && stop.abort(new Error('interrupted')),
  });
  await expect(interruptedCopy).rejects.toThrow('interrupted');

  const cutover = new AbortController();
  const resumedCopy = copy(source, target, { until: cutover.signal });
  for (let round = 0; round < 100; round++) {
    const changedIndexes = new Set(Array.from({ length: 20 }, () => random.nextInt(keyCount)));
    const steps = [...changedIndexes].map((index) =>
      random.nextInt(3) === 0 ? random.delete(index) : random.put(index, null),
    );
    const { revision } = await source.txn([], steps, [], { timeout: '60s' });
    if (round % 20 === 19) await sourceServer?.compact(revision);
  }
  cutover.abort();
  const result = await resumedCopy;

  expect(result).toMatchObject({ isQuiet: true, leased: expect.any(Number) });
  expect(result.leased).toBeGreaterThan(0);
  expect(result.targetRevision).toBeGreaterThan(result.sourceRevision);
  let comparedCount = 0;
  for (let from = new Uint8Array(0), more = true; more;) {
    const page = await source.range({ from }, { limit: 5_000 });
    const last = page.entries.at(-1) as Entry;
    from = Uint8Array.of(...last.keyBytes, 0);
    more = page.more;
    const unleasedEntries = page.entries.filter((entry) => entry.lease === 0n);
    const targetPage = await target.range({ from: (page.entries[0] as Entry).keyBytes, to: from });
    expect(Buffer.compare(serializeEntries(targetPage.entries), serializeEntries(unleasedEntries))).toBe(0);
    comparedCount += unleasedEntries.length;
  }
  expect(result.keys).toBe(comparedCount);
}

function serializeEntries(entries: readonly Entry[]): Buffer {
  return Buffer.concat(entries.flatMap(({ keyBytes, bytes }) => [keyBytes, Uint8Array.of(0xff, 0), bytes]));
}

/** A seeded generator of operations with arbitrary binary keys and values. */
class RandomOperations {
  readonly #seed: number;
  #counter = 0;

  constructor(seed: number) {
    this.#seed = seed;
  }

  nextInt(limit: number): number {
    return randomAt(this.#seed, 0, 0, this.#counter++) % limit;
  }

  put(index: number, lease: Lease | null): Operation {
    const value = Uint8Array.from({ length: this.nextInt(200) }, () => this.nextInt(256));
    return putBinary(binaryKey(index), value, lease ?? undefined);
  }

  delete(index: number): Operation {
    return deleteBinary(binaryKey(index));
  }
}

/** Returns a unique key for each index. Most of these keys are not valid UTF-8. */
function binaryKey(index: number): Uint8Array {
  return Uint8Array.of(0x6b, (index * 37) & 0xff, index & 0xff, (index >>> 8) & 0xff, index >>> 16);
}
