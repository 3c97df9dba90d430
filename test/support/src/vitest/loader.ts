/**
 * Module hooks that make Node load the packages' TypeScript sources. Child processes and worker threads do not inherit
 * these hooks, so they load the build.
 */
import { readFileSync } from 'node:fs';
import { createRequire, registerHooks } from 'node:module';
import { fileURLToPath } from 'node:url';
import { sourceOf } from './sources.ts';

/** Node strips types, but does not compile the lab's JSX. Few tests need the compiler, so it is loaded lazily. */
function compileJsx(path: string): string {
  const { transformSync }: typeof import('rolldown/utils') = createRequire(import.meta.url)('rolldown/utils');
  const options = { jsx: { importSource: 'preact' }, sourcemap: true, tsconfig: false };
  const { code, map, errors } = transformSync(path, readFileSync(path, 'utf8'), options);
  if (errors[0] !== undefined) throw errors[0];
  return `${code}\n//# sourceMappingURL=data:application/json;base64,${Buffer.from(JSON.stringify(map)).toString('base64')}`;
}

/** A built release (see `releases.ts`) must keep its own packages. */
const isInRelease = (url = ''): boolean => url.includes('/.cache/releases/');

registerHooks({
  resolve(specifier, context, next) {
    // Only `import` is redirected. `require.resolve` still finds the build, because tests use it to locate programs
    // that they spawn.
    const isRedirected = context.conditions.includes('import') && !isInRelease(context.parentURL);
    const source = isRedirected ? sourceOf(specifier) : null;
    return next(source?.href ?? specifier, context);
  },
  load(url, context, next) {
    if (url.endsWith('.css')) return { format: 'module', source: '', shortCircuit: true };
    if (url.endsWith('.tsx')) return { format: 'module', source: compileJsx(fileURLToPath(url)), shortCircuit: true };
    return next(url, context);
  },
});
