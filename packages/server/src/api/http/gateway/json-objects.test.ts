import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { JsonSplitter } from './json-objects.ts';

const getSplitError = (text: string, maxBytes = 100): unknown => {
  try {
    const splitter = new JsonSplitter(maxBytes);
    Array.from(splitter.push(Buffer.from(text)));
    splitter.end();
    return null;
  } catch (error) {
    return error;
  }
};

describe('a stream of JSON objects', () => {
  it('is split at object boundaries, regardless of content and chunk size', async () => {
    const text = fc.oneof(fc.string({ unit: 'grapheme' }), fc.constantFrom('"', '\\', '}', '{"', '\\"{'));
    const objects = fc.array(fc.dictionary(text, fc.oneof(text, fc.dictionary(text, text)), { maxKeys: 3 }));
    await fc.assert(
      fc.property(
        objects,
        fc.constantFrom('', ' ', '\r\n'),
        fc.integer({ min: 1, max: 20 }),
        (values, separator, chunkSize) => {
          const bytes = Buffer.from(values.map((each) => JSON.stringify(each) + separator).join(''));
          const splitter = new JsonSplitter(bytes.length);
          const splitObjects: string[] = [];
          for (let offset = 0; offset < bytes.length; offset += chunkSize)
            splitObjects.push(...splitter.push(bytes.subarray(offset, offset + chunkSize)));
          splitter.end();
          expect(splitObjects).toEqual(values.map((each) => JSON.stringify(each)));
        },
      ),
    );
  });

  it('is rejected if a value is not an object, is incomplete or is too large', () => {
    for (const text of ['[]', 'null', '"a"', '}', '{} x', '{', '{"a":"}', '{"a":{}']) {
      expect(getSplitError(text)).toMatchObject({ code: 3 });
    }
    expect(getSplitError('{"a":1}', 7)).toBeNull();
    expect(getSplitError('{"a":1}', 6)).toMatchObject({ code: 8 });
    const objectWithList = (text: string, count: number): string =>
      `{"a":[${Array.from({ length: count }).fill(text).join()}]}`;
    expect(getSplitError(objectWithList('0', 49_000), 1_000_000)).toBeNull();
    for (const text of ['0', '""', '{}', '[]'])
      expect(getSplitError(objectWithList(text, 50_000), 1_000_000)).toMatchObject({ code: 8 });
    expect(getSplitError(`{"a":1} ${'{'.repeat(7)}`, 6)).toMatchObject({ code: 8 });
  });
});
