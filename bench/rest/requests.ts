/** Builds requests for etcd's JSON API. */
import type { Requests } from '../kv/template.ts';

export type JsonOperation = 'put' | 'read';

let puts = 0;

/** Each put writes a different value, because antietcd skips a put that does not change the value. */
export function createJsonRequests(operation: JsonOperation, value: Uint8Array): Requests {
  switch (operation) {
    case 'put': {
      const uniqueValue = Buffer.from(value);
      const at = (number: number): Uint8Array => {
        uniqueValue.write(String(puts++).padStart(10, '0'), 'latin1');
        return Buffer.from(`{"key":"${encodeKey(number)}","value":"${uniqueValue.toString('base64')}"}`);
      };
      return { path: '/v3/kv/put', minResponseBytes: 1, at };
    }
    case 'read':
      return {
        path: '/v3/kv/range',
        minResponseBytes: value.length,
        at: (number) => Buffer.from(`{"key":"${encodeKey(number)}"}`),
      };
  }
}

function encodeKey(number: number): string {
  return Buffer.from(`bench/${number}`).toString('base64');
}
