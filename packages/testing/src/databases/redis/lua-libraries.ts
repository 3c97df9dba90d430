/** The libraries that Redis adds to Lua: `cjson`, `cmsgpack` and `bit`. */

import { toPairs } from './command.ts';
import { type HostFunctions, JSON_NULL, LuaError, type LuaValue, type Table, toLuaTable } from './lua.ts';
import { formatNumber } from './resp.ts';

export const LIBRARIES: HostFunctions = {
  'cjson.encode': (value = null) => encodeJson(value),
  'cjson.decode': (text) => decodeJson(toStringArgument(text, 'decode')),
  'cmsgpack.pack': (...values) => values.map(packValue).join(''),
  'cmsgpack.unpack': (bytes) => new Unpacker(toStringArgument(bytes, 'unpack')).readAll(),
  'bit.tobit': (a) => toInt32(a),
  'bit.bnot': (a) => ~toInt32(a),
  'bit.band': (...values) => values.map(toInt32).reduce((a, b) => a & b, -1),
  'bit.bor': (...values) => values.map(toInt32).reduce((a, b) => a | b, 0),
  'bit.bxor': (...values) => values.map(toInt32).reduce((a, b) => a ^ b, 0),
  'bit.lshift': (a, b) => toInt32(a) << toInt32(b),
  'bit.rshift': (a, b) => (toInt32(a) >>> toInt32(b)) | 0,
  'bit.arshift': (a, b) => toInt32(a) >> toInt32(b),
};

function raise(message: string): never {
  throw new LuaError(message);
}

function toStringArgument(value: LuaValue | undefined, name: string): string {
  if (typeof value === 'number') return formatNumber(value, 14);
  return typeof value === 'string' ? value : raise(`bad argument #1 to '${name}' (string expected)`);
}

function toInt32(value: LuaValue | undefined): number {
  const number = typeof value === 'number' || typeof value === 'string' ? Number(value) : Number.NaN;
  return Number.isNaN(number) ? raise('bad argument (number expected)') : Math.round(number) | 0;
}

/** Returns the table's largest key if all its keys are positive integers, and null otherwise. */
function getArrayLength(table: Table): number | null {
  let length = 0;
  for (const key of table.keys()) {
    if (typeof key !== 'number' || !Number.isInteger(key) || key < 1) return null;
    length = Math.max(length, key);
  }
  return length;
}

function toArray(table: Table, length: number): LuaValue[] {
  return Array.from({ length }, (_, index) => table.get(index + 1) ?? null);
}

// ── JSON ──────────────────────────────────────────────────────────────────────────────────────────────────────────

function encodeJson(value: LuaValue): string {
  if (value === null || value === JSON_NULL) return 'null';
  if (typeof value === 'boolean') return String(value);
  if (typeof value === 'string') return JSON.stringify(value).replaceAll('/', '\\/').replaceAll('\x7f', '\\u007f');
  if (typeof value === 'symbol') return raise('Cannot serialise function: type not supported');
  if (typeof value === 'number') {
    return Number.isFinite(value) ? formatNumber(value, 14) : raise('Cannot serialise number: must not be NaN or Inf');
  }
  const length = getArrayLength(value) ?? 0;
  if (length > 10 && length > 2 * value.size) raise('Cannot serialise table: excessively sparse array');
  if (length > 0) return `[${toArray(value, length).map(encodeJson).join(',')}]`;
  const fields = [...value].map(([key, item]) => {
    if (typeof key === 'number' || typeof key === 'string')
      return `${encodeJson(toStringArgument(key, 'encode'))}:${encodeJson(item)}`;
    return raise(`Cannot serialise ${key instanceof Map ? 'table' : typeof key}: table key must be a number or string`);
  });
  return `{${fields.join(',')}}`;
}

function decodeJson(text: string): LuaValue {
  // JSON escapes denote code points, but Lua strings hold UTF-8 bytes.
  const escapesToUtf8 = (escapes: string): string =>
    JSON.stringify(Buffer.from(JSON.parse(`"${escapes}"`) as string).toString('latin1')).slice(1, -1);
  try {
    const utf8Json = text.replace(/(?:\\u[\da-f]{4})+|\\./gi, (escapes) =>
      escapes.length > 2 ? escapesToUtf8(escapes) : escapes,
    );
    return JSON.parse(utf8Json, (_key, value: unknown) => {
      if (value === null) return JSON_NULL;
      if (typeof value !== 'object') return value;
      return Array.isArray(value) ? toLuaTable(value) : new Map(Object.entries(value));
    }) as LuaValue;
  } catch {
    return raise('Expected value but found invalid token');
  }
}

// ── MessagePack ───────────────────────────────────────────────────────────────────────────────────────────────────

/** Encodes a type code followed by a big-endian integer. */
function packWithCode(code: number, value: number, byteLength: number): string {
  const hex = BigInt.asUintN(8 * byteLength, BigInt(value)).toString(16);
  return String.fromCharCode(code) + Buffer.from(hex.padStart(2 * byteLength, '0'), 'hex').toString('latin1');
}

function packNumber(value: number): string {
  if (Number.isInteger(value) && Math.abs(value) < 2 ** 63) {
    if (value >= -32 && value < 128) return String.fromCharCode(value & 0xff);
    const log2Bytes = [8, 16, 32, 64].findIndex((bits) =>
      value < 0 ? value >= -(2 ** (bits - 1)) : value < 2 ** bits,
    );
    return packWithCode((value < 0 ? 0xd0 : 0xcc) + log2Bytes, value, 2 ** log2Bytes);
  }
  const isFloat32 = Math.fround(value) === value;
  const bytes = Buffer.alloc(isFloat32 ? 5 : 9, isFloat32 ? 0xca : 0xcb);
  bytes[isFloat32 ? 'writeFloatBE' : 'writeDoubleBE'](value, 1);
  return bytes.toString('latin1');
}

function packValue(value: LuaValue): string {
  const packHeader = (size: number, shortCode: number, maxShortSize: number, longCode: number): string => {
    if (size <= maxShortSize) return String.fromCharCode(shortCode + size);
    return size < 2 ** 16 ? packWithCode(longCode, size, 2) : packWithCode(longCode + 1, size, 4);
  };
  if (typeof value === 'boolean') return value ? '\xc3' : '\xc2';
  if (typeof value === 'number') return packNumber(value);
  if (typeof value === 'string') {
    const { length } = value;
    return (length > 31 && length < 256 ? packWithCode(0xd9, length, 1) : packHeader(length, 0xa0, 31, 0xda)) + value;
  }
  if (!(value instanceof Map)) return '\xc0';
  const { size } = value;
  if (getArrayLength(value) === size)
    return packHeader(size, 0x90, 15, 0xdc) + toArray(value, size).map(packValue).join('');
  return packHeader(size, 0x80, 15, 0xde) + [...value].flat().map(packValue).join('');
}

class Unpacker {
  readonly #bytes: Buffer;
  #offset = 0;

  constructor(bytes: string) {
    this.#bytes = Buffer.from(bytes, 'latin1');
  }

  readAll(): LuaValue[] {
    const values: LuaValue[] = [];
    while (this.#offset < this.#bytes.length) values.push(this.#readValue());
    return values;
  }

  #readBytes(length: number): Buffer {
    if (this.#offset + length > this.#bytes.length) raise('Missing bytes in input.');
    this.#offset += length;
    return this.#bytes.subarray(this.#offset - length, this.#offset);
  }

  #readInteger(length: number, isSigned = false): number {
    const bytes = this.#readBytes(length);
    // Redis reads an unsigned 64-bit integer as signed.
    if (length === 8) return Number(bytes.readBigInt64BE());
    return isSigned ? bytes.readIntBE(0, length) : bytes.readUIntBE(0, length);
  }

  #readValues(count: number): LuaValue[] {
    const values: LuaValue[] = [];
    while (values.length < count) values.push(this.#readValue());
    return values;
  }

  #readValue(): LuaValue {
    const code = this.#readInteger(1);
    if (code < 0x80 || code >= 0xe0) return code < 0x80 ? code : code - 0x100;
    if (code < 0x90) return new Map(toPairs(this.#readValues(2 * (code - 0x80))));
    if (code < 0xa0) return toLuaTable(this.#readValues(code - 0x90));
    if (code < 0xc0) return this.#readBytes(code - 0xa0).toString('latin1');
    if (code === 0xc0) return null;
    if (code === 0xc2 || code === 0xc3) return code === 0xc3;
    if (code === 0xca) return this.#readBytes(4).readFloatBE();
    if (code === 0xcb) return this.#readBytes(8).readDoubleBE();
    if (code >= 0xcc && code <= 0xd3) return this.#readInteger(2 ** (code & 3), code >= 0xd0);
    if (code >= 0xd9 && code <= 0xdb) return this.#readBytes(this.#readInteger(2 ** (code - 0xd9))).toString('latin1');
    if (code < 0xdc) return raise('Bad data format in input.');
    const size = this.#readInteger(code % 2 === 0 ? 2 : 4);
    return code < 0xde ? toLuaTable(this.#readValues(size)) : new Map(toPairs(this.#readValues(2 * size)));
  }
}
