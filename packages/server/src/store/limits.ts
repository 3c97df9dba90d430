/**
 * Limits for client requests. They do not affect how a member executes log entries. Execution depends only on the
 * state-machine version that the cluster has agreed on.
 */
import { DEFAULT_LIMITS, type RequestLimits } from '@polder/core/kv';
import type { KvMachine } from './member-store.ts';

export interface LimitOptions {
  /** Maximum number of operations in a transaction. Default: 128. */
  readonly maxTxnOps?: number;
  /** Maximum size of a request. Default: 1.5 MiB; at most 2.5 MiB. */
  readonly maxRequestBytes?: number;
}

export class ClientLimits {
  readonly #getStateMachineVersions: () => KvMachine['rules'];
  readonly #limits: RequestLimits;
  /** The limits capped at their defaults. They apply while some members may still run the first release. */
  readonly #legacyLimits: RequestLimits;

  constructor(options: LimitOptions, getStateMachineVersions: () => KvMachine['rules']) {
    this.#getStateMachineVersions = getStateMachineVersions;
    this.#limits = {
      txnOps: options.maxTxnOps ?? DEFAULT_LIMITS.txnOps,
      requestBytes: options.maxRequestBytes ?? DEFAULT_LIMITS.requestBytes,
    };
    this.#legacyLimits = {
      txnOps: Math.min(this.#limits.txnOps, DEFAULT_LIMITS.txnOps),
      requestBytes: Math.min(this.#limits.requestBytes, DEFAULT_LIMITS.requestBytes),
    };
  }

  get current(): RequestLimits {
    return this.#getStateMachineVersions().agreed >= 1 ? this.#limits : this.#legacyLimits;
  }
}
