import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';

export const packages = join(dirname(dirname(fileURLToPath(import.meta.url))), 'packages');

/**
 * Returns a plugin for a bundle whose chunks are in the folder `target`. It keeps each module's original
 * `import.meta.url`, and loads its source map for stack traces.
 */
export function loadCompiledModules(target) {
  return {
    name: 'compiled',
    load(id) {
      if (!id.startsWith(packages)) return null;
      const modulePath = relative(target, id).split(sep).join('/');
      // A user's CommonJS bundle has no `import.meta.url`.
      const url = `(import.meta.url && new URL('${modulePath}', import.meta.url).href)`;
      const code = readFileSync(id, 'utf8').replaceAll('import.meta.url', url);
      return { code, map: existsSync(`${id}.map`) ? readFileSync(`${id}.map`, 'utf8') : null };
    },
  };
}
