import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { seconds } from '@polder/core/simulation';
import { expect, it } from 'vitest';
import { runProgram } from '../../../test/node/run-program.ts';

const quotedSqlite3Path = JSON.stringify(createRequire(import.meta.url).resolve('sqlite3'));

it.each([1, 2, 3])('behaves like the native sqlite3 addon, with seed %i', async (seed) => {
  const nativeOutput = readFileSync(new URL('../../../test/databases/sqlite/sqlite3.txt', import.meta.url), 'utf8');
  const source = `import ${JSON.stringify(`${import.meta.dirname}/../../../test/databases/sqlite/sqlite3.mjs`)};`;
  const { lines, report } = await runProgram(source, { seed, faultPhaseUs: seconds(2) });
  expect(report.violation).toBeNull();
  expect(lines.map((line) => `${line.slice('1: '.length)}\n`).join('')).toBe(nativeOutput);
});

it('may run statements out of order outside db.serialize()', async () => {
  const source = `import sqlite3 from ${quotedSqlite3Path};
    const db = new sqlite3.Database(':memory:');
    db.run('create table t (a)');
    db.run('insert into t values (1)', (error) => console.log(error?.message ?? 'inserted'));`;
  const outcomes = new Set<string | undefined>();
  for (let seed = 1; seed <= 30 && outcomes.size < 2; seed++)
    outcomes.add((await runProgram(source, { seed })).lines[0]);
  expect(outcomes).toEqual(new Set(['1: inserted', '1: SQLITE_ERROR: no such table: t']));
});
