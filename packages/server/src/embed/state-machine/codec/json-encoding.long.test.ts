import { concatBytes, text } from '@polder/core/internal';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { encodeAll } from './codec.ts';
import { JsonDecoding } from './json-decoding.ts';
import { JsonEncoding } from './json-encoding.ts';

const encode = (value: unknown, partLength?: number): Uint8Array =>
  concatBytes(encodeAll(new JsonEncoding(value, partLength)));

function decode(bytes: Uint8Array, partBytes: number, chunkBytes: number): unknown {
  const decoding = new JsonDecoding(partBytes);
  for (let offset = 0; offset < bytes.length; offset += chunkBytes)
    decoding.write(bytes.subarray(offset, offset + chunkBytes));
  return decoding.end();
}

const sizes = fc.integer({ min: 1, max: 60 });
/** Generates values with long strings, so that a part boundary can fall on any character or escape sequence. */
const values = fc.jsonValue({
  maxDepth: 5,
  stringUnit: fc.constantFrom('a', '"', '\\', '\n', '\u0001', 'é', '\ud83d', '😀', ',', '['),
});

describe('incremental JSON', () => {
  it('produces the same bytes as JSON.stringify and the same values as JSON.parse', async () => {
    await fc.assert(
      fc.property(values, sizes, sizes, sizes, (value, partLength, partBytes, chunkBytes) => {
        const expected = JSON.stringify(value);
        expect(text(encode(value, partLength))).toBe(expected);
        expect(decode(new TextEncoder().encode(expected), partBytes, chunkBytes)).toEqual(JSON.parse(expected));
      }),
      { numRuns: 2_000 },
    );
  });

  it('does not enumerate the keys of a large array, because that would block the event loop', () => {
    const numbers = Array.from({ length: 1_000 }, (_, index) => index);
    const array = new Proxy(numbers, { ownKeys: () => expect.unreachable('the indexes were listed') });
    expect(text(encode(array, 50))).toBe(JSON.stringify(numbers));
  });

  it('omits the same fields and calls the same methods as JSON.stringify', () => {
    class Named {
      name = 'a';
      #hidden = 1;
      get size() {
        return this.#hidden;
      }
    }
    const value = {
      none: undefined,
      call: () => 1,
      date: new Date(0),
      itself: { toJSON: (name: string) => ({ name, toJSON: () => 'only once' }) },
      list: [undefined, () => 1, Number.NaN, Symbol('s')],
      holes: Object.assign([1], { length: 3 }),
      boxed: [new Number(1), new String('ab'), new Boolean(false)],
      others: [new Map([[1, 2]]), new Named(), Uint8Array.of(1, 2), Object.create(null)],
      [Symbol('s')]: 1,
      text: '"\\"'.repeat(9),
    };
    for (const partLength of [1, 20, 1_000]) expect(text(encode(value, partLength))).toBe(JSON.stringify(value));
  });

  it('is unaffected by mutations after the state has been copied', () => {
    const state = { jobs: Array.from({ length: 50 }, (_, id) => ({ id, tags: ['new'] })) };
    const originalJson = JSON.stringify(state);
    const encoding = new JsonEncoding(state, 10);
    while (!encoding.isStateCopied) encoding.next();
    for (const job of state.jobs) job.tags.push('late');
    state.jobs.length = 3;
    expect(text(concatBytes(encodeAll(encoding)))).toBe(originalJson);
  });

  it('under memory pressure, encodes each part right after copying it', () => {
    const state = Array.from({ length: 5_000 }, (_, id) => ({ id }));
    const encoding = new JsonEncoding(state, 10, () => true);
    const chunks: Uint8Array[] = [];
    while (!encoding.isStateCopied) chunks.push(encoding.next() as Uint8Array);
    expect(concatBytes(chunks).length).toBeGreaterThan(10_000);
    expect(text(concatBytes([...chunks, ...encodeAll(encoding)]))).toBe(JSON.stringify(state));
  });

  it('rejects an object that contains itself', () => {
    const circular: unknown[] = [];
    circular.push({ ring: circular });
    expect(() => encode(circular)).toThrow(/circular/);
  });

  it('encodes values of any depth', () => {
    let deep: unknown[] = [];
    for (let level = 0; level < 20_000; level++) deep = [deep];
    expect(encode(deep).length).toBe(40_002);
  });
});
