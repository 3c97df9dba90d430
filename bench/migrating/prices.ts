/** The example for docs/guides/migrating.md: a client of a price service over HTTP, and a service that fails on demand. */
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';

export interface Price {
  readonly symbol: string;
  readonly cents: number;
}

/** How the service responds. `failOnce` returns a single 503, and `down` always returns 503. */
export type ServiceMode = 'healthy' | 'failOnce' | 'hang' | 'down';

export interface PriceService {
  readonly url: string;
  requestCount: number;
  /** Sets the mode for subsequent requests. */
  setMode(mode: ServiceMode): void;
  stop(): void;
}

export async function startPriceService(): Promise<PriceService> {
  let mode: ServiceMode = 'healthy';
  const server: Server = createServer((request, response) => {
    service.requestCount++;
    const currentMode = mode;
    if (currentMode === 'failOnce') mode = 'healthy';
    if (currentMode === 'hang') return;
    if (currentMode !== 'healthy') response.writeHead(503).end();
    else response.end(JSON.stringify({ symbol: request.url?.slice(1), cents: 4_200 }));
  });
  await new Promise<void>((resolve) => {
    server.listen(0, '127.0.0.1', resolve);
  });
  const service: PriceService = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    requestCount: 0,
    setMode: (next) => {
      mode = next;
    },
    stop: () => {
      server.closeAllConnections();
      server.close();
    },
  };
  return service;
}

/** Fetches a price. This function stays the same when the policies around it change. */
export async function fetchPrice(url: string, symbol: string, signal?: AbortSignal): Promise<Price> {
  const response = await fetch(`${url}/${symbol}`, signal === undefined ? {} : { signal });
  if (!response.ok) throw Object.assign(new Error(`HTTP ${response.status}`), { status: response.status });
  return (await response.json()) as Price;
}

/** The outcome of a call, as the caller sees it. */
export type CallOutcome = 'ok' | 'fallback' | 'timed out' | 'refused' | 'failed';

export interface PriceClient {
  price(symbol: string): Promise<CallOutcome>;
}
