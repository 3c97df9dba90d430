/** Runs long reads in steps, and yields to the event loop between them. */
import type { KeyValue, KvResult, LongQuery, LongRange } from '@polder/core/kv/internal';
import { SYSTEM_CLOCK } from '../base/clock.ts';
import { abortError, asReadError, timeoutError } from '../base/errors.ts';
import { yieldToEventLoop } from '../base/yield-to-event-loop.ts';
import type { CallOptions } from '../host/calls.ts';

/** Maximum number of keys in a buffered response. Each takes about 500 bytes. */
const MAX_KEYS = 2_000_000;

/**
 * Calls `step` once per event loop iteration until it returns non-null. Each step should take about a millisecond.
 * Throws `Aborted`, `Timeout`, or any error from `step`.
 */
export async function runInSteps<Value>(
  step: () => Value | null,
  { signal, timeoutMs = Number.POSITIVE_INFINITY }: CallOptions = {},
): Promise<Value> {
  const deadlineMs = SYSTEM_CLOCK.nowMs() + timeoutMs;
  for (;;) {
    await yieldToEventLoop();
    if (signal?.aborted === true) throw asReadError(abortError(signal, true));
    if (SYSTEM_CLOCK.nowMs() > deadlineMs) throw asReadError(timeoutError(timeoutMs));
    const value = step();
    if (value !== null) return value;
  }
}

let lastExclusiveRead: Promise<unknown> = Promise.resolve();

/** Runs memory-intensive reads one at a time. */
export function runExclusively<Value>(read: () => Promise<Value>): Promise<Value> {
  const value = lastExclusiveRead.then(read);
  lastExclusiveRead = value.catch(() => undefined);
  return value;
}

/** Completes a query, and closes it. */
export async function completeQuery(query: LongQuery, options: CallOptions): Promise<KvResult> {
  try {
    return await runExclusively(() => runInSteps(() => query.next(), options));
  } finally {
    query.close();
  }
}

/** Reads all of `range` into memory, applying `convert` to each pair, and then closes `range`. */
export async function readWholeRange(
  range: LongRange,
  options: CallOptions,
  convert: (pair: KeyValue) => KeyValue = (pair) => pair,
): Promise<KvResult> {
  const kvs: KeyValue[] = [];
  try {
    const outcome = await runInSteps(() => {
      for (const pair of range.next()) kvs.push(convert(pair));
      if (kvs.length > MAX_KEYS) return { problem: 'requestTooLarge', more: false, count: 0 } as const;
      return range.isDone ? range.outcome : null;
    }, options);
    const { problem, more, count } = outcome;
    if (problem !== null) return { type: 'error', code: problem };
    return { type: 'ok', response: { type: 'range', header: { revision: range.revision }, kvs, more, count } };
  } finally {
    range.close();
  }
}
