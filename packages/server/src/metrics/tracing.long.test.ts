import { context as contexts, propagation, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { W3CTraceContextPropagator } from '@opentelemetry/core';
import { InMemorySpanExporter, type ReadableSpan, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import { connect } from '@polder/client';
import { temporaryDirectory } from '@polder/test-support/directories';
import {
  type Cluster,
  closeMembers,
  retryOnExtraElections,
  STABLE_TIMING,
  startCluster,
  withCurrentRoles,
} from '@polder/test-support/in-process-cluster';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { Client } from '../../test/client.ts';
import { type Member, startMember } from '../embed/member/member.ts';
import { startProposalSpan } from './tracing.ts';

const TRACE_ID = '4bf92f3577b34da6a3ce929d0e0e4736';
const PARENT_SPAN_ID = '00f067aa0ba902b7';

let cluster: Cluster;

beforeAll(async () => {
  cluster = await startCluster({ transport: 'tcp', directory: temporaryDirectory(), timing: STABLE_TIMING });
});

afterAll(closeMembers);

afterEach(unregisterSdk);

function unregisterSdk(): void {
  trace.disable();
  contexts.disable();
  propagation.disable();
}

function registerSdk(): InMemorySpanExporter {
  const exporter = new InMemorySpanExporter();
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }));
  contexts.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  propagation.setGlobalPropagator(new W3CTraceContextPropagator());
  return exporter;
}

async function waitForSpan(exporter: InMemorySpanExporter): Promise<ReadableSpan> {
  for (let tick = 0; tick < 100 && exporter.getFinishedSpans().length === 0; tick++) {
    await new Promise((resolve) => setImmediate(resolve));
  }
  const [span, ...others] = exporter.getFinishedSpans();
  if (span === undefined || others.length > 0)
    throw new Error(`expected one span per put, but got ${others.length + 1}`);
  return span;
}

/** Performs one put on the leader or a follower and returns its span. Retries if the leader changes meanwhile. */
function tracePut(
  role: 'leader' | 'follower',
  metadata: Readonly<Record<string, string>> = {},
): Promise<{ span: ReadableSpan; member: Member }> {
  return retryOnExtraElections(
    0,
    () => withCurrentRoles(cluster),
    async ({ leader, followers }) => {
      const exporter = registerSdk();
      const member = role === 'leader' ? leader : followers[0];
      const client = await Client.connect(member);
      await client.withMetadata(metadata).put('key');
      await client.close();
      const span = await waitForSpan(exporter);
      unregisterSdk();
      return { span, member };
    },
  );
}

const toMicroseconds = ([seconds, nanoseconds]: readonly [number, number]): number =>
  seconds * 1e6 + nanoseconds / 1_000;
const eventNames = (span: ReadableSpan): string[] => span.events.map(({ name }) => name);
const eventTime = (span: ReadableSpan, name: string): number =>
  toMicroseconds(span.events.find((event) => event.name === name)?.time ?? [0, 0]);

describe('with OpenTelemetry’s SDK', () => {
  it('a put on the leader has a span with seven events in order', async () => {
    const { span, member } = await tracePut('leader');
    expect(span.name).toBe('polder.propose');
    expect([...eventNames(span)].sort()).toEqual(
      ['received', 'proposed', 'durable', 'replicated', 'committed', 'applied', 'answered'].sort(),
    );
    // The leader writes to its disk and to the network in parallel, so `durable` and `replicated` may be in either
    // order.
    const sequentialEvents = eventNames(span).filter((name) => name !== 'durable' && name !== 'replicated');
    expect(sequentialEvents).toEqual(['received', 'proposed', 'committed', 'applied', 'answered']);
    for (const name of ['durable', 'replicated']) {
      expect(eventTime(span, name)).toBeGreaterThan(eventTime(span, 'proposed'));
      expect(eventTime(span, name)).toBeLessThanOrEqual(eventTime(span, 'applied'));
    }
    const times = span.events.map(({ time }) => toMicroseconds(time));
    expect(times).toEqual([...times].sort((a, b) => a - b));
    expect(eventTime(span, 'answered')).toBeGreaterThan(eventTime(span, 'received'));
    expect(toMicroseconds(span.endTime)).toBeCloseTo(eventTime(span, 'answered'), 0);
    expect(span.attributes).toMatchObject({ 'polder.member': member.name, 'polder.leads': true });
    expect(span.attributes['polder.index']).toBeGreaterThan(0);
  });

  it('a put that a follower forwards has a span without the `replicated` event', async () => {
    const { span, member } = await tracePut('follower');
    expect([...eventNames(span)].sort()).toEqual(
      ['received', 'proposed', 'durable', 'committed', 'applied', 'answered'].sort(),
    );
    expect(eventTime(span, 'durable')).toBeGreaterThan(eventTime(span, 'proposed'));
    expect(span.attributes).toMatchObject({ 'polder.member': member.name, 'polder.leads': false });
  });

  it('a put continues the trace from the call’s traceparent header', async () => {
    const { span } = await tracePut('leader', { traceparent: `00-${TRACE_ID}-${PARENT_SPAN_ID}-01` });
    expect(span.spanContext().traceId).toBe(TRACE_ID);
    expect(span.parentSpanContext?.spanId).toBe(PARENT_SPAN_ID);
  });

  it('a put starts a new trace if the traceparent header is invalid', async () => {
    const { span } = await tracePut('leader', { traceparent: 'nonsense' });
    expect(span.parentSpanContext).toBeUndefined();
    expect(span.status.code).toBe(SpanStatusCode.UNSET);
  });
});

describe('tracing a put on an embedded member', () => {
  it('the put’s span is a child of the active span', async () => {
    await using singleMember = await startMember();
    await singleMember.put('ready', '1');
    const exporter = registerSdk();
    const callerSpan = trace.getTracer('test').startSpan('caller');
    await contexts.with(trace.setSpan(contexts.active(), callerSpan), () => singleMember.put('key', 'value'));
    const span = await waitForSpan(exporter);
    expect(span.parentSpanContext?.spanId).toBe(callerSpan.spanContext().spanId);
    expect(eventNames(span)).toContain('replicated');
  });

  it('the span of a failed put records the error code', async () => {
    const singleMember = await startMember();
    const exporter = registerSdk();
    const put = singleMember.put('key', 'value');
    await Promise.all([expect(put).rejects.toMatchObject({ code: 'Unknown' }), singleMember.close()]);
    const span = await waitForSpan(exporter);
    expect(span.status.code).toBe(SpanStatusCode.ERROR);
    expect(span.attributes['error.type']).toBe('Unknown');
  });
});

describe('without an SDK', () => {
  it('a proposal creates no span, and does not even read the clock', () => {
    const wallMs = (): number => {
      throw new Error('unexpected clock read');
    };
    expect(startProposalSpan(wallMs)).toBeNull();
  });
});

it('a request to the registers is a server span below its caller, over gRPC and over HTTP', async () => {
  await using member = await startMember({ name: 'a', members: [{ name: 'a', id: 1, clientPort: 0 }] });
  await using store = await connect([member.clientUrl ?? '']);
  const exporter = registerSdk();
  await store.registers.write('key', 'value', { level: 'causal' });
  const response = await fetch(`${member.clientUrl}/polder/registers/read`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', traceparent: `00-${TRACE_ID}-${PARENT_SPAN_ID}-01` },
    body: JSON.stringify({ key: 'key' }),
  });
  expect(await response.text()).toContain('value');
  const findSpan = (name: string) => exporter.getFinishedSpans().find((span) => span.name.endsWith(name));
  expect(findSpan('polder.registers.write')).toMatchObject({
    kind: SpanKind.SERVER,
    parentSpanContext: { spanId: findSpan('/Write')?.spanContext().spanId ?? 'no client span' },
    attributes: { 'polder.member': 'a', 'polder.level': 'causal', 'polder.served_level': 'causal' },
  });
  expect(findSpan('polder.registers.read')?.parentSpanContext?.spanId).toBe(PARENT_SPAN_ID);
});
