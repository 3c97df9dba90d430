import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { readTextFile } from './text-file.ts';

const MAX_BYTES = 1 << 20;

test.each<[string, (text: string) => string | Uint8Array, string]>([
  ['file.txt', (text) => text, 'the file is 2 MiB'],
  ['file.gz', (text) => gzipSync(text), 'the file is larger'],
])('%s is read up to the size limit, and rejected one byte above it', (name, encode, message) => {
  const path = join(temporaryDirectory(), name);
  writeFileSync(path, encode('a'.repeat(MAX_BYTES)));
  expect(readTextFile(path, '', MAX_BYTES).length).toBe(MAX_BYTES);
  writeFileSync(path, encode('a'.repeat(MAX_BYTES + 1)));
  expect(() => readTextFile(path, '', MAX_BYTES)).toThrow(message);
});
