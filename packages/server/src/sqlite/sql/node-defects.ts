/**
 * Detects whether this version of `node:sqlite` alters values. Fixes are backported unevenly, so the behaviour is probed
 * instead of the version.
 */
import type { DatabaseSync } from 'node:sqlite';
import { openDatabase } from './database.ts';

/** Returns what this Node gets wrong, as the rest of a sentence, or null. */
export function findNodeDefect(): string | null {
  if (process.getBuiltinModule('node:sqlite') === undefined) return 'has no node:sqlite';
  const database = openDatabase(':memory:');
  try {
    return probe(database);
  } finally {
    database.close();
  }
}

function probe(database: DatabaseSync): string | null {
  const { text, blob } = database.prepare("select char(0) as text, x'' as blob").get() ?? {};
  if (text === '') return 'reads text only up to a NUL character';
  const echo = database.prepare('select ? as value');
  if ([blob, new ArrayBuffer(1)].some((value) => echo.get(value as Uint8Array)?.['value'] === null))
    return 'stores some binary values as NULL';
  database.exec('create table probe (value)');
  const { changes } = database.prepare('insert into probe values (1) returning value').run();
  return changes === 1 ? null : 'miscounts the changes of a statement with RETURNING';
}
