// Bundles the entry points of the two large libraries for Node, which needs half a millisecond to load each module.
//
// A package's entry points share their chunks, and other packages stay external, so every class exists once. Browsers'
// bundlers do not follow the `node` condition of the exports, and get the single modules.
import { readFileSync, rmSync } from 'node:fs';
import { isAbsolute, join, relative } from 'node:path';
import { rolldown } from 'rolldown';
import { loadCompiledModules, packages } from './compiled-modules.mjs';

for (const name of ['core', 'server']) {
  const folder = join(packages, name);
  const target = join(folder, 'dist', 'bundle');
  const { exports } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
  const entries = Object.values(exports)
    .filter(({ node }) => node !== undefined)
    .map((targets) => [
      relative(target, join(folder, targets.node)).replace(/\.js$/, ''),
      join(folder, targets.default),
    ]);
  const bundle = await rolldown({
    input: Object.fromEntries(entries),
    platform: 'node',
    tsconfig: false,
    external: (id) => !id.startsWith('.') && !isAbsolute(id),
    plugins: [loadCompiledModules(target)],
  });
  rmSync(target, { recursive: true, force: true });
  await bundle.write({
    dir: target,
    format: 'esm',
    chunkFileNames: '[name]-[hash].js',
    comments: false,
    keepNames: true,
    sourcemap: true,
    sourcemapExcludeSources: true,
  });
}
