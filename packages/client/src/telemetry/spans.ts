/**
 * Creates an OpenTelemetry span for each call to a cluster. An SDK registers itself under a global symbol that all copies
 * of `@opentelemetry/api` 1.x share. This module reads that global instead of importing the package, so programs without
 * OpenTelemetry load nothing, and bundlers need not resolve the package.
 */
import type {
  ContextManager,
  MeterProvider,
  Span,
  SpanContext,
  SpanKind,
  SpanStatusCode,
  TracerProvider,
} from '@opentelemetry/api';
import { GrpcCode, GrpcError } from '../grpc/status.ts';
import { ClientError } from '../support/error.ts';

const API_SYMBOL = Symbol.for('opentelemetry.js.api.1');
const SPAN_KIND_CLIENT: SpanKind.CLIENT = 2;
const SPAN_STATUS_ERROR: SpanStatusCode.ERROR = 2;

/** The globals that an SDK has registered. */
interface OpenTelemetry {
  readonly trace?: TracerProvider;
  readonly metrics?: MeterProvider;
  readonly context?: ContextManager;
}

export function openTelemetry(): OpenTelemetry {
  return (globalThis as { readonly [API_SYMBOL]?: OpenTelemetry })[API_SYMBOL] ?? {};
}

/** The key under which a context stores its span. All copies of the package use this symbol. */
export const activeSpanKey = Symbol.for('OpenTelemetry Context Key SPAN');

/** Returns the active span as a W3C `traceparent`, or undefined if there is none. */
export function activeTraceparent(): string | undefined {
  const span = openTelemetry().context?.active().getValue(activeSpanKey) as Span | undefined;
  return span === undefined ? undefined : toTraceMetadata(span.spanContext())['traceparent'];
}

/** Parses a `traceparent`, as `activeTraceparent` returns it. */
export function parseTraceparent(traceparent: string): SpanContext | null {
  const [, traceId, spanId, flags] = /^00-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})$/.exec(traceparent) ?? [];
  if (traceId === undefined || spanId === undefined || flags === undefined) return null;
  return { traceId, spanId, traceFlags: Number.parseInt(flags, 16), isRemote: true };
}

/** gRPC metadata that makes the member's spans children of the call's span. */
type TraceMetadata = Readonly<Record<string, string>>;

export interface CallTrace {
  readonly metadata: TraceMetadata;
  /** Called before each attempt, so that the span records the last member tried. */
  onAttempt(member: { readonly host: string; readonly port: number } | undefined): void;
}

/** The names of gRPC's status codes, in their numeric order. */
const STATUS_NAMES = (
  'OK CANCELLED UNKNOWN INVALID_ARGUMENT DEADLINE_EXCEEDED NOT_FOUND ALREADY_EXISTS PERMISSION_DENIED RESOURCE_EXHAUSTED ' +
  'FAILED_PRECONDITION ABORTED OUT_OF_RANGE UNIMPLEMENTED INTERNAL UNAVAILABLE DATA_LOSS UNAUTHENTICATED'
).split(' ');

/**
 * Returns the attributes of the current RPC conventions, and those that they have deprecated. `rpc.method` is in both
 * with different values, so it changes only if the program opts in, as the conventions prescribe.
 */
function describeCall(service: string, name: string): Readonly<Record<string, string>> {
  const optIns = globalThis.process?.env['OTEL_SEMCONV_STABILITY_OPT_IN']?.split(',') ?? [];
  const isOptedIn = optIns.some((each) => ['rpc', 'rpc/dup'].includes(each.trim()));
  const method = isOptedIn ? `${service}/${name}` : name;
  return { 'rpc.system.name': 'grpc', 'rpc.system': 'grpc', 'rpc.service': service, 'rpc.method': method };
}

function describeStatus(code: number): Readonly<Record<string, string | number>> {
  return { 'rpc.response.status_code': STATUS_NAMES[code] ?? String(code), 'rpc.grpc.status_code': code };
}

/**
 * Runs a gRPC call, such as `/etcdserverpb.KV/Put`, in a client span. Without an SDK there is no span and no metadata.
 */
export function withSpan<T>(method: string, run: (trace: CallTrace | undefined) => Promise<T>): Promise<T> {
  const { trace } = openTelemetry();
  return trace === undefined ? run(undefined) : runInSpan(trace, method, run);
}

async function runInSpan<T>(
  provider: TracerProvider,
  method: string,
  run: (trace: CallTrace) => Promise<T>,
): Promise<T> {
  const [, service = '', name = ''] = method.split('/');
  const attributes = describeCall(service, name);
  // By default, the active span becomes the parent.
  const span = provider
    .getTracer('@polder/client')
    .startSpan(`${service}/${name}`, { kind: SPAN_KIND_CLIENT, attributes });
  try {
    const result = await run({
      metadata: toTraceMetadata(span.spanContext()),
      onAttempt: (member) =>
        member && span.setAttributes({ 'server.address': member.host, 'server.port': member.port }),
    });
    span.setAttributes(describeStatus(GrpcCode.ok));
    return result;
  } catch (error) {
    span.setAttributes(describeStatus(toStatusCode(error)));
    span.setAttribute('error.type', error instanceof ClientError ? error.code : 'Error');
    span.setStatus({ code: SPAN_STATUS_ERROR });
    throw error;
  } finally {
    span.end();
  }
}

/** Returns the member's gRPC status, or the status that a gRPC library would report for a client-side failure. */
function toStatusCode(error: unknown): number {
  if (!(error instanceof ClientError)) return GrpcCode.unknown;
  if (error.code === 'Aborted' || error.code === 'Closed') return GrpcCode.cancelled;
  if (error.cause instanceof GrpcError) return error.cause.code;
  return error.code === 'Timeout' ? GrpcCode.deadlineExceeded : GrpcCode.unavailable;
}

/** The headers of W3C Trace Context. */
function toTraceMetadata({ traceId, spanId, traceFlags, traceState }: SpanContext): TraceMetadata {
  const traceparent = `00-${traceId}-${spanId}-${traceFlags.toString(16).padStart(2, '0')}`;
  const tracestate = traceState?.serialize() ?? '';
  return tracestate === '' ? { traceparent } : { traceparent, tracestate };
}
