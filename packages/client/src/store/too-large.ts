/** Explains a transaction that is too large. etcd's error texts name neither its size nor the limit. */

import { ClientError } from '../support/error.ts';
import type { RequestLimits } from '../support/request-limits.ts';
import type { StoreRequest, StoreTxn } from './basic-store.ts';

const DEFAULT_LIMITS: RequestLimits = { txnOps: 128, requestBytes: 1_572_864 };
/** What a member counts for each condition and operation, besides its keys and value. etcd counts less. */
const OVERHEAD_BYTES = 72;

/** `limits` is undefined if the server has not reported them. */
export function explainTooLarge(error: ClientError, txn: StoreTxn, limits: RequestLimits | undefined): ClientError {
  const { conditions, operations, bytes } = measure(txn);
  const { txnOps, requestBytes } = limits ?? DEFAULT_LIMITS;
  const message =
    `The transaction is too large (operations: ${operations}, conditions: ${conditions}, bytes: ${bytes}). ` +
    `The ${limits ? "member's" : 'default'} limits are ${txnOps} operations, ${txnOps} conditions and ${requestBytes} bytes. ` +
    `Split it, or raise --max-txn-ops or --max-request-bytes. ${error.message}`;
  return new ClientError(error.code, error.outcome, message, { cause: error.cause });
}

/** Counts as servers do: the longer branch, plus the largest nested transaction. */
function measure({ compare, success, failure }: StoreTxn): { conditions: number; operations: number; bytes: number } {
  let nestedCount = 0;
  let bytes = 0;
  for (const part of [...compare, ...success, ...failure] as Partial<StoreRequest>[]) {
    bytes += OVERHEAD_BYTES;
    for (const field of Object.values(part)) if (field instanceof Uint8Array) bytes += field.length;
    if (part.type !== 'txn') continue;
    const nested = measure(part as StoreTxn);
    nestedCount = Math.max(nestedCount, nested.conditions, nested.operations);
    bytes += nested.bytes;
  }
  const operations = Math.max(success.length, failure.length);
  return { conditions: compare.length + nestedCount, operations: operations + nestedCount, bytes };
}
