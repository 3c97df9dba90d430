/** Converts SQL values between JavaScript and SQLite's memory. */
import type { Engine } from './engine.ts';

const [INTEGER, FLOAT, TEXT, BLOB] = [1, 2, 3, 4];
/** Tells SQLite to copy a value. */
const TRANSIENT = -1;

/** An SQL value. Integers are `bigint`. */
export type Value = null | bigint | number | string | Uint8Array;

/** Converts a value to an SQL value, or returns undefined if SQLite cannot store it. */
export function toSqlValue(value: unknown): Value | undefined {
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  if (typeof value === 'bigint') return BigInt.asIntN(64, value) === value ? value : undefined;
  return value === null || typeof value === 'number' || typeof value === 'string' ? value : undefined;
}

export function readValue(engine: Engine, apiPrefix: 'column' | 'value', targetArgs: readonly number[]): Value {
  const type = engine.call(`${apiPrefix}_type`, ...targetArgs);
  if (type === INTEGER) return engine.call<bigint>(`${apiPrefix}_int64`, ...targetArgs);
  if (type === FLOAT) return engine.call(`${apiPrefix}_double`, ...targetArgs);
  if (type !== TEXT && type !== BLOB) return null;
  const start = engine.call(`${apiPrefix}_${type === TEXT ? 'text' : 'blob'}`, ...targetArgs);
  const end = start + engine.call(`${apiPrefix}_bytes`, ...targetArgs);
  return type === TEXT ? engine.bytes.toString('utf8', start, end) : new Uint8Array(engine.bytes.subarray(start, end));
}

export function writeValue(
  engine: Engine,
  apiPrefix: 'bind' | 'result',
  targetArgs: readonly number[],
  value: Value,
): void {
  if (value === null) engine.call(`${apiPrefix}_null`, ...targetArgs);
  else if (typeof value === 'bigint') engine.call(`${apiPrefix}_int64`, ...targetArgs, value);
  else if (typeof value === 'number') engine.call(`${apiPrefix}_double`, ...targetArgs, value);
  else {
    const name = `${apiPrefix}_${typeof value === 'string' ? 'text' : 'blob'}`;
    engine.withCopy(value, (address) => engine.call(name, ...targetArgs, address, Buffer.byteLength(value), TRANSIENT));
  }
}
