/** Inspects the project folder of a user's service: its package.json and its files. */
import { existsSync, readdirSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, relative, resolve, sep } from 'node:path';
import { CommandError, ExitCode, messageOf } from '../../exit-code.ts';
import { readNamedFile } from '../../files/text-file.ts';

const EXTENSIONS = ['', '.js', '.mjs', '.cjs', '.ts', '.mts', '.cts'];
const OUTPUT_FOLDERS = ['dist', 'build', 'out', 'lib'];
/** Folders to skip. Any migrations or API descriptions there are either copies or unrelated to the service. */
const SKIPPED_FOLDERS = /^(?:\..*|node_modules|dist|build|out|coverage|tests?|__tests__|fixtures)$/;
const IMPORT = /\b(?:from|require\(|import\()\s*['"]([\w@/-]+)['"]/g;
const MAX_DEPTH = 6;

/** A service's project folder. All paths are relative to it, with forward slashes. */
export class Project {
  readonly folder: string;
  readonly scripts: Readonly<Record<string, string>>;
  readonly main: string | null;
  readonly #dependencies: ReadonlySet<string>;
  #files: readonly string[] | undefined;

  /** Throws a `CommandError` if package.json is malformed. */
  constructor(folder: string) {
    this.folder = folder;
    const { scripts, main, dependencies, devDependencies, optionalDependencies } = this.#readManifest();
    this.scripts = Object.fromEntries(Object.entries(Object(scripts)).map(([name, script]) => [name, String(script)]));
    this.main = typeof main === 'string' ? main : null;
    this.#dependencies = new Set(
      [dependencies, devDependencies, optionalDependencies].flatMap((each) => Object.keys(Object(each))),
    );
  }

  /** The service's own files, sorted. */
  get files(): readonly string[] {
    this.#files ??= this.#listFiles('', 0).sort();
    return this.#files;
  }

  dependsOn(...names: readonly string[]): boolean {
    return names.some((name) => this.#dependencies.has(name));
  }

  /** Whether a source file imports one of these packages. In a workspace, another package.json may declare it. */
  imports(...names: readonly string[]): boolean {
    return this.files
      .filter((file) => /\.[cm]?[jt]s$/.test(file) && this.has(file))
      .some((file) => {
        try {
          return [...this.read(file).matchAll(IMPORT)].some(([, name = '']) => names.includes(name));
        } catch {
          // A video can have the extension .ts too.
          return false;
        }
      });
  }

  has(path: string): boolean {
    return statSync(resolve(this.folder, path), { throwIfNoEntry: false })?.isFile() === true;
  }

  read(path: string): string {
    return readNamedFile(resolve(this.folder, path));
  }

  /**
   * Returns the absolute path of a package's entry file. Resolves it like `require`: first from each package in
   * `dependents`, then from the service itself.
   */
  resolvePackage(name: string, dependents: readonly string[] = []): string | null {
    const importers = [
      ...dependents.flatMap((each) => this.resolvePackage(each) ?? []),
      join(this.folder, 'package.json'),
    ];
    for (const importer of importers) {
      try {
        return createRequire(importer).resolve(name);
      } catch {
        // Try the next importer.
      }
    }
    return null;
  }

  /** Returns the file that an import of this path resolves to, or null. */
  resolveModule(path: string): string | null {
    const paths = [path, join(path, 'index')].flatMap((stem) => EXTENSIONS.map((extension) => stem + extension));
    const found = [...paths, path.replace(/js$/, 'ts')].find((each) => this.has(each));
    return found === undefined ? null : relative(this.folder, resolve(this.folder, found)).split(sep).join('/');
  }

  /**
   * Returns the source and the compiled file of a module, if they exist. The source normally comes first, because a
   * build may be stale. If the project uses decorator metadata, the compiled file comes first, because only the
   * project's own compiler emits that metadata correctly.
   */
  findSourceAndCompiled(path: string): string[] {
    const normalizedPath = path.replace(/^\.\//, '').replace(/\/$/, '/index');
    const [, pathInOutput] =
      new RegExp(`^(?:${OUTPUT_FOLDERS.join('|')})/(.*?)(?:\\.[cm]?js)?$`).exec(normalizedPath) ?? [];
    const sources =
      pathInOutput === undefined
        ? []
        : [`src/${pathInOutput}.ts`, `${pathInOutput}.ts`, `src/${pathInOutput}.mts`, `${pathInOutput}.mts`];
    const source = [...sources, normalizedPath].map((each) => this.resolveModule(each)).find((each) => each !== null);
    if (source === undefined) return [];
    if (!/\.[cm]?ts$/.test(source)) return [source];
    const compiledPath = source.replace(/ts$/, 'js');
    const outputs = OUTPUT_FOLDERS.flatMap((folder) => [
      `${folder}/${compiledPath}`,
      `${folder}/${compiledPath.replace(/^src\//, '')}`,
    ]);
    const compiled = outputs.filter((each) => this.has(each)).slice(0, 1);
    const emitsDecoratorMetadata =
      this.has('tsconfig.json') && /^\s*"emitDecoratorMetadata": *true/m.test(this.read('tsconfig.json'));
    return emitsDecoratorMetadata ? [...compiled, source] : [source, ...compiled];
  }

  #readManifest(): Readonly<Record<string, unknown>> {
    try {
      return this.has('package.json') ? Object(JSON.parse(this.read('package.json'))) : {};
    } catch (cause) {
      const path = join(this.folder, 'package.json');
      throw new CommandError(ExitCode.usage, `Cannot read ${path}: ${messageOf(cause)}`, { cause });
    }
  }

  #listFiles(prefix: string, depth: number): string[] {
    const path = join(this.folder, prefix);
    // A folder with its own package.json is another project, such as a front end.
    if (depth > MAX_DEPTH || (depth > 0 && existsSync(join(path, 'package.json')))) return [];
    try {
      return readdirSync(path, { withFileTypes: true }).flatMap((entry) => {
        if (!entry.isDirectory()) return [prefix + entry.name];
        return SKIPPED_FOLDERS.test(entry.name) ? [] : this.#listFiles(`${prefix}${entry.name}/`, depth + 1);
      });
    } catch {
      // Skip unreadable folders, such as the volume of a database container.
      return [];
    }
  }
}
