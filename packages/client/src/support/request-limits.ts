/** A member's `--max-txn-ops` and `--max-request-bytes`. */
export interface RequestLimits {
  /** Maximum number of conditions, and of operations in each branch. */
  readonly txnOps: number;
  readonly requestBytes: number;
}
