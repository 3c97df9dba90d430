/** Maps stack frames to original source lines, as Node does with --enable-source-maps. */
import { existsSync, readFileSync } from 'node:fs';
import { SourceMap, type SourceMapPayload } from 'node:module';
import { relative } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { findPackageRoot } from '../files/program-files.ts';
import type { Sources } from './sources.ts';

const FRAME = /^ +at (?:async )?(?:.*? \()?(.+):(\d+):(\d+)\)?$/gm;
const MAP_COMMENT = /^\/\/[#@] sourceMappingURL=(\S+)\s*$/gm;
const NODE_MODULES_PATH = /[\\/]node_modules[\\/]/;

interface LoadedMap {
  readonly map: SourceMap;
  /** The base URL of the map's `sources`. */
  readonly base: URL;
}

export class SourceLocations {
  readonly #sources: Sources;
  readonly #maps = new Map<string, LoadedMap | null>();

  constructor(sources: Sources) {
    this.#sources = sources;
  }

  /** Returns `file:line` of the first frame that belongs to the program or its packages, or null. */
  locateError({ stack = '' }: Error): string | null {
    for (const [, name = '', line, column] of stack.matchAll(FRAME)) {
      const file = name.startsWith('file:') ? fileURLToPath(name) : name;
      if (this.#sources.findCompiled(file) === undefined) continue;
      const original = this.#findOriginal(file, Number(line), Number(column)) ?? { file, line };
      return `${relative('', original.file)}:${original.line}`;
    }
    return null;
  }

  #findOriginal(file: string, line: number, column: number): { readonly file: string; readonly line: number } | null {
    if (!this.#maps.has(file)) this.#maps.set(file, this.#loadMap(file));
    const loadedMap = this.#maps.get(file);
    const entry = loadedMap?.map.findEntry(line - 1, column - 1);
    if (!loadedMap || !entry || !('originalSource' in entry)) return null;
    // Webpack names its sources webpack://PROJECT/./src/main.ts.
    const [, projectRelativePath] = /^webpack:\/\/[^/]*\/(.*)/.exec(entry.originalSource) ?? [];
    const url = URL.parse(
      projectRelativePath ?? entry.originalSource,
      (projectRelativePath ? getProjectUrl(file) : loadedMap.base).href,
    );
    return url?.protocol === 'file:' && existsSync(url)
      ? { file: fileURLToPath(url), line: entry.originalLine + 1 }
      : null;
  }

  /** Loads a file's source map. Installed packages are not mapped, and an unreadable map is ignored, as in Node. */
  #loadMap(file: string): LoadedMap | null {
    const compiledMap = this.#sources.findCompiled(file)?.map;
    const fileUrl = pathToFileURL(file);
    if (compiledMap !== undefined) return { map: newMap({ ...compiledMap, sources: [fileUrl.href] }), base: fileUrl };
    if (NODE_MODULES_PATH.test(file)) return null;
    try {
      const [, link] = [...readFileSync(file, 'utf8').matchAll(MAP_COMMENT)].at(-1) ?? [];
      if (link === undefined) return null;
      const isInline = link.startsWith('data:');
      const url = isInline ? fileUrl : new URL(link, fileUrl);
      const payload = JSON.parse(
        String(isInline ? Buffer.from(link.replace(/^.*?,/, ''), 'base64') : readFileSync(url)),
      );
      return { map: newMap(payload), base: new URL(String(payload.sourceRoot || '.').replace(/\/?$/, '/'), url) };
    } catch {
      return null;
    }
  }
}

function newMap(payload: object): SourceMap {
  return new SourceMap(payload as SourceMapPayload);
}

function getProjectUrl(file: string): URL {
  return pathToFileURL(`${findPackageRoot(file)}/`);
}
