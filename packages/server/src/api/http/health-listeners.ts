/**
 * HTTP listeners for health checks and Prometheus, as with etcd's `--listen-metrics-urls`. They serve the
 * unauthenticated paths of the client port, without TLS.
 */
import type { Server } from 'node:http';
import { parseListenUrl } from '../../base/listen-url.ts';
import { send } from './bodies.ts';
import type { HttpRequest, HttpResponse } from './exchange.ts';
import { createHttp1Server } from './http1-server.ts';
import { listen } from './listen.ts';
import { UNAUTHENTICATED_PATHS } from './routes.ts';

export class HealthListeners {
  readonly #serve: (request: HttpRequest, response: HttpResponse) => void;
  readonly #stallTimeoutMs: number;
  readonly #servers: Server[] = [];

  constructor(serve: (request: HttpRequest, response: HttpResponse) => void, stallTimeoutMs: number) {
    this.#serve = serve;
    this.#stallTimeoutMs = stallTimeoutMs;
  }

  /**
   * Listens on these URLs, then runs `startOtherListeners`. If either step fails, closes the health listeners again.
   * Throws `PortInUse` or `CannotListen`.
   */
  async listen(urls: readonly string[], startOtherListeners: () => Promise<void>): Promise<void> {
    try {
      for (const url of urls) await this.#listen(url);
      await startOtherListeners();
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  async close(): Promise<void> {
    const closePromises = this.#servers.map((server) => new Promise((resolve) => server.close(resolve)));
    for (const server of this.#servers) server.closeAllConnections();
    await Promise.all(closePromises);
  }

  async #listen(url: string): Promise<void> {
    const address = parseListenUrl(url);
    if (address === null) return;
    const server = createHttp1Server((request, response) => {
      const [path = ''] = (request.url ?? '').split('?', 1);
      if (UNAUTHENTICATED_PATHS.includes(path)) return this.#serve(request, response);
      request.resume();
      send(response, 404, 'text/plain', `${UNAUTHENTICATED_PATHS.join('\n')}\n`);
    }, this.#stallTimeoutMs);
    await listen(server, address.host, address.port);
    this.#servers.push(server);
  }
}
