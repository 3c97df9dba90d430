import { expect, test } from 'vitest';
import { rejectUnsupportedFile } from './file-kind.ts';

const latin1 = (text: string): Uint8Array => Uint8Array.from(text, (character) => character.charCodeAt(0));

test('accepts a text file of 500 MB, and rejects a file that is one byte larger', () => {
  expect(() => rejectUnsupportedFile('run.json', 500_000_000, latin1('{}'))).not.toThrow();
  expect(() => rejectUnsupportedFile('run.json', 500_000_001, latin1('{}'))).toThrow('run.json is too large');
});

test.each([
  ['\x89PNG\r\n', 'a picture'],
  ['%PDF-1.7', 'a PDF document'],
  ['PK\x03\x04', 'a ZIP archive'],
  ['\x1f\x8b\x08', 'an archive'],
  ['\0\x01\x02\0\x03\x04\x05\x06', 'a binary file'],
])('a file that starts with %j is rejected as %s', (head, kind) => {
  expect(() => rejectUnsupportedFile('file', 100, latin1(head))).toThrow(`file is ${kind}`);
});
