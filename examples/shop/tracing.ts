/** Preloaded into each service and member. It appends every span to a file, where you would use an OTLP exporter. */
import { appendFileSync } from 'node:fs';
import { context, propagation, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { hrTimeToMilliseconds, W3CTraceContextPropagator } from '@opentelemetry/core';
import { type ReadableSpan, TracerProvider } from '@opentelemetry/sdk-trace';

const toRecord = (span: ReadableSpan) => ({
  id: span.spanContext().spanId,
  // A job's span starts a trace of its own, with a link to the span that added the job.
  parent: (span.parentSpanContext ?? span.links[0]?.context)?.spanId,
  order: span.attributes['order.id'],
  label: `${(span.attributes['polder.member'] as string | undefined) ?? process.argv.slice(2, 4).join('-')}: ${span.name}`,
  startMs: hrTimeToMilliseconds(span.startTime),
  durationMs: hrTimeToMilliseconds(span.duration),
});
export type SpanRecord = ReturnType<typeof toRecord>;

const onEnd = (span: ReadableSpan) =>
  appendFileSync(process.env['SPAN_FILE'] ?? '', `${JSON.stringify(toRecord(span))}\n`);
const processor = { onEnd, onStart() {}, async forceFlush() {}, async shutdown() {} };
trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [processor] }));
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
propagation.setGlobalPropagator(new W3CTraceContextPropagator());
