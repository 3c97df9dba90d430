/**
 * Operations on keys that are not valid UTF-8, which other etcd clients may write. `put` and `del` reject such keys, so
 * these helpers build an operation first and then overwrite its key. No other contract test code relies on an
 * operation's fields.
 */
import { del, type Lease, type Operation, put } from '@polder/client';

export function putBinary(key: Uint8Array, value: Uint8Array, lease?: Lease): Operation {
  return Object.assign(put('placeholder', value, { lease }), { key });
}

export function deleteBinary(key: Uint8Array): Operation {
  return Object.assign(del('placeholder'), { span: { from: key, to: null } });
}
