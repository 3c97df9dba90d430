/** Tells how much of a store is not history. */
import { runInSteps } from '../../store/long-reads.ts';
import type { Store } from '../../store/store.ts';

const MAX_KEYS_PER_STEP = 1_000;
const MAX_BYTES_PER_STEP = 256 * 1024;

/**
 * Sums the sizes of current keys and values, stopping early at `maxBytes`. The store itself tracks only the total of all
 * versions.
 */
export async function measureCurrentKeys(
  store: Pick<Store, 'versions'>,
  maxBytes: number,
  signal: AbortSignal,
): Promise<number> {
  const { current, past } = store.versions();
  let from: Uint8Array | null = new Uint8Array(0);
  let totalBytes = 0;
  const scanBatch = (start: Uint8Array): Uint8Array | null => {
    const endBytes = totalBytes + MAX_BYTES_PER_STEP;
    let [keyCount, nextKey]: [number, Uint8Array | null] = [0, null];
    current.scan(start, null, (key, { value }) => {
      if (keyCount++ >= MAX_KEYS_PER_STEP || totalBytes >= endBytes) nextKey = Uint8Array.from(key);
      else totalBytes += key.length + (value?.length ?? 0);
      return nextKey === null;
    });
    return nextKey;
  };
  try {
    return await runInSteps(
      () => {
        if (from === null || totalBytes >= maxBytes) return totalBytes;
        from = scanBatch(from);
        return null;
      },
      { signal },
    );
  } finally {
    current.close();
    past.close();
  }
}
