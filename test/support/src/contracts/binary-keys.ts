/**
 * Operations on keys that are not UTF-8, as other etcd clients write them. `put` and `del` reject such keys, so these
 * replace the key in a finished operation. This is the one place where the contract tests rely on an operation's fields.
 */
import { del, type Lease, type Operation, put } from '@polder/client';

export function putBinary(key: Uint8Array, value: Uint8Array, lease?: Lease): Operation {
  return Object.assign(put('placeholder', value, { lease }), { key });
}

export function deleteBinary(key: Uint8Array): Operation {
  return Object.assign(del('placeholder'), { span: { from: key, to: null } });
}
