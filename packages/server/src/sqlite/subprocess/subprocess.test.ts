import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, it, onTestFinished, vi } from 'vitest';
import { openDatabase } from '../sql/database.ts';
import { JOBS } from './jobs.ts';
import { Subprocess } from './subprocess.ts';

it('runs a job under node --watch', async () => {
  vi.stubEnv('WATCH_REPORT_DEPENDENCIES', '1');
  const subprocess = new Subprocess();
  onTestFinished(() => {
    vi.unstubAllEnvs();
    return subprocess.close();
  });
  const job = { type: 'query', path: ':memory:', text: 'select 1 as one' } as const;
  expect(await subprocess.run(job, { timeoutMs: 60_000 })).toEqual([{ one: 1 }]);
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
