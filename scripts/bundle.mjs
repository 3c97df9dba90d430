// Bundles the CLI's compiled modules so that members start quickly (see packages/cli/src/start.ts).
//
// The output is ASCII-only CommonJS: it starts faster than ES modules, and V8 stores ASCII source in half the memory.
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative, sep } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { rolldown } from 'rolldown';

const packages = join(dirname(dirname(fileURLToPath(import.meta.url))), 'packages');
const dist = join(packages, 'cli', 'dist');
const target = join(dist, 'bundle');
/** The bundle is written here first, so that an interrupted build leaves the previous bundle intact. */
const staging = `${target}.new`;

/** A plugin that keeps each module's original `import.meta.url`, and loads its source map for stack traces. */
const loadCompiledModules = {
  name: 'compiled',
  resolveId: (source) => (source === './main.js' ? { id: '../main.js', external: true } : null),
  load(id) {
    if (!id.startsWith(packages)) return null;
    const modulePath = relative(target, id).split(sep).join('/');
    const code = readFileSync(id, 'utf8').replaceAll(
      'import.meta.url',
      `new URL('${modulePath}', import.meta.url).href`,
    );
    return { code, map: existsSync(`${id}.map`) ? readFileSync(`${id}.map`, 'utf8') : null };
  },
};

rmSync(staging, { recursive: true, force: true });
const bundle = await rolldown({
  input: join(dist, 'start.js'),
  platform: 'node',
  external: ['koffi', 'lmdb', 'open', /^rolldown(\/|$)/, 'selfsigned'],
  plugins: [loadCompiledModules],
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
