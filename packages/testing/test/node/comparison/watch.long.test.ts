import { describe } from 'vitest';
import { compareWithNode } from './compare.ts';

const prelude = `
  import fs from 'node:fs';
  import { once } from 'node:events';
  import { relative, join } from 'node:path';
  import { setTimeout as sleep } from 'node:timers/promises';
  const runInSequence = async (...steps) => { for (const step of steps) { step(); await sleep(30); } };`;

describe.runIf(process.platform === 'linux')('file watching and globbing on Linux', () => {
  compareWithNode(
    {
      'watch reports changes to the entries of a directory': `
        const watcher = fs.watch('.', console.log);
        await runInSequence(
          () => fs.writeFileSync('a', '1'), () => { fs.appendFileSync('a', '2'); fs.appendFileSync('a', '3'); }, () => fs.chmodSync('a', 0o600),
          () => fs.renameSync('a', 'b'), () => fs.mkdirSync('d'), () => fs.writeFileSync('d/hidden', '1'), () => fs.linkSync('b', 'c'), () => fs.rmSync('b'),
        );
        watcher.close();
        await once(watcher, 'close');
        await runInSequence(() => fs.writeFileSync('late', '1'));`,
      'watch follows a file until it is replaced': `
        try { fs.watch('a'); } catch ({ code, syscall, filename }) { console.log(code, syscall, filename); }
        fs.writeFileSync('a', '1');
        const controller = new AbortController();
        fs.watch('a', { encoding: 'buffer', signal: controller.signal }, console.log).on('close', () => console.log('closed'));
        await runInSequence(() => fs.appendFileSync('a', '2'), () => fs.writeFileSync('b', '3'), () => fs.renameSync('b', 'a'), () => fs.appendFileSync('a', '4'), () => controller.abort());`,
      'fs.promises.watch reports nested files, and stops when its signal aborts': `
        fs.mkdirSync('d/e', { recursive: true });
        const controller = new AbortController();
        setTimeout(() => fs.writeFileSync('d/e/f', ''), 100);
        try {
          for await (const { filename } of fs.promises.watch('d', { recursive: true, signal: controller.signal })) {
            if (filename === 'e/f') controller.abort();
          }
        } catch ({ name }) { console.log(name); }`,
      'watchFile detects changes by polling': `
        for (const act of [() => fs.watchFile('a', { interval: 5 }, (now, before) => console.log(now.size, now.isFile(), before.size)), () => { fs.writeFileSync('b', '1'); fs.renameSync('b', 'a'); }, () => fs.appendFileSync('a', '2'), () => fs.rmSync('a')]) {
          act();
          await once(fs.watchFile('a', () => {}), 'change');
        }
        fs.unwatchFile('a');
        await runInSequence(() => fs.writeFileSync('a', '1'));`,
      'glob finds the same paths as in Node': `
        for (const file of ['a.js', 'b.ts', '.env', 'src/c.js', 'src/1.txt', 'src/deep/d.js', 'src/.hidden/e.js', 'lib/f.js']) {
          fs.mkdirSync(join(file, '..'), { recursive: true });
          fs.writeFileSync(file, '');
        }
        const show = (found) => console.log(found.map((each) => relative('.', each.name ? join(each.parentPath, each.name) : each)).sort().join());
        for (const pattern of ['*', '**', '**/*.js', 'src/**', '*/', '.*', './src/*.{js,txt}', '{lib,src/deep}/?.js', 'src/{1..2}.txt', '[ab].+(js|ts)', 'src/../a.js', 'none/*', ['a.js', '*.js'], process.cwd() + '/*/*.js']) show(fs.globSync(pattern));
        console.log(fs.globSync('*.js', { cwd: 'src' }));
        show(fs.globSync('**/*.js', { exclude: ['src/deep/**', 'lib'] }));
        show(await Array.fromAsync(fs.promises.glob('**/*.js', { withFileTypes: true, exclude: ({ name }) => name === 'deep' })));
        fs.glob('*.ts', console.log);`,
      'statfs reports free space': `
        const { bavail, bsize } = await fs.promises.statfs('.');
        console.log(bavail * bsize > 0, typeof fs.statfsSync('.', { bigint: true }).blocks, await fs.promises.statfs('none').catch(({ code }) => code));`,
    },
    { prelude },
  );
});
