/** How a service takes over the attempts of a balancer, so that one layer owns them, their time limit and their budget. */
import type { Failover } from '../pipeline/call.ts';
import type { RetryOptions } from '../retry/retry.ts';

/** The key under which a balancer's `fetch` has its `BalancedTarget`. It is the same in every copy of this package. */
export const BALANCED_TARGET: unique symbol = Symbol.for('polder.balancedTarget');

export interface BalancedTarget {
  /** The balancer's own retries, for a service without a retry policy. */
  readonly retryOptions: RetryOptions;
  /** False if the balancer has a `fetch` of the user's own. */
  readonly usesGlobalFetch: boolean;
  begin(input: string | URL | Request, init: RequestInit): BalancedRequest;
}

export interface BalancedRequest extends Failover {
  /** Sends the request once, if possible to an instance that it has not tried. */
  attempt(signal: AbortSignal): Promise<Response>;
}
