import { type InternalRequest, isReadOnly, type KvResponse } from '@polder/core/kv/internal';
import { unwrapResponse } from '../../store/kv-errors.ts';
import type { Store } from '../../store/store.ts';
import { toEtcdError } from './errors.ts';

/** Executes a store request that is one step of a larger operation. Throws etcd's errors. */
export async function executeRequest<Type extends InternalRequest['type']>(
  store: Store,
  request: Extract<InternalRequest, { type: Type }>,
  type: Type,
  signal: AbortSignal,
): Promise<Extract<KvResponse, { type: Type }>> {
  try {
    const { result } = await (isReadOnly(request)
      ? store.read(request, { signal })
      : store.propose(request, { signal }));
    return unwrapResponse(result, type);
  } catch (error) {
    throw toEtcdError(error, signal);
  }
}
