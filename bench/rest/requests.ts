/** Builds requests for etcd's JSON API. */
import type { RequestTemplate } from '../kv/template.ts';

export type JsonOperation = 'put' | 'read';

let putCount = 0;

/** Each put writes a different value, because antietcd (an etcd-compatible server) skips a put that does not change the value. */
export function createJsonRequests(operation: JsonOperation, value: Uint8Array): RequestTemplate {
  switch (operation) {
    case 'put': {
      const uniqueValue = Buffer.from(value);
      const buildRequest = (keyIndex: number): Uint8Array => {
        uniqueValue.write(String(putCount++).padStart(10, '0'), 'latin1');
        return Buffer.from(`{"key":"${encodeKey(keyIndex)}","value":"${uniqueValue.toString('base64')}"}`);
      };
      return { path: '/v3/kv/put', minResponseBytes: 1, buildRequest };
    }
    case 'read':
      return {
        path: '/v3/kv/range',
        minResponseBytes: value.length,
        buildRequest: (keyIndex) => Buffer.from(`{"key":"${encodeKey(keyIndex)}"}`),
      };
  }
}

function encodeKey(keyIndex: number): string {
  return Buffer.from(`bench/${keyIndex}`).toString('base64');
}
