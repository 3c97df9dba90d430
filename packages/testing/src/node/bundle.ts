/**
 * Prepares a program so that each life of a member can run it anew. Its ES modules and TypeScript become one function;
 * its CommonJS files stay apart (commonjs.ts).
 */
import { existsSync, realpathSync } from 'node:fs';
import { url as debuggerUrl } from 'node:inspector';
import { isBuiltin, SourceMap } from 'node:module';
import { dirname, extname, isAbsolute, join, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Script } from 'node:vm';
import { argumentChecks, PolderError } from '@polder/core';
import type { Plugin, PluginContext } from 'rolldown';
import { importKey, Modules, Scripts } from './commonjs.ts';
import { OwnFiles, packageOf } from './files/own-files.ts';
import { placed } from './places.ts';
import { GLOBALS, type System } from './system.ts';

/** Node's HTTP/2 may leave out two turns before it goes on. */
const HTTP2_TURNS = 4;

/** The program's file as a module, without exports. */
const ENTRY = '\0entry';
/** `node:module` as rolldown's own helpers import it, before they can read CommonJS. */
const FOR_HELPERS = '\0module-for-helpers';
const FRAME = /^ +at (?:async )?(?:.*? \()?(.+):(\d+):(\d+)\)?$/gm;

export interface Bundle {
  readonly file: string;
  readonly own: OwnFiles;
  /** The files and the modules of Node that the program names. */
  readonly used: ReadonlySet<string>;
  /** How many turns of the event loop the program needs after each event. */
  readonly turns: number;
  /** Runs the program's modules again. The promise is fulfilled when their top level has run. */
  readonly run: (system: System) => Promise<void>;
  /** Returns the file and line of the program from which an error came, or null. */
  readonly whereOf: (error: Error) => string | null;
}

/** What the bundler learns about a program. */
interface Findings {
  /** The files and the modules of Node that it names. */
  readonly used: Set<string>;
  /** Whether the bundle contains an ES module. Node runs those in strict mode. */
  isStrict: boolean;
}

/** `cwd` is the program's working directory. Default: the folder of its package.json. */
export async function bundle(program: string | URL, cwd?: string | URL): Promise<Bundle> {
  const file = pathOf(program);
  if (!existsSync(file)) {
    const usage = "await program(new URL('server.js', import.meta.url), options)";
    throw argumentChecks.invalidArgument(`The program ${file} does not exist`, usage);
  }
  const [{ rolldown }, { parseAst }] = await Promise.all([import('rolldown'), import('rolldown/parseAst')]).catch(
    (cause) => {
      const sentence = 'The simulator bundles Node programs with the package rolldown';
      throw new PolderError('MissingPackage', `${sentence}. Install it: npm install --save-dev rolldown`, { cause });
    },
  );
  const scripts = new Scripts(parseAst);
  const findings: Findings = { used: new Set([file]), isStrict: false };
  const plugins = [modulesOf(file, scripts, findings)];
  const sourcemapPathTransform = (source: string, mapFile: string): string => resolve(dirname(mapFile), source);
  // A package may declare that its files have no side effects, but a program consists of them.
  const built = await rolldown({ input: ENTRY, platform: 'node', plugins, treeshake: false, logLevel: 'silent' });
  const { output } = await built.generate({
    format: 'esm',
    codeSplitting: false,
    // Otherwise the bundler joins statements, and stories name the wrong lines.
    minify: false,
    keepNames: true,
    sourcemap: true,
    sourcemapPathTransform,
  });
  await built.close();
  const { imports: missing, map } = output[0];
  if (missing.length > 0) {
    throw new PolderError('MissingPackage', `${file} needs packages that are not installed: ${missing.join(', ')}.`);
  }
  // A function cannot contain the empty list of exports that marks the file as a module.
  const code = output[0].code.replace(/^export \{ *\};$/m, '').replace(/^#!/, '//');
  const filename = `simulated:${file}`;
  const head = `(async function (__load, __import, __enter, ${GLOBALS.join(', ')}) {${findings.isStrict ? "'use strict';" : ''}`;
  // With the map, breakpoints in the program's own files work. The head shares its line, so that no line moves.
  const mapped = map === null || debuggerUrl() === undefined ? '' : `\n//# sourceMappingURL=${map.toUrl()}`;
  const main = new Script(`${head}${code}\n})${mapped}`, { filename }).runInThisContext();
  let sourceMap: SourceMap | undefined;
  return {
    file,
    own: ownFilesOf(file, cwd === undefined ? packageOf(file) : pathOf(cwd), findings.used),
    used: findings.used,
    turns: findings.used.has('node:http2') ? HTTP2_TURNS : 1,
    run: (system) => {
      const modules = new Modules(scripts, system, file);
      const createRequire = (from: string | URL): unknown => modules.requireOf(baseOf(from) ?? file);
      Object.assign(system.load('module') as object, { createRequire });
      const importFrom = (from: string, name: unknown): unknown => modules.import(from, String(name));
      const begin = (): Promise<void> => main(system.load, importFrom, modules.enter.bind(modules), ...system.globals);
      // Node does not start CommonJS from a promise, so there `nextTick` comes before promises.
      return scripts.has(file) ? new Promise((done) => process.nextTick(() => done(begin()))) : begin();
    },
    whereOf: ({ stack = '' }) => {
      for (const [, source = '', line, column] of stack.matchAll(FRAME)) {
        const script = baseOf(source) ?? source;
        if (scripts.has(script)) return `${relative('', script)}:${line}`;
        if (source !== filename || map === null) continue;
        sourceMap ??= new SourceMap(JSON.parse(map.toString()));
        const entry = sourceMap.findEntry(Number(line) - 1, Number(column) - 1);
        if (!('originalSource' in entry) || scripts.has(entry.originalSource)) continue;
        return `${relative('', entry.originalSource)}:${entry.originalLine + 1}`;
      }
      return null;
    },
  };
}

/** Returns the path without symbolic links, as Node and the bundler know it. */
export function pathOf(given: string | URL): string {
  const path = resolve(given instanceof URL || given.startsWith('file:') ? fileURLToPath(given) : given);
  return existsSync(path) ? realpathSync(path) : path;
}

/** Returns null for what is no place on the disk, such as that of the bundler's own helpers. */
function baseOf(given: string | URL): string | null {
  const text = String(given);
  if (text.includes('%00')) return null;
  if (text.startsWith('file:')) return fileURLToPath(text);
  return isAbsolute(text) ? text : null;
}

/** A program sees its working directory, the packages of its modules, and all that it could import. */
function ownFilesOf(file: string, cwd: string, used: ReadonlySet<string>): OwnFiles {
  const installed: string[] = [];
  for (let folder = file; folder !== dirname(folder); folder = dirname(folder)) {
    installed.push(join(dirname(folder), 'node_modules'));
  }
  const linked = [...used].filter((each) => isAbsolute(each) && !installed.some((folder) => each.startsWith(folder)));
  return new OwnFiles(cwd, [cwd, ...installed.filter(existsSync), ...linked.map(packageOf)]);
}

/** Gives programs the simulated modules of Node, leaves CommonJS out, and tells files where they are. */
function modulesOf(file: string, scripts: Scripts, findings: Findings): Plugin {
  return {
    name: 'simulated-node',
    resolveId: (id, importer) => {
      if (id === ENTRY) return id;
      if (id === 'node:module' && importer?.startsWith('\0')) return FOR_HELPERS;
      return isBuiltin(id) ? `\0${prefixed(id)}` : null;
    },
    async load(id) {
      if (id === ENTRY) return `import ${JSON.stringify(file)};`;
      if (id === FOR_HELPERS) return `export const { createRequire } = __load('module');`;
      if (!id.startsWith('\0')) {
        findings.used.add(id);
        if (extname(id) === '.json' || scripts.compiled(id) === null) return null;
        const links = await linksOf(id, scripts, findings, this);
        return `module.exports = __enter(${JSON.stringify(id)}, { ${links.join(', ')} });`;
      }
      if (!isBuiltin(id.slice(1))) return null;
      findings.used.add(id.slice(1));
      return `module.exports = __load(${JSON.stringify(id.slice(1))});`;
    },
    transform(code, id) {
      if (scripts.has(id)) return null;
      const parse = this.parse.bind(this);
      const text = placed({ code, file: id, isProgram: id === file, parse });
      return text === code ? null : { code: text, map: null };
    },
    moduleParsed: ({ id, inputFormat }) => {
      if (isAbsolute(id) && (inputFormat === 'es' || /\.m[jt]s$/.test(id))) findings.isStrict = true;
    },
  };
}

/** Returns the code of `Links` for all that a CommonJS file, and those that it requires, need from the bundle. */
async function linksOf(first: string, scripts: Scripts, { used }: Findings, bundler: PluginContext): Promise<string[]> {
  const links = new Set<string>();
  const reached = new Set([first]);
  scripts.onNamed(first, null);
  for (const file of reached) {
    used.add(file);
    const compiled = scripts.compiled(file);
    if (compiled === null) {
      links.add(`${JSON.stringify(file)}: () => require(${JSON.stringify(file)})`);
      continue;
    }
    for (const name of compiled.required) {
      if (isBuiltin(name)) used.add(prefixed(name));
      const found = isBuiltin(name) ? null : scripts.resolve(file, name);
      if (found !== null) scripts.onNamed(found, file);
      if (found !== null && /\.[cm]?[jt]sx?$/.test(found)) reached.add(found);
    }
    for (const name of compiled.imported) {
      const found = await bundler.resolve(name, file, { kind: 'dynamic-import' });
      if (found === null || found.external) continue;
      links.add(`${JSON.stringify(importKey(file, name))}: () => import(${JSON.stringify(found.id)})`);
    }
  }
  return [...links];
}

function prefixed(builtin: string): string {
  return builtin.replace(/^(?:node:)?/, 'node:');
}
