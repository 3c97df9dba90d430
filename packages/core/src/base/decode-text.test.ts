import { describe, expect, test } from 'vitest';
import { utf8 } from './bytes.ts';
import { decodeText } from './decode-text.ts';

const TEXT = '{"word":"café 東京 𝄞"}\nsecond line\n';

function utf16(text: string, order: 'little' | 'big'): Uint8Array {
  return Uint8Array.from(
    [...Array(text.length).keys()].flatMap((i) => {
      const unit = text.charCodeAt(i);
      return order === 'little' ? [unit & 0xff, unit >>> 8] : [unit >>> 8, unit & 0xff];
    }),
  );
}

describe('decodes every supported encoding', () => {
  test.each([
    ['UTF-8', utf8(TEXT)],
    ['UTF-8 with a byte-order mark', utf8(`\ufeff${TEXT}`)],
    ['UTF-16, little-endian, with a BOM', utf16(`\ufeff${TEXT}`, 'little')],
    ['UTF-16, big-endian, with a BOM', utf16(`\ufeff${TEXT}`, 'big')],
    ['UTF-16, little-endian', utf16(TEXT, 'little')],
    ['UTF-16, big-endian', utf16(TEXT, 'big')],
    ['CRLF line endings', utf8(TEXT.replaceAll('\n', '\r\n'))],
    ['CR line endings', utf8(TEXT.replaceAll('\n', '\r'))],
    ['a string with a BOM', `\ufeff${TEXT}`],
  ])('%s', (_, source) => {
    expect(decodeText(source)).toBe(TEXT);
  });

  test('keeps a carriage return within a line, and NUL in UTF-8', () => {
    expect(decodeText('10 %\r20 %\nend\r\n')).toBe('10 %\r20 %\nend\n');
    expect(decodeText(utf8('a\u0000b, and more text'))).toBe('a\u0000b, and more text');
    expect(decodeText(utf8(''))).toBe('');
  });
});

test('throws a descriptive error for other encodings, instead of inserting replacement characters', () => {
  const latin1 = Uint8Array.from('first\nsecond\ncafé\n', (character) => character.charCodeAt(0));
  expect(() => decodeText(latin1)).toThrow(/not UTF-8 from line 3 on, but perhaps Latin-1 or Windows-1252.*iconv/);
  expect(() => decodeText(utf8(TEXT).subarray(0, 13))).toThrow(/not UTF-8 from line 1 on/);
  expect(() => decodeText(utf16('\ufeffa\ud834b', 'little'))).toThrow(/damaged UTF-16/);
  expect(() => decodeText(Uint8Array.of(0xff, 0xfe, 0, 0, 0x61, 0, 0, 0))).toThrow(/UTF-32/);
  expect(() => decodeText(Uint8Array.of(0x1f, 0x8b, 8, 0))).toThrow(/compressed.*gzip/);
  expect(() => decodeText(Uint8Array.of(0x89, 0x50, 0x4e, 0x47))).toThrow('is a PNG image');
  expect(() => decodeText(Uint8Array.of(0x50, 0x4b, 3, 4))).toThrow(/workbook/);
});
