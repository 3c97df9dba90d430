/** A Node program with its packages, prepared so that each process of each run can load a fresh copy. */
import { existsSync, realpathSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { dirname, isAbsolute, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { argumentChecks, PolderError } from '@polder/core/base';
import type { Host } from '../../runtime/host.ts';
import { OwnFiles, packageOf } from '../files/own-files.ts';
import type { Code } from '../processes/machine.ts';
import { STUBS } from '../stubs/stubs.ts';
import { Loader, type LoaderOptions } from './loader.ts';
import { MimeTable } from './mime-table.ts';
import { Resolver, type Stub, type Target, withNodePrefix } from './resolver.ts';
import { SourceLocations } from './source-locations.ts';
import { Sources } from './sources.ts';
import { loadToolchain } from './toolchain.ts';

/** How a program's files are loaded. */
export interface LoadOptions {
  /**
   * The working directory, whose files each member finds on its disk. Default: the folder of the program's
   * package.json.
   */
  readonly cwd?: string | URL;
  /**
   * Files that the program gets instead of modules, such as `{ sharp: 'fake-sharp.js' }`. A key is the specifier of a
   * package, a built-in module, or the path of a file, which starts with `.` or `/`.
   */
  readonly replace?: Readonly<Record<string, string | URL>>;
  /** Modules that run in order before the program, as with `node --import`. */
  readonly preload?: readonly (string | URL)[];
  /** @deprecated A program can start any file as a process or thread. */
  readonly starts?: readonly (string | URL)[];
}

/** Lets the simulator run code of its own in a program's first process. */
export interface Harness {
  readonly stubs: Readonly<Record<string, Stub>>;
  /** Called at each start. `load` runs the preloaded modules and the program. */
  readonly around: (load: () => Promise<void>, loader: Loader, host: Host) => Promise<void>;
}

export const NO_HARNESS: Harness = { stubs: {}, around: (load) => load() };

export interface Application {
  /** The program, with what is preloaded. */
  readonly main: Code;
  /** Returns the code of a file that the program starts as a process or thread. */
  readonly codeOf: (file: string) => Code;
  /** Returns the file and line of the program from which an error came, or null. */
  readonly whereOf: (error: Error) => string | null;
}

export async function loadApplication(
  program: string | URL,
  { cwd, replace = {}, preload = [], starts = [] }: LoadOptions,
  { stubs: standIns, around }: Harness = NO_HARNESS,
): Promise<Application> {
  const file = existingPath(program, 'The program');
  const sources = new Sources(await loadToolchain());
  const replacements = new Map<string, Target>([
    ...Object.entries({ ...STUBS, ...standIns }),
    ...Object.entries(replace).map(([key, path]) => [keyOf(key), existingPath(path, 'The replacement')] as const),
  ]);
  const options = { sources, resolver: new Resolver(sources, replacements), mimeTable: new MimeTable() };
  const preloaded = preload.map((each) => preloadedPath(each, file, sources));
  const files = compileAhead([...preloaded, file, ...starts.map((each) => existingPath(each, 'The file'))], options);
  const own = ownFilesOf(file, cwd === undefined ? packageOf(file) : pathOf(cwd), files);
  const codeOf = (entry: string, before: readonly string[], wrap: Harness['around']): Code => ({
    file: entry,
    own,
    run: (system, host) => {
      const loader = new Loader(options, system, entry);
      const load = async (): Promise<void> => {
        for (const each of [...before, entry]) await loader.run(each);
      };
      return wrap(load, loader, host);
    },
  });
  const locations = new SourceLocations(sources);
  return {
    main: codeOf(file, preloaded, around),
    codeOf: (entry) => codeOf(sources.resolve(entry, entry, 'require') ?? entry, [], NO_HARNESS.around),
    whereOf: (error) => locations.whereOf(error),
  };
}

/**
 * Compiles the files that the entries name in literals, and returns them. This reports a missing package or a syntax
 * error before the search, and keeps the first run short. Other files are compiled when a run loads them.
 */
function compileAhead(entries: readonly string[], { sources, resolver, mimeTable }: LoaderOptions): Set<string> {
  const [certain, possible, missing] = [new Set(entries), new Set<string>(), new Set<string>()];
  const importers = new Set<string>();
  for (const files of [certain, possible]) {
    // The loop also visits what it adds.
    for (const file of files) {
      const { record, optional } = (files === certain ? sources.compile(file) : tryCompile(sources, file)) ?? {};
      const requests = (record?.requests ?? []).map((specifier) => [specifier, 'import', files] as const);
      for (const [specifier, kind, into = possible] of [...requests, ...(optional ?? [])]) {
        const target = resolver.resolve(file, specifier, kind);
        if (target === null && into === certain) {
          missing.add(specifier);
          importers.add(file);
        }
        if (typeof target !== 'string' || isBuiltin(target) || target.endsWith('.node')) continue;
        mimeTable.onImport(file, target);
        if (!certain.has(target)) into.add(target);
      }
    }
  }
  if (missing.size === 0) return new Set([...certain, ...possible].filter((file) => isAbsolute(file)));
  const sentence = `${[...importers].join(', ')} needs packages or files that are not installed`;
  throw new PolderError('MissingPackage', `${sentence}: ${[...missing].join(', ')}.`);
}

/** A file that does not compile fails the run that loads it, if one does. */
function tryCompile(sources: Sources, file: string): ReturnType<Sources['compile']> | null {
  try {
    return sources.compile(file);
  } catch {
    return null;
  }
}

/** Returns the path without symbolic links, as Node knows it. */
function pathOf(given: string | URL): string {
  const path = resolve(given instanceof URL || given.startsWith('file:') ? fileURLToPath(given) : given);
  return existsSync(path) ? realpathSync(path) : path;
}

function existingPath(given: string | URL, what: string): string {
  const usage = "await program(new URL('server.js', import.meta.url), options)";
  if (typeof given !== 'string' && !(given instanceof URL)) {
    throw argumentChecks.invalidArgument(`${what} must be a path or a URL, but has the type ${typeof given}`, usage);
  }
  const path = pathOf(given);
  if (existsSync(path)) return path;
  throw argumentChecks.invalidArgument(`${what} ${path} does not exist`, usage);
}

/** As with `node --import`, it may be a package, such as `dotenv/config`. */
function preloadedPath(given: string | URL, program: string, sources: Sources): string {
  const isPackage = typeof given === 'string' && !existsSync(pathOf(given));
  return (isPackage ? sources.resolve(program, given, 'import') : null) ?? existingPath(given, 'The preloaded module');
}

function keyOf(specifier: string): string {
  if (isBuiltin(specifier)) return withNodePrefix(specifier);
  return /^(?:[./]|file:)/.test(specifier) ? existingPath(specifier, 'The replaced file') : specifier;
}

/** A program sees its working directory, the packages of its modules, and all that it could import. */
function ownFilesOf(file: string, cwd: string, used: ReadonlySet<string>): OwnFiles {
  const installed: string[] = [];
  for (let folder = file; folder !== dirname(folder); folder = dirname(folder)) {
    installed.push(join(dirname(folder), 'node_modules'));
  }
  const linked = [...used].filter((each) => !installed.some((folder) => each.startsWith(folder)));
  return new OwnFiles(cwd, [cwd, ...installed.filter(existsSync), ...linked.map(packageOf)]);
}
