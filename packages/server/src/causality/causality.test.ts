import fs, { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener, type Server } from 'node:http';
import { syncBuiltinESMExports } from 'node:module';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { type EventLog, readShiViz, shortestChain } from '@polder/core/clocks';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { CausalService, type CausalServiceOptions, causalFetch, logEvent } from './causal-service.ts';

const disk = { isFull: false, writes: 0 };
const { writeSync } = fs;

function countedWrite(descriptor: number, bytes: Uint8Array, offset: number): number {
  if (disk.isFull) throw new Error('ENOSPC');
  disk.writes++;
  return writeSync(descriptor, bytes, offset);
}

let directory: string;
let servers: Server[];
let services: CausalService[];

beforeEach(() => {
  directory = temporaryDirectory();
  servers = [];
  disk.isFull = false;
  services = [];
  vi.spyOn(fs, 'writeSync').mockImplementation(countedWrite as typeof writeSync);
  syncBuiltinESMExports();
});

afterEach(async () => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
  for (const service of services) service.close();
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve).closeAllConnections())));
});

function createService(process: string, options: Partial<CausalServiceOptions> = {}): CausalService {
  const newService = new CausalService({ process, file: join(directory, `${process}.log`), ...options });
  services.push(newService);
  return newService;
}

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Parses the concatenated log files of these processes. */
function readLog(...processes: string[]): EventLog {
  const [trace] = readShiViz(
    processes.map((process) => readFileSync(join(directory, `${process}.log`), 'utf8')).join(''),
  );
  if (trace?.result.type !== 'valid') throw new Error(JSON.stringify(trace?.result));
  return trace.result.log;
}

const eventTexts = (events: EventLog, process: string): string[] =>
  Array.from({ length: events.eventCount(process) }, (_, i) => {
    const { kind, text } = events.event(events.find(process, i + 1) as number);
    return `${kind} ${text.replace(/127\.0\.0\.1:\d+/, 'stock')}`;
  });

test.each(['header', 'baggage'] as const)(
  'a request through two services forms one causal chain with %s propagation',
  async (propagation) => {
    const [orders, stock] = [createService('orders', { propagation }), createService('stock', { propagation })];
    const stockUrl = await serve(
      stock.handle((_request, response) => {
        logEvent('reserves', { key: 'order 17' });
        response.end('reserved');
      }),
    );
    const ordersUrl = await serve(
      orders.handle((_request, response) => {
        void (async () => {
          const reply = await causalFetch(`${stockUrl}/reserve?secret=1`, {
            method: 'POST',
            headers: { baggage: 'a=b' },
          });
          logEvent(`heard ${await reply.text()}`, { key: 'order 17' });
          response.writeHead(201, { 'x-done': 'yes' }).end();
        })();
      }),
    );
    const reply = await fetch(`${ordersUrl}/buy`, { method: 'POST' });
    expect([reply.status, reply.headers.get('x-done')]).toEqual([201, 'yes']);
    expect(reply.headers.get(propagation === 'header' ? 'polder-clock' : 'baggage')).toContain('orders:5|stock:3');
    const events = readLog('orders', 'stock');
    expect(eventTexts(events, 'orders')).toEqual([
      'receive POST /buy',
      'send POST stock/reserve',
      'receive 200 POST stock/reserve',
      'local heard reserved',
      'send 201 POST /buy',
    ]);
    expect(eventTexts(events, 'stock')).toEqual(['receive POST /reserve', 'local reserves', 'send 200 POST /reserve']);
    const [reserveEvent, replyEvent] = [events.find('stock', 2), events.find('orders', 4)] as [number, number];
    expect(shortestChain(events, reserveEvent, replyEvent)?.length).toBe(4);
  },
);

test('concurrent requests are logged by the service that handles them, with correct clocks', async () => {
  const [a, b] = [createService('a'), createService('b')];
  const bUrl = await serve(
    b.handle(
      (request, response) =>
        void setImmediate(() => {
          logEvent(`works on ${request.url}`);
          response.end();
        }),
    ),
  );
  const aUrl = await serve(
    a.handle((request, response) => {
      void causalFetch(`${bUrl}${request.url}`).then(() => {
        logEvent(`is back from ${request.url}`);
        response.end();
      });
    }),
  );
  await Promise.all(Array.from({ length: 30 }, (_, i) => fetch(`${aUrl}/${i}`)));
  const events = readLog('a', 'b');
  expect(eventTexts(events, 'a').filter((text) => text.startsWith('local is back')).length).toBe(30);
  expect(eventTexts(events, 'b').filter((text) => text.startsWith('local works on')).length).toBe(30);
  expect(events.size).toBe(30 * 8);
});

test('outside a request, nothing is logged except within service.run', async () => {
  expect(logEvent('nobody hears')).toBeNull();
  const url = await serve((_request, response) => void response.end('plain'));
  expect(await (await causalFetch(url)).text()).toBe('plain');
  const timerService = createService('timer');
  timerService.run(() => logEvent('ticks'));
  expect(eventTexts(readLog('timer'), 'timer')).toEqual(['local ticks']);
});

test('a malformed vector clock, or one from before a restart, is counted and otherwise ignored', async () => {
  const stock = createService('stock');
  const url = await serve(stock.handle((_request, response) => void response.end('fine')));
  for (const clock of ['nonsense', 'stock:99|orders:3', 'a:1|'.repeat(2500)]) {
    expect((await fetch(url, { headers: { 'polder-clock': clock } })).status).toBe(200);
  }
  expect(stock.counters).toEqual({ malformedClocks: 2, forgottenPasts: 1, oversizedClocks: 0 });
  expect(readLog('stock').size).toBe(6);
});

test('a request that gets no response rejects like the global fetch, and is still logged as sent', async () => {
  const orders = createService('orders');
  const url = await serve((request) => void request.socket.destroy());
  await expect(orders.fetch(url)).rejects.toThrow('fetch failed');
  expect(eventTexts(readLog('orders'), 'orders')).toEqual(['send GET stock/']);
});

test('a write error stops logging permanently and is reported, but the service keeps running', async () => {
  const stock = createService('stock');
  expect(stock.log('starts')).not.toBeNull();
  disk.isFull = true;
  const url = await serve(stock.handle((_request, response) => void response.end('fine')));
  const reply = await fetch(url);
  expect(await reply.text()).toBe('fine');
  expect(stock.failure).toEqual(new Error('ENOSPC'));
  expect(reply.headers.get('polder-clock')).toBeNull();
  // Logging stays off even when the disk has space again. The failed write may have left half a line, which would make
  // later lines unreadable.
  disk.isFull = false;
  expect(stock.log('goes on')).toBeNull();
  expect(eventTexts(readLog('stock'), 'stock')).toEqual(['local starts']);
});

test('headers are sent once, and nothing is written after `close`', async () => {
  const stock = createService('stock');
  const url = await serve(
    stock.handle((_request, response) => {
      response.writeHead(200);
      expect(() => response.writeHead(500)).toThrow();
      response.end();
    }),
  );
  expect((await fetch(url)).status).toBe(200);
  expect(eventTexts(readLog('stock'), 'stock')).toEqual(['receive GET /', 'send 200 GET /']);
  stock.close();
  const writesBeforeClose = disk.writes;
  expect(stock.log('too late')).toBeNull();
  expect(stock.failure).toMatchObject({ code: 'EventLogClosed' });
  // Nothing may be written after `close`, because the file descriptor may have been reused.
  expect(disk.writes).toBe(writesBeforeClose);
});

test('a restarted process never appends to its earlier log file (G6)', () => {
  const file = join(directory, 'orders.log');
  writeFileSync(file, 'precious');
  expect(() => createService('orders')).toThrow(expect.objectContaining({ code: 'EventLogExists' }));
  expect(readFileSync(file, 'utf8')).toBe('precious');
  expect(() => createService('two words')).toThrow(expect.objectContaining({ code: 'InvalidProcessName' }));
  expect(existsSync(join(directory, 'two words.log'))).toBe(false);
});
