/** The parser, TypeScript compiler and module resolver, all provided by rolldown. */
import { stripVTControlCharacters } from 'node:util';
import type { SyntaxNode } from './syntax.ts';

export interface Toolchain {
  parse(file: string, code: string, sourceType: 'module' | 'commonjs'): SyntaxNode;
  /** Compiles TypeScript or JSX according to the nearest tsconfig.json. */
  transpile(file: string, code: string): { readonly code: string; readonly map: object | undefined };
  /**
   * Resolves as Node does, and also supports tsconfig `paths`, omitted extensions, and `.js` specifiers for `.ts`
   * files.
   */
  resolve(from: string, specifier: string, kind: 'import' | 'require'): string | null;
  /** The source code of the decorator helpers, keyed by specifier. Compiled TypeScript imports them at run time. */
  readonly helpers: ReadonlyMap<string, string>;
}

const DECORATOR_HELPERS = ['decorate', 'decorateMetadata', 'decorateParam'];

export async function loadToolchain(): Promise<Toolchain> {
  const [{ parseSync, transformSync, TsconfigCache }, { ResolverFactory }] = await Promise.all([
    import('rolldown/utils'),
    import('rolldown/experimental'),
  ]);
  const createResolver = (kind: string) =>
    new ResolverFactory({
      conditionNames: ['node', 'module-sync', kind],
      mainFields: ['main', 'module'],
      extensions: ['.js', '.ts', '.tsx', '.jsx', '.json', '.node'],
      extensionAlias: { '.js': ['.js', '.ts', '.tsx'], '.mjs': ['.mjs', '.mts'], '.cjs': ['.cjs', '.cts'] },
      tsconfig: 'auto',
    });
  const resolvers = { import: createResolver('import'), require: createResolver('require') };
  const tsconfigs = new TsconfigCache();
  cachedHelpers ??= extractHelpers();
  return {
    parse: (file, code, sourceType) => {
      const { program, errors } = parseSync(file, code, { lang: 'js', sourceType, preserveParens: true });
      const [error] = errors;
      if (error === undefined) return program as unknown as SyntaxNode;
      throw syntaxError(error.message, file, code.slice(0, error.labels[0]?.start).split('\n').length);
    },
    transpile: (file, source) => {
      const { code, map, errors } = transformSync(file, source, { sourcemap: true }, tsconfigs);
      const [error] = errors;
      if (error === undefined) return { code, map };
      throw syntaxError(error.message.split('\n')[0] ?? '', file, Object(error).loc?.line ?? 1);
    },
    resolve: (from, specifier, kind) => resolvers[kind].resolveFileSync(from, specifier).path ?? null,
    helpers: await cachedHelpers,
  };
}

let cachedHelpers: Promise<Map<string, string>> | undefined;

/** Extracts the decorator helpers by bundling them, because rolldown offers no other access to them. */
async function extractHelpers(): Promise<Map<string, string>> {
  const { build } = await import('rolldown');
  const input = Object.fromEntries(DECORATOR_HELPERS.map((name) => [name, `@oxc-project/runtime/helpers/${name}`]));
  const { output } = await build({ input, write: false, tsconfig: false, logLevel: 'silent' });
  return new Map(output.flatMap((file) => (file.type === 'chunk' ? [[String(input[file.name]), file.code]] : [])));
}

function syntaxError(message: string, file: string, line: number): SyntaxError {
  return new SyntaxError(`${stripVTControlCharacters(message)} (${file}:${line})`);
}
