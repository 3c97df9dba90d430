/** OpenTelemetry integration. This is the only module that needs the application to provide `@opentelemetry/api`. */
import type { Attributes, Histogram, Meter, Tracer } from '@opentelemetry/api';
import * as api from '@opentelemetry/api';
import { createReleaseHandle, type ReleaseHandle } from '../base/listeners.ts';
import { checkInspectable, checkMethods, misconfigured, withDefaults } from '../base/options.ts';
import { isResilienceError, type Outcome } from '../base/outcome.ts';
import type { Call, Work } from '../pipeline/call.ts';
import type { Context } from '../pipeline/context.ts';
import type { Branch, Frame } from '../pipeline/frame.ts';
import { type PipelinePart, Policy, type PolicyOptions } from '../pipeline/policy.ts';
import type { Inspectable } from './prometheus.ts';

// With a named import of `metrics`, an old version would fail before this check.
const { metrics, context: otelContext, SpanKind, SpanStatusCode, trace } = api;
if (metrics === undefined) throw misconfigured('This version of @opentelemetry/api is too old. Install 1.3 or newer.');

const SCOPE = '@polder/resilience';

export interface TelemetryOptions extends PolicyOptions {
  /** The tracer for the spans. Default: the global tracer. */
  readonly tracer?: Tracer;
  /** The meter for the durations. Default: the global meter. */
  readonly meter?: Meter;
}

/** @internal */
export class Telemetry extends Policy {
  readonly #tracer: Tracer;
  readonly #durations: Histogram;

  constructor(options: TelemetryOptions = {}) {
    const { tracer, meter, ...policyOptions } = withDefaults('telemetry', options, {
      tracer: undefined,
      meter: undefined,
    });
    if (tracer !== undefined) checkMethods(tracer, 'tracer', ['startSpan']);
    if (meter !== undefined) checkMethods(meter, 'meter', ['createHistogram']);
    super('telemetry', policyOptions);
    this.#tracer = tracer ?? trace.getTracer(SCOPE);
    this.#durations = (meter ?? metrics.getMeter(SCOPE)).createHistogram('resilience.call.duration', {
      unit: 's',
      description: 'Call duration, including all attempts and delays',
      advice: { explicitBucketBoundaries: [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10] },
    });
  }

  /** @internal */
  override createPart(): PipelinePart {
    const branch: Branch = { execute: (inner, work, call, context) => this.#execute(inner, work, call, context) };
    return { type: 'branch', branch };
  }

  override inspect(): Readonly<Record<string, unknown>> {
    return {};
  }

  async #execute(inner: Frame, work: Work<unknown>, call: Call, context: Context): Promise<Outcome<unknown>> {
    const { pipeline } = call.reporter;
    const startedMs = call.runtime.now();
    const span = this.#tracer.startSpan(`resilience ${pipeline}`, { attributes: { 'resilience.pipeline': pipeline } });
    const spanContext = trace.setSpan(otelContext.active(), span);
    const tracedWork: Work<unknown> = (attemptContext) => this.#traceAttempt(work, attemptContext);
    const options = call.innerOptions(context, context.signal);
    const outcome = (await otelContext.with(spanContext, () =>
      inner.run(tracedWork, options, false),
    )) as Outcome<unknown>;
    const attributes: Attributes = { 'resilience.pipeline': pipeline, ...describeOutcome(outcome) };
    this.#durations.record((call.runtime.now() - startedMs) / 1_000, attributes);
    span.setAttributes(attributes);
    if (!outcome.ok) span.setStatus({ code: SpanStatusCode.ERROR });
    span.end();
    return outcome;
  }

  /** Creates a span for each attempt, so that traces show retries and backoff delays. */
  async #traceAttempt(work: Work<unknown>, context: Context): Promise<unknown> {
    const attributes: Attributes = { 'resilience.attempt': context.attempt };
    const span = this.#tracer.startSpan('resilience attempt', { kind: SpanKind.INTERNAL, attributes });
    try {
      return await otelContext.with(trace.setSpan(otelContext.active(), span), () => work(context));
    } catch (error) {
      span.setAttribute('error.type', errorType(error));
      span.setStatus({ code: SpanStatusCode.ERROR });
      throw error;
    } finally {
      span.end();
    }
  }
}

/**
 * Reports a span for each call and for each attempt, and a histogram of call durations. Make this the outermost policy.
 */
export function telemetry(options?: TelemetryOptions): Telemetry {
  return new Telemetry(options);
}

/** Exports counters and states as observable metrics, which add no cost per call. */
export function observe(source: Inspectable, meter: Meter = metrics.getMeter(SCOPE)): ReleaseHandle {
  checkInspectable(source, 'observe');
  checkMethods(meter, 'meter', ['createObservableCounter']);
  const calls = meter.createObservableCounter('resilience.calls', { description: 'Completed calls', unit: '{call}' });
  const retries = meter.createObservableCounter('resilience.retries', { description: 'Retries', unit: '{attempt}' });
  const rejections = meter.createObservableCounter('resilience.refused', {
    description: 'Rejected calls',
    unit: '{call}',
  });
  const breakerOpen = meter.createObservableGauge('resilience.breaker.open', {
    description: '1 while a breaker is not closed',
  });
  const breakerFailures = meter.createObservableGauge('resilience.breaker.failures', {
    description: 'Failures that count against a breaker, or that keep it open',
  });
  const inFlightCalls = meter.createObservableUpDownCounter('resilience.calls.in_flight', { unit: '{call}' });
  const instruments = [calls, retries, rejections, breakerOpen, breakerFailures, inFlightCalls];
  const collect: Parameters<Meter['addBatchObservableCallback']>[0] = (result) => {
    for (const { name, counters, inFlight, policies } of source.inspect()) {
      const attributes = { 'resilience.pipeline': name };
      result.observe(calls, counters.succeeded, { ...attributes, 'resilience.outcome': 'success' });
      result.observe(calls, counters.failed, { ...attributes, 'resilience.outcome': 'failure' });
      result.observe(retries, counters.retries, attributes);
      result.observe(inFlightCalls, inFlight, attributes);
      for (const [code, count] of Object.entries(counters.refused)) {
        result.observe(rejections, count, { ...attributes, 'error.type': code });
      }
      for (const policy of policies.filter((each) => each.kind === 'breaker')) {
        const isOpen = policy.state['state'] === 'closed' ? 0 : 1;
        const policyAttributes = { ...attributes, 'resilience.policy': policy.name };
        result.observe(breakerOpen, isOpen, policyAttributes);
        result.observe(breakerFailures, policy.state['failures'] as number, policyAttributes);
      }
    }
  };
  meter.addBatchObservableCallback(collect, instruments);
  return createReleaseHandle(() => meter.removeBatchObservableCallback(collect, instruments));
}

function describeOutcome(outcome: Outcome<unknown>): Attributes {
  if (!outcome.ok) return { 'error.type': errorType(outcome.error) };
  const { degraded, gaveUp } = outcome;
  return { ...(degraded && { 'resilience.degraded': degraded }), ...(gaveUp && { 'resilience.gave_up': gaveUp }) };
}

/** Returns a code or a class name, because `error.type` must have low cardinality. */
function errorType(error: unknown): string {
  if (isResilienceError(error)) return error.code;
  if (typeof error !== 'object' || error === null) return '_OTHER';
  const { code, name } = error as { code?: unknown; name?: unknown };
  if (typeof code === 'string') return code;
  return typeof name === 'string' ? name : '_OTHER';
}
