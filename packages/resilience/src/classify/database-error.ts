/** Classifies the error codes of common databases: who is at fault, and whether the statement was executed. */
import type { OutcomeClass } from './outcome-class.ts';

type Fields = Readonly<Record<string, unknown>>;

/**
 * Returns the outcome class of a database error, or undefined if the error is not recognized. The class `client` means
 * that the caller is at fault. `classify.ts` describes all classes.
 */
export function classifyDatabaseError(error: object, message: string): OutcomeClass | undefined {
  const { name, code, sqlState, errno, errcode, number, class: severity } = error as Fields;
  if (typeof name === 'string' && ORM_VALIDATION_ERROR.test(name)) return 'client';
  if (name === 'ValidationError' && '_message' in error) return 'client'; // Mongoose
  if (typeof sqlState === 'string') return classifySqlState(sqlState, errno);
  if (typeof number === 'number' && typeof severity === 'number') return classifySqlServer(number, severity);
  if (typeof code === 'number' && typeof name === 'string' && name.startsWith('Mongo')) {
    return MONGO_OUTCOMES.get(code) ?? 'client';
  }
  if (typeof code === 'string') return classifyCode(code, errcode);
  return REDIS_CLIENT_ERROR.test(message) ? 'client' : undefined;
}

/** Validation errors that ORMs throw before they query the database. */
const ORM_VALIDATION_ERROR = /^(PrismaClientValidation|SequelizeValidation|Cast)Error$/;

function classifyCode(code: string, errcode: unknown): OutcomeClass | undefined {
  if (/^P[12]\d{3}$/.test(code)) return PRISMA_OUTCOMES.get(code) ?? (code.startsWith('P2') ? 'client' : undefined);
  if (/^[\dA-Z]{5}$/.test(code)) return classifySqlState(code, undefined);
  if (code.startsWith('SQLITE_'))
    return classifySqlite(SQLITE_NAMES.findIndex((name) => code.startsWith(`SQLITE_${name}`)));
  if (code === 'ERR_SQLITE_ERROR' && typeof errcode === 'number') return classifySqlite(errcode % 256);
  return ORACLE_OUTCOMES.find(([pattern]) => pattern.test(code))?.[1];
}

// ── SQLSTATE: PostgreSQL, MySQL, MariaDB ───────────────────────────────────────────────────────────────────────

const SQLSTATE_OUTCOMES: ReadonlyMap<string, OutcomeClass> = new Map([
  ['08001', 'refused'],
  ['08004', 'refused'],
  ['25006', 'refused'], // a write on a replica, after the leader changed
  ['40002', 'client'],
  ['40003', 'unknown'], // the server does not know how the statement ended
  ['53300', 'refused'],
  ['55P03', 'conflict'],
  ['57P01', 'unknown'], // the server ended the connection
  ['57P02', 'unknown'],
  ['57P03', 'refused'],
  ['57P05', 'unknown'],
]);

/**
 * SQLSTATE classes for which the caller is at fault: unsupported features, bad data, violated constraints, rejected
 * logins, missing databases and schemas, syntax and permission errors, exceeded statement limits, and errors raised by
 * a procedure.
 */
const CLIENT_CLASSES = new Set(['0A', '21', '22', '23', '28', '3D', '3F', '42', '44', '45', '54', 'P0']);

function classifySqlState(state: string, errno: unknown): OutcomeClass | undefined {
  const outcomeClass =
    (typeof errno === 'number' ? MYSQL_OUTCOMES.get(errno) : undefined) ?? SQLSTATE_OUTCOMES.get(state);
  if (outcomeClass !== undefined) return outcomeClass;
  if (state.startsWith('08')) return 'unknown';
  if (state.startsWith('40')) return 'conflict';
  if (CLIENT_CLASSES.has(state.slice(0, 2))) return 'client';
  // MySQL reports most errors with the generic state HY000, so classify them by error number.
  return state === 'HY000' && typeof errno === 'number' ? classifyMysqlNumber(errno) : undefined;
}

/** MySQL and MariaDB errors that cannot be classified by SQLSTATE alone. */
const MYSQL_OUTCOMES: ReadonlyMap<number, OutcomeClass> = new Map([
  [1_020, 'conflict'], // the row has changed since it was read
  [1_203, 'refused'], // too many connections for this user
  [1_205, 'conflict'], // waited too long for a lock
  [1_226, 'limited'], // too many queries from this user
  [1_290, 'refused'], // read-only, after the leader changed
  [1_836, 'refused'],
  [3_572, 'conflict'], // NOWAIT, and the lock is held
  [45_028, 'refused'], // the MariaDB client's pool has no free connection
]);

/** Server faults: corrupt tables, full disks, out of memory, lost threads, interrupted statements. */
const MYSQL_SERVER_FAULTS = new Set([
  ...[1_053, 1_105, 1_114, 1_119, 1_135, 1_180, 1_181, 1_194, 1_195, 1_197, 1_206, 1_296, 1_297, 1_317, 1_436, 1_637],
  ...[1_712, 1_814, 1_815, 1_878, 3_024, 3_100, 3_168, 3_169, 3_170],
]);

function classifyMysqlNumber(errno: number): OutcomeClass | undefined {
  const isServerFault = (errno > 1_010 && errno < 1_042 && errno !== 1_031) || MYSQL_SERVER_FAULTS.has(errno);
  if (isServerFault) return 'unclassified';
  // Error numbers in this range come from the server. Higher numbers come from the client library.
  return errno >= 1_000 && errno < 7_000 ? 'client' : undefined;
}

// ── others ─────────────────────────────────────────────────────────────────────────────────────────────────────

const PRISMA_OUTCOMES: ReadonlyMap<string, OutcomeClass> = new Map([
  ['P1000', 'client'],
  ['P1001', 'refused'],
  ['P1002', 'unknown'],
  ['P1003', 'client'],
  ['P1008', 'unknown'],
  ['P1010', 'client'],
  ['P1017', 'unknown'],
  ['P2024', 'refused'],
  ['P2028', 'unclassified'],
  ['P2034', 'conflict'],
  ['P2037', 'refused'],
]);

const ORACLE_OUTCOMES: readonly (readonly [RegExp, OutcomeClass])[] = [
  [/^ORA-(00054|00060|08177)$/, 'conflict'],
  [/^(ORA-(03113|03114|03135)|NJS-500)$/, 'unknown'],
  // Violated constraints, unknown names, permissions, unparsable dates and numbers, and errors raised by a procedure.
  [/^ORA-(00001|009\d\d|01031|014\d\d|017\d\d|018[2-8]\d|0229\d|06502|12899|20\d{3})$/, 'client'],
];

/**
 * The names of SQLite's primary result codes, indexed by code. An extended code has the primary name as its prefix, and
 * the primary code in its low byte.
 */
const SQLITE_NAMES = [
  ...['OK', 'ERROR', 'INTERNAL', 'PERM', 'ABORT', 'BUSY', 'LOCKED', 'NOMEM', 'READONLY', 'INTERRUPT', 'IOERR'],
  ...['CORRUPT', 'NOTFOUND', 'FULL', 'CANTOPEN', 'PROTOCOL', 'EMPTY', 'SCHEMA', 'TOOBIG', 'CONSTRAINT', 'MISMATCH'],
  ...['MISUSE', 'NOLFS', 'AUTH', 'FORMAT', 'RANGE'],
];
const SQLITE_CLIENT_ERRORS = new Set([
  'ERROR',
  'READONLY',
  'TOOBIG',
  'CONSTRAINT',
  'MISMATCH',
  'MISUSE',
  'AUTH',
  'RANGE',
]);

function classifySqlite(resultCode: number): OutcomeClass | undefined {
  const name = SQLITE_NAMES[resultCode] ?? '';
  if (name === 'BUSY' || name === 'LOCKED') return 'conflict';
  return SQLITE_CLIENT_ERRORS.has(name) ? 'client' : undefined;
}

/** MongoDB's error codes. Any other code means that the server rejected the operation. */
const MONGO_OUTCOMES: ReadonlyMap<number, OutcomeClass> = new Map([
  // The server lost a connection, stepped down, shut down or timed out during the operation.
  ...mongoEntries('unknown', [6, 7, 50, 64, 89, 91, 189, 202, 262, 9_001, 11_600, 11_601, 11_602]),
  ...mongoEntries('refused', [133, 134, 10_058, 10_107, 13_388, 13_435, 13_436]),
  ...mongoEntries('conflict', [24, 46, 112, 117, 225, 246, 251, 267]),
  ...mongoEntries('unclassified', [1, 8, 43, 96, 100, 237, 384, 391, 8_000, 14_031]),
  [462, 'limited'],
]);

function mongoEntries(outcomeClass: OutcomeClass, codes: readonly number[]): [number, OutcomeClass][] {
  return codes.map((code) => [code, outcomeClass]);
}

/**
 * SQL Server errors that are classified by number. For all others, severities 11 to 16 mean that the caller is at
 * fault.
 */
const SQL_SERVER_OUTCOMES: ReadonlyMap<number, OutcomeClass> = new Map([
  [1_205, 'conflict'],
  [1_222, 'conflict'],
  [3_960, 'conflict'],
  // Azure: busy, or moving the database to another host.
  [10_928, 'limited'],
  [10_929, 'limited'],
  [40_197, 'unknown'],
  [40_501, 'limited'],
  [40_613, 'refused'],
]);

function classifySqlServer(errorNumber: number, severity: number): OutcomeClass {
  return SQL_SERVER_OUTCOMES.get(errorNumber) ?? (severity >= 11 && severity <= 16 ? 'client' : 'unclassified');
}

const REDIS_CLIENT_ERROR =
  /^(ERR (?!max number of clients)|(WRONGTYPE|WRONGPASS|NOAUTH|NOPERM|NOSCRIPT|BUSYGROUP|NOGROUP) )/;
