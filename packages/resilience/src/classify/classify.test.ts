import { describe, expect, test } from 'vitest';
import { httpError, refusedError, resetError } from '../../test/policy-support.ts';
import { ResilienceError } from '../base/outcome.ts';
import { classify, isTargetFailure } from './classify.ts';

type Fields = Readonly<Record<string, unknown>>;

const error = (message: string, fields: Fields = {}): Error => Object.assign(new Error(message), fields);
const typeError = (message: string, cause?: unknown): Error => Object.assign(new TypeError(message), { cause });
const mysqlError = (code: string, errno: number, sqlState = 'HY000'): Error =>
  error('some message', { code, errno, sqlState });
const mongoError = (code: number): Error => error('some message', { name: 'MongoServerError', code });
const grpcError = (code: number, name: string, details = 'some message'): Error =>
  error(`${code} ${name}: ${details}`, { code, details, metadata: {} });
const awsError = (name: string, httpStatusCode: number, fields: Fields = {}): Error =>
  error('some message', { name, $fault: 'client', $metadata: { httpStatusCode, attempts: 1 }, ...fields });
const graphqlError = (...codes: unknown[]): Error =>
  error('some message', { response: { status: 200, errors: codes.map((code) => ({ extensions: { code } })) } });
const polderError = (code: string, outcome: string, message = 'some message'): Error =>
  error(message, { name: 'ClientError', code, outcome });
const jsonSyntaxError = (): unknown => {
  try {
    return JSON.parse('<html>Bad gateway</html>');
  } catch (syntaxError) {
    return syntaxError;
  }
};
const classifyThrown = (thrown: unknown) => classify({ ok: false, error: thrown });
const countsAgainstTarget = (thrown: unknown) => isTargetFailure({ ok: false, error: thrown });

describe('an error that leaves the outcome unknown', () => {
  const socketError = error('other side closed', { name: 'SocketError', code: 'UND_ERR_SOCKET' });
  test.each<[string, unknown]>([
    ['fetch in Node', typeError('fetch failed', socketError)],
    ['fetch in Node, a truncated response', typeError('terminated', socketError)],
    ['fetch in Node, a garbled response', typeError('fetch failed', error('no HTTP', { name: 'HTTPParserError' }))],
    ['Chromium', typeError('Failed to fetch')],
    ['Chromium, a truncated response', typeError('network error')],
    ['Firefox', typeError('NetworkError when attempting to fetch resource.')],
    ['Firefox, a truncated response', typeError('Error in input stream')],
    ['Safari', typeError('Load failed')],
    ['Safari, connection lost', typeError('The network connection was lost.')],
    ['Deno', typeError('error sending request for url (http://a/): connection closed before message completed')],
    ['Bun', error('The socket connection was closed unexpectedly.', { code: 'ConnectionClosed' })],
    ['React Native', typeError('Network request failed')],
    ['node:http', error('socket hang up', { code: 'ECONNRESET' })],
    ['node:http, a garbled response', error('Parse Error: Expected HTTP/', { code: 'HPE_INVALID_CONSTANT' })],
    ['axios in browsers', error('Network Error', { name: 'AxiosError', code: 'ERR_NETWORK' })],
    [
      'axios, a truncated response',
      error('stream has been aborted', { code: 'ERR_BAD_RESPONSE', response: { status: 200 } }),
    ],
    ['got', error('wrong JSON', { name: 'ParseError', code: 'ERR_BODY_PARSE_FAILURE', response: { statusCode: 200 } })],
    ['ky', error('Request failed due to a network error', { name: 'NetworkError', cause: typeError('fetch failed') })],
    ['pg', error('Connection terminated unexpectedly')],
    ['pg, the server shuts down', error('terminating connection', { code: '57P01' })],
    ['mysql2', error('Connection lost: The server closed the connection.', { code: 'PROTOCOL_CONNECTION_LOST' })],
    ['ioredis', error('Connection is closed.')],
    ['ioredis, in a pipeline', error('Command aborted due to connection close', { name: 'AbortError' })],
    ['ioredis, no response', error('Command timed out')],
    ['mongodb while writing', error('unexpected error writing to socket', { name: 'MongoNetworkError' })],
    ['mongodb', error('connection 3 to 127.0.0.1:27017 closed', { name: 'MongoNetworkError' })],
    ['an HTML page instead of JSON', jsonSyntaxError()],
    ['node-fetch, an HTML page', error('invalid json response body at http://a/ reason: <', { name: 'FetchError' })],
    [
      'an error nested three causes deep',
      error('a', { cause: error('b', { cause: error('c', { cause: resetError() }) }) }),
    ],
    ['one of several attempts', new AggregateError([refusedError(), resetError()], 'all failed')],
    ["a program's own 503 for a lost connection", Object.assign(httpError(503), { cause: resetError() })],
    ['a wrapped timeout', error('no user', { cause: new ResilienceError('TIMEOUT', 'too late') })],
    ['an abort by AbortSignal.timeout', error('aborted', { name: 'AbortError', cause: { name: 'TimeoutError' } })],
    ['gRPC INTERNAL', grpcError(13, 'INTERNAL')],
    ['gRPC UNKNOWN', grpcError(2, 'UNKNOWN')],
    ['gRPC DEADLINE_EXCEEDED', grpcError(4, 'DEADLINE_EXCEEDED')],
    ['GraphQL, a resolver that failed', graphqlError('BAD_USER_INPUT', 'INTERNAL_SERVER_ERROR')],
    ['GraphQL, an error without a code', graphqlError(undefined)],
    ['AWS', awsError('InternalServerError', 500, { $fault: 'server' })],
    ['a status in the message: 504', error('HTTP error! status: 504')],
    ['a status in the message: 500', error('Request failed with status code 500')],
    ['a status in the message: 502', error('502 Bad Gateway')],
    ["Polder's client", polderError('Timeout', 'unknown')],
    [
      "Polder's client, aborted by AbortSignal.timeout",
      Object.assign(polderError('Aborted', 'unknown'), { cause: { name: 'TimeoutError' } }),
    ],
    ['MongoDB, a primary that stepped down', mongoError(189)],
  ])('%s', (_, thrown) => {
    expect(classifyThrown(thrown)).toBe('unknown');
    expect(countsAgainstTarget(thrown)).toBe(true);
  });
});

test.each<[string, unknown]>([
  ['fetch', typeError('fetch failed', refusedError())],
  ['axios over fetch', error('Network Error', { code: 'ERR_NETWORK', cause: refusedError() })],
  ['a timeout while connecting', error('connect ETIMEDOUT 10.0.0.1:80', { code: 'ETIMEDOUT', syscall: 'connect' })],
  [
    'TLS that was never established',
    error('Client network socket disconnected before secure TLS connection was established', { code: 'ECONNRESET' }),
  ],
  ['Deno', typeError('error sending request for url (http://a/): client error (Connect): tcp connect error')],
  ['Safari', typeError('Could not connect to the server.')],
  [
    'pg-pool',
    error('Connection terminated due to connection timeout', { cause: error('Connection terminated unexpectedly') }),
  ],
  ['mongodb', error('connect ECONNREFUSED 127.0.0.1:1', { name: 'MongoServerSelectionError', cause: refusedError() })],
  ['PostgreSQL with too many clients', error('sorry, too many clients already', { code: '53300' })],
  ['a write on a PostgreSQL replica', error('cannot execute INSERT', { code: '25006' })],
  ['MySQL with too many connections for one user', mysqlError('ER_TOO_MANY_USER_CONNECTIONS', 1_203, '42000')],
  ["MariaDB's client without a free connection", mysqlError('ER_GET_CONNECTION_TIMEOUT', 45_028)],
  [
    'grpc-js',
    grpcError(14, 'UNAVAILABLE', 'No connection established. Last error: Error: connect ECONNREFUSED 127.0.0.1:1'),
  ],
  ["Polder's registers without a majority", polderError('NoMajority', 'notApplied')],
  ["Polder's registers behind a session", polderError('BehindToken', 'notApplied')],
  ["Polder's client without a leader", polderError('NoLeader', 'notApplied')],
  [
    "Polder's client, a read that timed out",
    polderError('Timeout', 'notApplied', 'There was no answer within 5000 ms.'),
  ],
])('work that certainly never started is classified as refused: %s', (_, thrown) => {
  expect(classifyThrown(thrown)).toBe('refused');
  expect(countsAgainstTarget(thrown)).toBe(true);
});

test.each<[string, unknown]>([
  ['PostgreSQL', error('duplicate key value', { code: '23505', severity: 'ERROR' })],
  ['PostgreSQL, wrapped by an ORM', error('Failed query', { cause: error('duplicate key value', { code: '23505' }) })],
  ['MySQL', error('Duplicate entry', { code: 'ER_DUP_ENTRY', errno: 1_062, sqlState: '23000' })],
  ['SQL Server', error('Violation of UNIQUE KEY', { code: 'EREQUEST', number: 2_627, class: 14 })],
  ['Oracle', error('unique constraint violated', { code: 'ORA-00001' })],
  ['SQLite', error('UNIQUE constraint failed', { code: 'SQLITE_CONSTRAINT_UNIQUE' })],
  ['node:sqlite', error('UNIQUE constraint failed', { code: 'ERR_SQLITE_ERROR', errcode: 2_067 })],
  ['MongoDB', error('E11000 duplicate key', { name: 'MongoServerError', code: 11_000 })],
  ['Redis', error('WRONGTYPE Operation against a key', { name: 'ReplyError' })],
  ['Prisma', error('Unique constraint failed', { code: 'P2002' })],
  ['MySQL, a violated CHECK', mysqlError('ER_CHECK_CONSTRAINT_VIOLATED', 3_819)],
  ['MySQL, a string instead of a number', mysqlError('ER_TRUNCATED_WRONG_VALUE_FOR_FIELD', 1_366)],
  ['MySQL, a missing required column', mysqlError('ER_NO_DEFAULT_FOR_FIELD', 1_364)],
  ['MongoDB, an invalid regular expression', mongoError(51_091)],
  ['MongoDB, a rejected document', mongoError(121)],
  ['Oracle, a violated CHECK', error('check constraint violated', { code: 'ORA-02290' })],
  ['Oracle, an invalid date', error('not a valid month', { code: 'ORA-01843' })],
  ['SQLite, a violated CHECK', error('CHECK constraint failed', { code: 'SQLITE_CONSTRAINT_CHECK' })],
  ['Mongoose', error('Path `name` is required', { name: 'ValidationError', _message: 'User validation failed' })],
])("a statement that the database rejects is the caller's fault: %s", (_, thrown) => {
  expect(classifyThrown(thrown)).toBe('client');
  expect(countsAgainstTarget(thrown)).toBe(false);
});

test.each<[string, unknown]>([
  ['gRPC NOT_FOUND', grpcError(5, 'NOT_FOUND')],
  ['gRPC ALREADY_EXISTS', grpcError(6, 'ALREADY_EXISTS')],
  ['gRPC UNAUTHENTICATED', grpcError(16, 'UNAUTHENTICATED')],
  ['protobuf-ts', error('no such user', { name: 'RpcError', code: 'NOT_FOUND', metadata: {} })],
  ['AWS, a missing object', awsError('NoSuchKey', 404)],
  ['AWS, a condition that did not hold', awsError('ConditionalCheckFailedException', 400)],
  ['a declined card', error('Your card was declined.', { type: 'StripeCardError', statusCode: 402 })],
  ['GraphQL', graphqlError('BAD_USER_INPUT')],
  ['GitHub', error('no', { response: { status: 200, errors: [{ type: 'NOT_FOUND', path: ['user'] }] } })],
  ['Google', error('No such object', { code: 404, errors: [{ reason: 'notFound' }] })],
  ['a status in the message', error('HTTP error! status: 404')],
  ["Polder's client, a value that is too large", polderError('TooLarge', 'notApplied')],
])("a rejected request is the caller's fault, and does not count against the target: %s", (_, thrown) => {
  expect(classifyThrown(thrown)).toBe('client');
  expect(countsAgainstTarget(thrown)).toBe(false);
});

test.each<[string, unknown]>([
  ['PostgreSQL, a deadlock', error('deadlock detected', { code: '40P01' })],
  ['PostgreSQL, a serialization failure', error('could not serialize access', { code: '40001' })],
  ['SQL Server', error('deadlock victim', { code: 'EREQUEST', number: 1_205, class: 13 })],
  ['MySQL, a deadlock', mysqlError('ER_LOCK_DEADLOCK', 1_213, '40001')],
  ['MySQL, a lock wait timeout', mysqlError('ER_LOCK_WAIT_TIMEOUT', 1_205)],
  ['MongoDB', mongoError(112)],
  ['Oracle', error('deadlock detected', { code: 'ORA-00060' })],
  ['SQLite', error('database is locked', { code: 'SQLITE_BUSY' })],
  ['Prisma', error('Transaction failed due to a write conflict', { code: 'P2034' })],
  ['gRPC', grpcError(10, 'ABORTED')],
  [
    'DynamoDB',
    awsError('TransactionCanceledException', 400, { CancellationReasons: [{ Code: 'TransactionConflict' }] }),
  ],
  ["Polder's client, a contended lock", Object.assign(polderError('Timeout', 'notApplied'), { isContended: true })],
])('a conflict is retryable, and does not count against the target: %s', (_, thrown) => {
  expect(classifyThrown(thrown)).toBe('conflict');
  expect(countsAgainstTarget(thrown)).toBe(false);
});

test.each<[string, unknown]>([
  ['HTTP', httpError(429)],
  ['gRPC', grpcError(8, 'RESOURCE_EXHAUSTED')],
  ['AWS', awsError('ThrottlingException', 400)],
  ['GraphQL', graphqlError('THROTTLED')],
  ["Polder's client", polderError('TooManyRequests', 'notApplied')],
  ['a wrapped 429', error('no user', { cause: httpError(429) })],
])('rate limiting is retryable, and does not count against the target: %s', (_, thrown) => {
  expect(classifyThrown(thrown)).toBe('limited');
  expect(countsAgainstTarget(thrown)).toBe(false);
});

test.each<[string, unknown]>([
  ['gRPC', grpcError(1, 'CANCELLED')],
  ["Polder's client", polderError('Aborted', 'unknown')],
  ["Polder's client after it was closed", polderError('Closed', 'notApplied')],
])('a cancelled call does not count against the target: %s', (_, thrown) => {
  expect(classifyThrown(thrown)).toBe('aborted');
  expect(countsAgainstTarget(thrown)).toBe(false);
});

test.each<[string, unknown]>([
  ['an unrecognised error', error('the backend failed')],
  ['a message that merely mentions a connection', error('no connection')],
  ['PostgreSQL, a full disk', error('could not extend file', { code: '53100' })],
  ['MySQL, a full disk', mysqlError('ER_DISK_FULL', 1_021)],
  ['a number that is not a status', error('received 450 of 500 bytes')],
  ['a response with an unexpected shape', error('Required', { name: 'ZodError', errors: [{ path: ['id'] }] })],
  [
    'an error that is its own cause',
    (() => {
      const cyclic = error('cyclic');
      return Object.assign(cyclic, { cause: cyclic });
    })(),
  ],
])('other errors are unclassified failures: %s', (_, thrown) => {
  expect(classifyThrown(thrown)).toBe('unclassified');
});

test('a programming error is classified as a bug even if its message mentions a connection', () => {
  expect(classifyThrown(typeError('connection.closed is not a function'))).toBe('bug');
  expect(classifyThrown(new SyntaxError('Invalid regular expression'))).toBe('bug');
});

test('a 503 is ambiguous, unless its cause shows that the connection was refused', () => {
  expect(classifyThrown(httpError(503))).toBe('unavailable');
  expect(classifyThrown(grpcError(14, 'UNAVAILABLE', 'Connection dropped'))).toBe('unavailable');
  expect(classifyThrown(Object.assign(httpError(503), { cause: refusedError() }))).toBe('refused');
  expect(countsAgainstTarget(httpError(503))).toBe(true);
});

test('an exhausted retry budget is classified by its cause', () => {
  const budgetExhaustedError = (cause: unknown) =>
    new ResilienceError('BUDGET_EXHAUSTED', 'no more', undefined, { cause });
  expect(countsAgainstTarget(budgetExhaustedError(refusedError()))).toBe(true);
  expect(countsAgainstTarget(budgetExhaustedError(httpError(429)))).toBe(false);
});
