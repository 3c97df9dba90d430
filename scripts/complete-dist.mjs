// Post-processes dist/: adds CommonJS declarations and the Node version check.
import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';
import { packages } from './compiled-modules.mjs';

/**
 * Copies a library's type declarations into a CommonJS folder. TypeScript does not let a CommonJS file import the
 * declarations of an ES module, even though `require` can load that module at run time.
 */
function addCommonJsDeclarations(folder) {
  const dist = join(folder, 'dist');
  const target = join(dist, 'commonjs');
  rmSync(target, { recursive: true, force: true });
  mkdirSync(target);
  writeFileSync(join(target, 'package.json'), '{ "type": "commonjs" }\n');
  for (const file of readdirSync(dist, { recursive: true })) {
    if (!file.endsWith('.d.ts') || file.startsWith(`commonjs${sep}`)) continue;
    mkdirSync(dirname(join(target, file)), { recursive: true });
    const declarations = readFileSync(join(dist, file), 'utf8');
    writeFileSync(join(target, file), declarations.replace(/\n\/\/# sourceMappingURL=.*$/, '\n'));
  }
}

/**
 * Makes each entry point check Node's version before any other module runs. The check is injected at build time,
 * because the packages have no common module to hold it and the source of `@polder/core` must not read `process`. The
 * import is added without a line break, so that source maps keep their line numbers.
 */
function addNodeCheck(folder) {
  const checkPath = join(folder, 'dist', 'check-node.js');
  copyFileSync(new URL('check-node.mjs', import.meta.url), checkPath);
  const { exports } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
  const paths = Object.entries(exports).flatMap(([name, targets]) =>
    name.includes('*') ? [] : [targets.default, targets.node ?? []].flat(),
  );
  for (const path of paths) {
    const entry = join(folder, path);
    const line = `import './${relative(dirname(entry), checkPath).split(sep).join('/')}';`;
    const code = readFileSync(entry, 'utf8');
    if (!code.startsWith(line)) writeFileSync(entry, line + code);
  }
}

for (const name of ['core', 'resilience', 'client', 'server', 'testing']) {
  addCommonJsDeclarations(join(packages, name));
  addNodeCheck(join(packages, name));
}
