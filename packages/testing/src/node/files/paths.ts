/** The functions of `node:path` and `node:url` that depend on the working directory or on the platform. */
import path from 'node:path';
import url from 'node:url';
import type { Exports } from '../not-simulated.ts';

export function createPathModule(cwd: () => string): Exports {
  const resolve = (...parts: string[]): string => path.posix.resolve(cwd(), ...parts);
  const relative = (from: string, to: string): string => path.posix.relative(resolve(from), resolve(to));
  const posix = { ...path.posix, resolve, relative };
  return Object.assign(posix, { posix });
}

export function createUrlModule(cwd: () => string): Exports {
  const pathToFileURL = (file: string, options?: url.PathToFileUrlOptions): URL => {
    const isRelative = typeof file === 'string' && !file.startsWith('/') && options?.windows !== true;
    return url.pathToFileURL(isRelative ? path.posix.join(cwd(), file) : file, { windows: options?.windows ?? false });
  };
  const fileURLToPath = (fileUrl: string | URL, options?: url.FileUrlToPathOptions): string =>
    url.fileURLToPath(fileUrl, { windows: options?.windows ?? false });
  return { ...url, pathToFileURL, fileURLToPath };
}
