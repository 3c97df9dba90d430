import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { temporaryDirectory } from '@polder/test-support/directories';
import { extractCodeBlocks } from '@polder/test-support/markdown';
import { afterEach, expect, it } from 'vitest';

const FOLDER = join(import.meta.dirname, 'dist', 'documented');
const PAGE = readFileSync(new URL('../../docs/guides/sqlite-orms.md', import.meta.url), 'utf8');
const PROGRAMS = extractCodeBlocks(PAGE, 'ts');

afterEach(() => rmSync(FOLDER, { recursive: true, force: true }));

it.each(['drizzle', 'kysely'])(
  'the %s sample in docs/guides/sqlite-orms.md prints the documented output',
  async (orm) => {
    const program = PROGRAMS.find((each) => each.includes(`@polder/server/sqlite/${orm}`)) ?? '';
    const [file, cwd] = [join(FOLDER, `${orm}.ts`), temporaryDirectory()];
    mkdirSync(FOLDER, { recursive: true });
    writeFileSync(file, program);
    mkdirSync(join(cwd, 'drizzle', 'meta'), { recursive: true });
    writeFileSync(join(cwd, 'drizzle', 'meta', '_journal.json'), '{ "entries": [{ "tag": "0000_seats", "when": 1 }] }');
    writeFileSync(
      join(cwd, 'drizzle', '0000_seats.sql'),
      'create table seats (id integer primary key, customer text);',
    );

    const { stdout } = await promisify(execFile)(process.execPath, [file], { cwd, timeout: 120_000 });
    expect(stdout.trim()).toBe(/console\.log.*\/\/ (.+)/.exec(program)?.[1]);
  },
);
