/** Pre-encoded requests for etcd's gRPC API. */
import { bytesField, varintField } from './protobuf.ts';
import { createRequestBuilder, placeholderKey, type RequestTemplate } from './template.ts';

export type Operation = 'put' | 'read' | 'serializable';

const KEY = placeholderKey('bench/');

export function createKvRequests(operation: Operation, value: Uint8Array): RequestTemplate {
  const buildRequest = createRequestBuilder(
    Buffer.concat([bytesField(1, Buffer.from(KEY)), encodeFieldsAfterKey(operation, value)]),
    KEY,
  );
  return operation === 'put'
    ? { path: '/etcdserverpb.KV/Put', minResponseBytes: 1, buildRequest }
    : { path: '/etcdserverpb.KV/Range', minResponseBytes: value.length, buildRequest };
}

function encodeFieldsAfterKey(operation: Operation, value: Uint8Array): Uint8Array {
  switch (operation) {
    case 'put':
      return bytesField(2, value);
    case 'read':
      return new Uint8Array(0);
    case 'serializable':
      return varintField(7, 1);
  }
}
