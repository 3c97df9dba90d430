/** Each case is a small program that must print the same output in the simulator as in Node. */
import { compareWithNode } from './compare.ts';

const NOT_FOUND_CLASS =
  'class NotFound extends Error { constructor() { super(); this.name = this.constructor.name; } }';
const CATCH_ERROR_CODE_SOURCE =
  'const failure = (act) => { try { return act(); } catch (error) { return error.code ?? error.name; } };';
const STRICTNESS_PROBE = '(function () { return this === undefined ? "strict" : "sloppy"; })()';

compareWithNode({
  'same-named classes and functions in different modules keep their names': {
    'main.mjs': `import * as a from './a.mjs'; import * as b from './b.mjs';
      for (const each of [a, b]) console.log(new each.NotFound().name, each.find.name, each.arrow.name, each.default.name);`,
    'a.mjs': `export ${NOT_FOUND_CLASS} export function find() {} export const arrow = () => {}; export default class Service {}`,
    'b.mjs': `export ${NOT_FOUND_CLASS} export function find() {} export const arrow = () => {}; export default class Service {}`,
  },
  'classes named like globals keep their names': {
    'main.mjs': `import { Map as Own } from './a.mjs'; console.log(Own.name, new Own(), new Map());`,
    'a.mjs': 'export class Map { static self = Map.name; }',
  },
  'strict mode is decided per file': {
    'main.mjs': `import a from './sloppy.cjs'; import b from './strict.cjs'; import c from './plain.js'; console.log(${STRICTNESS_PROBE}, a, b, c);`,
    'sloppy.cjs': `module.exports = ${STRICTNESS_PROBE};`,
    'strict.cjs': `'use strict'; module.exports = ${STRICTNESS_PROBE};`,
    'plain.js': `module.exports = ${STRICTNESS_PROBE};`,
  },
  'an ES module loaded from CommonJS is in strict mode, and runs once': {
    'main.cjs': `console.log(${STRICTNESS_PROBE}, require('./a.mjs').mode); import('./a.mjs').then(({ mode }) => console.log(mode));`,
    'a.mjs': `console.log('runs'); export const mode = ${STRICTNESS_PROBE};`,
  },
  'sloppy-mode syntax works in CommonJS': {
    'main.cjs': `#!/usr/bin/env node
      with ({ a: 010 }) console.log(a, Object.freeze({ b: 1 }).b = 2, arguments.length > 0, this === exports);
      var package = 1, interface = 2;
      return;
      console.log('not reached');`,
  },
  'a .js file without a package type is detected as ESM by its syntax': {
    'main.js': `import { a } from './a.js'; console.log(a, ${STRICTNESS_PROBE});`,
    'a.js': 'exports.a = 1;',
  },
  'CommonJS variables may shadow globals': {
    'main.cjs': `const process = require('node:process'); const { setTimeout } = require('timers'); const crypto = 1; setTimeout(console.log, 1, typeof process.pid, crypto);`,
  },
  'require accepts computed names, and loads each file once': {
    'main.cjs': `const path = require('path');
      for (const name of ['a', 'a.js', 'b', 'folder']) console.log(require(path.join(__dirname, name)));
      console.log(require('./a') === require('./' + 'a'));`,
    'a.js': `console.log('runs'); exports.a = 1;`,
    'b.json': '{ "b": 2 }',
    'folder/index.js': 'module.exports = 3;',
  },
  'import and require share one instance of a CommonJS file': {
    'main.mjs': `import { createRequire } from 'node:module'; import a from './a.cjs';
      const name = './a.cjs';
      console.log(createRequire(import.meta.url)(name) === a, (await import(name)).default === a, (await import(new URL(name, import.meta.url))).n);`,
    'a.cjs': 'exports.n = 1;',
  },
  'an optional package may be missing': {
    'main.cjs': `${CATCH_ERROR_CODE_SOURCE} console.log(failure(() => require('not-installed')), failure(() => require.resolve('./none')));
      import('not-installed').catch(({ code }) => console.log(code));`,
  },
  'a require cycle sees partial exports': {
    'main.cjs': `exports.early = 1; require('./a.cjs'); exports.late = 2;`,
    'a.cjs': `console.log(Object.keys(require('./main.cjs')));`,
  },
  'a file runs again if it threw, or if it was deleted from require.cache': {
    'main.cjs': `${CATCH_ERROR_CODE_SOURCE} for (const _ of [1, 2]) console.log(failure(() => require('./throws.cjs')));
      require('./a.cjs'); delete require.cache[require.resolve('./a.cjs')]; require('./a.cjs');`,
    'throws.cjs': `console.log('tries'); throw new RangeError();`,
    'a.cjs': `console.log('runs', module.loaded, require('path').basename(module.parent.filename), require.main === module);`,
  },
  'a package can export different files for import and require': {
    'main.mjs': `import a from 'both'; import b from './b.cjs'; console.log(a, b);`,
    'b.cjs': `module.exports = require('both');`,
    'node_modules/both/package.json': '{ "exports": { "import": "./i.mjs", "require": "./r.js" } }',
    'node_modules/both/i.mjs': `export default 'import';`,
    'node_modules/both/r.js': `module.exports = 'require';`,
  },
  'a package reads its own files': {
    'main.mjs': `import a from 'reader'; import { readFileSync } from 'node:fs'; console.log(a, readFileSync(new URL('config', import.meta.url), 'utf8'));`,
    config: 'port=80',
    'node_modules/reader/index.js': `module.exports = require('fs').readdirSync(__dirname + '/views');`,
    'node_modules/reader/views/page.html': '',
  },
  'JSON that the program has written can be required': {
    'main.cjs': `const file = require('path').resolve('state.json'); require('fs').writeFileSync(file, '[1]'); console.log(require(file));`,
  },
  'JSON can be imported': {
    'main.mjs': `import a from './a.json' with { type: 'json' }; console.log(a);`,
    'a.json': '{ "a": [1] }',
  },
  'the default import of a CommonJS module is its whole exports object': {
    'main.mjs': `import a, { named } from './a.cjs'; console.log(a.default, named);`,
    'a.cjs': `Object.defineProperty(exports, '__esModule', { value: true }); exports.default = 1; exports.named = 2;`,
  },
  'bindings are live, and modules run in the order of their imports': {
    'main.mjs': `import { n, more } from './a.mjs'; import './b.cjs'; import './c.mjs'; more(); console.log(n);`,
    'a.mjs': `export let n = 1; export const more = () => n++; console.log('a');`,
    'b.cjs': `console.log('b');`,
    'c.mjs': `await new Promise((done) => setTimeout(done, 1)); console.log('c');`,
  },
  'ES modules imported dynamically from a folder each run once': {
    'main.mjs': `import { readdirSync } from 'node:fs'; import { count } from './shared.mjs';
      const folder = new URL('routes/', import.meta.url);
      for (const name of [...readdirSync(folder), 'a.mjs']) console.log((await import(new URL(name, folder))).default, count);`,
    'shared.mjs': 'export let count = 0; export const next = () => ++count;',
    'routes/a.mjs': `import { next } from '../shared.mjs'; export default next();`,
    'routes/b.mjs': `import { next } from '../shared.mjs'; await 0; export default next();`,
  },
  'an import inside eval or new Function loads the same module': {
    'main.cjs': `const own = require('./a.mjs'), url = require('url').pathToFileURL(__dirname + '/a.mjs').href;
      Promise.all([new Function('path', 'return import(path)')(url), Function("return path => import(path)")()(url), eval('import(url)')])
        .then((all) => console.log(all.map(({ state }) => state === own.state)));`,
    'a.mjs': 'export const state = {};',
  },
  'every form of export can be imported': {
    'main.mjs': `import * as all from './all.mjs'; import anonymous, { 'a name' as spaced, inner } from './all.mjs';
      console.log(Object.keys(all).filter((name) => name !== 'module.exports').sort(), anonymous.name, spaced, inner.a, all.fromCommonJs, all.b, all.rest, String(all[Symbol.toStringTag]));`,
    'all.mjs': `export * from './a.mjs'; export * from './c.cjs'; export * as inner from './a.mjs'; export * from './all.mjs'
      import { a } from './a.mjs'; export { a as 'a name' }; export { default as renamed } from './a.mjs'
      export default
        () => {}
      export const { x: [b = 2], ...rest } = { x: [], y: 3 }
      if (b) { var nested = 4 } export { nested }`,
    'a.mjs': 'export const a = 1; export default (5)',
    'c.cjs': 'exports.fromCommonJs = 6;',
  },
  'importers see every form of assignment to an exported variable': {
    'main.mjs': `import { a, b, steps } from './again.mjs'; for (const step of steps) console.log(step(), a, b);`,
    'again.mjs': `export * from './a.mjs';`,
    'a.mjs': `export let a = 1, b
      export const steps = [() => a++, () => a = b = 5, () => [a, b] = [b + 1, a], () => ({ a, c: b = 9 } = { a: 0 }), () => b ||= 1,
        (a) => a = 'shadowed', () => { a--
          [b] = [a] }]`,
  },
  'a cycle of ES modules sees hoisted functions immediately, and variables once they are set': {
    'main.mjs': `import { early, late } from './a.mjs'; export function hoisted() { return early; } export const own = 2; console.log(late());`,
    'a.mjs': `import { hoisted, own } from './main.mjs'; export const early = 1; console.log(hoisted()); export const late = () => own;`,
  },
  'a top-level await delays importers, but not siblings': {
    'main.mjs': `import './a.mjs'; import './b.mjs'; console.log('main');`,
    'a.mjs': `import './slow.mjs'; console.log('a');`,
    'slow.mjs': `console.log('slow begins'); for await (const each of [1]) await new Promise((done) => setTimeout(done, each)); console.log('slow ends');`,
    'b.mjs': `console.log('b', this, typeof require, typeof __dirname);`,
  },
  'importing a failed ES module again rethrows its error without rerunning it': {
    'main.mjs': `for (const name of ['throws', 'throws', 'lacks', 'missing', 'missing', 'broken']) await import('./' + name + '.mjs').catch((error) => console.log(error.code ?? error.name));`,
    'throws.mjs': `console.log('runs'); throw new RangeError();`,
    'lacks.mjs': `import { none } from './empty.mjs';`,
    'empty.mjs': '',
    'missing.mjs': `import './none.mjs';`,
    'broken.mjs': 'export let',
  },
  'require sets __esModule on an ES module, and rejects a top-level await': {
    'main.cjs': `${CATCH_ERROR_CODE_SOURCE} console.log(require('./a.mjs').__esModule, require('./a.mjs').default, require('./b.mjs'), failure(() => require('./c.mjs')));`,
    'a.mjs': 'export default 1;',
    'b.mjs': `const all = 2; export { all as 'module.exports' };`,
    'c.mjs': 'await 0;',
  },
  'each URL query creates a separate module instance': {
    'main.mjs': `for (const query of ['', '?a', '?b', '?a', '#c']) await import('./a.mjs' + query);`,
    'a.mjs': `console.log(import.meta.url.replace(/.*\\//, ''));`,
  },
  'require goes through the hooks of Module': {
    'main.cjs': `const Module = require('module'), { _load, _resolveFilename, prototype: { require: original } } = Module;
      Module._resolveFilename = (name, ...rest) => _resolveFilename(name.replace('@lib', __dirname + '/lib'), ...rest);
      Module._load = (name, ...rest) => (name === 'virtual' ? 'loaded' : _load(name, ...rest));
      Module.prototype.require = function (name) { return [original.call(this, name), this === module]; };
      console.log(require('@lib/a'), require('virtual'), /lib.a\\.js$/.test(require.resolve('@lib/a')), module.constructor === Module, Module.Module === Module);
      Object.assign(Module, { _load, _resolveFilename }).prototype.require = original;`,
    'lib/a.js': 'module.exports = 1;',
  },
  'modules that are already loaded see a replaced global': {
    'main.mjs': `import { call } from './a.mjs'; const real = fetch;
      globalThis.fetch = () => 'replaced';
      console.log(call(), fetch());
      globalThis.fetch = real;
      console.log(fetch === real);`,
    'a.mjs': 'export const call = () => fetch();',
  },
  'import.meta describes the location of an ES module': {
    'main.mjs': `const { url, dirname, filename, resolve } = import.meta;
      console.log(url.endsWith(filename.replaceAll('\\\\', '/')), filename.slice(dirname.length + 1), resolve('./a.mjs').slice(-6), resolve('fs'), /main.mjs:\\d+:\\d+/.exec(new Error().stack)[0]);`,
  },
  'CommonJS stack traces include the file and line': {
    'main.cjs': `\n\nconsole.log(/main.cjs:\\d+:\\d+/.exec(new Error().stack)[0]);`,
  },
  'strings and methods that look like imports are not rewritten': {
    'main.cjs': `const a = { import(x) { return x; } }; console.log(a.import('é import("x")'), "require('y')");`,
  },
  'built-in modules are identical however they are loaded': `
    import fs from 'fs';
    import Module, { builtinModules, createRequire, isBuiltin } from 'node:module';
    console.log(fs === createRequire(import.meta.url)('node:fs'), fs === process.getBuiltinModule('fs'), process.getBuiltinModule('none'));
    console.log(isBuiltin('fs'), builtinModules.includes('fs'), typeof Module.createRequire);`,
});
