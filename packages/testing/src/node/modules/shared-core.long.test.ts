import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, it } from 'vitest';
import { runProgram } from '../../../test/node/run-program.ts';
import { findPackageRoot } from '../files/program-files.ts';

const require = createRequire(import.meta.url);
const CLOCKS = require.resolve('@polder/core/clocks');
const CORE = findPackageRoot(CLOCKS);

/** Returns whether member 2 sees a mark that member 1 has left on a class, which a stand-in server has imported. */
async function isShared({ clocks = CLOCKS, replace = {}, prelude = '' } = {}): Promise<boolean> {
  const server = temporaryDirectory();
  mkdirSync(join(server, 'dist'));
  writeFileSync(join(server, 'package.json'), '{ "name": "@polder/server", "type": "module" }');
  writeFileSync(join(server, 'dist/index.js'), `export { VectorClock } from ${JSON.stringify(clocks)};`);
  const { lines, report } = await runProgram(
    `import { VectorClock } from ${JSON.stringify(join(server, 'dist/index.js'))};
     ${prelude}
     if (process.env.MEMBER === '1') VectorClock.mark = true;
     setTimeout(() => console.log('mark' in VectorClock), 10);
     setTimeout(() => delete VectorClock.mark, 100);
     setInterval(() => {}, 1_000);`,
    { members: 2, replace },
  );
  expect(report.violation).toBeNull();
  return lines.includes('2: true');
}

it("gives the server in all processes the simulator's own copy of @polder/core", async () => {
  expect(await isShared()).toBe(true);
});

it('stops sharing if the program imports the package itself, even later', async () => {
  expect(await isShared({ prelude: `setTimeout(() => import(${JSON.stringify(CLOCKS)}), 200);` })).toBe(false);
});

it('loads another installed copy once for each process', async () => {
  const copy = temporaryDirectory();
  for (const path of ['package.json', 'dist/check-node.js', 'dist/bundle'])
    cpSync(join(CORE, path), join(copy, path), { recursive: true });
  expect(await isShared({ clocks: CLOCKS.replace(CORE, copy) })).toBe(false);
});

it('stops sharing if a file of the package is replaced, but not for another file', async () => {
  const standIn = join(temporaryDirectory(), 'stand-in.js');
  writeFileSync(standIn, '');
  expect(await isShared({ replace: { [require.resolve('@polder/core/checkers')]: standIn } })).toBe(false);
  expect(await isShared({ replace: { [import.meta.filename]: standIn } })).toBe(true);
});
