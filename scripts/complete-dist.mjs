// Completes what the compiler wrote to dist/.
import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';

const packages = join(dirname(dirname(fileURLToPath(import.meta.url))), 'packages');
const isDeclaration = (file) => file.endsWith('.d.ts') && !/\.(test|test-support|fixture)\.d\.ts$/.test(file);

/**
 * TypeScript files that compile to CommonJS may not import declarations that belong to an ES module, although `require` loads the
 * module itself. So each library also gets its declarations as those of a CommonJS module.
 */
function addCommonJsDeclarations(folder) {
  const dist = join(folder, 'dist');
  const target = join(dist, 'commonjs');
  rmSync(target, { recursive: true, force: true });
  mkdirSync(target);
  writeFileSync(join(target, 'package.json'), '{ "type": "commonjs" }\n');
  for (const file of readdirSync(dist, { recursive: true })) {
    if (!isDeclaration(file) || file.startsWith(`commonjs${sep}`)) continue;
    mkdirSync(dirname(join(target, file)), { recursive: true });
    const declarations = readFileSync(join(dist, file), 'utf8');
    writeFileSync(join(target, file), declarations.replace(/\n\/\/# sourceMappingURL=.*$/, '\n'));
  }
}

/**
 * Makes each entry point check Node's version before any other module runs. It is not in the sources, because the packages share
 * no code and core must not read `process`. The import shares the first line, so that source maps keep their line numbers.
 */
function addNodeCheck(folder) {
  const check = join(folder, 'dist', 'check-node.js');
  copyFileSync(new URL('check-node.mjs', import.meta.url), check);
  const { exports } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
  for (const [name, targets] of Object.entries(exports)) {
    if (name.includes('*')) continue;
    const entry = join(folder, targets.default);
    const line = `import './${relative(dirname(entry), check).split(sep).join('/')}';`;
    const code = readFileSync(entry, 'utf8');
    if (!code.startsWith(line)) writeFileSync(entry, line + code);
  }
}

for (const name of ['core', 'resilience', 'client', 'server', 'testing']) {
  addCommonJsDeclarations(join(packages, name));
  addNodeCheck(join(packages, name));
}

// Settings of bundlers and tests may name the files that the first release had for these entry points.
for (const [name, source] of Object.entries({ checkers: 'checkers/', explore: 'explore/', simulation: '' })) {
  const folder = join(packages, 'core', 'dist', name);
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'index.js'), `export * from '../verification/${source}index.js';\n`);
}
