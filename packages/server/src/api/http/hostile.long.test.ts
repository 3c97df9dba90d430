import { once } from 'node:events';
import { connect as connectHttp2, constants, createServer, type IncomingHttpHeaders } from 'node:http2';
import { type AddressInfo, connect } from 'node:net';
import { performance } from 'node:perf_hooks';
import { gzipSync } from 'node:zlib';
import {
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
} from '@polder/client/internal/generated/etcdserverpb/rpc';
import {
  ServerReflectionRequest,
  ServerReflectionResponse,
} from '@polder/client/internal/generated/grpc/reflection/v1/reflection';
import { GrpcClient } from '@polder/client/internal/grpc/client';
import { FrameReader, frameMessage, MAX_MESSAGE_BYTES } from '@polder/client/internal/grpc/frame';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { MemoryStore } from '../../../test/memory-store.ts';
import { type ClientListener, startClientListener } from './listener.ts';

const PUT = '/etcdserverpb.KV/Put';
const RANGE = '/etcdserverpb.KV/Range';
const CALL_OPTIONS = { timeoutMs: 60_000 };

let store: MemoryStore;
let listener: ClientListener;
let client: GrpcClient;
let bugs: unknown[];

beforeEach(async () => {
  bugs = [];
  store = new MemoryStore();
  listener = await startClientListener({
    host: '127.0.0.1',
    port: 0,
    store,
    faults: null,
    onBug: (error) => bugs.push(error),
  });
  client = await GrpcClient.connect('127.0.0.1', listener.port, 60_000);
});

afterEach(async () => {
  await client.close();
  await listener.close();
  expect(bugs).toEqual([]);
});

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

function encodePut(key: Uint8Array, value: Uint8Array): Uint8Array {
  const options = { lease: 0n, prevKv: false, ignoreValue: false, ignoreLease: false };
  return PutRequest.encode({ key, value, ...options }).finish();
}

async function callForError(method: string, message: Uint8Array, timeoutMs = 5000): Promise<[number, string]> {
  try {
    await client.call(method, message, { timeoutMs });
  } catch (error) {
    if (error instanceof GrpcError) return [error.code, error.message];
    throw error;
  }
  throw new Error('the call succeeded');
}

async function expectStillServing(): Promise<void> {
  const response = PutResponse.decode(await client.call(PUT, encodePut(bytes('k'), bytes('v')), CALL_OPTIONS));
  expect(response.header?.revision).toBeGreaterThanOrEqual(2n);
}

describe('request validation and errors', () => {
  test('a request over 1.5 MiB gets "request is too large"', async () => {
    const message = encodePut(bytes('k'), new Uint8Array(1.5 * 1024 * 1024 + 1));
    expect(await callForError(PUT, message)).toEqual([3, 'etcdserver: request is too large']);
    await expectStillServing();
  });

  test('a request over 2 MiB is rejected based on its length prefix, before its body is read', async () => {
    const message = encodePut(bytes('k'), new Uint8Array(3 * 1024 * 1024));
    const text = `grpc: received message larger than max (${message.length} vs. ${MAX_MESSAGE_BYTES})`;
    expect(await callForError(PUT, message)).toEqual([8, text]);
    await expectStillServing();
  });

  test('invalid protobuf gets INTERNAL, and the connection stays open', async () => {
    for (const message of [new Uint8Array([0xff]), new Uint8Array([0x0a, 0x7f, 1]), new Uint8Array(64).fill(0xff)]) {
      const [code, text] = await callForError(PUT, message);
      expect(code).toBe(GrpcCode.internal);
      expect(text).toContain('error unmarshalling request');
    }
    await expectStillServing();
  });

  test('unknown fields are ignored', async () => {
    // Field 1000 is a varint, and field 1001 is length-delimited.
    const unknownFields = [0xc0, 0x3e, 0x05, 0xca, 0x3e, 0x02, 0x68, 0x69];
    const message = new Uint8Array([...encodePut(bytes('k'), bytes('v')), ...unknownFields]);
    expect(PutResponse.decode(await client.call(PUT, message, CALL_OPTIONS)).header?.revision).toBe(2n);
  });

  test('an empty key gets "key is not provided"', async () => {
    expect(await callForError(PUT, encodePut(new Uint8Array(0), bytes('v')))).toEqual([
      3,
      'etcdserver: key is not provided',
    ]);
    expect(await callForError(RANGE, new Uint8Array(0))).toEqual([3, 'etcdserver: key is not provided']);
  });

  test('a revision beyond 2^53 gets "future revision"', async () => {
    const request = { ...RangeRequest.decode(new Uint8Array(0)), key: bytes('k'), revision: 2n ** 62n };
    const text = 'etcdserver: mvcc: required revision is a future revision';
    expect(await callForError(RANGE, RangeRequest.encode(request).finish())).toEqual([11, text]);
  });

  test('an unknown method gets UNIMPLEMENTED', async () => {
    expect((await callForError('/etcdserverpb.Auth/AuthEnable', new Uint8Array(0)))[0]).toBe(12);
    expect((await callForError('/__proto__', new Uint8Array(0)))[0]).toBe(12);
  });

  test('a read that exceeds its deadline gets DEADLINE_EXCEEDED', async () => {
    store.isStuck = true;
    const request = RangeRequest.encode({ ...RangeRequest.decode(new Uint8Array(0)), key: bytes('k') }).finish();
    expect((await callForError(RANGE, request, 50))[0]).toBe(GrpcCode.deadlineExceeded);
  });

  test('a write with an unknown outcome gets "request timed out", never a definite failure (R23)', async () => {
    store.failureCode = 'Unknown';
    expect(await callForError(PUT, encodePut(bytes('k'), bytes('v')))).toEqual([14, 'etcdserver: request timed out']);
  });
});

describe('a compressed request', () => {
  /** Sends a Put with the compressed flag set. Returns the response's `grpc-status` and `grpc-accept-encoding`. */
  async function sendCompressed(encoding: string, message: Uint8Array): Promise<[unknown, unknown]> {
    const session = connectHttp2(`http://127.0.0.1:${listener.port}`);
    try {
      const headers = {
        ':method': 'POST',
        ':path': PUT,
        'content-type': 'application/grpc',
        'grpc-encoding': encoding,
      };
      const stream = session.request(headers);
      const framed = frameMessage(message);
      framed[0] = 1;
      stream.end(framed);
      stream.resume();
      const received: IncomingHttpHeaders = {};
      for (const event of ['response', 'trailers']) stream.on(event, (headers) => Object.assign(received, headers));
      await once(stream, 'close');
      return [received['grpc-status'], received['grpc-accept-encoding']];
    } finally {
      session.destroy();
    }
  }

  test('is served if its encoding is gzip', async () => {
    expect(await sendCompressed('gzip', gzipSync(encodePut(bytes('zipped'), bytes('v'))))).toEqual(['0', undefined]);
    const request = RangeRequest.encode({ ...RangeRequest.decode(new Uint8Array(0)), key: bytes('zipped') }).finish();
    expect(RangeResponse.decode(await client.call(RANGE, request, CALL_OPTIONS)).kvs).toHaveLength(1);
  });

  test('is rejected with the list of supported encodings if its encoding is not gzip', async () => {
    expect(await sendCompressed('snappy', encodePut(bytes('k'), bytes('v')))).toEqual(['12', 'gzip']);
  });

  test('is rejected if it is damaged, or too large after decompression', async () => {
    expect((await sendCompressed('gzip', bytes('no gzip')))[0]).toBe('13');
    expect((await sendCompressed('gzip', gzipSync(new Uint8Array(MAX_MESSAGE_BYTES + 1))))[0]).toBe('8');
    await expectStillServing();
  });
});

describe('a frame', () => {
  test('is reassembled from chunks of any size', () => {
    const stream = Buffer.concat([frameMessage(bytes('one')), frameMessage(bytes('')), frameMessage(bytes('three'))]);
    for (let size = 1; size <= stream.length; size++) {
      const reader = new FrameReader(100);
      const messages: string[] = [];
      for (let offset = 0; offset < stream.length; offset += size) {
        for (const message of reader.push(stream.subarray(offset, offset + size)))
          messages.push(new TextDecoder().decode(message));
      }
      reader.end();
      expect(messages).toEqual(['one', '', 'three']);
    }
  });

  test('is rejected if it has an invalid flag, is unexpectedly compressed or is truncated', () => {
    const catchErrorCode = (action: () => unknown): number => {
      try {
        action();
      } catch (error) {
        return (error as GrpcError).code;
      }
      return 0;
    };
    expect(catchErrorCode(() => new FrameReader(9).push(new Uint8Array([7, 0, 0, 0, 0])))).toBe(GrpcCode.internal);
    expect(catchErrorCode(() => new FrameReader(9).push(new Uint8Array([1, 0, 0, 0, 0])))).toBe(GrpcCode.unimplemented);
    expect(catchErrorCode(() => new FrameReader(9).push(new Uint8Array([0, 0, 0, 0, 10])))).toBe(
      GrpcCode.resourceExhausted,
    );
    const truncatedReader = new FrameReader(9);
    truncatedReader.push(new Uint8Array([0, 0, 0]));
    expect(catchErrorCode(() => truncatedReader.end())).toBe(GrpcCode.internal);
  });
});

test('invalid bytes after or instead of an HTTP/2 preface do not affect other clients', async () => {
  for (const garbage of [
    'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\xff\xff\xff\xff',
    '\0\0\0\0\0\0',
    'PRI * nonsense\r\n\r\n',
  ]) {
    await new Promise<void>((resolve) => {
      const socket = connect(listener.port, '127.0.0.1', () => socket.end(garbage, 'latin1'));
      socket.on('error', () => undefined);
      socket.once('close', () => resolve());
      socket.resume();
    });
    await expectStillServing();
  }
});

test('a client that disconnects in the middle of a request body is not reported as a server bug', async () => {
  const head = 'POST /polder/members HTTP/1.1\r\nhost: a\r\ncontent-type: application/json\r\n';
  const socket = connect(listener.port, '127.0.0.1');
  socket.write(`${head}content-length: 100\r\nexpect: 100-continue\r\n\r\n{"request"`);
  // Wait for 100 Continue, which shows that the server has started to read the body.
  await once(socket, 'data');
  socket.destroy();
  await expectStillServing();
  await listener.close();
  expect(bugs).toEqual([]);
});

test('a client that cannot connect knows that its request was not sent', async () => {
  await listener.close();
  const connectAttempt = GrpcClient.connect('127.0.0.1', listener.port, 1000);
  await expect(connectAttempt).rejects.toMatchObject({ code: GrpcCode.unavailable, neverSent: true });
});

test('a call refused by a closing server is reported as never sent', async () => {
  const server = createServer().on('stream', (stream) => {
    stream.on('error', () => undefined);
    stream.close(constants.NGHTTP2_REFUSED_STREAM);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const refusedClient = await GrpcClient.connect('127.0.0.1', (server.address() as AddressInfo).port, 5000);
  const call = refusedClient.call(PUT, encodePut(bytes('k'), bytes('v')), CALL_OPTIONS);
  await expect(call).rejects.toMatchObject({ code: GrpcCode.unavailable, neverSent: true });
  await refusedClient.close();
  server.close();
});

test('a call interrupted by a closing server has an unknown outcome', async () => {
  store.isStuck = true;
  const call = client.call(PUT, encodePut(bytes('k'), bytes('v')), CALL_OPTIONS);
  const rejectionCheck = expect(call).rejects.toMatchObject({ code: GrpcCode.unavailable, neverSent: false });
  // A response on the same connection proves that the first call has arrived.
  await client.call('/etcdserverpb.Maintenance/Status', new Uint8Array(0), CALL_OPTIONS);
  await listener.close();
  await rejectionCheck;
});

test('values are returned unchanged, whatever their bytes', async () => {
  const value = new Uint8Array(256).map((_, i) => i);
  await client.call(PUT, encodePut(value, value), CALL_OPTIONS);
  const request = RangeRequest.encode({ ...RangeRequest.decode(new Uint8Array(0)), key: value }).finish();
  const { kvs } = RangeResponse.decode(await client.call(RANGE, request, CALL_OPTIONS));
  expect(kvs[0]?.value).toEqual(value);
});

test('reflection lists the services, and returns their files with all imports', async () => {
  const reflect = async (messageRequest: ServerReflectionRequest['messageRequest']) => {
    const message = ServerReflectionRequest.encode({ host: '', messageRequest }).finish();
    const method = '/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo';
    return ServerReflectionResponse.decode(await client.call(method, message, CALL_OPTIONS)).messageResponse;
  };
  const list = await reflect({ $case: 'listServices', value: '' });
  const names = list?.$case === 'listServicesResponse' ? list.value.service.map(({ name }) => name) : [];
  expect(names).toContain('etcdserverpb.KV');
  expect(names).toContain('grpc.reflection.v1.ServerReflection');
  const file = await reflect({ $case: 'fileContainingSymbol', value: 'etcdserverpb.KV.Range' });
  expect(file?.$case === 'fileDescriptorResponse' ? file.value.fileDescriptorProto.length : 0).toBe(3);
  expect((await reflect({ $case: 'fileByFilename', value: 'nowhere.proto' }))?.$case).toBe('errorResponse');
});

describe('a client that pipelines many HTTP/1.1 requests', () => {
  const buildRequest = (path: string): string => `GET ${path} HTTP/1.1\r\nhost: a\r\n\r\n`;

  test('gets its responses in order, without starving other clients', async () => {
    const COUNT = 50;
    let handledCount = 0;
    let handledBeforeOtherClient = COUNT;
    await listener.close();
    const busyWait = (): void => {
      // Send the other client's request before the first pipelined response.
      if (handledCount++ === 0) otherClient.write(buildRequest('/version'));
      for (const endMs = performance.now() + 5; performance.now() < endMs;);
    };
    const onBug = (error: unknown): void => void bugs.push(error);
    listener = await startClientListener({
      host: '127.0.0.1',
      port: 0,
      store,
      faults: null,
      onBug,
      metrics: [busyWait],
    });
    const [pipeliningClient, otherClient] = [connect(listener.port, '127.0.0.1'), connect(listener.port, '127.0.0.1')];
    await once(otherClient, 'connect');
    otherClient.once('data', () => {
      handledBeforeOtherClient = handledCount;
    });
    let responses = '';
    pipeliningClient.on('data', (chunk: Buffer) => {
      responses += chunk.toString();
    });
    pipeliningClient.write(buildRequest('/metrics').repeat(COUNT) + buildRequest('/version'));
    await expect.poll(() => responses).toContain('"etcdserver"');
    expect(handledCount).toBe(COUNT);
    expect(responses.match(/HTTP\/1.1 200 OK/g)).toHaveLength(COUNT + 1);
    expect(handledBeforeOtherClient).toBeLessThan(COUNT / 2);
    for (const socket of [pipeliningClient, otherClient]) socket.destroy();
  });

  test('gets status 429 after the first thousand requests', async () => {
    const socket = connect(listener.port, '127.0.0.1');
    let responses = '';
    socket.on('data', (chunk: Buffer) => {
      responses += chunk.toString();
    });
    socket.write(buildRequest('/version').repeat(1_500) + buildRequest('/nowhere'));
    const statuses = (): string[] => responses.match(/HTTP\/1.1 \d+/g) ?? [];
    await expect.poll(() => statuses().length).toBe(1_501);
    expect(statuses().slice(0, 1_000)).toEqual(Array.from({ length: 1_000 }, () => 'HTTP/1.1 200'));
    expect(statuses().at(-1)).toBe('HTTP/1.1 429');
    socket.destroy();
  });
});
