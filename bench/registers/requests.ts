/** Encodes requests for the registers' gRPC service. */
import { bytesField, varintField } from '../kv/protobuf.ts';
import { createKvRequests, type Operation } from '../kv/requests.ts';
import { createRequestBuilder, placeholderKey, type RequestTemplate } from '../kv/template.ts';

/** In the order of the service's enum, whose 0 means that the request names no level. */
const LEVELS = ['default', 'weak', 'eventual', 'causal', 'strong'] as const;
const SERVICE = '/polder.registers.v1.Registers';

type Level = (typeof LEVELS)[number];
export type RegisterOperation = `${Level} ${'write' | 'read'}`;

export const REGISTER_WRITES = LEVELS.map((level) => `${level} write` as const);
export const REGISTER_OPERATIONS: readonly RegisterOperation[] = LEVELS.flatMap(
  (level) => [`${level} write`, `${level} read`] as const,
);

/**
 * Each consistency level has its own keys. Otherwise a `weak` write would force read repair on the next `strong` read.
 */
function createRegisterRequests(operation: RegisterOperation, value: Uint8Array): RequestTemplate {
  const [level, kind] = operation.split(' ') as [Level, 'write' | 'read'];
  const key = placeholderKey(`bench-${level}/`);
  const levelField = varintField(1, LEVELS.indexOf(level));
  const keyField = bytesField(1, Buffer.from(key));
  switch (kind) {
    case 'write': {
      const message = Buffer.concat([keyField, bytesField(2, value), bytesField(3, levelField)]);
      return { path: `${SERVICE}/Write`, minResponseBytes: 1, buildRequest: createRequestBuilder(message, key) };
    }
    case 'read': {
      const message = Buffer.concat([keyField, bytesField(2, levelField)]);
      return {
        path: `${SERVICE}/Read`,
        minResponseBytes: value.length,
        buildRequest: createRequestBuilder(message, key),
      };
    }
  }
}

/** Returns the requests for a register operation or a key-value operation. Both use the same connections. */
export function createPolderRequests(operation: RegisterOperation | Operation, value: Uint8Array): RequestTemplate {
  return isRegisterOperation(operation) ? createRegisterRequests(operation, value) : createKvRequests(operation, value);
}

function isRegisterOperation(operation: RegisterOperation | Operation): operation is RegisterOperation {
  return operation.includes(' ');
}
