// Bundles the command's compiled modules, so that members start quickly: packages/cli/src/start.ts says more.
//
// CommonJS starts faster than ES modules, and Node keeps text without special characters in half the memory.
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { rolldown } from 'rolldown';

const packages = join(dirname(dirname(fileURLToPath(import.meta.url))), 'packages');
const dist = join(packages, 'cli', 'dist');
const target = join(dist, 'bundle');
/** The bundle is written here first, so that an interrupted build leaves the previous command working. */
const staging = `${target}.new`;

/** Lets modules find files from their own place, and stack traces name the sources. */
const compiled = {
  name: 'compiled',
  resolveId: (source) => (source === './main.js' ? { id: '../main.js', external: true } : null),
  load(id) {
    if (!id.startsWith(packages)) return null;
    const place = relative(target, id).split(sep).join('/');
    const code = readFileSync(id, 'utf8').replaceAll('import.meta.url', `new URL('${place}', import.meta.url).href`);
    return { code, map: existsSync(`${id}.map`) ? readFileSync(`${id}.map`, 'utf8') : null };
  },
};

rmSync(staging, { recursive: true, force: true });
const bundle = await rolldown({
  input: join(dist, 'start.js'),
  platform: 'node',
  external: ['koffi', 'lmdb', 'open', /^rolldown(\/|$)/, 'selfsigned'],
  plugins: [compiled],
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

/** The bundle contains other packages, whose licences must come along. A package without such a file has notices in its modules. */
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
