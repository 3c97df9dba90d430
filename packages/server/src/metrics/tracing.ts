/**
 * Creates OpenTelemetry spans. An SDK registers itself under a global symbol that all copies of `@opentelemetry/api`
 * 1.x share. This module reads that symbol instead of importing the package. Without an SDK, tracing then costs only
 * one check per request.
 */
import type { IncomingHttpHeaders } from 'node:http';
import type {
  ContextManager,
  Span,
  SpanKind,
  SpanStatusCode,
  TextMapPropagator,
  Tracer,
  TracerProvider,
} from '@opentelemetry/api';
import type { PhaseTime } from './phases.ts';

const SCOPE = '@polder/server';
const OTEL_API_KEY = Symbol.for('opentelemetry.js.api.1');
const SPAN_KIND_SERVER: SpanKind.SERVER = 1;
const SPAN_STATUS_ERROR: SpanStatusCode.ERROR = 2;

interface GlobalApi {
  readonly trace?: ProxyTracerProvider;
  readonly context?: ContextManager;
  readonly propagation?: TextMapPropagator<IncomingHttpHeaders>;
}

/**
 * The API registers a proxy provider that delegates to the SDK's provider. The API's types omit `getDelegateTracer`.
 */
interface ProxyTracerProvider extends TracerProvider {
  getDelegateTracer?(name: string): Tracer | undefined;
}

const HEADER_GETTER = {
  get: (headers: IncomingHttpHeaders, name: string): string | string[] | undefined => headers[name],
  keys: (headers: IncomingHttpHeaders): string[] => Object.keys(headers),
};

function globalApi(): GlobalApi {
  return (globalThis as { readonly [OTEL_API_KEY]?: GlobalApi })[OTEL_API_KEY] ?? {};
}

/** Returns the SDK's tracer, or null if no SDK is registered. */
export function activeTracer(): Tracer | null {
  const { trace } = globalApi();
  if (trace?.getDelegateTracer === undefined) return trace?.getTracer(SCOPE) ?? null;
  return trace.getDelegateTracer(SCOPE) ?? null;
}

/** Runs a call within the trace of the caller's `traceparent`, if there is one. */
export function withCallerContext<Result>(headers: IncomingHttpHeaders, run: () => Result): Result {
  if (headers['traceparent'] === undefined || activeTracer() === null) return run();
  const { context, propagation } = globalApi();
  if (context === undefined || propagation === undefined) return run();
  return context.with(propagation.extract(context.active(), headers, HEADER_GETTER), run);
}

export interface ProposalSpan {
  readonly span: Span;
  /** Wall-clock time at which the proposal was received. Spans use the wall clock. */
  readonly startMs: number;
}

/** Starts a proposal's span, as a child of the caller's active span. Returns null if spans are not recorded. */
export function startProposalSpan(wallMs: () => number): ProposalSpan | null {
  const tracer = activeTracer();
  if (tracer === null) return null;
  const startMs = wallMs();
  const span = tracer.startSpan('polder.propose', { startTime: startMs });
  return span.isRecording() ? { span, startMs } : null;
}

export interface ProposalSummary {
  readonly member: string;
  readonly index: number;
  readonly term: number;
  readonly isLeader: boolean;
  /** Null if the proposal was applied. */
  readonly failureReason: string | null;
  /** Phases in order, from `received` to `answered`. */
  readonly phaseTimes: readonly PhaseTime[];
}

/**
 * Ends the span and adds an event for each phase. Times are measured with the monotonic clock and converted to the wall
 * clock.
 */
export function endProposalSpan({ span, startMs }: ProposalSpan, summary: ProposalSummary): void {
  const { member, index, term, isLeader, failureReason, phaseTimes } = summary;
  const receivedUs = phaseTimes[0]?.timeUs ?? 0;
  const toWallMs = (timeUs: number): number => startMs + (timeUs - receivedUs) / 1_000;
  span.setAttributes({ 'polder.member': member, 'polder.leads': isLeader, 'polder.term': term });
  if (index > 0) span.setAttribute('polder.index', index);
  for (const { phase, timeUs } of phaseTimes) span.addEvent(phase, undefined, toWallMs(timeUs));
  if (failureReason !== null) recordSpanError(span, failureReason);
  span.end(toWallMs(phaseTimes.at(-1)?.timeUs ?? receivedUs));
}

/** Starts the span of a request to the registers. Returns null without an SDK. Keys stay out, because they may be secret. */
export function startRegisterSpan(member: string, operation: string, level: string): Span | null {
  const tracer = activeTracer();
  if (tracer === null) return null;
  const attributes = { 'polder.member': member, 'polder.level': level };
  return tracer.startSpan(`polder.registers.${operation}`, { kind: SPAN_KIND_SERVER, attributes });
}

export function recordSpanError(span: Span, type: string): void {
  span.setAttribute('error.type', type);
  span.setStatus({ code: SPAN_STATUS_ERROR });
}
