/** The libraries that Redis adds to Lua: `cjson`, `cmsgpack` and `bit`. */

import { toPairs } from './command.ts';
import { type Functions, JSON_NULL, LuaError, type LuaValue, type Table, tableOf } from './lua.ts';
import { numberText } from './resp.ts';

export const LIBRARIES: Functions = {
  'cjson.encode': (value = null) => jsonOf(value),
  'cjson.decode': (text) => parsed(stringOf(text, 'decode')),
  'cmsgpack.pack': (...values) => values.map(packed).join(''),
  'cmsgpack.unpack': (bytes) => new Unpacker(stringOf(bytes, 'unpack')).all(),
  'bit.tobit': (a) => bitsOf(a),
  'bit.bnot': (a) => ~bitsOf(a),
  'bit.band': (...values) => values.map(bitsOf).reduce((a, b) => a & b, -1),
  'bit.bor': (...values) => values.map(bitsOf).reduce((a, b) => a | b, 0),
  'bit.bxor': (...values) => values.map(bitsOf).reduce((a, b) => a ^ b, 0),
  'bit.lshift': (a, b) => bitsOf(a) << bitsOf(b),
  'bit.rshift': (a, b) => (bitsOf(a) >>> bitsOf(b)) | 0,
  'bit.arshift': (a, b) => bitsOf(a) >> bitsOf(b),
};

function raise(message: string): never {
  throw new LuaError(message);
}

function stringOf(value: LuaValue | undefined, name: string): string {
  if (typeof value === 'number') return numberText(value, 14);
  return typeof value === 'string' ? value : raise(`bad argument #1 to '${name}' (string expected)`);
}

function bitsOf(value: LuaValue | undefined): number {
  const number = typeof value === 'number' || typeof value === 'string' ? Number(value) : Number.NaN;
  return Number.isNaN(number) ? raise('bad argument (number expected)') : Math.round(number) | 0;
}

/** Returns the largest key of a table whose keys are all positive integers, or else null. */
function lengthOf(table: Table): number | null {
  let length = 0;
  for (const key of table.keys()) {
    if (typeof key !== 'number' || !Number.isInteger(key) || key < 1) return null;
    length = Math.max(length, key);
  }
  return length;
}

function itemsOf(table: Table, length: number): LuaValue[] {
  return Array.from({ length }, (_, at) => table.get(at + 1) ?? null);
}

// ── JSON ──────────────────────────────────────────────────────────────────────────────────────────────────────────

function jsonOf(value: LuaValue): string {
  if (value === null || value === JSON_NULL) return 'null';
  if (typeof value === 'boolean') return String(value);
  if (typeof value === 'string') return JSON.stringify(value).replaceAll('/', '\\/').replaceAll('\x7f', '\\u007f');
  if (typeof value === 'symbol') return raise('Cannot serialise function: type not supported');
  if (typeof value === 'number') {
    return Number.isFinite(value) ? numberText(value, 14) : raise('Cannot serialise number: must not be NaN or Inf');
  }
  const length = lengthOf(value) ?? 0;
  if (length > 10 && length > 2 * value.size) raise('Cannot serialise table: excessively sparse array');
  if (length > 0) return `[${itemsOf(value, length).map(jsonOf).join(',')}]`;
  const fields = [...value].map(([key, item]) => {
    if (typeof key === 'number' || typeof key === 'string') return `${jsonOf(stringOf(key, 'encode'))}:${jsonOf(item)}`;
    return raise(`Cannot serialise ${key instanceof Map ? 'table' : typeof key}: table key must be a number or string`);
  });
  return `{${fields.join(',')}}`;
}

function parsed(text: string): LuaValue {
  // JSON names characters, and Lua holds their bytes in UTF-8.
  const bytesOf = (escapes: string): string =>
    JSON.stringify(Buffer.from(JSON.parse(`"${escapes}"`) as string).toString('latin1')).slice(1, -1);
  try {
    const bytes = text.replace(/(?:\\u[\da-f]{4})+|\\./gi, (escapes) =>
      escapes.length > 2 ? bytesOf(escapes) : escapes,
    );
    return JSON.parse(bytes, (_key, value: unknown) => {
      if (value === null) return JSON_NULL;
      if (typeof value !== 'object') return value;
      return Array.isArray(value) ? tableOf(value) : new Map(Object.entries(value));
    }) as LuaValue;
  } catch {
    return raise('Expected value but found invalid token');
  }
}

// ── MessagePack ───────────────────────────────────────────────────────────────────────────────────────────────────

/** Returns a code, and then an integer in so many bytes. */
function coded(code: number, value: number, bytes: number): string {
  const hex = BigInt.asUintN(8 * bytes, BigInt(value)).toString(16);
  return String.fromCharCode(code) + Buffer.from(hex.padStart(2 * bytes, '0'), 'hex').toString('latin1');
}

function packedNumber(value: number): string {
  if (Number.isInteger(value) && Math.abs(value) < 2 ** 63) {
    if (value >= -32 && value < 128) return String.fromCharCode(value & 0xff);
    const size = [8, 16, 32, 64].findIndex((bits) => (value < 0 ? value >= -(2 ** (bits - 1)) : value < 2 ** bits));
    return coded((value < 0 ? 0xd0 : 0xcc) + size, value, 2 ** size);
  }
  const isSingle = Math.fround(value) === value;
  const bytes = Buffer.alloc(isSingle ? 5 : 9, isSingle ? 0xca : 0xcb);
  bytes[isSingle ? 'writeFloatBE' : 'writeDoubleBE'](value, 1);
  return bytes.toString('latin1');
}

function packed(value: LuaValue): string {
  const head = (size: number, short: number, shortMax: number, long: number): string => {
    if (size <= shortMax) return String.fromCharCode(short + size);
    return size < 2 ** 16 ? coded(long, size, 2) : coded(long + 1, size, 4);
  };
  if (typeof value === 'boolean') return value ? '\xc3' : '\xc2';
  if (typeof value === 'number') return packedNumber(value);
  if (typeof value === 'string') {
    const { length } = value;
    return (length > 31 && length < 256 ? coded(0xd9, length, 1) : head(length, 0xa0, 31, 0xda)) + value;
  }
  if (!(value instanceof Map)) return '\xc0';
  const { size } = value;
  if (lengthOf(value) === size) return head(size, 0x90, 15, 0xdc) + itemsOf(value, size).map(packed).join('');
  return head(size, 0x80, 15, 0xde) + [...value].flat().map(packed).join('');
}

class Unpacker {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: string) {
    this.#bytes = Buffer.from(bytes, 'latin1');
  }

  all(): LuaValue[] {
    const values: LuaValue[] = [];
    while (this.#at < this.#bytes.length) values.push(this.#value());
    return values;
  }

  #take(length: number): Buffer {
    if (this.#at + length > this.#bytes.length) raise('Missing bytes in input.');
    this.#at += length;
    return this.#bytes.subarray(this.#at - length, this.#at);
  }

  #integer(length: number, isSigned = false): number {
    const bytes = this.#take(length);
    // Redis reads an unsigned integer of 64 bits as a signed one.
    if (length === 8) return Number(bytes.readBigInt64BE());
    return isSigned ? bytes.readIntBE(0, length) : bytes.readUIntBE(0, length);
  }

  #values(count: number): LuaValue[] {
    const values: LuaValue[] = [];
    while (values.length < count) values.push(this.#value());
    return values;
  }

  #value(): LuaValue {
    const code = this.#integer(1);
    if (code < 0x80 || code >= 0xe0) return code < 0x80 ? code : code - 0x100;
    if (code < 0x90) return new Map(toPairs(this.#values(2 * (code - 0x80))));
    if (code < 0xa0) return tableOf(this.#values(code - 0x90));
    if (code < 0xc0) return this.#take(code - 0xa0).toString('latin1');
    if (code === 0xc0) return null;
    if (code === 0xc2 || code === 0xc3) return code === 0xc3;
    if (code === 0xca) return this.#take(4).readFloatBE();
    if (code === 0xcb) return this.#take(8).readDoubleBE();
    if (code >= 0xcc && code <= 0xd3) return this.#integer(2 ** (code & 3), code >= 0xd0);
    if (code >= 0xd9 && code <= 0xdb) return this.#take(this.#integer(2 ** (code - 0xd9))).toString('latin1');
    if (code < 0xdc) return raise('Bad data format in input.');
    const size = this.#integer(code % 2 === 0 ? 2 : 4);
    return code < 0xde ? tableOf(this.#values(size)) : new Map(toPairs(this.#values(2 * size)));
  }
}
