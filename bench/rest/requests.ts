/** Requests of etcd's JSON API. */
import type { Requests } from '../kv/template.ts';

export type JsonOperation = 'put' | 'read';

let puts = 0;

/** Each put writes another value, because antietcd neither stores nor replicates a value that a key already has. */
export function jsonRequestsOf(operation: JsonOperation, value: Uint8Array): Requests {
  switch (operation) {
    case 'put': {
      const changing = Buffer.from(value);
      const at = (number: number): Uint8Array => {
        changing.write(String(puts++).padStart(10, '0'), 'latin1');
        return Buffer.from(`{"key":"${keyOf(number)}","value":"${changing.toString('base64')}"}`);
      };
      return { path: '/v3/kv/put', minResponseBytes: 1, at };
    }
    case 'read':
      return {
        path: '/v3/kv/range',
        minResponseBytes: value.length,
        at: (number) => Buffer.from(`{"key":"${keyOf(number)}"}`),
      };
  }
}

function keyOf(number: number): string {
  return Buffer.from(`bench/${number}`).toString('base64');
}
