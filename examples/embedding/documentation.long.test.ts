import { execFile } from 'node:child_process';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { temporaryDirectory } from '@polder/test-support/directories';
import { extractCodeBlocks } from '@polder/test-support/markdown';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';

const run = promisify(execFile);
const programDirectory = fileURLToPath(new URL('dist/documented/', import.meta.url));
let workingDirectory = '';

beforeEach(async () => {
  workingDirectory = temporaryDirectory();
  await mkdir(programDirectory, { recursive: true });
});

afterEach(async () => {
  await rm(programDirectory, { recursive: true, force: true });
});

/** Returns the code blocks of a page that are standalone programs. */
async function readPrograms(page: string): Promise<string[]> {
  const text = await readFile(new URL(`../../docs/${page}.md`, import.meta.url), 'utf8');
  return extractCodeBlocks(text, 'ts').filter((code) => /^import [^`]+$/.test(code));
}

/** Runs the program in a child process, which must exit by itself, and returns its stdout. */
async function runProgram(program: string, name: string): Promise<string> {
  await writeFile(join(programDirectory, name), program);
  const { stdout } = await run(process.execPath, [join(programDirectory, name)], {
    cwd: workingDirectory,
    timeout: 120_000,
  });
  return stdout.trim();
}

describe('docs/guides/embedding.md', () => {
  it('has programs that print the documented output and exit', async () => {
    const [counter = '', store = '', ...others] = await readPrograms('guides/embedding');
    expect(await runProgram(store, 'store.ts')).toBe('hello');
    expect(await runProgram(counter, 'counter.ts')).toBe('1 1');
    expect(others).toEqual([]);
  });
});

it('docs/guides/sqlite.md opens with a program that books a seat', async () => {
  const [seats = '', ...others] = await readPrograms('guides/sqlite');
  expect(await runProgram(seats, 'seats.ts')).toMatch(/^1 .*customer: 'ann'/);
  expect(others).toEqual([]);
});
