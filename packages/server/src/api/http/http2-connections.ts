/** The HTTP/2 connections of one port. */
import type { Socket } from 'node:net';
import { KeepAlive, SERVER_TIMING } from '@polder/client/internal/grpc/keep-alive';
import { ServerConnection } from '../grpc/http2/connection.ts';
import type { ServerStream } from '../grpc/http2/stream.ts';

export class Http2Connections {
  readonly #serve: (stream: ServerStream) => void;
  readonly #maxStreams: number | undefined;
  readonly #connections = new Set<ServerConnection>();

  /** `maxStreams` limits the concurrent requests per connection. Default: no limit. */
  constructor(serve: (stream: ServerStream) => void, maxStreams?: number) {
    this.#serve = serve;
    this.#maxStreams = maxStreams;
  }

  add(socket: Socket): void {
    const connection = new ServerConnection(socket, { serve: this.#serve, maxStreams: this.#maxStreams });
    this.#connections.add(connection);
    connection.once('close', () => this.#connections.delete(connection));
    // Ping the client, so that dead connections are closed and do not count towards the connection limit.
    new KeepAlive(connection, SERVER_TIMING).hold();
  }

  /** Stops accepting requests. Requests in flight may finish. */
  close(): void {
    for (const connection of this.#connections) connection.close();
  }
}
