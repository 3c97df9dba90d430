import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ByteReader, ByteWriter, compareBytes, equalBytes, text, utf8 } from './bytes.ts';
import { PolderError } from './error.ts';

const bytes = fc.uint8Array({ maxLength: 300 });
// Well-formed strings without a leading byte order mark, which a decoder may strip.
const wellFormedString = fc.string({ unit: 'binary', maxLength: 100 }).filter((value) => !value.startsWith('\ufeff'));

/** Generates a field of any type. `type` is the name of the method that writes or reads it. */
const field = fc.oneof(
  fc.record({ type: fc.constant('u8' as const), value: fc.nat(0xff) }),
  fc.record({ type: fc.constant('bool' as const), value: fc.boolean() }),
  fc.record({ type: fc.constant('u32' as const), value: fc.nat(0xffffffff) }),
  fc.record({ type: fc.constant('varint' as const), value: fc.maxSafeNat() }),
  fc.record({ type: fc.constant('bytes' as const), value: bytes }),
  fc.record({ type: fc.constant('string' as const), value: wellFormedString }),
);
type Field = typeof field extends fc.Arbitrary<infer T> ? T : never;

function write(fields: readonly Field[]): Uint8Array {
  // Start with a capacity of 1, to exercise buffer growth.
  const writer = new ByteWriter(1);
  for (const { type, value } of fields) {
    if (type === 'bool') writer.bool(value);
    else if (type === 'bytes') writer.bytes(value);
    else if (type === 'string') writer.string(value);
    else writer[type](value);
  }
  const encoded = writer.finish();
  expect(encoded.length).toBe(writer.length);
  return encoded;
}

function readAll(reader: ByteReader, fields: readonly Field[]): unknown[] {
  const values = fields.map(({ type }) => reader[type]());
  reader.end();
  return values;
}

test('bytes returned by take() are not affected by later writes', async () => {
  await fc.assert(
    fc.property(fc.nat(200), fc.array(bytes, { maxLength: 20 }), (capacity, messages) => {
      const writer = new ByteWriter(capacity);
      const results = messages.map((message) => {
        writer.raw(utf8('discarded'));
        writer.clear();
        writer.raw(message);
        expect(writer.length).toBe(message.length);
        return writer.take();
      });
      expect(results.map((each) => [...each])).toEqual(messages.map((message) => [...message]));
      expect(writer.length).toBe(0);
    }),
  );
});

/** Returns whether `read` throws `MalformedBytes`. Any other error fails the test. */
function isRejected(read: () => unknown): boolean {
  try {
    read();
    return false;
  } catch (error) {
    expect(error).toBeInstanceOf(PolderError);
    expect((error as PolderError).code).toBe('MalformedBytes');
    return true;
  }
}

test('everything that is written can be read, in order', async () => {
  await fc.assert(
    fc.property(fc.array(field, { maxLength: 20 }), (fields) => {
      const values = readAll(new ByteReader(write(fields)), fields);
      expect(values).toEqual(fields.map(({ value }) => value));
    }),
  );
});

test('rejects a message that is truncated or has a trailing byte', async () => {
  await fc.assert(
    fc.property(fc.array(field, { minLength: 1, maxLength: 5 }), fc.nat(), (fields, cutOffset) => {
      const encoded = write(fields);
      const truncated = encoded.slice(0, cutOffset % encoded.length);
      expect(isRejected(() => readAll(new ByteReader(truncated), fields))).toBe(true);
      expect(isRejected(() => readAll(new ByteReader(new Uint8Array([...encoded, 0])), fields))).toBe(true);
    }),
  );
});

test('arbitrary bytes are either read or rejected with MalformedBytes', async () => {
  await fc.assert(
    fc.property(bytes, fc.array(field, { maxLength: 8 }), (arbitraryBytes, fields) => {
      isRejected(() => readAll(new ByteReader(arbitraryBytes), fields));
    }),
    { numRuns: 1000 },
  );
});

test('a length beyond the end is rejected before memory is allocated', () => {
  const writer = new ByteWriter();
  writer.varint(Number.MAX_SAFE_INTEGER);
  expect(isRejected(() => new ByteReader(writer.finish()).bytes())).toBe(true);
});

test('rejects a varint above 2^53, in both eight-byte and longer encodings', () => {
  expect(isRejected(() => new ByteReader(new Uint8Array(8).fill(0xff).fill(0x7f, 7)).varint())).toBe(true);
  expect(isRejected(() => new ByteReader(new Uint8Array(20).fill(0xff)).varint())).toBe(true);
});

test('rejects a boolean byte other than 0 or 1, and a string that is not valid UTF-8', () => {
  expect(isRejected(() => new ByteReader(Uint8Array.of(2)).bool())).toBe(true);
  expect(isRejected(() => new ByteReader(Uint8Array.of(1, 0xff)).string())).toBe(true);
});

test('the writer rejects numbers that the reader could not return', () => {
  for (const value of [-1, 0.5, Number.NaN, Number.MAX_SAFE_INTEGER + 1]) {
    expect(() => new ByteWriter().varint(value), `varint ${value}`).toThrow('varint must be');
  }
  expect(() => new ByteWriter().u32(0x100000000)).toThrow('u32 out of range');
  expect(() => new ByteWriter().u32(-1)).toThrow('u32 out of range');
});

test('results do not change when the reader’s buffer or the writer is reused', () => {
  const buffer = Uint8Array.of(2, 7, 8);
  const decodedBytes = new ByteReader(buffer).bytes();
  buffer.fill(0);
  expect([...decodedBytes]).toEqual([7, 8]);
  const writer = new ByteWriter(8);
  writer.u8(1);
  const finishedBytes = writer.finish();
  writer.u8(2);
  expect([...finishedBytes]).toEqual([1]);
});

test('compareBytes orders by unsigned bytes and sorts a prefix first', async () => {
  await fc.assert(
    fc.property(bytes, bytes, (a, b) => {
      const hex = (value: Uint8Array): string => [...value].map((byte) => byte.toString(16).padStart(2, '0')).join('');
      const expected = hex(a) < hex(b) ? -1 : hex(a) > hex(b) ? 1 : 0;
      expect(Math.sign(compareBytes(a, b))).toBe(expected);
      expect(equalBytes(a, b)).toBe(expected === 0);
      expect(equalBytes(a, a.slice())).toBe(true);
    }),
  );
});

test('strings round-trip through UTF-8', async () => {
  await fc.assert(
    fc.property(wellFormedString, (value) => {
      expect(text(utf8(value))).toBe(value);
    }),
  );
});

test('equalBytes finds one differing byte anywhere in a long array', () => {
  const bytes = Uint8Array.from({ length: 1_003 }, (_, i) => (i * 31) & 0xff);
  // A different byte offset, to test unaligned access.
  const copy = new Uint8Array(1_010).subarray(5, 1_008);
  copy.set(bytes);
  expect(equalBytes(bytes, copy)).toBe(true);
  for (let offset = 0; offset < bytes.length; offset += 17) {
    copy[offset] = (copy[offset] as number) ^ 0x80;
    expect(equalBytes(bytes, copy)).toBe(false);
    copy[offset] = bytes[offset] as number;
  }
  expect(equalBytes(bytes, copy.subarray(1))).toBe(false);
});

test('a reader returns a copy even if the source’s slice() returns a view, like Buffer’s', () => {
  const source = Uint8Array.of(2, 7, 8);
  source.slice = (start, end) => source.subarray(start, end);
  const value = new ByteReader(source).bytes();
  source.fill(0);
  expect([...value]).toEqual([7, 8]);
});
