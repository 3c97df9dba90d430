import { context as contexts, metrics, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics';
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import { startMember } from '@polder/server';
import { afterEach, expect, test } from 'vitest';
import { inProcess } from '../connect/in-process.ts';

afterEach(() => {
  trace.disable();
  contexts.disable();
  metrics.disable();
});

class Reader extends MetricReader {
  protected override async onForceFlush(): Promise<void> {}
  protected override async onShutdown(): Promise<void> {}
}

test('each attempt has a span linked to the producer span, and is recorded in metrics with its outcome', async () => {
  await using member = await startMember();
  await using store = inProcess(member);
  const [exporter, reader] = [new InMemorySpanExporter(), new Reader()];
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }));
  contexts.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  metrics.setGlobalMeterProvider(new MeterProvider({ readers: [reader] }));

  const tracer = trace.getTracer('program');
  const requestSpan = tracer.startSpan('request');
  await contexts.with(trace.setSpan(contexts.active(), requestSpan), () => store.queue('mail').add('x', { id: 'A' }));
  const stopController = new AbortController();
  await store.queue('mail').work(
    ({ attempt }) => {
      if (attempt === 1) throw new RangeError('no');
      tracer.startSpan('send').end();
      stopController.abort();
    },
    { signal: stopController.signal, retry: () => 0 },
  );

  const spans = exporter.getFinishedSpans();
  const [failedSpan, successSpan] = spans.filter(({ name }) => name === 'process mail');
  expect(failedSpan).toMatchObject({
    status: { code: SpanStatusCode.ERROR },
    attributes: { 'error.type': 'RangeError' },
  });
  expect(successSpan?.attributes).toMatchObject({ 'messaging.message.id': 'A', 'messaging.destination.name': 'mail' });
  const sendSpan = spans.find(({ name }) => name === 'send mail');
  expect(sendSpan).toMatchObject({
    kind: SpanKind.PRODUCER,
    parentSpanContext: { spanId: requestSpan.spanContext().spanId },
  });
  expect(sendSpan?.attributes).toEqual({
    'messaging.system': 'polder',
    'messaging.destination.name': 'mail',
    'messaging.operation.name': 'send',
    'messaging.operation.type': 'send',
    'messaging.message.id': 'A',
  });
  for (const attemptSpan of [failedSpan, successSpan])
    expect(attemptSpan?.links[0]?.context.spanId).toBe(sendSpan?.spanContext().spanId);
  expect(spans.find(({ name }) => name === 'send')?.parentSpanContext?.spanId).toBe(successSpan?.spanContext().spanId);
  const allMetrics = (await reader.collect()).resourceMetrics.scopeMetrics.flatMap((scope) => scope.metrics);
  const getDataPoints = (name: string) => allMetrics.find(({ descriptor }) => descriptor.name === name)?.dataPoints;
  expect(getDataPoints('messaging.process.duration')).toMatchObject([
    { attributes: { 'polder.job.outcome': 'again', 'error.type': 'RangeError' }, value: { count: 1 } },
    { attributes: { 'polder.job.outcome': 'done' }, value: { count: 1 } },
  ]);
  expect(getDataPoints('polder.job.wait.duration')).toMatchObject([{ value: { count: 2 } }]);
});

test('a failed job keeps the link to its producer when it is retried', async () => {
  await using member = await startMember();
  await using store = inProcess(member);
  const exporter = new InMemorySpanExporter();
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }));
  contexts.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  const queue = store.queue('mail');
  await queue.add('x');
  for (const stop of [new AbortController(), new AbortController()]) {
    await queue.work(() => Promise.reject(new Error('no')), {
      attempts: 1,
      signal: stop.signal,
      onEnd: () => stop.abort(),
    });
    await queue.retryAll();
  }
  const spans = exporter.getFinishedSpans();
  const producer = spans.find(({ name }) => name === 'send mail')?.spanContext().spanId;
  expect(spans.flatMap(({ links }) => links.map(({ context }) => context.spanId))).toEqual([producer, producer]);
});

test('each `add` or `addAll` has one producer span, which records errors and is linked from its jobs', async () => {
  await using member = await startMember();
  await using store = inProcess(member);
  const exporter = new InMemorySpanExporter();
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }));
  contexts.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  const spansNamed = (wanted: string) => exporter.getFinishedSpans().filter(({ name }) => name === wanted);

  const queue = store.queue('mail');
  const [{ id }] = await Promise.all([
    queue.add(0),
    queue.addAll(['A', 'B'].map((id) => ({ id, value: 1, key: 'ann' }))),
  ]);
  await expect(queue.add(1, { id: '' })).rejects.toMatchObject({ code: 'Misused' });
  const stopController = new AbortController();
  let remainingJobs = 3;
  await queue.work(() => void (--remainingJobs === 0 && stopController.abort()), { signal: stopController.signal });

  const sendSpans = spansNamed('send mail');
  expect(sendSpans).toHaveLength(3);
  expect(sendSpans[2]).toMatchObject({
    status: { code: SpanStatusCode.ERROR },
    attributes: { 'error.type': 'Misused' },
  });
  const producersByJob = spansNamed('process mail').map(({ attributes, links }) => {
    const sendAttributes = sendSpans.find((span) => span.spanContext().spanId === links[0]?.context.spanId)?.attributes;
    return [
      attributes['messaging.message.id'],
      [sendAttributes?.['messaging.message.id'], sendAttributes?.['messaging.batch.message_count']],
    ];
  });
  expect(Object.fromEntries(producersByJob)).toEqual({ [id]: [id, undefined], A: [undefined, 2], B: [undefined, 2] });
});

test('a step that runs has a span below its attempt’s, which stays linked to the producer', async () => {
  await using member = await startMember();
  await using store = inProcess(member);
  const exporter = new InMemorySpanExporter();
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }));
  contexts.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  await store.queue('mail').add('x');
  const stopController = new AbortController();
  await store.queue('mail').work(
    async (job) => {
      await job.step('charge', () => 1);
      await job.step('ship', () => (job.attempt === 1 ? Promise.reject(new RangeError('no')) : stopController.abort()));
    },
    { signal: stopController.signal, retry: () => 0 },
  );
  const spans = exporter.getFinishedSpans();
  const attempts = spans.filter(({ name }) => name === 'process mail');
  const findAttempt = (id?: string) => attempts.findIndex((attempt) => attempt.spanContext().spanId === id);
  expect(
    spans
      .filter(({ name }) => name.startsWith('step '))
      .map(({ name, parentSpanContext, status }) => [name, findAttempt(parentSpanContext?.spanId), status.code]),
  ).toEqual([
    ['step charge', 0, SpanStatusCode.UNSET],
    ['step ship', 0, SpanStatusCode.ERROR],
    ['step ship', 1, SpanStatusCode.UNSET],
  ]);
  expect(attempts.map(({ links }) => links.length)).toEqual([1, 1]);
});
