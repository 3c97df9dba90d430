import { expect, it } from 'vitest';
import { runProgram } from '../../../test/node/run-program.ts';

const realModule = process.getBuiltinModule('node:sqlite');

async function runWithSqlite(source: string): Promise<string[]> {
  const { lines, report } = await runProgram(`import * as sqlite from 'node:sqlite'; ${source}`);
  expect(report.violation).toBeNull();
  return lines.map((line) => line.slice('1: '.length));
}

it('has every export and method of the running Node’s node:sqlite', async () => {
  const listMethods = ({ prototype }: { prototype: object }) => JSON.stringify(Object.getOwnPropertyNames(prototype));
  const lines = await runWithSqlite(`
    const findMissing = (object, names) => names.filter((name) => !(name in object));
    console.log(JSON.stringify([
      ...findMissing(sqlite, ${JSON.stringify(Object.keys(realModule))}),
      ...findMissing(sqlite.DatabaseSync.prototype, ${listMethods(realModule.DatabaseSync)}),
      ...findMissing(sqlite.StatementSync.prototype, ${listMethods(realModule.StatementSync)}),
    ]));`);
  expect(lines).toEqual(['[]']);
});

it('has Database and Statement as second names of its classes', async () => {
  const lines = await runWithSqlite(`
    console.log(sqlite.Database === sqlite.DatabaseSync, sqlite.Statement === sqlite.StatementSync);`);
  expect(lines).toEqual(['true true']);
});

it('releases the lock of a closed statement, and refuses to run it again', async () => {
  const lines = await runWithSqlite(`
    const reader = new sqlite.DatabaseSync('a.db');
    reader.exec('create table t (a); insert into t values (1), (2)');
    const statement = reader.prepare('select a from t');
    const rows = statement.iterate();
    rows.next();
    statement[Symbol.dispose]();
    new sqlite.DatabaseSync('a.db').exec('delete from t');
    statement[Symbol.dispose]();
    for (const use of [() => statement.get(), () => rows.next(), () => statement.close()]) {
      try {
        use();
      } catch (error) {
        console.log(error.code);
      }
    }`);
  expect(lines).toEqual(Array(3).fill('ERR_INVALID_STATE'));
});
