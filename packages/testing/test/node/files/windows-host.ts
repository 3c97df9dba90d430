/**
 * Runs the program in the first argument, and prints its output as JSON. On other systems than Windows, this package
 * first gets Node modules that use Windows paths, with the drive C: standing for the root.
 */
import modules from 'node:module';
import { win32 } from 'node:path';
import * as url from 'node:url';
import { ResolverFactory } from 'rolldown/experimental';
// Native packages must choose their binaries before the platform changes.
import 'rolldown/utils';

const toPosix = (path: string): string => path.replace(/^C:/, '').replaceAll('\\', '/');
const toWindows = (path: string): string => (path.startsWith('/') ? win32.join('C:', path) : path);

/** Wraps a function whose first argument is a path, and whose result may be one. */
function withWindowsPaths(call: (path: string, ...rest: never[]) => unknown, returnsPath = false) {
  return (path: string, ...rest: never[]): unknown => {
    const result = call(typeof path === 'string' ? toPosix(path) : path, ...rest);
    return returnsPath ? toWindows(String(result)) : result;
  };
}

function imitateWindows(): void {
  const fs = process.getBuiltinModule('node:fs');
  const fsNames = ['existsSync', 'readFileSync', 'readdirSync', 'statSync', 'realpathSync'] as const;
  const createRequire = (from: string): object => {
    const require = modules.createRequire(from);
    return Object.assign(require, { resolve: withWindowsPaths(require.resolve, true) });
  };
  const overrides: Record<string, object> = {
    'node:fs': Object.fromEntries(fsNames.map((name) => [name, withWindowsPaths(fs[name], name === 'realpathSync')])),
    'node:module': { createRequire: withWindowsPaths(createRequire) },
    'node:path': win32,
    'node:url': {
      fileURLToPath: (fileUrl: string, { windows = true } = {}) =>
        windows ? toWindows(toPosix(url.fileURLToPath(fileUrl).replace(/^\/C:/, ''))) : url.fileURLToPath(fileUrl),
      pathToFileURL: (path: string, { windows = true } = {}) => url.pathToFileURL(path, { windows }),
    },
  };
  Object.assign(globalThis, { overrides });
  const packageUrl = new URL('../../../src/', import.meta.url).href;
  modules.registerHooks({
    resolve(specifier, context, next) {
      if (!(specifier in overrides) || !context.parentURL?.startsWith(packageUrl)) return next(specifier, context);
      const source = `import real from '${specifier}'; export * from '${specifier}';
        export const { ${Object.keys(overrides[specifier] ?? {}).join()} } = overrides['${specifier}'];
        export default { ...real, ...overrides['${specifier}'] };`;
      return { url: `data:text/javascript,${encodeURIComponent(source)}`, shortCircuit: true };
    },
  });
  const resolveFile = Reflect.get(ResolverFactory.prototype, 'resolveFileSync');
  ResolverFactory.prototype.resolveFileSync = function (from, specifier) {
    const { path } = resolveFile.call(this, toPosix(from), toPosix(specifier));
    return path === undefined ? {} : { path: toWindows(path) };
  };
  Object.defineProperty(process, 'platform', { value: 'win32' });
}

const entry = url.pathToFileURL(process.argv[2] ?? '');
if (process.platform !== 'win32') imitateWindows();
const { program, record, scenario } = await import('../../../src/index.ts');
const lines: string[] = [];
const print = (line: string): void => void lines.push(line.replace(/^.*?: /, ''));
const replicas = await program(entry, { members: 1, operation: () => null, print });
const { violation } = await record(scenario({ replicas, faultPhaseUs: 1_000_000 }), 1);
process.stdout.write(JSON.stringify({ lines, violation }));
