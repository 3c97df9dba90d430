import { execFile } from 'node:child_process';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { extractCodeBlocks } from '@polder/test-support/markdown';

const run = promisify(execFile);
const compiler = fileURLToPath(new URL('../../node_modules/typescript/bin/tsc', import.meta.url));
const IMPORT = /^import .*\n/gm;
/** Matches the placeholder addresses and paths in the docs, which a test must replace before it runs a sample. */
const PLACEHOLDER = /\b10\.0\.\d+\.\d+|example\.org|'\/(?:var|backups)\//;

/** Returns the TypeScript blocks of pages in `docs`, including those inside lists. */
export async function readSamples(...pages: string[]): Promise<string[]> {
  const texts = await Promise.all(
    pages.map((page) => readFile(new URL(`../../docs/${page}.md`, import.meta.url), 'utf8')),
  );
  return extractCodeBlocks(texts.join(''), 'ts');
}

/**
 * Compiles a program assembled from doc samples, and runs it beside `files`. Returns the printed lines. Imports may
 * appear anywhere in the program; they are hoisted and deduplicated.
 */
export async function runSamples(
  name: string,
  program: string,
  files: Record<string, string> = {},
): Promise<readonly string[]> {
  const placeholder = PLACEHOLDER.exec(program);
  if (placeholder !== null)
    throw new Error(`A sample would use ${placeholder[0]}. Replace it with a test-local address or path.`);
  const imports = [...new Set(program.match(IMPORT))].join('');
  const folder = fileURLToPath(new URL(`dist/${name}/`, import.meta.url));
  const file = join(folder, 'samples.ts');
  await mkdir(folder, { recursive: true });
  try {
    await writeFile(file, `${imports}${program.replace(IMPORT, '')}\nprocess.exit();\n`);
    for (const [path, text] of Object.entries(files)) await writeFile(join(folder, path), text);
    const settings = { extends: '../../tsconfig.json', compilerOptions: { composite: false, noUnusedLocals: false } };
    await writeFile(join(folder, 'tsconfig.json'), JSON.stringify({ ...settings, include: ['*.ts'], references: [] }));
    await run(process.execPath, [compiler, '-p', folder]).catch(({ stdout }: { stdout: string }) => {
      throw new Error(stdout);
    });
    return (await run(process.execPath, [file], { cwd: folder, timeout: 200_000 })).stdout.split('\n');
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}
