import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, it, onTestFinished, vi } from 'vitest';
import { openDatabase } from '../sql/database.ts';
import { JOBS } from './jobs.ts';
import { filterNodeOptions, Subprocess } from './subprocess.ts';

it.each([
  ['under node --watch', 'WATCH_REPORT_DEPENDENCIES', '1'],
  [
    'without the modules that its parent preloads',
    'NODE_OPTIONS',
    `${process.env['NODE_OPTIONS'] ?? ''} --import data:text/javascript,process.exit(1)`,
  ],
])('runs a job %s', async (_, variable, value) => {
  vi.stubEnv(variable, value);
  const subprocess = new Subprocess();
  onTestFinished(() => {
    vi.unstubAllEnvs();
    return subprocess.close();
  });
  const job = { type: 'query', path: ':memory:', text: 'select 1 as one' } as const;
  expect(await subprocess.run(job, { timeoutMs: 60_000 })).toEqual([{ one: 1 }]);
});

it.each([
  ['', ''],
  ['-r agent --experimental-strip-types  --require=agent', '--experimental-strip-types'],
  ['--import "/a -b/\\" c.js" "--require=/a b.js" --title "a  b"', '--title "a  b"'],
  ['--loader a --experimental_loader=b --max-old-space-size=99', '--max-old-space-size=99'],
  ['--inspect --no-warnings --inspect-port 9230 --inspect-brk=9231', '--no-warnings'],
  ['-r /app/.pnp.cjs -r agent --loader /app/.pnp.loader.mjs', '-r /app/.pnp.cjs --loader /app/.pnp.loader.mjs'],
])('passes NODE_OPTIONS of %j to the child as %j', (parent, child) => {
  expect(filterNodeOptions(parent)).toBe(child);
});

it('vacuums and backs up a schema with double-quoted strings, but accepts none in a query', () => {
  const path = join(temporaryDirectory(), 'app.db');
  const target = `${path}.backup`;
  const database = openDatabase(path, { enableDoubleQuotedStringLiterals: true });
  database.exec('create table orders (state check (state = "open")); insert into orders values ("open")');
  database.close();
  JOBS.vacuum({ shadowPath: path });
  JOBS.backup({ path, target });
  expect(JOBS.query({ path: target, text: 'select * from orders' })).toEqual([{ state: 'open' }]);
  expect(() => JOBS.query({ path, text: 'select "open"' })).toThrow(/no such column/);
});
