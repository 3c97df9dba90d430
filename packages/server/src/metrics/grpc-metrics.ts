import type { Exposition, Labels } from './exposition.ts';
import { GRPC_CALL_BUCKETS, Histogram } from './histogram.ts';

/** Names of the gRPC codes, as etcd's metrics use them. */
const CODE_NAMES = [
  'OK',
  'Canceled',
  'Unknown',
  'InvalidArgument',
  'DeadlineExceeded',
  'NotFound',
  'AlreadyExists',
  'PermissionDenied',
  'ResourceExhausted',
  'FailedPrecondition',
  'Aborted',
  'OutOfRange',
  'Unimplemented',
  'Internal',
  'Unavailable',
  'DataLoss',
  'Unauthenticated',
] as const;

type MethodType = 'unary' | 'duplex';

/** Methods with one request and many responses. The server runs them as duplex streams. */
const SERVER_STREAMING_METHODS: readonly string[] = [
  '/etcdserverpb.KV/RangeStream',
  '/etcdserverpb.Maintenance/Snapshot',
  '/v3electionpb.Election/Observe',
];

/** Counters of one method. */
export class MethodMetrics {
  readonly type: MethodType;
  readonly durations = new Histogram(GRPC_CALL_BUCKETS);
  readonly callCountsByCode = new Float64Array(CODE_NAMES.length);
  startedCalls = 0;
  receivedMessages = 0;
  sentMessages = 0;
  receivedBytes = 0;
  sentBytes = 0;

  constructor(type: MethodType) {
    this.type = type;
  }

  onReceived(bytes: number): void {
    this.receivedMessages++;
    this.receivedBytes += bytes;
  }

  onSent(bytes: number): void {
    this.sentMessages++;
    this.sentBytes += bytes;
  }

  onEnded(code: number, seconds: number): void {
    // An unrecognized code counts as 2, `Unknown`.
    const index = code < CODE_NAMES.length ? code : 2;
    this.callCountsByCode[index] = (this.callCountsByCode[index] as number) + 1;
    this.durations.observe(seconds);
  }
}

/** Counts calls by method. Unknown methods share one counter, so that clients cannot inflate the number of series. */
export class GrpcMetrics {
  readonly #methods: ReadonlyMap<string, MethodMetrics>;
  readonly #unknownMethods = new MethodMetrics('unary');

  constructor(methods: ReadonlyMap<string, { readonly type: MethodType }>) {
    this.#methods = new Map([...methods].map(([path, { type }]) => [path, new MethodMetrics(type)]));
  }

  forMethod(path: string): MethodMetrics {
    return this.#methods.get(path) ?? this.#unknownMethods;
  }

  write(out: Exposition): void {
    const methods = [...this.#methods].map(([path, method]) => ({ labels: methodLabels(path, method), method }));
    const seriesByMethod = (getValue: (method: MethodMetrics) => number) =>
      methods.map(({ labels, method }) => [labels, getValue(method)] as const);
    out.counter(
      'grpc_server_started_total',
      'Calls started.',
      seriesByMethod(({ startedCalls }) => startedCalls),
    );
    out.counter(
      'grpc_server_handled_total',
      'Calls ended, by code.',
      methods.flatMap(({ labels, method }) => seriesByCode(labels, method)),
    );
    out.counter(
      'grpc_server_msg_received_total',
      'Messages received.',
      seriesByMethod(({ receivedMessages }) => receivedMessages),
    );
    out.counter(
      'grpc_server_msg_sent_total',
      'Messages sent.',
      seriesByMethod(({ sentMessages }) => sentMessages),
    );
    out.histogram(
      'grpc_server_handling_seconds',
      'Duration of calls, from their headers to their status.',
      methods.map(({ labels, method }) => [labels, method.durations] as const),
    );
    const allMethods = [...this.#methods.values(), this.#unknownMethods];
    const sum = (getValue: (method: MethodMetrics) => number): number =>
      allMethods.reduce((total, method) => total + getValue(method), 0);
    out.counter(
      'etcd_network_client_grpc_received_bytes_total',
      'Bytes of messages received from clients.',
      sum(({ receivedBytes }) => receivedBytes),
    );
    out.counter(
      'etcd_network_client_grpc_sent_bytes_total',
      'Bytes of messages sent to clients.',
      sum(({ sentBytes }) => sentBytes),
    );
    out.counter('polder_grpc_unknown_calls_total', 'Calls of unsupported methods.', this.#unknownMethods.startedCalls);
  }
}

function methodLabels(path: string, { type }: MethodMetrics): Labels {
  const [, service = '', method = ''] = path.split('/');
  const streamType = SERVER_STREAMING_METHODS.includes(path) ? 'server_stream' : 'bidi_stream';
  return {
    grpc_type: type === 'unary' ? 'unary' : streamType,
    grpc_service: service,
    grpc_method: method,
  };
}

/**
 * Returns the counts by code. `OK` is always included, so that its series exists. Other codes are included only if they
 * have occurred.
 */
function seriesByCode(labels: Labels, method: MethodMetrics): (readonly [Labels, number])[] {
  return CODE_NAMES.map(
    (code, i) => [{ ...labels, grpc_code: code }, method.callCountsByCode[i] as number] as const,
  ).filter(([, count], i) => i === 0 || count > 0);
}
