import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ErrorCode } from './frames.ts';
import { encodeHeaders, HeaderDecoder, MAX_HEADER_LIST_BYTES } from './hpack.ts';
import { decodeHuffman } from './huffman.ts';

/** Decodes a header block, and throws if it is rejected. */
function decodeOrThrow(decoder: HeaderDecoder, block: Uint8Array): Record<string, unknown> {
  const headers = decoder.decode(block);
  if (typeof headers === 'number') throw new Error(`rejected with error code ${headers}`);
  return { ...headers };
}

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');

test('decodes the examples of RFC 7541 (C.3, C.4), with and without Huffman coding', () => {
  const withoutHuffman = [
    '8286 8441 0f77 7777 2e65 7861 6d70 6c65 2e63 6f6d',
    '8286 84be 5808 6e6f 2d63 6163 6865',
    '8287 85bf 400a 6375 7374 6f6d 2d6b 6579 0c63 7573 746f 6d2d 7661 6c75 65',
  ];
  const huffman = [
    '8286 8441 8cf1 e3c2 e5f2 3a6b a0ab 90f4 ff',
    '8286 84be 5886 a8eb 1064 9cbf',
    '8287 85bf 4088 25a8 49e9 5ba9 7d7f 8925 a849 e95b b8e8 b4bf',
  ];
  const commonHeaders = { ':authority': 'www.example.com', ':method': 'GET' };
  const first = { ...commonHeaders, ':scheme': 'http', ':path': '/' };
  const third = { ...commonHeaders, ':scheme': 'https', ':path': '/index.html', 'custom-key': 'custom-value' };
  for (const blocks of [withoutHuffman, huffman]) {
    const decoder = new HeaderDecoder();
    const headers = blocks.map((block) => decodeOrThrow(decoder, hex(block)));
    expect(headers).toEqual([first, { ...first, 'cache-control': 'no-cache' }, third]);
  }
});

test('headers survive an encode and decode round trip', async () => {
  const headers = fc.dictionary(
    fc.stringMatching(/^x-[a-z-]{1,200}$/),
    fc.string({ unit: 'grapheme-ascii', maxLength: 400 }),
  );
  await fc.assert(
    fc.property(headers, (fields) => {
      expect(decodeOrThrow(new HeaderDecoder(), encodeHeaders(fields))).toEqual({ ...fields });
    }),
  );
});

test('evicts the oldest fields when the table is full, or when the client shrinks it', () => {
  const decoder = new HeaderDecoder();
  // A literal with incremental indexing: a 1-byte name and a 2,000-byte value.
  const indexedLiteral = (name: string) =>
    Buffer.concat([hex('40 01'), Buffer.from(name), hex('7f d1 0e'), Buffer.alloc(2_000, name)]);
  decoder.decode(Buffer.concat([indexedLiteral('a'), indexedLiteral('b')]));
  expect(Object.keys(decodeOrThrow(decoder, hex('bf be')))).toEqual(['a', 'b']);
  decoder.decode(indexedLiteral('c'));
  expect(Object.keys(decodeOrThrow(decoder, hex('bf be')))).toEqual(['b', 'c']);
  expect(() => decoder.decode(hex('c0'))).toThrow('there is no field 64');
  expect(() => decoder.decode(hex('20 be'))).toThrow('there is no field 62');
});

test('an HPACK bomb costs no memory, and later blocks are still decoded', () => {
  const decoder = new HeaderDecoder();
  const field = Buffer.concat([hex('40 01 61 7f a1 1e'), Buffer.alloc(4_000, 'x')]);
  expect(decoder.decode(Buffer.concat([field, Buffer.alloc(1_000_000, 0xbe)]))).toBe(ErrorCode.enhanceYourCalm);
  expect(decodeOrThrow(decoder, hex('be')).a).toHaveLength(4_000);
  expect(MAX_HEADER_LIST_BYTES).toBeLessThan(4_000 * 1_000_000);
});

test.each([
  ['an index that is not in the table', '80'],
  ['an overlong integer', 'ff ff ff ff ff ff ff ff ff 7f'],
  ['a string that is longer than the block', '00 05 61'],
  ['a block that ends in the middle of an integer', 'ff'],
  ['a table that is larger than allowed', '3f e2 1f'],
])('rejects %s', (_, block) => {
  expect(() => new HeaderDecoder().decode(hex(block))).toThrow('malformed');
});

test('rejects a Huffman string that has invalid padding or contains the EOS symbol', () => {
  expect(decodeHuffman(hex('1f'))).toBe('a');
  for (const code of ['18', 'ff', 'ff ff ff ff']) expect(() => decodeHuffman(hex(code))).toThrow('Huffman');
});
