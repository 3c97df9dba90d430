/** Selects the Node tests that cover simulated modules and use only loopback and temporary files. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** The modules in Node's `test/common` directory that common.fixture.ts replaces. */
export const COMMON_HELPERS = ['index', 'countdown', 'duplexpair', 'fixtures', 'tmpdir'];

const TEST_FILE_NAME = /^test-(?:async-local-storage|dgram|dns|fs|http|net|path|process|timers|zlib)(?:-.*)?\.js$/;
const ALLOWED_MODULES = new Set([
  ...['assert', 'async_hooks', 'buffer', 'crypto', 'dgram', 'dns', 'dns/promises', 'events', 'fs', 'fs/promises'],
  ...['http', 'net', 'os', 'path', 'path/posix', 'path/win32', 'process', 'stream', 'stream/promises', 'timers'],
  ...['timers/promises', 'url', 'util', 'zlib', '../common', ...COMMON_HELPERS.map((name) => `../common/${name}`)],
]);

/** Tests that match any of these patterns are excluded. */
const FORBIDDEN_PATTERNS = [
  // Other hosts, by address or by name, and the system's resolver.
  /\b(?!127\.|0\.0\.0\.0)\d{1,3}(?:\.\d{1,3}){3}\b|[\w-]\.(?:com|org|net|io|invalid|test)\b|Membership|Multicast|Broadcast/,
  /\b(?:resolve(?:[A-Z46]\w*)|reverse|lookupService|dns\w*\.resolve|resolver\.resolve)\(/i,
  // The system's files, and other processes.
  /['"`]\/(?:dev|etc|proc|sys|tmp|usr|bin)\b|process\.(?:_?kill|abort|set[a-z]*[ug]id|setgroups|initgroups)/,
];

export function selectTests(folder: string): string[] {
  return readdirSync(join(folder, 'parallel'))
    .filter((name) => TEST_FILE_NAME.test(name))
    .filter((name) => {
      const text = readFileSync(join(folder, 'parallel', name), 'utf8');
      const code = text.replace(/^\s*(?:\/\/|\/?\*).*$/gm, '');
      const requiredModules = [...code.matchAll(/\brequire\(([^)]*)\)/g)].map(([, specifier = '']) =>
        specifier.replace(/'|node:/g, ''),
      );
      const usesStandardSetup = !/^\/\/ Flags:/m.test(text) && requiredModules.includes('../common');
      return (
        usesStandardSetup &&
        requiredModules.every((each) => ALLOWED_MODULES.has(each)) &&
        !FORBIDDEN_PATTERNS.some((pattern) => pattern.test(code))
      );
    });
}
