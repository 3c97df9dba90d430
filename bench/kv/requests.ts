/** Pre-encoded requests for etcd's gRPC API. */
import { bytesField, varintField } from './protobuf.ts';
import { createTemplate, placeholderKey, type RequestTemplate } from './template.ts';

export type Operation = 'put' | 'read' | 'serializable';

const KEY = placeholderKey('bench/');

export function createKvRequests(operation: Operation, value: Uint8Array): RequestTemplate {
  const buildRequest = createTemplate(
    Buffer.concat([bytesField(1, Buffer.from(KEY)), encodeOtherFields(operation, value)]),
    KEY,
  );
  return operation === 'put'
    ? { path: '/etcdserverpb.KV/Put', minResponseBytes: 1, buildRequest }
    : { path: '/etcdserverpb.KV/Range', minResponseBytes: value.length, buildRequest };
}

function encodeOtherFields(operation: Operation, value: Uint8Array): Uint8Array {
  switch (operation) {
    case 'put':
      return bytesField(2, value);
    case 'read':
      return new Uint8Array(0);
    case 'serializable':
      return varintField(7, 1);
  }
}
