import { parseDuration } from '@polder/resilience/duration/internal';
import { OperationError } from './errors.ts';

/** Returns NaN for an invalid text. */
export function toMs(duration: number | string): number {
  return typeof duration === 'number' ? duration : parseDuration(duration);
}

/**
 * Converts the checked option `timeout` of a public call to `timeoutMs`, the only one that the layers below know.
 * Throws `InvalidRequest` if both are given.
 */
export function withTimeoutMs<Options extends { readonly timeout?: number | string; readonly timeoutMs?: number }>(
  options: Options,
): Options {
  if (options.timeout === undefined) return options;
  if (options.timeoutMs !== undefined)
    throw new OperationError('InvalidRequest', 'notApplied', 'Got both timeout and timeoutMs. Remove one of them.');
  return { ...options, timeout: undefined, timeoutMs: toMs(options.timeout) };
}
