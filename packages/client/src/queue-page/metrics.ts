/** Exports the job counts of queues in Prometheus's text format. */

import { PrometheusWriter } from '@polder/resilience/prometheus/internal';
import type { BasicStore } from '../store/types.ts';
import { unlessAborted } from '../support/deadline.ts';
import { checkOptions } from '../support/options.ts';
import { Catalogue, type CountedQueue } from './catalogue.ts';

export interface QueueMetricsOptions {
  /** The names of the queues. Default: all queues of the store. */
  readonly queues?: readonly string[] | undefined;
}

const GAUGES: readonly (readonly [name: string, help: string, of: (queue: CountedQueue) => number])[] = [
  [
    'waiting_jobs',
    'Jobs that wait for a worker, for their due time or for a slot of their group.',
    ({ waiting }) => waiting,
  ],
  ['running_jobs', 'Jobs that workers have claimed.', ({ running }) => running],
  ['retrying_jobs', 'Waiting or running jobs whose last attempt has failed.', ({ retrying }) => retrying],
  ['failed_jobs', 'Dead-lettered jobs that have not been retried or discarded.', ({ failed }) => failed],
  [
    'oldest_ready_job_age_seconds',
    'How long the oldest job that a worker could claim has been ready; 0 without such a job.',
    ({ oldestReadyAgeMs }) => Math.round(oldestReadyAgeMs ?? 0) / 1_000,
  ],
  ['workers', 'Running workers.', ({ workers }) => workers],
  ['paused', '1 while the queue is paused, otherwise 0.', ({ isPaused }) => Number(isPaused)],
];

/**
 * Returns a scrape function, which counts the jobs of each queue and resolves with gauges in Prometheus's text format.
 * Reuse the function: it caches the queues that it has discovered. It rejects if a read from the store fails or exceeds
 * the store's `timeout`.
 *
 * @param store The store that holds the queues, with the same `prefix` as their producers and workers.
 * @param options Which queues to count.
 */
export function queueMetrics(
  store: BasicStore,
  options: QueueMetricsOptions = {},
): (options?: { readonly signal?: AbortSignal | undefined }) => Promise<string> {
  checkOptions('queueMetrics', options, ['queues']);
  const catalogue = new Catalogue('queueMetrics', store, options.queues);
  return async (callOptions = {}) => {
    checkOptions('The function returned by queueMetrics', callOptions, ['signal']);
    const { signal } = callOptions;
    const pendingCounts = catalogue.countAll();
    // Avoids an unhandled rejection if the signal is already aborted.
    pendingCounts.catch(() => undefined);
    const queues = await (signal === undefined ? pendingCounts : unlessAborted(pendingCounts, signal));
    const writer = new PrometheusWriter();
    for (const [name, help, getValue] of GAUGES) {
      const addSample = writer.family('gauge', `polder_queue_${name}`, help);
      for (const queue of queues) addSample({ queue: queue.name }, getValue(queue));
    }
    return writer.toString();
  };
}
