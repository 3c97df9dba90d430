/** Resolves specifiers, taking the option `replace` and the simulator's own stubs into account. */
import { isBuiltin } from 'node:module';
import { addonStub } from '../stubs/addons.ts';
import type { Loader } from './loader.ts';
import type { ResolveKind, Sources } from './sources.ts';

/** Creates the exports that one process gets instead of a package. */
export type Stub = (loader: Pick<Loader, 'system' | 'entry' | 'import'>) => unknown;

/** A file, the name of a built-in module, or a stub. */
export type Target = string | Stub;

export class Resolver {
  readonly #sources: Sources;
  readonly #replacements: ReadonlyMap<string, Target>;

  /** The keys of `replacements` are specifiers of packages, names with `node:`, and absolute paths. */
  constructor(sources: Sources, replacements: ReadonlyMap<string, Target>) {
    this.#sources = sources;
    this.#replacements = replacements;
  }

  /** Returns null if there is no such module. */
  resolve(from: string, specifier: string, kind: ResolveKind): Target | null {
    const addon = addonStub(from, specifier);
    if (addon !== null) return addon;
    if (isBuiltin(specifier)) return this.#replacementOf(withNodePrefix(specifier), from) ?? specifier;
    const byName = this.#replacementOf(specifier, from);
    if (byName !== null) return byName;
    const file = this.#sources.resolve(from, specifier, kind);
    return file === null ? null : (this.#replacementOf(file, from) ?? file);
  }

  /** Whether the specifier resolves to something other than a file, whether or not that file exists. */
  replaces(from: string, specifier: string): boolean {
    return addonStub(from, specifier) !== null || this.#replacementOf(specifier, from) !== null;
  }

  /** A replacement that imports what it replaces gets the original, so that it can wrap it. */
  #replacementOf(key: string, from: string): Target | null {
    const replacement = this.#replacements.get(key) ?? null;
    return replacement === from ? null : replacement;
  }
}

export function withNodePrefix(builtin: string): string {
  return builtin.startsWith('node:') ? builtin : `node:${builtin}`;
}
