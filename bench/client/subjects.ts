/** The clients under comparison, each used as its documentation recommends. */
import { credentials, Client as GrpcJsClient } from '@grpc/grpc-js';
import { connect } from '@polder/client';
import { PutRequest, PutResponse, RangeRequest, RangeResponse } from '@polder/client/generated/etcdserverpb/rpc';
import { Etcd3 } from 'etcd3';
import type { Subject } from './commands.ts';

export interface Client {
  get(key: string): Promise<unknown>;
  put(key: string, value: Buffer): Promise<unknown>;
  /** Calls `onEvent` at each change. */
  watch?(key: string, onEvent: () => void): Promise<unknown>;
  /** Resolves with a function that releases the lock. */
  lock?(name: string): Promise<() => Promise<unknown>>;
}

export async function openClient(subject: Subject, endpoint: string): Promise<Client> {
  switch (subject) {
    case 'polder':
      return openPolder(endpoint, false);
    case 'polder, batch':
      return openPolder(endpoint, true);
    case 'etcd3':
      return openEtcd3(endpoint);
    case 'grpc-js':
      return openGrpcJs(endpoint);
  }
}

async function openPolder(endpoint: string, batch: boolean): Promise<Client> {
  const store = await connect([endpoint], { batch, timeout: '30s' });
  return {
    get: async (key) => (await store.get(key)).entry?.bytes,
    put: (key, value) => store.put(key, value),
    watch: async (key, onEvent) => {
      for await (const _ of store.watch(key)) onEvent();
    },
    lock: async (name) => {
      const lock = await store.lock(name);
      return () => lock.release();
    },
  };
}

function openEtcd3(endpoint: string): Client {
  const client = new Etcd3({ hosts: endpoint });
  return {
    get: (key) => client.get(key).buffer(),
    put: (key, value) => client.put(key).value(value).exec(),
    watch: async (key, onEvent) => (await client.watch().key(key).create()).on('put', onEvent),
  };
}

interface Codec<Message> {
  encode(message: Message): { finish(): Uint8Array };
  decode(bytes: Uint8Array): Message;
}

/** A bare `@grpc/grpc-js` transport, using the message codecs of `@polder/client`. */
function openGrpcJs(endpoint: string): Client {
  const client = new GrpcJsClient(endpoint, credentials.createInsecure());
  const call = <Request, Response>(
    method: string,
    requestCodec: Codec<Request>,
    responseCodec: Codec<Response>,
    request: Request,
  ): Promise<Response | undefined> =>
    new Promise((resolve, reject) => {
      const toBytes = (message: Request): Buffer => Buffer.from(requestCodec.encode(message).finish());
      const fromBytes = (bytes: Buffer): Response => responseCodec.decode(bytes);
      client.makeUnaryRequest(`/etcdserverpb.KV/${method}`, toBytes, fromBytes, request, (error, response) => {
        if (error === null) resolve(response);
        else reject(error);
      });
    });
  const emptyRange = RangeRequest.decode(new Uint8Array(0));
  const emptyPut = PutRequest.decode(new Uint8Array(0));
  return {
    get: (key) => call('Range', RangeRequest, RangeResponse, { ...emptyRange, key: Buffer.from(key) }),
    put: (key, value) => call('Put', PutRequest, PutResponse, { ...emptyPut, key: Buffer.from(key), value }),
  };
}
