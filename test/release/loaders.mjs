// Runs the installed packages under the tools that load them twice, or in another realm: tsx, Jest and esbuild.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export const LOADERS = ['esbuild@0.28.2', 'jest@30.5.2', 'tsx@4.23.18'];

const readme = readFileSync(new URL('../../README.md', import.meta.url), 'utf8');
const [, sample, sampleOutput] = /```js\n.*?^import.*?\n(.*?)```.*?```text\n(.*?)```/ms.exec(readme);

const IMPORTS = `
import { mkdtempSync } from 'node:fs';
import { ClientError, connect, inProcess } from '@polder/client';
import { PolderError } from '@polder/core/internal';
import { startCluster, startMember } from '@polder/server';
import { replicatedSqlite } from '@polder/server/sqlite';`;

/** The README's sample, and then the parts that are loaded on demand, or that meet Node's own errors. */
const MAIN = `
async function main(console) {
  ${sample}
  const members = [{ name: 'a', id: 1, clientPort: 0 }];
  const member = await startMember({ name: 'a', members, dataDirectory: mkdtempSync('data-') });
  await member.put('', 'x').catch((error) => console.log(error instanceof PolderError));
  for (const store of [inProcess(member), await connect(member.clientUrl, { timeout: '1m' })]) {
    await store.registers.siblings('x').catch((error) => console.log(error instanceof ClientError, error.code));
    await store.get('x', { revision: 9999 }).catch((error) => console.log(error instanceof ClientError));
    const stop = new AbortController();
    await store.queue('jobs').add(1);
    await store.queue('jobs').work(() => {}, { signal: stop.signal, onEnd: () => stop.abort() });
    await store.close();
  }
  await member.close();
  const db = await replicatedSqlite({ dataDirectory: mkdtempSync('data-') });
  await db.migrate('create table t (n integer primary key); insert into t values (7)');
  console.log((await db.query('select n from t'))[0].n);
  await db.close();
}`;
const EXPECTED = `${sampleOutput}true\n${'true Misused\ntrue\n'.repeat(2)}7\n`;

/** `project` has the packages and `LOADERS`. `execute` is like `execFileSync`. */
export function checkLoaders(project, execute) {
  const cwd = join(project, 'loaders');
  mkdirSync(cwd);
  const requires = IMPORTS.replace(/import (.*) from (.*);/g, 'const $1 = require($2);');
  const files = {
    'package.json': '{ "type": "commonjs" }',
    'app.ts': `${IMPORTS}${MAIN}\nvoid main(console);`,
    'app.test.js': `${requires}${MAIN}\ntest('app', () => main(new console.Console(process.stdout)), 400_000);`,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
  const bin = (name) => join(project, 'node_modules', '.bin', name);
  const bundle = ['app.ts', '--bundle', '--platform=node', '--external:@polder/server', '--outfile=bundle.js'];
  execute(bin('esbuild'), bundle, { cwd });
  const commands = {
    tsx: [bin('tsx'), 'app.ts'],
    Jest: ['--experimental-vm-modules', bin('jest')],
    esbuild: ['bundle.js'],
  };
  for (const [name, args] of Object.entries(commands)) {
    const output = execute(process.execPath, args, { cwd });
    if (output !== EXPECTED) throw new Error(`Under ${name}, the program printed:\n${output}`);
    console.log(`${name}: ok`);
  }
}
