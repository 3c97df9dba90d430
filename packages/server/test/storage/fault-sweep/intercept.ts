/** Intercepts this process's calls of node:fs. What LMDB and SQLite do in native code is out of reach. */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

export type Operation =
  'open' | 'create' | 'read' | 'write' | 'fsync' | 'truncate' | 'rename' | 'remove' | 'mkdir' | 'list';
/** Called before each operation, which fails if the hook throws. */
export type Hook = (operation: Operation, path: string) => void;
type AnyFunction = (...args: unknown[]) => unknown;

/** The operations of each function, in its blocking, callback, promise and `FileHandle` forms. */
const OPERATIONS: Readonly<Record<string, readonly Operation[]>> = {
  open: ['open'],
  read: ['read'],
  readFile: ['open', 'read'],
  write: ['write'],
  writeFile: ['open', 'write'],
  sync: ['fsync'],
  fsync: ['fsync'],
  fdatasync: ['fsync'],
  truncate: ['truncate'],
  ftruncate: ['truncate'],
  rename: ['rename'],
  unlink: ['remove'],
  rm: ['remove'],
  mkdir: ['mkdir'],
  readdir: ['list'],
};

export function systemError(code: string, syscall: string): Error {
  return Object.assign(new Error(`${code}: injected, ${syscall}`), { code, syscall });
}

/** Returns a function that ends the interception. */
export function interceptFiles(hook: Hook): () => void {
  const pathByDescriptor = new Map<unknown, string>();
  const restorers: (() => void)[] = [];

  function announce(name: string, [target, flags, options]: unknown[]): void {
    const path = typeof target === 'string' ? target : pathByDescriptor.get(target);
    if (path === undefined) return;
    const isMissing = typeof target === 'string' && !fs.existsSync(path);
    const mayCreate = name === 'writeFile' || (name === 'open' && hasCreateFlag(flags));
    if (isMissing && mayCreate) hook('create', path);
    // An operation on a missing file fails anyway, and an existing directory is not created again.
    else if (isMissing !== (name === 'mkdir')) return;
    for (const operation of OPERATIONS[name] ?? []) if (operation !== 'open' || target === path) hook(operation, path);
    if ((options as { flush?: boolean } | undefined)?.flush === true) hook('fsync', path);
  }

  function patch(owner: object, name: string, call: (original: AnyFunction, args: unknown[]) => unknown): void {
    const original = Reflect.get(owner, name) as AnyFunction | undefined;
    if (original === undefined) return;
    Reflect.set(owner, name, (...args: unknown[]) => call(original.bind(owner), args));
    restorers.push(() => Reflect.set(owner, name, original));
  }

  function trackHandle(handle: fs.promises.FileHandle, path: string): void {
    pathByDescriptor.set(handle.fd, path);
    for (const name of Object.keys(OPERATIONS)) {
      patch(handle, name, async (original, args) => {
        announce(name, [handle.fd, ...args]);
        return original(...args);
      });
    }
  }

  for (const name of Object.keys(OPERATIONS)) {
    patch(fs, `${name}Sync`, (original, args) => {
      announce(name, args);
      const result = original(...args);
      if (name === 'open') pathByDescriptor.set(result, String(args[0]));
      return result;
    });
    patch(fs.promises, name, async (original, args) => {
      announce(name, args);
      const result = await original(...args);
      if (name === 'open') trackHandle(result as fs.promises.FileHandle, String(args[0]));
      if (name === 'rename')
        for (const [descriptor, path] of pathByDescriptor)
          if (path === args[0]) pathByDescriptor.set(descriptor, String(args[1]));
      return result;
    });
  }
  for (const name of ['write', 'fsync', 'fdatasync']) {
    patch(fs, name, (original, args) => {
      try {
        announce(name, args);
      } catch (error) {
        return process.nextTick(args.at(-1) as AnyFunction, error);
      }
      return original(...args);
    });
  }
  syncBuiltinESMExports();
  return () => {
    for (const restore of restorers) restore();
    syncBuiltinESMExports();
  };
}

function hasCreateFlag(flags: unknown): boolean {
  return typeof flags === 'number'
    ? (flags & fs.constants.O_CREAT) !== 0
    : typeof flags === 'string' && /[wa]/.test(flags);
}
