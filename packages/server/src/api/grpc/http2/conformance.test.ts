import { once } from 'node:events';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  createReader,
  data,
  EMPTY,
  frame,
  headers,
  PREFACE,
  RawClient,
  REQUEST_HEADERS,
  settings,
  windowUpdate,
} from '../../../../test/api/grpc/http2/raw-client.ts';
import { ServerConnection } from './connection.ts';
import { ErrorCode, encodeUint32, Flag, FrameType } from './frames.ts';
import { encodeHeaders } from './hpack.ts';
import type { ServerStream } from './stream.ts';

const { protocol, flowControl, streamClosed, frameSize, compression } = ErrorCode;
const END_HEADERS_AND_STREAM = Flag.endHeaders | Flag.endStream;
const TEXT = Buffer.from('test');
const FIELDS = { ':method': 'POST', ':scheme': 'http', ':path': '/', ':authority': 'a' };
const OK = encodeHeaders({ ':status': 200 });

let server: Server;
let client: RawClient;
let serve: (stream: ServerStream) => void;

beforeEach(async () => {
  server = createServer((socket) => new ServerConnection(socket, { serve: (stream) => serve(stream) }));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  client = new RawClient((server.address() as AddressInfo).port);
});

afterEach(() => {
  client.socket.destroy();
  server.close();
});

type Fields = Record<string, string>;

/** A complete request without a body. */
const request = (fields: Fields, extraFields: Fields = {}, stream = 1): Buffer =>
  headers(stream, END_HEADERS_AND_STREAM, Buffer.concat([encodeHeaders(fields), encodeHeaders(extraFields)]));

const fieldsWithout = (name: string): Fields =>
  Object.fromEntries(Object.entries(FIELDS).filter(([each]) => each !== name));

/**
 * Protocol violations. Each row has a title with the section of RFC 9113, the offending frames, the scope of the
 * expected error (the connection or stream 1), and the error code.
 */
const VIOLATIONS: readonly (readonly [
  rule: string,
  frames: Uint8Array[],
  scope: 'connection' | 'stream',
  code: number,
])[] = [
  ['4.2: a frame is too large', [Buffer.from([1, 0, 0, 0, 0, 0, 0, 0, 1])], 'connection', frameSize],
  ['4.3: an undecodable header block', [headers(1, 4, Buffer.of(0x80))], 'connection', compression],
  ['4.3: a truncated header block', [headers(1, 5, Buffer.of(0x40))], 'connection', compression],
  ['4.3: headers are interrupted', [headers(1, 0), data(1, EMPTY)], 'connection', protocol],
  ['5.1: DATA on an idle stream', [data(1, TEXT)], 'connection', protocol],
  ['5.1: RST_STREAM on an idle stream', [frame(FrameType.resetStream, 0, 1, encodeUint32(8))], 'connection', protocol],
  ['5.1: WINDOW_UPDATE on an idle stream', [windowUpdate(1, 100)], 'connection', protocol],
  ['5.1: DATA after the end of a request', [headers(1, END_HEADERS_AND_STREAM), data(1, TEXT)], 'stream', streamClosed],
  [
    '5.1: HEADERS after the end of a request',
    [headers(1, END_HEADERS_AND_STREAM), headers(1, END_HEADERS_AND_STREAM)],
    'stream',
    streamClosed,
  ],
  [
    '5.1: DATA after RST_STREAM',
    [headers(1), frame(FrameType.resetStream, 0, 1, encodeUint32(8)), data(1, TEXT)],
    'stream',
    streamClosed,
  ],
  ['5.1.1: a request on an even stream id', [headers(2, END_HEADERS_AND_STREAM)], 'connection', protocol],
  ['6.1: DATA on stream 0', [data(0, TEXT)], 'connection', protocol],
  ['6.1: padding exceeds payload', [headers(1), data(1, Buffer.from([9, 0]), Flag.padded)], 'connection', protocol],
  ['6.3: PRIORITY on stream 0', [frame(FrameType.priority, 0, 0, new Uint8Array(5))], 'connection', protocol],
  ['6.3: PRIORITY of 4 bytes', [frame(FrameType.priority, 0, 1, new Uint8Array(4))], 'connection', frameSize],
  ['6.4: RST_STREAM on stream 0', [frame(FrameType.resetStream, 0, 0, encodeUint32(8))], 'connection', protocol],
  [
    '6.4: RST_STREAM of 3 bytes',
    [headers(1), frame(FrameType.resetStream, 0, 1, new Uint8Array(3))],
    'connection',
    frameSize,
  ],
  [
    '6.5: a SETTINGS ACK with a payload',
    [frame(FrameType.settings, Flag.ack, 0, new Uint8Array(6))],
    'connection',
    frameSize,
  ],
  ['6.5: SETTINGS on a stream', [frame(FrameType.settings, 0, 1, new Uint8Array(6))], 'connection', protocol],
  ['6.5: an incomplete setting', [frame(FrameType.settings, 0, 0, new Uint8Array(8))], 'connection', frameSize],
  ['6.5.2: ENABLE_PUSH is 2', [settings([2, 2])], 'connection', protocol],
  ['6.5.2: INITIAL_WINDOW_SIZE is too large', [settings([4, 2 ** 31])], 'connection', flowControl],
  ['6.5.2: MAX_FRAME_SIZE is too small', [settings([5, 16_383])], 'connection', protocol],
  ['6.5.2: MAX_FRAME_SIZE is too large', [settings([5, 2 ** 24])], 'connection', protocol],
  ['6.6: PUSH_PROMISE', [headers(1), frame(FrameType.pushPromise, 4, 1, encodeUint32(2))], 'connection', protocol],
  ['6.7: PING on a stream', [frame(FrameType.ping, 0, 1, new Uint8Array(8))], 'connection', protocol],
  ['6.7: PING of 6 bytes', [frame(FrameType.ping, 0, 0, new Uint8Array(6))], 'connection', frameSize],
  ['6.8: GOAWAY on a stream', [frame(FrameType.goAway, 0, 1, new Uint8Array(8))], 'connection', protocol],
  ['6.9: the connection’s window grows by 0', [windowUpdate(0, 0)], 'connection', protocol],
  ['6.9: a stream’s window grows by 0', [headers(1), windowUpdate(1, 0)], 'stream', protocol],
  ['6.9: WINDOW_UPDATE of 3 bytes', [frame(FrameType.windowUpdate, 0, 0, new Uint8Array(3))], 'connection', frameSize],
  ['6.9.1: the connection’s window is too large', [windowUpdate(0, 2 ** 31 - 1)], 'connection', flowControl],
  ['6.9.1: a stream’s window is too large', [headers(1), windowUpdate(1, 2 ** 31 - 1)], 'stream', flowControl],
  ['6.10: CONTINUATION without HEADERS', [frame(FrameType.continuation, 4, 1, EMPTY)], 'connection', protocol],
  ['8.1: a second HEADERS frame without END_STREAM', [headers(1), headers(1)], 'stream', protocol],
  ['8.2: a name in upper case', [request(FIELDS, { 'X-Test': 'ok' })], 'stream', protocol],
  ['8.2: a name with a space', [request(FIELDS, { 'a b': 'ok' })], 'stream', protocol],
  ['8.2: a value with a line break', [request(FIELDS, { a: 'b\r\nc: d' })], 'stream', protocol],
  ['8.2.2: a connection-specific header', [request(FIELDS, { connection: 'keep-alive' })], 'stream', protocol],
  ['8.2.2: a TE value other than "trailers"', [request(FIELDS, { te: 'trailers, deflate' })], 'stream', protocol],
  ['8.3: an unknown pseudo-header', [request(FIELDS, { ':test': 'ok' })], 'stream', protocol],
  ['8.3: a response pseudo-header', [request(FIELDS, { ':status': '200' })], 'stream', protocol],
  ['8.3: a pseudo-header after a regular field', [request({ 'x-test': 'ok' }, FIELDS)], 'stream', protocol],
  [
    '8.3: a pseudo-header in trailers',
    [headers(1), headers(1, END_HEADERS_AND_STREAM, encodeHeaders({ ':method': 'POST' }))],
    'stream',
    protocol,
  ],
  ['8.3.1: no method', [request(fieldsWithout(':method'))], 'stream', protocol],
  ['8.3.1: no scheme', [request(fieldsWithout(':scheme'))], 'stream', protocol],
  ['8.3.1: no path', [request(fieldsWithout(':path'))], 'stream', protocol],
  ['8.3.1: an empty path', [request({ ...FIELDS, ':path': '' })], 'stream', protocol],
  ['8.3.1: two methods', [request(FIELDS, { ':method': 'POST' })], 'stream', protocol],
  ['8.3.1: two schemes', [request(FIELDS, { ':scheme': 'http' })], 'stream', protocol],
  ['8.3.1: two paths', [request(FIELDS, { ':path': '/' })], 'stream', protocol],
  [
    '8.1.1: more bytes than content-length says',
    [headers(1, 4, encodeHeaders({ ...FIELDS, 'content-length': 1 })), data(1, TEXT, 0), data(1, TEXT)],
    'stream',
    protocol,
  ],
  ['8.1.1: fewer bytes than content-length says', [request(FIELDS, { 'content-length': '1' })], 'stream', protocol],
  [
    'RFC 7541 4.2: the table’s size changes after a field',
    [headers(1, END_HEADERS_AND_STREAM, Buffer.concat([REQUEST_HEADERS, Buffer.of(0x21)]))],
    'connection',
    compression,
  ],
];

/** Two request handlers. The first responds once it has read the whole request. The second never responds. */
const HANDLERS = {
  responds: (stream: ServerStream): void =>
    stream.read(
      createReader({
        onEnd: () => {
          stream.respond(OK);
          stream.end();
        },
      }),
    ),
  hangs: () => undefined,
};

describe.each(Object.entries(HANDLERS))(
  'each RFC 9113 violation gets the specified error (the handler %s)',
  (_, handler) => {
    test.each(VIOLATIONS)('%s', async (_rule, frames, scope, code) => {
      serve = handler;
      client.send(PREFACE, settings(), ...frames);
      const isConnectionError = scope === 'connection';
      const { type, stream, payload } = await client.waitForFrame(
        (each) =>
          each.type === FrameType.goAway || (each.type === FrameType.resetStream && each.payload[3] !== ErrorCode.none),
      );
      expect([type, stream, payload[isConnectionError ? 7 : 3]]).toEqual(
        isConnectionError ? [FrameType.goAway, 0, code] : [FrameType.resetStream, 1, code],
      );
      if (isConnectionError) return void (await once(client.socket, 'close'));
      // Other requests on the connection are unaffected.
      serve = HANDLERS.responds;
      client.send(request(FIELDS, {}, 3));
      await client.nextFrame(FrameType.headers, 3);
    });
  },
);

test('RFC 9113 3.4: the first frame has to be SETTINGS', async () => {
  client.send(PREFACE, frame(FrameType.ping, 0, 0, new Uint8Array(8)));
  expect((await client.nextFrame(FrameType.goAway, 0)).payload[7]).toBe(protocol);
});
