/** Serves server-streaming methods, with backpressure from the client. */
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import type { DuplexClient, DuplexHandler, GrpcMethod } from './server.ts';

export interface ResponseStream {
  /** Fires when the call is over, whichever side ended it. */
  readonly signal: AbortSignal;
  /**
   * Resolves when the stream can accept more data, or when the call is over. `rest` is appended to the message without
   * a copy.
   */
  send(message: Uint8Array, rest?: Uint8Array): Promise<void>;
}

/** The call ends with OK when the promise resolves, and with the error's status when it rejects. */
export type ServerStreamHandler = (request: Uint8Array, responses: ResponseStream) => Promise<void>;

/** Creates a server-streaming method. A call fails if its client reads nothing for `stallMs`. Default: no limit. */
export function serverStream(handler: ServerStreamHandler, stallMs?: number): GrpcMethod {
  return { type: 'duplex', open: (client) => new ServerStreamCall(client, handler, stallMs) };
}

class ServerStreamCall implements DuplexHandler, ResponseStream {
  readonly #client: DuplexClient;
  readonly #handler: ServerStreamHandler;
  readonly #stallTimeoutMs: number | undefined;
  readonly #closeController = new AbortController();
  #hasRequest = false;
  #resumeSender: () => void = () => undefined;

  constructor(client: DuplexClient, handler: ServerStreamHandler, stallMs: number | undefined) {
    this.#client = client;
    this.#handler = handler;
    this.#stallTimeoutMs = stallMs;
  }

  get signal(): AbortSignal {
    return this.#closeController.signal;
  }

  async send(message: Uint8Array, rest?: Uint8Array): Promise<void> {
    if (this.signal.aborted || this.#client.send(message, rest) || this.signal.aborted) return;
    const stallMs = this.#stallTimeoutMs;
    const timer = stallMs === undefined ? undefined : setTimeout(() => this.#client.fail(stallError(stallMs)), stallMs);
    await new Promise<void>((resolve) => {
      this.#resumeSender = resolve;
    });
    clearTimeout(timer);
  }

  onMessage(request: Uint8Array): void {
    if (this.#hasRequest) throw requestCountError();
    this.#hasRequest = true;
    this.#handler(request, this).then(
      () => this.#client.end(),
      (error: unknown) => this.#client.fail(error),
    );
  }

  onEnd(): void {
    if (!this.#hasRequest) throw requestCountError();
  }

  onDrain(): void {
    this.#resumeSender();
  }

  onClose(): void {
    this.#closeController.abort();
    this.#resumeSender();
  }
}

function requestCountError(): GrpcError {
  return new GrpcError(GrpcCode.internal, 'grpc: a server-streaming call carries one request');
}

function stallError(stallMs: number): GrpcError {
  return new GrpcError(GrpcCode.deadlineExceeded, `the client has not read from the stream for ${stallMs / 1_000} s`);
}
