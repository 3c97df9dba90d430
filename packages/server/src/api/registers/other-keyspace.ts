import { PolderError, utf8 } from '@polder/core/internal';
import type { Store } from '../../store/store.ts';

/**
 * Returns whether the key exists in the KV store, whose keyspace is separate from the registers. Used to add a hint to
 * a "register not found" response, in case the client meant the KV store.
 */
export async function existsInKvStore(store: Store, key: string): Promise<boolean> {
  if (key === '') return false;
  const query = { type: 'range', key: utf8(key), countOnly: true } as const;
  try {
    const { result } = await store.read(query, { serializable: true });
    return result.type === 'ok' && result.response.type === 'range' && result.response.count > 0;
  } catch (error) {
    if (error instanceof PolderError) return false;
    throw error;
  }
}
