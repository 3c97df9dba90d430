import { expect, it } from 'vitest';
import { runProgram } from '../../test/node/run-program.ts';

const IMPORTS = `
  import { AsyncLocalStorage } from 'node:async_hooks';
  import crypto from 'node:crypto';
  import dns from 'node:dns/promises';
  import fs from 'node:fs/promises';
  import { buffer } from 'node:stream/consumers';
  import { promisify } from 'node:util';
  import zlib from 'node:zlib';`;

const CALLS = [
  "promisify(crypto.scrypt)('a', 'b', 8, { N: 2 })",
  "promisify(crypto.pbkdf2)('a', 'b', 1, 8, 'sha256')",
  "promisify(crypto.hkdf)('sha256', 'a', 'b', 'c', 8)",
  'promisify(crypto.randomBytes)(8)',
  'promisify(crypto.randomFill)(Buffer.alloc(8))',
  "crypto.subtle.digest('SHA-256', Buffer.from('a'))",
  "promisify(zlib.gzip)('a')",
  "promisify(zlib.gunzip)('no gzip').catch(() => {})",
  "buffer(zlib.createBrotliCompress().end('a'))",
  "buffer(ReadableStream.from([Buffer.from('a')]).pipeThrough(new CompressionStream('gzip')))",
  'WebAssembly.compile(Uint8Array.of(0, 97, 115, 109, 1, 0, 0, 0))',
  "dns.lookup('localhost')",
  "dns.resolve4('member-1')",
  "fs.stat('program.ts')",
  "fs.readFile('program.ts')",
  "fs.readdir('.')",
  "fs.access('missing').catch(() => {})",
];

it.each(CALLS)('virtual time passes during %s', async (call) => {
  const { lines, report } = await runProgram(`${IMPORTS} await ${call}; console.log(performance.now() > 0);`);
  expect([report.violation, lines]).toEqual([null, ['1: true']]);
});

it('completes password hashes in an order that depends on the seed, each in its asynchronous context', async () => {
  const source = `${IMPORTS}
    const user = new AsyncLocalStorage();
    for (const name of ['ann', 'bob']) user.run(name, () => crypto.scrypt('a', 'b', 8, { N: 2 }, () => console.log(user.getStore())));`;
  const orders = new Set<string>();
  for (let seed = 1; seed <= 8; seed++) orders.add((await runProgram(source, { seed })).lines.join());
  expect(orders).toEqual(new Set(['1: ann,1: bob', '1: bob,1: ann']));
});
