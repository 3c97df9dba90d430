import { isReadOnly, type KvResponse, type OwnRequest } from '@polder/core/kv';
import { unwrapResponse } from '../../store/kv-errors.ts';
import type { Store } from '../../store/store.ts';
import { storeError } from './errors.ts';

/** Executes a store request that is one step of a larger operation. Throws etcd's errors. */
export async function executeRequest<Type extends OwnRequest['type']>(
  store: Store,
  request: Extract<OwnRequest, { type: Type }>,
  type: Type,
  signal: AbortSignal,
): Promise<Extract<KvResponse, { type: Type }>> {
  try {
    const { result } = await (isReadOnly(request)
      ? store.read(request, { signal })
      : store.propose(request, { signal }));
    return unwrapResponse(result, type);
  } catch (error) {
    throw storeError(error, signal);
  }
}
