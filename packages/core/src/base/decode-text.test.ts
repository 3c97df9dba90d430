import { describe, expect, test } from 'vitest';
import { utf8 } from './bytes.ts';
import { decodeText } from './decode-text.ts';

const TEXT = '{"word":"café 東京 𝄞"}\nsecond line\n';

describe('decodes a file as editors save it', () => {
  test.each([
    ['UTF-8', utf8(TEXT)],
    ['UTF-8 with a byte-order mark', utf8(`\ufeff${TEXT}`)],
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

test.each(['latin1', 'utf16le'] as const)('refuses %s, instead of inserting replacement characters', (encoding) => {
  const refusal = expect.objectContaining({
    code: 'UnreadableText',
    message: expect.stringContaining('save it as UTF-8'),
  });
  expect(() => decodeText(Buffer.from('\ufeffcafé\n', encoding))).toThrow(refusal);
});
