import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeEach, expect, test } from 'vitest';
import { readLogTail, readTextFile } from './text-file.ts';

let directory: string;

beforeEach(() => {
  directory = temporaryDirectory();
});

function writeTempFile(content: string | Uint8Array, name = 'file'): string {
  const path = join(directory, name);
  writeFileSync(path, content);
  return path;
}

test('decodes a complete file, even if it is longer than a chunk', () => {
  expect(readTextFile(writeTempFile('\ufeffcafé\r\n'))).toBe('café\n');
  expect(readTextFile(writeTempFile(''))).toBe('');
  const longText = 'é\n'.repeat(1_000_000);
  expect(readTextFile(writeTempFile(longText))).toBe(longText);
});

test('decompresses a gzip file, up to the size limit', () => {
  const compressed = gzipSync('café\n'.repeat(100_000));
  expect(readTextFile(writeTempFile(compressed, 'file.gz'))).toBe('café\n'.repeat(100_000));
  expect(() => readTextFile(writeTempFile(compressed, 'file.gz'), 'Read a part.', 1 << 17)).toThrow(
    /^At most 0 MiB can be read, but the file is larger/,
  );
  expect(() => readTextFile(writeTempFile(compressed.subarray(0, 100), 'file.gz'))).toThrow(
    /^The gzip file is damaged or cut short: /,
  );
});

test('rejects a file that is too large before reading it, and explains the limit', () => {
  const megabyte = 1 << 20;
  expect(() => readTextFile(writeTempFile('x'.repeat(2 * megabyte)), 'Read a part.', megabyte)).toThrow(
    /^At most 1 MiB can be read, but the file is 2 MiB\. Read a part\.\nOr raise the limit.*NODE_OPTIONS=--max-old-space-size=\d+$/,
  );
});

test('reads the end of a log, even if it is not valid UTF-8', () => {
  expect(readLogTail(writeTempFile(Buffer.from([0x61, 0xe9, 0x62, 0x63])), 3)).toBe('\ufffdbc');
  expect(readLogTail(writeTempFile('short'), 100)).toBe('short');
});

test('CLI modules read text through text-file.ts instead of calling readFileSync', () => {
  const sourceDirectory = new URL('../', import.meta.url);
  const files = readdirSync(sourceDirectory, { recursive: true, encoding: 'utf8' });
  const directReaders = files
    .filter((name) => name.endsWith('.ts') && !name.endsWith('.test.ts'))
    .filter((name) => readFileSync(new URL(name, sourceDirectory), 'utf8').includes('readFileSync('));
  // These modules are exempt. They read Polder's own files or /proc, serve files unchanged, or only generate code that
  // calls `readFileSync`.
  expect(directReaders.map((name) => name.replaceAll('\\', '/')).toSorted()).toEqual([
    'chaos/damage.ts',
    'chaos/member/unsynced-data.ts',
    'chaos/workload/workload-runner.ts',
    'command-index.ts',
    'lab/page-server.ts',
    'lab/served-files.ts',
    'lock/guarded-process.ts',
    'run-command.ts',
    'simulate/hunt/report-page.ts',
    'simulate/init/databases.ts',
    'simulate/init/scenario-text.ts',
    'simulate/threads/inspect-thread.ts',
  ]);
});
