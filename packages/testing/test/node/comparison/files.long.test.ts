import { compareWithNode } from './compare.ts';

const prelude = `
  import fs, { constants } from 'node:fs';
  import fsp from 'node:fs/promises';
  import path from 'node:path';
  import { promisify } from 'node:util';
  const { log } = console;
  const text = (file) => JSON.stringify(fs.readFileSync(file, 'utf8'));
  const put = (file, data = 'abcdef') => fs.writeFileSync(file, data);
  const logError = async (act) => {
    try { log('no error', await act()); } catch (e) { log(e.name, e.code, e.syscall, e.path, e.dest, e.message); }
  };
  const logErrorCode = async (act) => { try { await act(); log('no error'); } catch (e) { log(e instanceof TypeError, e.code); } };
`;

/**
 * Returns a program that calls the `fs` function `name` through the synchronous, callback and promise APIs. Each call
 * runs in a new directory that contains one file and two subdirectories.
 */
function createProgramForAllApis(name: string, args: string, logHelper = 'logError'): string {
  return `
    for (const [form, call] of Object.entries({ sync: fs.${name}Sync, callback: promisify(fs.${name}), promise: fsp.${name} })) {
      fs.mkdirSync(form + '/full', { recursive: true });
      process.chdir(form);
      fs.mkdirSync('empty');
      put('file');
      put('full/inner', 'inner');
      await ${logHelper}(() => call(${args}));
      log(fs.readdirSync('.', { recursive: true }).sort().map((name) => fs.statSync(name).isFile() ? name + text(name) : name).join());
      process.chdir('..');
    }`;
}

const CALLS: Readonly<Record<string, readonly string[]>> = {
  access: [`'file'`, `'none'`, `'file', constants.X_OK`, `'file/below'`, `''`],
  appendFile: [`'file', 'g'`, `'new', 'g'`, `'file', 'g', { flag: 'ax' }`, `'file', '6869', 'hex'`, `'empty', 'g'`],
  copyFile: [
    ...[`'file', 'new'`, `'file', 'full/inner'`, `'file', 'full/inner', constants.COPYFILE_EXCL`, `'none', 'new'`],
    ...[`'file', 'file'`, `'file', 'none/new'`, `'file', 'empty'`],
  ],
  link: [`'file', 'new'`, `'file', 'full/inner'`, `'none', 'new'`, `'empty', 'new'`],
  mkdir: [`'new'`, `'empty'`, `'file'`, `'none/new'`, `'file/new'`, `'new/'`, `'full', { recursive: true }`],
  readdir: [`'.'`, `'file'`, `'none'`, `'full', 'buffer'`, `'full', { withFileTypes: true }`],
  readFile: [`'file'`, `'file', 'base64'`, `'none'`, `'empty'`, `'file/'`, `'new', { flag: 'a+' }`, `'full/../file'`],
  readlink: [`'file'`, `'none'`],
  rename: [
    ...[`'file', 'new'`, `'file', 'full/inner'`, `'none', 'new'`, `'file', 'empty'`, `'full', 'new'`],
    ...[`'full', 'empty'`, `'empty', 'full'`, `'full', 'file'`, `'full', 'full/new'`, `'file', 'none/new'`],
    `'file', 'file'`,
  ],
  rm: [`'file'`, `'none'`, `'none', { force: true }`, `'full'`, `'full', { recursive: true }`],
  rmdir: [`'empty'`, `'full'`, `'file'`, `'none'`],
  stat: [`'none'`, `'file/below'`, `'x'.repeat(300)`],
  truncate: [`'file'`, `'file', 2`, `'file', 8`, `'file', -1`, `'none'`, `'empty'`],
  unlink: [`'file'`, `'none'`, `'empty'`],
  writeFile: [
    ...[`'file', 'g'`, `'file', 'g', { flag: 'r+' }`, `'new', 'g', { flag: 'r+' }`, `'file', 'g', { flag: 'wx' }`],
    ...[`'file', 'g', { flag: 'a' }`, `'file', 'g', { flag: 'r' }`, `'none/new', 'g'`, `'file/new', 'g'`],
    ...[`'new', new Uint16Array([65, 66])`, `'new', 'g', { flush: true }`, `'new', ''`, `Buffer.from('new'), 'g'`],
  ],
};

/**
 * Calls that fail with the same error code as in Node, but with a different message. Only the error code is compared.
 */
const ERROR_CODE_ONLY_CALLS: Readonly<Record<string, readonly string[]>> = {
  cp: [
    ...[`'full', 'a/b', { recursive: true }`, `'full', 'new'`, `'file', 'full/inner', { force: false }`],
    ...[`'file', 'full/inner', { force: false, errorOnExist: true }`, `'full', 'full/new', { recursive: true }`],
    `'full', 'new', { recursive: true, filter: (name) => !name.endsWith('inner') }`,
  ],
  mkdir: [
    `'a/b/c', { recursive: true }`,
    `'file', { recursive: true }`,
    `'file/a/b', { recursive: true }`,
    `'a', { recursive: 1 }`,
  ],
  open: [`'file', 'q'`, `{}, 'r'`, `'new', 'w', 'rwx'`],
  readFile: [`'file', 'klingon'`, `undefined`, `'a\\0b'`, `new URL('http://localhost/')`],
  writeFile: [`'file', { a: 1 }`, `'file', 5`, `'file', undefined`, `'file', 'g', { flush: 'yes' }`],
};

const createPrograms = (calls: typeof CALLS, logHelper: string) =>
  Object.entries(calls).flatMap(([name, argumentLists]) =>
    argumentLists.map((args) => [`${name}(${args})`, createProgramForAllApis(name, args, logHelper)]),
  );

compareWithNode(
  {
    'the times of a file are also instants': `
      put('file');
      fs.utimesSync('file', 1.5, 1_700_000_000.25);
      for (const stats of [fs.statSync('file'), await fsp.stat('file', { bigint: true })]) {
        log(String(stats.atimeInstant), String(stats.mtimeInstant), stats.mtimeMs, stats.mtimeNs, stats.mtime);
        log(['ctime', 'birthtime'].map((time) => Math.abs(stats[time + 'Instant'].epochMilliseconds - Number(stats[time + 'Ms'])) <= 1));
      }`,
    ...Object.fromEntries([
      ...createPrograms(CALLS, 'logError'),
      ...createPrograms(ERROR_CODE_ONLY_CALLS, 'logErrorCode'),
    ]),
    'the open flag determines whether reads succeed and where writes go': `
      for (const flag of ['r', 'r+', 'rs+', 'w', 'w+', 'a', 'a+', 'as', 'wx', 'ax+', constants.O_WRONLY, constants.O_RDWR | constants.O_TRUNC]) {
        put('a');
        await logErrorCode(async () => {
          const fd = fs.openSync('a', flag);
          await logErrorCode(() => fs.writeSync(fd, 'X'));
          await logErrorCode(() => fs.writeSync(fd, 'Y', 3));
          await logErrorCode(() => log(fs.readSync(fd, Buffer.alloc(9))));
          fs.closeSync(fd);
        });
        log(flag, text('a'));
      }`,
    'a write beyond the end leaves zeros': `
      const fd = fs.openSync('a', 'w');
      log(fs.writeSync(fd, 'x', 4), fs.writeSync(fd, 'ab'), fs.writeSync(fd, Buffer.from('12345'), 1, 3, 4), text('a'));
      fs.closeSync(fd);`,
    'truncation does not move the file offset': `
      const file = await fsp.open('a', 'w');
      await file.write('abcd');
      await file.truncate(1);
      await file.write('e');
      await file.close();
      log(text('a'));`,
    'reads with a position do not move the file offset': `
      put('a');
      const [fd, b] = [fs.openSync('a'), Buffer.alloc(4, '.')];
      log(fs.readSync(fd, b, 0, 2, 3), fs.readSync(fd, b, 2, 2, null), String(b), fs.readSync(fd, b, { position: 5n }), fs.readSync(fd, b, 0, 1, 99));
      log(fs.readFileSync(fd, 'utf8'), fs.readSync(fd, b, 0, 1, -1));
      fs.closeSync(fd);`,
    'ranges outside a buffer are rejected': `
      const fd = fs.openSync('a', 'w+');
      for (const range of [[5], [0, 5], [-1], [1, -1], [0.5, 1], [4, 0]]) {
        await logErrorCode(() => fs.writeSync(fd, Buffer.alloc(4), ...range));
        await logErrorCode(() => fs.readSync(fd, Buffer.alloc(4), range[0], range[1] ?? 1, 0));
      }
      fs.closeSync(fd);`,
    'modifying a buffer after a write or a read does not change the file': `
      const b = Buffer.from('ab');
      put('a', b);
      b.fill('x');
      fs.readFileSync('a').fill('y');
      log(text('a'));`,
    'writev and readv transfer several buffers in one call': `
      const file = await fsp.open('a', 'w+');
      log(await file.writev([Buffer.from('ab'), Buffer.from('cd')]), fs.writevSync(file.fd, [Buffer.from('X')], 1));
      log(await file.readv([Buffer.alloc(3), Buffer.alloc(3)], 0));
      await file.close();`,
    'read and write pass the buffer to their callbacks, even when promisified': `
      const fd = await promisify(fs.open)('a', 'w+');
      log(await promisify(fs.write)(fd, 'abc'), await promisify(fs.read)(fd, Buffer.alloc(2), 0, 2, 1));
      fs.read(fd, { position: 0 }, (error, count, buffer) => fs.close(fd, (...args) => log(error, count, buffer.length, args)));`,
    'a closed descriptor fails with EBADF': `
      const fd = fs.openSync('a', 'w');
      fs.closeSync(fd);
      for (const name of ['close', 'fsync', 'fstat', 'ftruncate']) await logError(() => fs[name + 'Sync'](fd));`,
    'a closed handle fails with EBADF, and may be closed again': `
      const file = await fsp.open('a', 'w');
      await file.close();
      await file.close();
      await logError(() => file.write('a'));
      log(file.fd);`,
    'a handle closes only after its in-flight writes': `
      const file = await fsp.open('a', 'w');
      await Promise.all([file.writeFile('abc'), file.close()]);
      log(text('a'));`,
    'an open file stays usable after its path is replaced': `
      put('a');
      const file = await fsp.open('a', 'r+');
      put('b', 'new');
      fs.renameSync('b', 'a');
      await file.write('X', 0);
      await file.sync();
      log(await file.readFile('utf8'), (await file.stat()).nlink, text('a'));
      await file.close();`,
    'an open file stays usable after its directory is renamed': `
      fs.mkdirSync('d');
      const fd = fs.openSync('d/a', 'a');
      fs.renameSync('d', 'e');
      fs.appendFileSync(fd, 'x');
      fs.closeSync(fd);
      log(text('e/a'), fs.existsSync('d'));`,
    'two descriptors overwrite each other in write mode, but not in append mode': `
      for (const flag of ['a', 'w']) {
        const fds = [fs.openSync(flag, flag), fs.openSync(flag, flag)];
        fs.writeSync(fds[0], 'long');
        fs.writeSync(fds[1], 'S');
        fds.forEach((fd) => fs.closeSync(fd));
        log(text(flag));
      }`,
    'hard links share their bytes': `
      put('a');
      fs.linkSync('a', 'b');
      fs.appendFileSync('b', '!');
      log(text('a'), fs.statSync('a').nlink, fs.statSync('a').ino === fs.statSync('b').ino);`,
    'only one of several concurrent exclusive creates succeeds': `
      const all = await Promise.allSettled([1, 2, 3].map(() => fsp.writeFile('lock', '', { flag: 'wx' })));
      log(all.map(({ reason }) => reason?.code ?? 'won').sort());`,
    'stat reports type, size and permissions': `
      fs.writeFileSync('a', 'abc', { mode: 0o600 });
      const [a, d] = [fs.statSync('a'), await fsp.lstat('.')];
      log(a.isFile(), a.isDirectory(), a.isSymbolicLink(), a.size, a.mode.toString(8), d.isDirectory(), a instanceof fs.Stats, Object.keys(a));
      fs.chmodSync('a', '755');
      log(fs.statSync('a').mode.toString(8), fs.statSync('none', { throwIfNoEntry: false }));`,
    'stat supports the bigint option': `
      put('a');
      const a = fs.statSync('a', { bigint: true });
      log(a.size, a.isFile(), typeof a.mtimeNs, a.mtime instanceof Date);`,
    'utimes sets the times, and a write updates mtime': `
      put('a');
      await fsp.utimes('a', 1000.5, new Date(2_000_000));
      log(fs.statSync('a').atimeMs, fs.statSync('a').mtime);
      fs.appendFileSync('a', 'x');
      log(Math.abs(Date.now() - fs.statSync('a').mtimeMs) < 60_000);`,
    'exists never throws': `
      put('a');
      log(fs.existsSync('a'), fs.existsSync('b'), fs.existsSync({}), fs.existsSync(''), await promisify(fs.exists)('a'));`,
    'a recursive mkdir returns the first directory that it made': `
      const made = [fs.mkdirSync(path.resolve('a/b/c'), { recursive: true }), await fsp.mkdir('a/b', { recursive: true })];
      log(path.relative('', made[0]), made[1]);`,
    'mkdtemp creates distinct empty directories': `
      const [a, b] = [fs.mkdtempSync('t-'), await fsp.mkdtemp('t-')];
      log(a.length, a !== b, fs.readdirSync(b));`,
    'opendir yields each entry once': `
      fs.mkdirSync('d');
      put('a');
      const [dir, seen] = [await fsp.opendir('.'), []];
      for await (const entry of dir) seen.push(entry.name + entry.isFile());
      log(seen.sort());
      await logErrorCode(() => dir.close());`,
    'paths are resolved against the working directory': `
      const { pathToFileURL } = await import('node:url');
      fs.mkdirSync('d e');
      process.chdir('d e');
      put('a');
      log(text(path.resolve('a')), text(pathToFileURL('a')), path.relative('..', process.cwd()), path.posix.resolve() === process.cwd());
      log(fs.realpathSync('./a') === path.join(process.cwd(), 'a'), fs.realpathSync.native('.') === process.cwd());
      await logErrorCode(() => process.chdir('none'));
      await logErrorCode(() => process.chdir('a'));`,
    'fs/promises writes streams and iterables': `
      await fsp.writeFile('a', (async function* () { yield 'ab'; yield Buffer.from('cd'); })());
      await fsp.appendFile('a', ['e', 'f']);
      log(text('a'));`,
    'an aborted signal stops reads and writes': `
      put('a');
      await logErrorCode(() => fsp.readFile('a', { signal: AbortSignal.abort() }));
      await logErrorCode(() => fsp.writeFile('a', 'x', { signal: AbortSignal.abort() }));
      log(text('a'));`,
    'the callback is required, and is called asynchronously': `
      await logErrorCode(() => fs.readFile('a'));
      await logErrorCode(() => fs.stat(5, () => {}));
      fs.writeFile('a', 'x', (...args) => log('later', args));
      log('first', fs.promises.readFile === fsp.readFile);`,
    '/dev/null discards writes and reads as empty': `put('/dev/null'); log(text('/dev/null'));`,
    'a read stream reads a range in chunks': `
      put('a');
      const stream = fs.createReadStream('a', { start: 1, end: 4, highWaterMark: 3, encoding: 'utf8' });
      for (const event of ['ready', 'data', 'end', 'close']) stream.on(event, (chunk) => log(event, chunk, stream.bytesRead));
      log(stream instanceof fs.ReadStream, stream.path, stream.pending);`,
    'a read stream reports a missing file': `fs.createReadStream('none').on('error', (error) => log(error.message));`,
    'a write stream preserves order, and signals backpressure': `
      const stream = fs.createWriteStream('a', { highWaterMark: 4, flush: true });
      log(['ab', 'cd', 'ef'].map((chunk) => stream.write(chunk)));
      stream.on('drain', () => stream.end('g')).on('close', () => log(text('a'), stream.bytesWritten));`,
    'write streams can append, or start at an offset': `
      const { finished } = await import('node:stream/promises');
      put('a');
      await finished(fs.createWriteStream('a', { flags: 'a' }).end('g'));
      await finished(new fs.WriteStream('a', { flags: 'r+', start: 2 }).end('X'));
      log(text('a'));`,
    'a pipeline copies a large file': `
      const { pipeline } = await import('node:stream/promises');
      put('a', 'x'.repeat(200_000));
      await pipeline(fs.createReadStream('a'), fs.createWriteStream('b'));
      log(fs.statSync('b').size);`,
    'file handles support createWriteStream and readLines': `
      const { finished } = await import('node:stream/promises');
      const file = await fsp.open('a', 'w');
      await finished(file.createWriteStream().end('one\\r\\ntwo\\n'));
      for await (const line of (await fsp.open('a')).readLines()) log(line, file.fd);`,
    'a stream takes a handle or a descriptor': `
      put('a');
      for (const fd of [await fsp.open('a'), fs.openSync('a')]) log(String(await fs.createReadStream(null, { fd }).toArray()));`,
  },
  { prelude },
);
