/** Finds the line in which a call waits for its turn. */
import { BinaryReader } from '@bufbuild/protobuf/wire';
import type { CallScheduler, CallSchedulers } from '../host/call-scheduler.ts';
import { getMethodTraits } from '../host/methods.ts';

/** Takes the request as protobuf or as JSON. Returns undefined for a call that starts at once. */
export type FindScheduler = (path: string, message: Uint8Array | string) => CallScheduler | undefined;

/** The field numbers of `TxnRequest.success` and `failure`. */
const OPERATION_FIELDS = [2, 3];
/** The first byte of a `RequestOp` that holds a range. */
const RANGE_TAG = 0x0a;
/** The other fields of a `RequestOp` in JSON, in both spellings. */
const NON_RANGE_FIELD = /"request(?:_put|Put|_delete_range|DeleteRange|_txn|Txn)"/;

export function findScheduler(
  schedulers: CallSchedulers,
  path: string,
  message: Uint8Array | string,
): CallScheduler | undefined {
  const { lane } = getMethodTraits(path);
  if (lane === 'by content') return hasOnlyRanges(message) ? schedulers.read : schedulers.write;
  return lane && schedulers[lane];
}

/** Does not decode the transaction, because it may yet be rejected. */
function hasOnlyRanges(message: Uint8Array | string): boolean {
  if (typeof message === 'string') return !NON_RANGE_FIELD.test(message);
  try {
    for (const reader = new BinaryReader(message); reader.pos < reader.len;) {
      const [field] = reader.tag();
      if (reader.bytes()[0] !== RANGE_TAG && OPERATION_FIELDS.includes(field)) return false;
    }
    return true;
  } catch {
    // The method reports a malformed request.
    return false;
  }
}
