import { once } from 'node:events';
import { type ClientHttp2Session, connect as connectHttp2 } from 'node:http2';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  createReader,
  data,
  frame,
  headers,
  PREFACE,
  RawClient,
  REQUEST_HEADERS,
  type ReceivedFrame,
  settings,
  windowUpdate,
} from '../../../../test/api/grpc/http2/raw-client.ts';
import { ServerConnection } from './connection.ts';
import { ErrorCode, encodeUint32, Flag, FrameType } from './frames.ts';
import { encodeHeaders } from './hpack.ts';
import type { ServerStream } from './stream.ts';
import { TIME_SLICE_MS } from './time-slice.ts';

const OK = encodeHeaders({ ':status': 200 });
const TRAILERS = encodeHeaders({ end: 'yes' });
const MAX_STREAMS = 1_000;

let server: Server;
let port: number;
let serve: (stream: ServerStream) => void;
const connections: ServerConnection[] = [];
const clients: Socket[] = [];

beforeEach(async () => {
  serve = echo;
  server = createServer((socket) => {
    connections.push(new ServerConnection(socket, { serve: (stream) => serve(stream), maxStreams: MAX_STREAMS }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  ({ port } = server.address() as AddressInfo);
});

afterEach(() => {
  for (const client of clients.splice(0)) client.destroy();
  for (const connection of connections.splice(0)) connection.destroy();
  server.close();
});

/** Echoes the request body. */
function echo(stream: ServerStream): void {
  stream.respond(OK);
  stream.read({
    onData: (bytes) => void (stream.write(bytes) || stream.pause()),
    onDrain: () => stream.resume(),
    onEnd: () => stream.end(TRAILERS),
    onClose: () => undefined,
  });
}

const payloadText = ({ payload }: ReceivedFrame): string => Buffer.from(payload).toString();

function dial(): RawClient {
  const client = new RawClient(port);
  clients.push(client.socket);
  return client;
}

function dialWithPreface(): RawClient {
  const client = dial();
  client.send(PREFACE, settings());
  return client;
}

test('parses a request no matter how its bytes are split into chunks', async () => {
  const block = Buffer.concat([Buffer.from([2]), encodeUint32(0), Buffer.from([16]), REQUEST_HEADERS, Buffer.alloc(2)]);
  const requestBytes = Buffer.concat([
    PREFACE,
    settings(),
    // Padded HEADERS with a priority and a CONTINUATION frame, then padded DATA.
    headers(1, Flag.padded | Flag.priority, block),
    frame(FrameType.continuation, Flag.endHeaders, 1, encodeHeaders({ more: 'x' })),
    data(1, Buffer.from('\x03hello\0\0\0'), Flag.padded),
    data(1, Buffer.from(' world')),
  ]);
  for (const chunkBytes of [1, 2, 7, 10, requestBytes.length]) {
    let receivedHeaders: ServerStream['headers'] = {};
    serve = (stream) => {
      receivedHeaders = stream.headers;
      echo(stream);
    };
    const client = dial();
    client.socket.setNoDelay(true);
    for (let offset = 0; offset < requestBytes.length; offset += chunkBytes) {
      client.socket.write(requestBytes.subarray(offset, offset + chunkBytes));
      if (chunkBytes < 10) await new Promise(setImmediate);
    }
    expect(payloadText(await client.nextFrame(FrameType.data, 1))[0]).toBe('h');
    await client.nextFrame(FrameType.headers, 1);
    expect(receivedHeaders).toMatchObject({ ':method': 'POST', more: 'x' });
  }
});

test('sends a short response in one write', async () => {
  serve = (stream) => {
    stream.respond(OK);
    stream.write(Buffer.from('answer'));
    stream.end(TRAILERS);
  };
  const client = dialWithPreface();
  await client.nextFrame(FrameType.settings, 0);
  const chunk = once(client.socket, 'data');
  client.send(headers(1, Flag.endHeaders | Flag.endStream));
  const [bytes] = (await chunk) as [Buffer];
  expect(bytes.includes(Buffer.from('answer'))).toBe(true);
  expect(bytes.subarray(-TRAILERS.length).equals(TRAILERS)).toBe(true);
});

describe('flow control', () => {
  const BODY_BYTES = 200_000;

  test('the server respects the connection’s window and each stream’s window', async () => {
    serve = (stream) => {
      stream.respond(OK);
      stream.write(new Uint8Array(BODY_BYTES));
      stream.end(TRAILERS);
    };
    const client = dial();
    client.send(PREFACE, settings([4, 1_000]), headers(1, 5), headers(3, 5));
    for (const stream of [1, 3]) expect((await client.nextFrame(FrameType.data, stream)).payload).toHaveLength(1_000);
    client.send(windowUpdate(3, 500));
    expect((await client.nextFrame(FrameType.data, 3)).payload).toHaveLength(500);
    // The connection's window, 65,535 bytes, is the next limit.
    client.send(settings([4, 2 ** 20]));
    let receivedBytes = 2_500;
    for (; receivedBytes < 65_535; receivedBytes += (await client.nextFrame(FrameType.data, 1)).payload.length);
    expect(receivedBytes).toBe(65_535);
    client.send(windowUpdate(0, 2 ** 20));
    await client.nextFrame(FrameType.headers, 3);
  });

  test('a window that grows too large ends the connection', async () => {
    const client = dialWithPreface();
    client.send(windowUpdate(0, 2 ** 31 - 1));
    const { payload } = await client.nextFrame(FrameType.goAway, 0);
    expect(payload[7]).toBe(ErrorCode.flowControl);
  });
});

test('a client cannot exceed the flow-control window', async () => {
  serve = () => undefined;
  const client = dialWithPreface();
  client.send(headers(1));
  for (let i = 0; i <= 64; i++) client.send(data(1, new Uint8Array(16_384), 0));
  const { payload } = await client.nextFrame(FrameType.goAway, 0);
  expect(payload[7]).toBe(ErrorCode.flowControl);
});

test('a large request body arrives in full, because reading it replenishes the window', async () => {
  const session = connectHttp2(`http://127.0.0.1:${port}`);
  const body = Buffer.alloc(5_000_000, 'abcdefg');
  const stream = session.request({ ':method': 'POST', ':path': '/' });
  stream.end(body);
  const chunks: Uint8Array[] = [];
  for await (const chunk of stream as AsyncIterable<Uint8Array>) chunks.push(chunk);
  expect(Buffer.concat(chunks).equals(body)).toBe(true);
  session.destroy();
});

test('decodes every header that node:http2 sends, including indexed ones', async () => {
  serve = (stream) => {
    const { value, ...rest } = stream.headers;
    stream.end(encodeHeaders({ ':status': 200, value: String(value), count: Object.keys(rest).length }));
  };
  const session: ClientHttp2Session = connectHttp2(`http://127.0.0.1:${port}`);
  for (let i = 0; i < 300; i++) {
    const value = String.fromCharCode(32 + (i % 95), 161 + (i % 95))
      .repeat(1 + (i % 40))
      .trim();
    const stream = session.request({ ':path': '/', value, [`name-${i % 7}`]: `${i % 5}` });
    const [response] = await once(stream, 'response');
    expect([i, response.value, response.count]).toEqual([i, value, '5']);
    stream.resume();
  }
  session.destroy();
});

test('rejects streams beyond the maximum with the retryable REFUSED_STREAM', async () => {
  serve = () => undefined;
  const client = dialWithPreface();
  for (let i = 0; i <= MAX_STREAMS; i++) client.send(headers(2 * i + 1));
  const { payload } = await client.nextFrame(FrameType.resetStream, 2 * MAX_STREAMS + 1);
  expect(payload[3]).toBe(ErrorCode.refusedStream);
});

test('a graceful close finishes open streams, rejects new ones, and then closes the socket', async () => {
  const client = dialWithPreface();
  client.send(headers(1), data(1, Buffer.from('before'), 0));
  await client.nextFrame(FrameType.data, 1);
  connections[0]?.close();
  expect([...(await client.nextFrame(FrameType.goAway, 0)).payload]).toEqual([0, 0, 0, 1, 0, 0, 0, 0]);
  client.send(headers(3), data(1, Buffer.from('after')));
  expect((await client.nextFrame(FrameType.resetStream, 3)).payload[3]).toBe(ErrorCode.refusedStream);
  expect(payloadText(await client.nextFrame(FrameType.data, 1))).toBe('after');
  await once(client.socket, 'close');
});

describe('one client’s flood does not starve another client:', () => {
  const FLOOD_SIZE = 200;
  const GRANTED_WINDOW_BYTES = 1_000_000;
  /** Busy-waits for longer than one connection's time slice. */
  const busyWait = (): void => {
    for (const endMs = performance.now() + 2 * TIME_SLICE_MS; performance.now() < endMs;);
  };
  const framesPerStream = (createFrames: (stream: number) => Uint8Array[]): Uint8Array[] =>
    Array.from({ length: FLOOD_SIZE }, (_, i) => createFrames(2 * i + 1)).flat();

  /** The floods to test: the frames to send, and the server's request handler. `onHandled` busy-waits on every call. */
  const FLOODS: Readonly<
    Record<
      string,
      {
        setupFrames?: Uint8Array[];
        floodFrames: Uint8Array[];
        serve: (stream: ServerStream, onHandled: () => void) => void;
      }
    >
  > = {
    'many requests': {
      floodFrames: framesPerStream((stream) => [headers(stream, 5)]),
      serve: (_, onHandled) => onHandled(),
    },
    'many cancellations': {
      setupFrames: framesPerStream((stream) => [headers(stream)]),
      floodFrames: framesPerStream((stream) => [
        frame(FrameType.resetStream, 0, stream, encodeUint32(ErrorCode.cancel)),
      ]),
      serve: (stream, onHandled) => stream.read(createReader({ onClose: onHandled })),
    },
    'a disconnect with many open requests': {
      setupFrames: framesPerStream((stream) => [headers(stream)]),
      floodFrames: [],
      serve: (stream, onHandled) => stream.read(createReader({ onClose: onHandled })),
    },
    'a window increase that unblocks many responses': {
      setupFrames: [settings([4, 0]), ...framesPerStream((stream) => [headers(stream, 5)])],
      floodFrames: [settings([4, GRANTED_WINDOW_BYTES])],
      serve: (stream, onHandled) => {
        stream.respond(OK);
        stream.read(createReader({ onDrain: onHandled }));
        stream.write(Buffer.from('answer'));
      },
    },
    'data buffered for a paused reader': {
      setupFrames: [headers(1), ...framesPerStream(() => [data(1, new Uint8Array(5_000), 0)])],
      floodFrames: [headers(3, 5)],
      serve: (stream, onHandled) => {
        const [first] = pausedStreams;
        if (first !== undefined) return first.resume();
        pausedStreams.push(stream);
        stream.pause();
        stream.read(createReader({ onData: onHandled }));
      },
    },
  };
  const pausedStreams: ServerStream[] = [];

  test.each(Object.entries(FLOODS))('%s', async (_, { setupFrames = [], floodFrames, serve: serveFlood }) => {
    pausedStreams.length = 0;
    const otherClient = dialWithPreface();
    await otherClient.nextFrame(FrameType.settings, 0);
    const [otherConnection] = connections;
    let handledCount = 0;
    let handledBeforeOtherClient = Number.POSITIVE_INFINITY;
    serve = (stream) => {
      if (stream.connection !== otherConnection) {
        return serveFlood(stream, () => {
          // Send the other client's request while the flood is still being handled.
          if (handledCount++ === 0) otherClient.send(headers(1, 5));
          busyWait();
        });
      }
      handledBeforeOtherClient = handledCount;
      stream.end(TRAILERS);
    };
    const client = dialWithPreface();
    client.send(...setupFrames, frame(FrameType.ping, 0, 0, new Uint8Array(8)));
    await client.nextFrame(FrameType.ping, 0);
    if (floodFrames.length > 0) client.send(...floodFrames);
    else client.socket.destroy();
    await otherClient.nextFrame(FrameType.headers, 1);
    expect(handledBeforeOtherClient).toBeLessThan(FLOOD_SIZE / 10);
  });
});

test('the server stops reading while a client leaves its replies unread, and loses no reply', async () => {
  const PING_COUNT = 700_000;
  const client = dialWithPreface();
  await client.nextFrame(FrameType.settings, 0);
  client.socket.pause();
  const pings = Buffer.alloc(17 * PING_COUNT);
  const ping = frame(FrameType.ping, 0, 0, new Uint8Array(8));
  for (let offset = 0; offset < pings.length; offset += ping.length) pings.set(ping, offset);
  client.send(pings);
  const [connection] = connections;
  await expect.poll(() => connection?.socket.isPaused() && connection.socket.writableLength > 0).toBe(true);
  expect(connection?.socket.writableLength).toBeLessThan(4 * 1024 * 1024);
  client.socket.resume();
  for (let i = 0; i < PING_COUNT; i++) await client.nextFrame(FrameType.ping, 0);
});

test('a request arrives in order even if its reader pauses and resumes inside a callback', async () => {
  const receivedChunks: string[] = [];
  let resolveDone = (): void => {};
  const done = new Promise<void>((resolve) => {
    resolveDone = resolve;
  });
  serve = (stream) => {
    stream.pause();
    stream.read({
      onData: (bytes) => {
        stream.pause();
        stream.resume();
        receivedChunks.push(Buffer.from(bytes).toString());
      },
      onEnd: resolveDone,
      onDrain: () => undefined,
      onClose: () => undefined,
    });
    setImmediate(() => stream.resume());
  };
  const client = dialWithPreface();
  client.send(headers(1), ...['a', 'b', 'c'].map((letter) => data(1, Buffer.from(letter), letter === 'c' ? 1 : 0)));
  await done;
  expect(receivedChunks.join('')).toBe('abc');
});
