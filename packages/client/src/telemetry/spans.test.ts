import { context as contexts, propagation, SpanStatusCode, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { W3CTraceContextPropagator } from '@opentelemetry/core';
import { InMemorySpanExporter, type ReadableSpan, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import { startMember } from '@polder/server';
import { afterEach, expect, test, vi } from 'vitest';
import { connect } from '../connect/connect.ts';

afterEach(() => {
  vi.unstubAllEnvs();
  trace.disable();
  contexts.disable();
  propagation.disable();
});

test('each RPC span is a child of the caller’s span and the parent of the member’s span', async () => {
  await using member = await startMember({ name: 'a', members: [{ name: 'a', id: 1, clientPort: 0 }] });
  await using store = await connect([new URL(member.clientUrl ?? '').host]);
  const exporter = new InMemorySpanExporter();
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }));
  contexts.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  propagation.setGlobalPropagator(new W3CTraceContextPropagator());

  const callerSpan = trace.getTracer('program').startSpan('program');
  await contexts.with(trace.setSpan(contexts.active(), callerSpan), async () => {
    await store.put('a', '1');
    await expect(store.get('a', { revision: 1_000 })).rejects.toMatchObject({ code: 'Reset' });
    vi.stubEnv('OTEL_SEMCONV_STABILITY_OPT_IN', 'http, rpc/dup');
    await store.delete('a');
  });
  callerSpan.end();

  const findSpan = (name: string): ReadableSpan | undefined =>
    exporter.getFinishedSpans().find((span) => span.name === name);
  await expect.poll(() => findSpan('polder.propose')).toBeDefined();
  const putSpan = findSpan('etcdserverpb.KV/Put');
  const failedSpan = findSpan('etcdserverpb.KV/Range');
  expect(putSpan?.parentSpanContext?.spanId).toBe(callerSpan.spanContext().spanId);
  expect(findSpan('polder.propose')?.parentSpanContext?.spanId).toBe(putSpan?.spanContext().spanId);
  expect(putSpan?.spanContext().traceId).toBe(callerSpan.spanContext().traceId);
  expect(findSpan('etcdserverpb.KV/DeleteRange')?.attributes['rpc.method']).toBe('etcdserverpb.KV/DeleteRange');
  const address = { 'server.address': '127.0.0.1', 'server.port': Number(new URL(member.clientUrl ?? '').port) };
  expect(putSpan?.attributes).toMatchObject({ ...address, 'rpc.grpc.status_code': 0 });
  expect(failedSpan?.attributes).toMatchObject({ ...address, 'rpc.grpc.status_code': 11 });
  expect(putSpan?.attributes).toMatchObject({ 'rpc.system.name': 'grpc', 'rpc.response.status_code': 'OK' });
  expect(failedSpan?.attributes).toMatchObject({ 'rpc.method': 'Range', 'rpc.response.status_code': 'OUT_OF_RANGE' });
  expect(failedSpan).toMatchObject({ status: { code: SpanStatusCode.ERROR }, attributes: { 'error.type': 'Reset' } });
});
