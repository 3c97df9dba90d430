import { prefixRangeEnd } from '@polder/client/internal/operations';

/** Returns the end of a prefix's range in an etcd request, where a zero byte means no upper bound. */
export function prefixEnd(prefix: Uint8Array): Uint8Array {
  const end = prefixRangeEnd(prefix);
  return end.length === 0 ? Uint8Array.of(0) : end;
}
