/** Requests of etcd's API as bytes. */
import { bytesField, varintField } from './protobuf.ts';
import { keyUnder, type Requests, template } from './template.ts';

export type Operation = 'put' | 'read' | 'serializable';

const KEY = keyUnder('bench/');

export function requestsOf(operation: Operation, value: Uint8Array): Requests {
  const at = template(Buffer.concat([bytesField(1, Buffer.from(KEY)), rest(operation, value)]), KEY);
  return operation === 'put'
    ? { path: '/etcdserverpb.KV/Put', minResponseBytes: 1, at }
    : { path: '/etcdserverpb.KV/Range', minResponseBytes: value.length, at };
}

function rest(operation: Operation, value: Uint8Array): Uint8Array {
  switch (operation) {
    case 'put':
      return bytesField(2, value);
    case 'read':
      return new Uint8Array(0);
    case 'serializable':
      return varintField(7, 1);
  }
}
