/** Tests against the real OpenTelemetry SDK. The tests in telemetry.test.ts use a fake. */
import { context as contexts, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import {
  AggregationTemporality,
  InMemoryMetricExporter,
  MeterProvider,
  PeriodicExportingMetricReader,
} from '@opentelemetry/sdk-metrics';
import { InMemorySpanExporter, type ReadableSpan, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { genericError, refusedError, VirtualPlatform } from '../../test/policy-support.ts';
import { breaker } from '../breaker/breaker.ts';
import { pipeline } from '../pipeline/pipeline.ts';
import { registry } from '../registry/registry.ts';
import { retry } from '../retry/retry.ts';
import { observe, telemetry } from './opentelemetry.ts';

const spanExporter = new InMemorySpanExporter();
const metricExporter = new InMemoryMetricExporter(AggregationTemporality.CUMULATIVE);
const reader = new PeriodicExportingMetricReader({ exporter: metricExporter, exportIntervalMillis: 3_600_000 });
const meterProvider = new MeterProvider({ readers: [reader] });
const tracerProvider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter: spanExporter })] });
const tracer = tracerProvider.getTracer('test');
const meter = meterProvider.getMeter('test');

beforeEach(() => {
  spanExporter.reset();
  contexts.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
});

afterEach(() => contexts.disable());

async function collectDataPoints(name: string): Promise<{ attributes: unknown; value: unknown }[]> {
  metricExporter.reset();
  await reader.forceFlush();
  const [collected] = metricExporter.getMetrics();
  const metrics = collected?.scopeMetrics.flatMap((scope) => scope.metrics) ?? [];
  const points = metrics.find(({ descriptor }) => descriptor.name === name)?.dataPoints ?? [];
  return points.map(({ attributes, value }) => ({ attributes, value }));
}

describe('with OpenTelemetry’s SDK', () => {
  test('nests spans in one trace: caller > pipeline > attempt > query', async () => {
    const { runtime } = new VirtualPlatform();
    const users = pipeline(
      'users',
      telemetry({ tracer, meter, runtime }),
      retry({ runtime, baseDelay: 0, maxRetries: 1 }),
    );
    let attempts = 0;
    const caller = tracer.startSpan('caller');
    await contexts.with(trace.setSpan(contexts.active(), caller), () =>
      users.tryRun(() => {
        tracer.startSpan('query').end();
        if (++attempts === 1) throw refusedError();
      }),
    );
    caller.end();
    const finishedSpans = spanExporter.getFinishedSpans();
    const spansNamed = (name: string): ReadableSpan[] => finishedSpans.filter((span) => span.name === name);
    const [call] = spansNamed('resilience users');
    const attemptSpans = spansNamed('resilience attempt');
    expect(call?.parentSpanContext?.spanId).toBe(caller.spanContext().spanId);
    expect(attemptSpans.map(({ parentSpanContext }) => parentSpanContext?.spanId)).toEqual([
      call?.spanContext().spanId,
      call?.spanContext().spanId,
    ]);
    expect(spansNamed('query').map(({ parentSpanContext }) => parentSpanContext?.spanId)).toEqual(
      attemptSpans.map((span) => span.spanContext().spanId),
    );
    expect(attemptSpans.map(({ attributes }) => attributes['error.type'])).toEqual(['ECONNREFUSED', undefined]);
    expect(new Set(finishedSpans.map((span) => span.spanContext().traceId)).size).toBe(1);
  });

  test('records durations in seconds, in a histogram with the advised bucket boundaries', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const slow = pipeline('slow', telemetry({ tracer, meter, runtime }));
    const call = slow.run(() => new Promise((resolve) => runtime.platform.schedule(300, () => resolve(1))));
    await clock.advance(300);
    await call;
    const point = (await collectDataPoints('resilience.call.duration')).find(
      ({ attributes }) => (attributes as Record<string, unknown>)['resilience.pipeline'] === 'slow',
    );
    expect(point?.value).toMatchObject({ count: 1, sum: 0.3 });
    expect(point?.value).toHaveProperty('buckets.boundaries', expect.arrayContaining([0.25, 2.5]));
  });

  test('observe() reports counters and states on each collection, until it is released', async () => {
    const { runtime } = new VirtualPlatform();
    const pipelines = registry();
    const db = pipelines.pipeline('db', breaker({ consecutiveFailures: 1, runtime }));
    const subscription = observe(pipelines, meter);
    await db.tryRun(() => Promise.reject(genericError()));
    await db.tryRun(() => 1);
    const attributes = { 'resilience.pipeline': 'db' };
    const failures = { attributes: { ...attributes, 'resilience.outcome': 'failure' }, value: 2 };
    expect(await collectDataPoints('resilience.calls')).toContainEqual(failures);
    expect(await collectDataPoints('resilience.breaker.open')).toEqual([
      { attributes: { ...attributes, 'resilience.policy': 'breaker' }, value: 1 },
    ]);
    subscription.release();
    await db.tryRun(() => 1);
    expect(await collectDataPoints('resilience.calls')).toContainEqual(failures);
  });
});
