/**
 * Operations on keys that are not valid UTF-8. Other etcd clients may write such keys, but `put` and `del` reject them.
 * These helpers therefore build an operation first and then overwrite its key. This is the only place where the
 * contract tests depend on an operation's internal fields.
 */
import { del, type Lease, type Operation, put } from '@polder/client';

export function putBinary(key: Uint8Array, value: Uint8Array, lease?: Lease): Operation {
  return Object.assign(put('placeholder', value, { lease }), { key });
}

export function deleteBinary(key: Uint8Array): Operation {
  return Object.assign(del('placeholder'), { span: { from: key, to: null } });
}
