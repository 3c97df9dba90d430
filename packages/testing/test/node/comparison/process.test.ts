import { compareWithNode } from './compare.ts';

const prelude = `
  import assert from 'node:assert';
  import crypto from 'node:crypto';
  import { once } from 'node:events';
  import fs from 'node:fs';
  import os from 'node:os';
  import { createInterface } from 'node:readline';
  import { PassThrough, Readable, Transform, Writable } from 'node:stream';
  import { buffer, text } from 'node:stream/consumers';
  import { pipeline } from 'node:stream/promises';
  import util, { promisify } from 'node:util';
  import zlib from 'node:zlib';
  const { log } = console;
  const logOutcome = async (act) => { try { log(await act()); } catch (e) { log(e.name, e.code); } };
  const long = Array.from({ length: 20_000 }, (_, n) => n).join();
  // Exports add(a, b).
  const wasm = Buffer.from('0061736d0100000001070160027f7f017f030201000707010361646400000a09010700200020016a0b', 'hex');
`;

const DECOMPRESSOR_BY_COMPRESSOR = {
  Gzip: 'Gunzip',
  Deflate: 'Inflate',
  DeflateRaw: 'InflateRaw',
  BrotliCompress: 'BrotliDecompress',
};
const lowerFirst = (name: string): string => name.replace(/^./, (letter) => letter.toLowerCase());

compareWithNode(
  {
    ...Object.fromEntries(
      Object.entries(DECOMPRESSOR_BY_COMPRESSOR).flatMap(([compressor, decompressor]) => [
        [
          `${compressor} works synchronously and with a callback`,
          `const packed = await promisify(zlib.${lowerFirst(compressor)})('abcabc');
           log(packed, String(zlib.${lowerFirst(decompressor)}Sync(packed)));
           await logOutcome(() => promisify(zlib.${lowerFirst(decompressor)})(packed.subarray(0, 3)));`,
        ],
        [
          `${compressor} works as a stream`,
          `const [pack, unpack] = [zlib.create${compressor}({ params: { 1: 1 } }), new zlib.${decompressor}()];
           log(await pipeline(Readable.from([long, long]), pack, unpack, text) === long + long, pack.bytesWritten, pack instanceof zlib.${compressor});`,
        ],
      ]),
    ),
    'a flushed zlib stream emits the data written so far': `
      const [pack, unpack] = [zlib.createDeflateRaw(), zlib.createInflateRaw()];
      pack.pipe(unpack);
      for (const word of ['one', 'two']) {
        pack.write(word);
        pack.flush(zlib.constants.Z_SYNC_FLUSH);
        log(String(await once(unpack, 'data')));
      }
      pack.close();`,
    'a zlib stream fails on invalid input': `await logOutcome(() => pipeline(Readable.from(['no gzip']), zlib.createGunzip(), text));`,
    'a zlib stream ignores bytes after the compressed data': `
      log(await text(zlib.createInflate().end(Buffer.concat([zlib.deflateSync('a'), Buffer.from('rest')]))));`,
    'decompression honours maxOutputLength': `await logOutcome(() => promisify(zlib.gunzip)(zlib.gzipSync(long), { maxOutputLength: 9 }));`,
    'data round-trips through CompressionStream': `
      for (const format of ['gzip', 'deflate', 'deflate-raw']) {
        const packed = new Blob([long]).stream().pipeThrough(new CompressionStream(format));
        log(await new Response(packed.pipeThrough(new DecompressionStream(format))).text() === long);
      }
      await logOutcome(() => new CompressionStream('zip'));`,
    'WebAssembly is compiled and called': `
      const { instance, module } = await WebAssembly.instantiate(wasm);
      log(instance.exports.add(1, 2), module instanceof WebAssembly.Module, (await WebAssembly.instantiate(await WebAssembly.compile(wasm))).exports.add(3, 4));`,
    'WebAssembly is instantiated from a Response': `
      const response = new Response(wasm, { headers: { 'content-type': 'application/wasm' } });
      log((await WebAssembly.instantiateStreaming(response)).instance.exports.add(5, 6));`,
    'invalid WebAssembly is rejected': `await logOutcome(() => WebAssembly.compile(Buffer.from('no'))); log(WebAssembly.validate(wasm));`,
    'key derivation functions work with callbacks': `
      log(await promisify(crypto.pbkdf2)('a', 'b', 2, 4, 'sha256'), await promisify(crypto.scrypt)('a', 'b', 4, { N: 2 }));
      log(await promisify(crypto.hkdf)('sha256', 'a', 'b', 'c', 4), crypto.createSecretKey('a') instanceof crypto.KeyObject);`,
    'digests are computed': `
      log(crypto.hash('sha1', 'a'), crypto.createHmac('md5', 'k').update('a').digest('hex'), await crypto.subtle.digest('SHA-1', Buffer.from('a')));`,
    'random functions stay within their ranges': `
      log(crypto.randomInt(5, 6), crypto.randomBytes(3).length, crypto.randomFillSync(Buffer.alloc(4), 4), crypto.randomFillSync(new ArrayBuffer(2)).byteLength);
      for (const range of [[0], [3, 3], ['a']]) await logOutcome(() => crypto.randomInt(...range));`,
    'process.env coerces values to strings': `
      process.env.COUNT = 1;
      process.env.NOTHING = undefined;
      log([process.env.COUNT, process.env.NOTHING], 'COUNT' in process.env, delete process.env.COUNT, delete process.env.NOTHING);`,
    'loadEnvFile adds variables without overriding existing ones': `
      fs.writeFileSync('.env', 'ADDED="a b"\\nMEMBER=9');
      process.loadEnvFile();
      log(process.env.ADDED, process.env.MEMBER, delete process.env.ADDED);`,
    'process has the usual properties': `
      for (const name of ['argv0', 'execPath', 'execArgv', 'ppid', 'title', 'stdin', 'send', 'exitCode', 'kill', 'config']) log(name, name === 'stdin' ? name in process : typeof process[name]);
      log(String(process), typeof process.getuid(), Object.keys(process.cpuUsage()), typeof process.memoryUsage.rss(), process.stdout.fd, process.stderr.fd);`,
    'umask removes permissions from new files': `
      const before = process.umask(0o077);
      fs.writeFileSync('a', '');
      log(fs.statSync('a').mode.toString(8), process.umask(before));`,
    'node:os has the usual functions': `
      for (const name of ['homedir', 'tmpdir', 'type', 'release', 'totalmem', 'freemem', 'loadavg', 'endianness', 'hostname']) log(typeof os[name]());
      log(JSON.stringify(os.EOL), os.constants.signals.SIGTERM);`,
    'parseArgs reads the arguments of the simulated process': `
      const originalArgs = process.argv.splice(2, Infinity, '--port', '80');
      log(util.parseArgs({ options: { port: { type: 'string' } } }).values);
      process.argv.splice(2, Infinity, ...originalArgs);`,
    'the console formats values': `
      log('%s %d %j', 'a', 1, { b: [2] }, new Map([[1, new Set([2])]]), Object.create(null), class A {}, 1n, [undefined]);
      log(typeof console.Console);`,
    'errors have causes, codes and classes': `
      const error = new AggregateError([new TypeError('a')], 'b', { cause: 'c' });
      log(error.errors[0].name, error.cause, util.types.isNativeError(error), structuredClone(error.errors[0]) instanceof TypeError);
      await logOutcome(() => assert.deepStrictEqual([1], [2]));
      await logOutcome(() => new URL('nowhere'));
      await fs.promises.stat('none').catch((e) => log(e instanceof Error, e.errno, util.getSystemErrorName(e.errno), Object.keys(e)));`,
    'a slow writer applies backpressure to its reader': `
      let read = 0;
      const source = new Readable({ objectMode: true, highWaterMark: 1, read() { this.push(read < 4 ? read++ : null); } });
      await pipeline(source, new Writable({ objectMode: true, highWaterMark: 1, write: (n, _, done) => setTimeout(() => done(log(n, read)), 1) }));`,
    'an error destroys each stream of a pipeline': `
      const streams = [Readable.from(['a']), new Transform({ transform: (_, __, done) => setImmediate(done, new RangeError()) }), fs.createWriteStream('a')];
      await logOutcome(() => pipeline(streams));
      log(streams.map(({ destroyed }) => destroyed));`,
    'a signal aborts a pipeline': `
      const keepAliveTimer = setTimeout(() => {}, 2_000);
      await logOutcome(() => pipeline(new PassThrough(), new PassThrough().resume(), { signal: AbortSignal.timeout(1) }));
      clearTimeout(keepAliveTimer);`,
    'lines are read from a compressed file': `
      await pipeline(Readable.from(['a\\nb', '\\nc']), zlib.createGzip(), fs.createWriteStream('a.gz'));
      for await (const line of createInterface(fs.createReadStream('a.gz').pipe(zlib.createGunzip()))) log(line);`,
    'Node streams convert to web streams and back': `
      const upper = new TransformStream({ transform: (chunk, to) => to.enqueue(chunk.toUpperCase()) });
      const web = Readable.toWeb(Readable.from([Buffer.from('ä')])).pipeThrough(new TextDecoderStream()).pipeThrough(upper);
      log(String(await buffer(Readable.fromWeb(web))));`,
    'blobs and forms are read': `
      const form = new FormData();
      form.set('file', new Blob(['a']));
      log(await new Blob(['a', 'b']).text(), await (await new Response(form).formData()).get('file').text());`,
  },
  {
    prelude,
    posixOnly: [
      'process has the usual properties',
      'umask removes permissions from new files',
      'node:os has the usual functions',
    ],
  },
);
