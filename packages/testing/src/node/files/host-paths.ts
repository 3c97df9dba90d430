/**
 * Converts between the host's paths and a simulated program's, which are POSIX paths on every host. They differ only on
 * Windows: `C:\app` is `/C:/app`, as in a file URL, and `\\server\share` is `/UNC/server/share`.
 */
import { fileURLToPath, pathToFileURL } from 'node:url';

/** Anything but an absolute Windows path, such as the name of a built-in module, is returned unchanged. */
export function toSimulatedPath(hostPath: string): string {
  if (process.platform !== 'win32' || !/^(?:[a-z]:[\\/]|\\\\)/i.test(hostPath)) return hostPath;
  return `/${hostPath.replace(/^\\\\/, 'UNC/').replaceAll('\\', '/')}`.replace(/\/$/, '');
}

/** Anything that is not below a drive or a share, such as `/tmp` or a relative specifier, is returned unchanged. */
export function toHostPath(simulatedPath: string): string {
  if (process.platform !== 'win32' || !/^\/(?:[A-Za-z]:(?:\/|$)|UNC\/)/.test(simulatedPath)) return simulatedPath;
  // Without its backslash, `C:` would mean the current directory of that drive.
  return simulatedPath.slice(1).replace(/^UNC/, '/').replace(/^.:$/, '$&/').replaceAll('/', '\\');
}

export function urlToSimulatedPath(url: string | URL): string {
  return fileURLToPath(url, { windows: false });
}

export function simulatedPathToUrl(path: string): URL {
  return pathToFileURL(path, { windows: false });
}

/** The `process.platform` of a simulated program. Packages that saw `win32` would expect Windows paths. */
export function getSimulatedPlatform(): NodeJS.Platform {
  return process.platform === 'win32' ? 'linux' : process.platform;
}
