import { createHash } from 'node:crypto';
import type { DatabaseSync } from 'node:sqlite';
import { openDatabase } from '../sql/database.ts';

/** SQL functions that read the clock unless they get a time, each with the number of arguments before that time. */
const TIMES: Readonly<Record<string, number>> = {
  date: 0,
  time: 0,
  datetime: 0,
  julianday: 0,
  unixepoch: 0,
  strftime: 1,
  timediff: 0,
};
const CURRENT = ['date', 'time', 'timestamp'];

/**
 * Makes the clock and randomness deterministic, because each member executes the SQL at a different time. Call the
 * returned function before each migration with its time and log index, from which the values are derived.
 */
export function replaceClock(database: DatabaseSync): (atMs: number, entry: number) => void {
  const real = openDatabase(':memory:');
  let [now, seed, drawn] = ['', 0, 0];
  const call = (name: string, ...values: unknown[]): string => {
    const marks = values.map(() => '?').join(', ');
    return real.prepare(`select ${name}(${marks}) as value`).get(...(values as string[]))?.['value'] as string;
  };
  const options = { varargs: true, deterministic: true };
  for (const [name, before] of Object.entries(TIMES)) {
    database.function(name, options, (...values: unknown[]) => {
      const given = values.length > before ? values : [...values, 'now'];
      return call(name, ...given.map((value) => (String(value).toLowerCase() === 'now' ? now : value)));
    });
  }
  for (const name of CURRENT) {
    database.function(`current_${name}`, options, () => call(name === 'timestamp' ? 'datetime' : name, now));
  }
  const draw = (): Buffer => createHash('sha512').update(`${seed}/${drawn++}`).digest();
  database.function('random', { varargs: true }, () => draw().readBigInt64LE());
  database.function('randomblob', { varargs: true }, (length: unknown) => {
    const bytes = Buffer.alloc(Math.max(1, Number(length)));
    for (let filled = 0; filled < bytes.length; filled += 64) draw().copy(bytes, filled);
    return bytes;
  });
  return (atMs, entry) => {
    [now, seed, drawn] = [new Date(atMs).toISOString(), entry, 0];
  };
}
