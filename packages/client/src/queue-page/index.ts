/** `@polder/client/queue-page`: a web dashboard for the queues of a store, and Prometheus metrics for them. */
export { type QueueMetricsOptions, queueMetrics } from './metrics.ts';
export { type Access, type QueuePageOptions, queuePage } from './page.ts';
