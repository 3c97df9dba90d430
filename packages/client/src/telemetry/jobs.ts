/**
 * OpenTelemetry spans and metrics for adding and running jobs. They are recorded only if the program has registered an
 * SDK. Names follow the semantic conventions for messaging.
 */
import type { Histogram, MeterProvider, Span, SpanKind, SpanStatusCode } from '@opentelemetry/api';
import type { AttemptResult } from '../store/types.ts';
import { ClientError } from '../support/error.ts';
import { activeSpanKey, openTelemetry, parseTraceparent } from './spans.ts';

const PRODUCER: SpanKind.PRODUCER = 3;
const CONSUMER: SpanKind.CONSUMER = 4;
const ERROR: SpanStatusCode.ERROR = 2;
/** Histogram bucket boundaries in seconds. OpenTelemetry's defaults are meant for milliseconds. */
const BUCKETS_SECONDS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 1_800];

export interface SendSpan {
  setJobId(id: string): void;
  /** Only for `addAll`: the conventions reserve the count for batch APIs. */
  setJobCount(count: number): void;
}

const histograms = new WeakMap<
  MeterProvider,
  { readonly processDuration: Histogram; readonly waitDuration: Histogram }
>();

/**
 * Runs `add` or `addAll` in a producer span. The span is active during the call, so each new job stores the span's
 * traceparent (see `activeTraceparent`). If the program has no SDK, `run` receives undefined.
 */
export function inSendSpan<T>(queue: string, run: (span: SendSpan | undefined) => Promise<T>): Promise<T> {
  const tracer = openTelemetry().trace?.getTracer('@polder/client');
  if (tracer === undefined) return run(undefined);
  const attributes = { ...messagingAttributes(queue, 'send'), 'messaging.operation.type': 'send' };
  const span = tracer.startSpan(`send ${queue}`, { kind: PRODUCER, attributes });
  const sendSpan: SendSpan = {
    setJobId: (id) => span.setAttribute('messaging.message.id', id),
    setJobCount: (count) => span.setAttribute('messaging.batch.message_count', count),
  };
  return runAndEndSpan(
    span,
    () => run(sendSpan),
    (error) => (error instanceof ClientError ? error.code : errorTypeName(error)),
  );
}

/** Runs a job attempt in its own span, linked to the producer's span. `trace` is the producer's traceparent. */
export async function inJobSpan<T>(
  queue: string,
  { id, trace }: { readonly id: string; readonly trace?: string | undefined },
  run: () => Promise<T>,
): Promise<T> {
  const { trace: tracerProvider } = openTelemetry();
  if (tracerProvider === undefined) return run();
  const producerContext = trace === undefined ? null : parseTraceparent(trace);
  const span = tracerProvider.getTracer('@polder/client').startSpan(`process ${queue}`, {
    kind: CONSUMER,
    // A worker runs for days. If jobs were children of the span that started the worker, they would all share one trace.
    root: true,
    attributes: {
      ...messagingAttributes(queue, 'process'),
      'messaging.operation.type': 'process',
      'messaging.message.id': id,
    },
    links: producerContext === null ? [] : [{ context: producerContext }],
  });
  return runAndEndSpan(span, run, errorTypeName);
}

/** Runs a step in a child of its attempt's span. A step that is only replayed has no span. */
export function inStepSpan(name: string, run: () => Promise<void>): Promise<void> {
  const tracer = openTelemetry().trace?.getTracer('@polder/client');
  if (tracer === undefined) return run();
  return runAndEndSpan(
    tracer.startSpan(`step ${name}`, { attributes: { 'polder.job.step': name } }),
    run,
    errorTypeName,
  );
}

/** Makes `span` the active span during `run`, and ends it with the outcome. */
async function runAndEndSpan<T>(
  span: Span,
  run: () => Promise<T>,
  getErrorType: (error: unknown) => string,
): Promise<T> {
  const { context } = openTelemetry();
  try {
    return await (context === undefined ? run() : context.with(context.active().setValue(activeSpanKey, span), run));
  } catch (error) {
    span.setAttribute('error.type', getErrorType(error));
    span.setStatus({ code: ERROR });
    throw error;
  } finally {
    span.end();
  }
}

export function recordJobEnd(queue: string, { outcome, error, tookMs, waitedMs }: AttemptResult<unknown>): void {
  const { metrics } = openTelemetry();
  if (metrics === undefined) return;
  const { processDuration, waitDuration } = getHistograms(metrics);
  const failure = error === undefined ? {} : { 'error.type': errorTypeName(error) };
  processDuration.record(tookMs / 1_000, {
    ...messagingAttributes(queue, 'process'),
    'polder.job.outcome': outcome,
    ...failure,
  });
  waitDuration.record(waitedMs / 1_000, messagingAttributes(queue, 'process'));
}

function messagingAttributes(queue: string, operation: 'send' | 'process'): Readonly<Record<string, string>> {
  return { 'messaging.system': 'polder', 'messaging.destination.name': queue, 'messaging.operation.name': operation };
}

function errorTypeName(error: unknown): string {
  return error instanceof Error ? error.name : '_OTHER';
}

function getHistograms(metrics: MeterProvider): {
  readonly processDuration: Histogram;
  readonly waitDuration: Histogram;
} {
  const cached = histograms.get(metrics);
  if (cached !== undefined) return cached;
  const create = (name: string, description: string): Histogram =>
    metrics
      .getMeter('@polder/client')
      .createHistogram(name, { unit: 's', description, advice: { explicitBucketBoundaries: BUCKETS_SECONDS } });
  const created = {
    processDuration: create('messaging.process.duration', 'Duration of job attempts.'),
    waitDuration: create('polder.job.wait.duration', 'How long runnable jobs wait for a worker.'),
  };
  histograms.set(metrics, created);
  return created;
}
