/** Stubs for the native addons of some packages. The packages' own JavaScript runs unchanged on top. */
import { createBetterSqliteAddon } from '../../databases/sqlite/better-sqlite3.ts';
import { createLibsqlAddon } from '../../databases/sqlite/libsql.ts';
import { createSqlite3Addon } from '../../databases/sqlite/sqlite3.ts';
import type { Stub } from '../modules/resolver.ts';
import type { System } from '../system.ts';
import { argon2CryptoOf, argon2Of, bcryptOf } from './password-hashes.ts';

/** By the name of the package. `file` is the one that loads the addon. */
const ADDONS: Readonly<Record<string, (system: System, file: string) => object>> = {
  argon2: ({ pool }) => argon2Of(pool),
  bcrypt: ({ pool }, file) => bcryptOf(pool, file),
  'better-sqlite3': ({ sqlite }) => createBetterSqliteAddon(sqlite),
  libsql: ({ sqlite, pool }) => createLibsqlAddon(sqlite, pool),
  sqlite3: ({ sqlite, pool, host }) => createSqlite3Addon(sqlite, pool, host),
};

const PACKAGE_FILE = /[\\/]node_modules[\\/]([\w-]+)[\\/](?:lib[\\/])?[\w-]+\.c?js$/;

/** The addons of each process, by package. */
const created = new WeakMap<System, Map<string, object>>();

/** Returns what a file of these packages gets instead of its addon, or of a module that finds the addon; else null. */
export function addonStub(from: string, specifier: string): Stub | null {
  const [, name = ''] = PACKAGE_FILE.exec(from) ?? [];
  const create = Object.hasOwn(ADDONS, name) ? ADDONS[name] : undefined;
  if (create === undefined) return null;
  const addonOf: Stub = ({ system }) => {
    const own = created.get(system) ?? new Map<string, object>();
    if (!own.has(name)) created.set(system, own.set(name, create(system, from)));
    return own.get(name);
  };
  if (specifier.endsWith('.node') || specifier.startsWith('@libsql/')) return addonOf;
  if (specifier === 'bindings' || specifier === 'node-gyp-build') return (loader) => () => addonOf(loader);
  if (specifier.endsWith('node-pre-gyp')) return () => ({ find: () => `${name}.node` });
  if (name === 'better-sqlite3' && specifier === './binding')
    return (loader) => ({ getBinding: () => addonOf(loader) });
  if (name === 'argon2' && /^(?:node:)?crypto$/.test(specifier)) return ({ system }) => argon2CryptoOf(system);
  return null;
}
