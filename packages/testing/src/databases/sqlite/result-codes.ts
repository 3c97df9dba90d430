/**
 * The names of SQLite's result codes, indexed by primary code. Each entry is the primary name followed by the suffixes
 * of its extended codes, in order. `-` stands for an unused code.
 */
const CODES = [
  ...['OK', 'ERROR MISSING_COLLSEQ RETRY SNAPSHOT', 'INTERNAL', 'PERM', 'ABORT - ROLLBACK', 'BUSY RECOVERY SNAPSHOT'],
  ...['LOCKED SHAREDCACHE VTAB', 'NOMEM', 'READONLY RECOVERY CANTLOCK ROLLBACK DBMOVED', 'INTERRUPT'],
  'IOERR READ SHORT_READ WRITE FSYNC DIR_FSYNC TRUNCATE FSTAT UNLOCK RDLOCK DELETE',
  ...['CORRUPT VTAB SEQUENCE INDEX', 'NOTFOUND', 'FULL', 'CANTOPEN', 'PROTOCOL', 'EMPTY', 'SCHEMA', 'TOOBIG'],
  'CONSTRAINT CHECK COMMITHOOK FOREIGNKEY FUNCTION NOTNULL PRIMARYKEY TRIGGER UNIQUE VTAB ROWID PINNED DATATYPE',
  ...['MISMATCH', 'MISUSE', 'NOLFS', 'AUTH', 'FORMAT', 'RANGE', 'NOTADB'],
].map((names) => names.split(' '));

/** The primary result codes by their names, such as `BUSY`. */
export const PRIMARY_CODES = Object.fromEntries(CODES.map(([name = ''], code) => [name, code]));

/** Returns the name of a result code, such as `SQLITE_CONSTRAINT_UNIQUE`. */
export function getCodeName(code: number): string {
  const names = CODES[code & 0xff] ?? [];
  return ['SQLITE', names[0], ...(code > 0xff ? [names[code >> 8]] : [])].join('_');
}
