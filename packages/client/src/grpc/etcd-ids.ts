/** Derives the 64-bit ids of etcd's API. The server and the command must agree on them. */
import { hash } from 'node:crypto';

/** Hashes a string to a 64-bit id. A cluster's id is the hash of its name. */
export function hashTo64Bits(text: string): bigint {
  return hash('sha256', text, 'buffer').readBigUInt64BE();
}
