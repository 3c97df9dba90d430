/** Sends each call to the better of two random backends. */

import { type RetryBudget, type Runtime, retryBudget, systemRuntime } from '@polder/resilience';
import type { Duration } from '../store/types.ts';
import { timeLimit } from '../support/duration.ts';
import { checkOptions, is } from '../support/options.ts';
import { type BackendOptions, type BackendSource, Backends } from './backends.ts';
import { BalancedCall, type BalancedInit } from './balanced-fetch.ts';

export type { BackendOptions, BackendSource } from './backends.ts';
export type { BalancedInit } from './balanced-fetch.ts';
export type { BackendStatus, CallResult, Picked } from './choice.ts';

export interface BalancerOptions extends BackendOptions {
  /** Limits each attempt of `fetch` until its headers arrive. Default: the limit of `fetch` itself, 5 minutes in Node. */
  readonly timeout?: Duration | undefined;
  /** Sends the requests. Default: the global `fetch`. */
  readonly fetch?: typeof fetch | undefined;
  /** Limits the repeated calls. Default: a fifth of the calls, and 3 per second. */
  readonly budget?: RetryBudget | undefined;
  /** Time and randomness, for tests. */
  readonly runtime?: Runtime | undefined;
}

/** The backends of one service. */
export class Balancer extends Backends implements Disposable {
  /**
   * Works like the global `fetch`, with the chosen backend in place of the URL's host. A failed call is repeated at up to two other
   * backends, but only if it certainly had no effect or is idempotent, and if its body is no stream.
   */
  readonly fetch: (input: string | URL | Request, init?: BalancedInit) => Promise<Response>;

  constructor(source: BackendSource, options: BalancerOptions = {}) {
    const resolved = checkOptions('balancer', options, ['timeout', 'onInvalid'], {
      address: is('function'),
      fetch: is('function'),
      budget: is('object'),
      runtime: is('object'),
    });
    const { runtime = systemRuntime, timeout, budget = retryBudget() } = options;
    super(source, resolved, runtime.platform);
    const timeoutMs = timeout === undefined ? null : timeLimit(timeout, 'timeout');
    const send = options.fetch ?? ((...request: Parameters<typeof fetch>) => fetch(...request));
    this.fetch = async (input, init) =>
      new BalancedCall(this, { timeoutMs, fetch: send, runtime, budget }, input, init ?? {}).run();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

/** `source`: `store.follow({ prefix: 'services/api/' })`, or a list of addresses, which `set` replaces. */
export function balancer(source: BackendSource, options?: BalancerOptions): Balancer {
  return new Balancer(source, options);
}
