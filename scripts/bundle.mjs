// Bundles the CLI's compiled modules so that members start quickly (see packages/cli/src/start.ts).
//
// The output is ASCII-only CommonJS: it starts faster than ES modules, and V8 stores ASCII source in half the memory.
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { rolldown } from 'rolldown';
import { loadCompiledModules, packages } from './compiled-modules.mjs';

const dist = join(packages, 'cli', 'dist');
const target = join(dist, 'bundle');
/** The bundle is written here first, so that an interrupted build leaves the previous bundle intact. */
const staging = `${target}.new`;

const resolveModules = {
  name: 'modules',
  async resolveId(source, importer) {
    if (source === './main.js') return { id: '../main.js', external: true };
    if (!source.startsWith('@polder/')) return null;
    // Single modules split into better chunks than the libraries' own bundles.
    const { id } = await this.resolve(source, importer);
    return id.replace(/([\\/]dist)[\\/]bundle/, '$1');
  },
};

rmSync(staging, { recursive: true, force: true });
const bundle = await rolldown({
  input: join(dist, 'start.js'),
  platform: 'node',
  external: ['koffi', 'lmdb', 'open', /^rolldown(\/|$)/, 'selfsigned'],
  plugins: [resolveModules, loadCompiledModules(target)],
  treeshake: { moduleSideEffects: [{ test: /[\\/]packages[\\/]/, sideEffects: false }] },
});
const { output } = await bundle.write({
  dir: staging,
  format: 'cjs',
  entryFileNames: '[name].cjs',
  chunkFileNames: '[name]-[hash].cjs',
  comments: false,
  charset: 'ascii',
  sourcemap: true,
  sourcemapExcludeSources: true,
});

/**
 * Collects the licences of the bundled dependencies. If a package has no LICENSE file, the notice is taken from the
 * module's header comment.
 */
const licences = new Set(
  output
    .flatMap((file) => Object.keys(file.modules ?? {}))
    .flatMap((module) => {
      const [folder] = /^.*[\\/]node_modules[\\/](@[^\\/]+[\\/])?[^\\/]+/.exec(module) ?? [];
      if (folder === undefined) return [];
      const file = join(folder, 'LICENSE');
      const notice = existsSync(file)
        ? readFileSync(file, 'utf8')
        : /^(\/\/.*\n)*/.exec(readFileSync(module, 'utf8'))?.[0];
      return `${basename(folder)}\n\n${notice}`;
    }),
);
writeFileSync(join(staging, 'LICENSES.txt'), [...licences].toSorted().join('\n\n'));
rmSync(target, { recursive: true, force: true });
renameSync(staging, target);

const load = (name) => import(pathToFileURL(join(dist, name)).href);
const [{ writeCommandIndex }, { buildProgram }, { createProcessTerminal }] = await Promise.all(
  ['command-index.js', 'program.js', 'terminal.js'].map(load),
);
writeCommandIndex(await buildProgram(undefined, createProcessTerminal(), () => {}));
