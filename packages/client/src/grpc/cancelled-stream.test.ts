import { once } from 'node:events';
import { createServer, type ServerHttp2Session } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { GrpcClient } from './client.ts';

// On Windows the session is already destroyed when the loss is reported, so no stream opens on it.
test.skipIf(process.platform === 'win32')(
  'cancelling a stream that was just opened on a lost connection raises no error',
  async () => {
    const server = createServer();
    const pendingSession = once(server, 'session') as Promise<[ServerHttp2Session]>;
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const client = await GrpcClient.connect('127.0.0.1', (server.address() as AddressInfo).port, 60_000);
    const [session] = await pendingSession;
    const connectionClosed = new Promise<void>((resolve) => client.onClosed(() => resolve()));
    session.destroy();
    await connectionClosed;
    const controller = new AbortController();
    const pendingRead = client.stream('/a.B/C', new Uint8Array(0), { signal: controller.signal }).next();
    controller.abort();
    expect(await pendingRead).toEqual({ done: true, value: undefined });
    // An unhandled error event would fire now, and fail the run.
    await yieldToEventLoop();
    server.close();
  },
);
