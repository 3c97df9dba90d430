import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, it } from 'vitest';
import { Sources } from './sources.ts';
import { loadToolchain } from './toolchain.ts';

it('programs share a compiled file until its text, its package type or its compiler options change', async () => {
  const folder = temporaryDirectory();
  const write = (name: string, text: string) => writeFileSync(join(folder, name), text);
  const compile = async () => new Sources(await loadToolchain()).compile(join(folder, 'main.ts'));
  write('package.json', '{}');
  write('main.ts', 'class A { field = 1; }');
  for (const [name, text] of [
    ['main.ts', 'class A { field = 2; }'],
    ['main.ts', '\n\nclass A { field = 2; }'],
    ['package.json', '{ "type": "module" }'],
    ['tsconfig.json', '{ "compilerOptions": { "useDefineForClassFields": false } }'],
  ] as const) {
    const compiled = await compile();
    expect(await compile()).toBe(compiled);
    write(name, text);
    expect(await compile(), text).not.toBe(compiled);
  }
});
