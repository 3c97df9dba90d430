/** Stubs for the native addons of some packages. The packages' own JavaScript runs unchanged on top. */
import { createBetterSqliteAddon } from '../../databases/sqlite/better-sqlite3.ts';
import { createLibsqlAddon } from '../../databases/sqlite/libsql.ts';
import { createSqlite3Addon } from '../../databases/sqlite/sqlite3.ts';
import type { Stub } from '../modules/resolver.ts';
import type { System } from '../system.ts';
import { createArgon2Addon, createArgon2Crypto, createBcryptAddon } from './password-hashes.ts';

/** The stub factories, by package name. `file` is the package's file that loads the addon. */
const ADDONS: Readonly<Record<string, (system: System, file: string) => object>> = {
  argon2: ({ pool }) => createArgon2Addon(pool),
  bcrypt: ({ pool }, file) => createBcryptAddon(pool, file),
  'better-sqlite3': ({ sqliteOpener }) => createBetterSqliteAddon(sqliteOpener),
  libsql: ({ sqliteOpener, pool }) => createLibsqlAddon(sqliteOpener, pool),
  sqlite3: ({ sqliteOpener, pool, host }) => createSqlite3Addon(sqliteOpener, pool, host),
};

const PACKAGE_FILE = /[\\/]node_modules[\\/]([\w-]+)[\\/](?:lib[\\/])?[\w-]+\.c?js$/;

/** The addons of each process, by package. */
const addonsByProcess = new WeakMap<System, Map<string, object>>();

/**
 * Returns a stub for the import, or null. An import is stubbed if it comes from a package in `ADDONS` and refers either
 * to the native addon or to an addon loader such as `bindings`.
 */
export function findAddonStub(importerPath: string, specifier: string): Stub | null {
  const [, name = ''] = PACKAGE_FILE.exec(importerPath) ?? [];
  const create = Object.hasOwn(ADDONS, name) ? ADDONS[name] : undefined;
  if (create === undefined) return null;
  const getAddon: Stub = ({ system }) => {
    const addons = addonsByProcess.get(system) ?? new Map<string, object>();
    if (!addons.has(name)) addonsByProcess.set(system, addons.set(name, create(system, importerPath)));
    return addons.get(name);
  };
  if (specifier.endsWith('.node') || specifier.startsWith('@libsql/')) return getAddon;
  if (specifier === 'bindings' || specifier === 'node-gyp-build') return (loader) => () => getAddon(loader);
  if (specifier.endsWith('node-pre-gyp')) return () => ({ find: () => `${name}.node` });
  if (name === 'better-sqlite3' && specifier === './binding')
    return (loader) => ({ getBinding: () => getAddon(loader) });
  if (name === 'argon2' && /^(?:node:)?crypto$/.test(specifier)) return ({ system }) => createArgon2Crypto(system);
  return null;
}
