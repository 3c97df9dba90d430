/** An etcd Watch client built on the third-party grpc-js library. It formats each response as one line. */
import { fileURLToPath } from 'node:url';
import {
  type ClientDuplexStream,
  credentials,
  loadPackageDefinition,
  Metadata,
  type ServiceError,
} from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';

const PROTO = fileURLToPath(new URL('../proto/etcdserverpb/rpc.proto', import.meta.url));
const PROTO_INCLUDE_DIRECTORY = fileURLToPath(new URL('../proto', import.meta.url));

interface KeyValue {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly create_revision: string;
  readonly mod_revision: string;
  readonly version: string;
}

interface WatchResponse {
  readonly header: { readonly revision: string };
  readonly watch_id: string;
  readonly created: boolean;
  readonly canceled: boolean;
  readonly compact_revision: string;
  readonly cancel_reason: string;
  readonly fragment: boolean;
  readonly events: readonly { readonly type: string; readonly kv: KeyValue; readonly prev_kv: KeyValue | null }[];
}

export type UnaryCall = (request: object) => Promise<Record<string, never>>;

export interface WatchClient {
  /** The KV service's unary calls, keyed by method name. */
  readonly kv: Readonly<Record<'put' | 'deleteRange' | 'txn' | 'compact', UnaryCall>>;
  open(metadata?: Readonly<Record<string, string>>): WatchStream;
  close(): void;
}

export function createWatchClient(address: string): WatchClient {
  const options = {
    includeDirs: [PROTO_INCLUDE_DIRECTORY],
    keepCase: true,
    longs: String,
    enums: String,
    defaults: true,
  };
  const grpcPackages = loadPackageDefinition(loadSync(PROTO, options)) as never as {
    etcdserverpb: Record<'KV' | 'Watch', new (address: string, credentials: unknown, options: object) => never>;
  };
  const channelOptions = { 'grpc.max_receive_message_length': -1 };
  const { KV, Watch } = grpcPackages.etcdserverpb;
  const kv = new KV(address, credentials.createInsecure(), channelOptions) as Record<
    string,
    (...args: unknown[]) => void
  >;
  const watch = new Watch(address, credentials.createInsecure(), channelOptions) as {
    watch(metadata: Metadata): ClientDuplexStream<object, WatchResponse>;
    close(): void;
  };
  const bindMethod =
    (name: string): UnaryCall =>
    (request) =>
      new Promise((resolve, reject) => {
        kv[name]?.(request, (error: Error | null, response: Record<string, never>) =>
          error === null ? resolve(response) : reject(error),
        );
      });
  return {
    kv: {
      put: bindMethod('put'),
      deleteRange: bindMethod('deleteRange'),
      txn: bindMethod('txn'),
      compact: bindMethod('compact'),
    },
    open: (headers = {}) => {
      const metadata = new Metadata();
      for (const [name, value] of Object.entries(headers)) metadata.set(name, value);
      return new WatchStream(watch.watch(metadata));
    },
    close: () => {
      (kv['close'] as () => void).call(kv);
      watch.close();
    },
  };
}

export class WatchStream {
  readonly #stream: ClientDuplexStream<object, WatchResponse>;
  readonly #inbox: (WatchResponse | ServiceError | null)[] = [];
  #onReceived: () => void = () => undefined;

  constructor(stream: ClientDuplexStream<object, WatchResponse>) {
    this.#stream = stream;
    const receive = (item: WatchResponse | ServiceError | null): void => {
      this.#inbox.push(item);
      this.#onReceived();
    };
    stream.on('data', receive);
    stream.on('error', receive);
    stream.on('end', () => receive(null));
  }

  create(request: object): void {
    this.#stream.write({ create_request: request });
  }

  cancel(id: number): void {
    this.#stream.write({ cancel_request: { watch_id: id } });
  }

  requestProgress(): void {
    this.#stream.write({ progress_request: {} });
  }

  sendEmptyRequest(): void {
    this.#stream.write({});
  }

  /** Closes the client's side of the stream. */
  end(): void {
    this.#stream.end();
  }

  /** Stops reading, like a slow client. */
  pause(): void {
    this.#stream.pause();
  }

  resume(): void {
    this.#stream.resume();
  }

  /** Cancels the stream abruptly. */
  abort(): void {
    this.#stream.cancel();
  }

  async next(): Promise<WatchResponse> {
    const received = await this.#dequeue();
    if (received === null || !('watch_id' in received)) throw received ?? new Error('the stream has ended');
    return received;
  }

  /** Resolves with `count` events, however many responses they span. */
  async readEvents(count: number): Promise<readonly string[]> {
    const events: string[] = [];
    while (events.length < count) events.push(...(await this.next()).events.map(formatEvent));
    return events;
  }

  async nextLine(): Promise<string> {
    const received = await this.#dequeue();
    if (received === null) return 'the end';
    return 'watch_id' in received ? formatResponse(received) : `code ${received.code}: ${received.details}`;
  }

  async #dequeue(): Promise<WatchResponse | ServiceError | null> {
    while (this.#inbox.length === 0) {
      await new Promise<void>((resolve) => {
        this.#onReceived = resolve;
      });
    }
    return this.#inbox.shift() ?? null;
  }
}

function formatResponse(response: WatchResponse): string {
  const {
    header,
    watch_id: id,
    created,
    canceled,
    compact_revision: compactRevision,
    cancel_reason: reason,
  } = response;
  const words = [
    `watch ${id} at ${header.revision}:`,
    ...(created ? ['created'] : []),
    ...(canceled ? ['canceled'] : []),
    ...(compactRevision === '0' ? [] : [`compacted ${compactRevision}`]),
    ...(reason === '' ? [] : [JSON.stringify(reason)]),
    ...(response.fragment ? ['fragment'] : []),
    response.events.map(formatEvent).join(', '),
  ];
  return words.filter((word) => word !== '').join(' ');
}

function formatEvent({ type, kv, prev_kv: previous }: WatchResponse['events'][number]): string {
  return `${type} ${formatPair(kv)}${previous ? ` was ${formatPair(previous)}` : ''}`;
}

/** Formats a pair as `key=value (createRevision modRevision version)`. */
function formatPair({ key, value, create_revision: create, mod_revision: mod, version }: KeyValue): string {
  const shownValue = value.length > 20 ? `${value.length} bytes` : value.toString();
  return `${key}=${shownValue} (${create} ${mod} ${version})`;
}
