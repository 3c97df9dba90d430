/**
 * Reimplements the `common` helpers of Node's test suite, as far as the selected tests need them. This file runs both
 * in real Node and in the simulator.
 */
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import { Duplex } from 'node:stream';
import { pathToFileURL } from 'node:url';
import { inspect } from 'node:util';

type Callback = (...args: unknown[]) => unknown;

const SKIPPED_EXIT_CODE = 77;
const KILLED_EXIT_CODE = 137;
const EXIT_CODE_FILE = '/var/exit-code';
const expectations: { readonly error: Error; readonly isMet: () => boolean }[] = [];

process.on('exit', (code) => {
  const unmetExpectation = expectations.find(({ isMet }) => !isMet());
  if (code === 0 && unmetExpectation !== undefined) throw unmetExpectation.error;
});

// In the simulator, an empty event loop ends a process only after SIGTERM, and the process is then restarted. Save the
// exit code, so that the restarted process can exit with it.
if (process.env['MEMBER'] !== undefined) {
  if (fs.existsSync(EXIT_CODE_FILE)) process.exit(Number(fs.readFileSync(EXIT_CODE_FILE, 'utf8')));
  fs.writeFileSync(EXIT_CODE_FILE, String(KILLED_EXIT_CODE));
  process.once('SIGTERM', () => {});
  process.on('exit', (code) => fs.writeFileSync(EXIT_CODE_FILE, String(code)));
}

function expectCalls(
  callbackOrCount: unknown,
  count: unknown,
  isSatisfied: (calls: number, expectedCalls: number) => boolean,
): Callback {
  const callback = typeof callbackOrCount === 'function' ? callbackOrCount : () => {};
  const expectedCalls = Number(typeof callbackOrCount === 'number' ? callbackOrCount : (count ?? 1));
  let calls = 0;
  const error = new Error('A function was not called as often as expected');
  expectations.push({ error, isMet: () => isSatisfied(calls, expectedCalls) });
  function countingWrapper(this: unknown, ...args: unknown[]): unknown {
    calls++;
    return callback.apply(this, args);
  }
  return Object.defineProperties(countingWrapper, {
    name: { value: callback.name },
    length: { value: callback.length },
  });
}

const mustCall = (callback?: unknown, times?: number): Callback =>
  expectCalls(callback, times, (calls, expectedCalls) => calls === expectedCalls);

function getArrayBufferViews({ buffer, byteOffset, byteLength }: Uint8Array): ArrayBufferView[] {
  const kinds = [Int8Array, Uint8Array, Int16Array, Uint32Array, Float64Array, BigInt64Array];
  const alignedKinds = kinds.filter(
    ({ BYTES_PER_ELEMENT: size }) => byteLength % size === 0 && byteOffset % size === 0,
  );
  const views = alignedKinds.map((Kind) =>
    Reflect.construct(Kind, [buffer, byteOffset, byteLength / Kind.BYTES_PER_ELEMENT]),
  );
  return [...views, new DataView(buffer, byteOffset, byteLength)];
}

function describeReceivedValue(value: unknown): string {
  if (value === null || value === undefined) return ` Received ${value}`;
  if (typeof value === 'function') return ` Received function ${value.name}`;
  if (typeof value !== 'object') return ` Received type ${typeof value} (${inspect(value)})`;
  return ` Received ${value.constructor?.name ? `an instance of ${value.constructor.name}` : inspect(value, { depth: -1 })}`;
}

const scratchDirectory = String(process.env['SCRATCH']);

/** The exports of Node's `test/common/index.js`. */
export const index = {
  ...{ hasCrypto: true, hasIntl: true, hasIPv6: false, hasOpenSSL3: true, isLinux: true, isMainThread: true },
  localhostIPv4: '127.0.0.1',
  PIPE: path.join(scratchDirectory, 'pipe'),
  mustCall,
  mustCallAtLeast: (callback?: unknown, times?: number) =>
    expectCalls(callback, times, (calls, minCalls) => calls >= minCalls),
  mustSucceed: (callback?: Callback, times?: number) =>
    mustCall(function (this: unknown, error: unknown, ...results: unknown[]) {
      assert.ifError(error);
      return callback?.apply(this, results);
    }, times),
  mustNotCall: (message = 'The function should not have been called') => {
    const error = new Error(message);
    return () => {
      throw error;
    };
  },
  expectsError: (shape: object, times?: number) =>
    mustCall((error: unknown) => {
      assert.throws(() => {
        throw error;
      }, shape);
      return true;
    }, times),
  expectWarning: () => process.on('warning', mustCall()),
  mustNotMutateObjectDeep: (value: unknown) => value,
  platformTimeout: (ms: number) => ms,
  getArrayBufferViews,
  getBufferSources: (bytes: Uint8Array) => [...getArrayBufferViews(bytes), Uint8Array.from(bytes).buffer],
  invalidArgTypeHelper: describeReceivedValue,
  runWithInvalidFD: (callback: Callback) => callback(2 ** 30),
  canCreateSymLink: () => true,
  allowGlobals: () => {},
  printSkipMessage: () => {},
  skip: () => process.exit(SKIPPED_EXIT_CODE),
};

export const tmpdir = {
  path: scratchDirectory,
  refresh: () => {
    fs.rmSync(scratchDirectory, { recursive: true, force: true });
    fs.mkdirSync(scratchDirectory, { recursive: true });
  },
  resolve: (...parts: string[]) => path.resolve(scratchDirectory, ...parts),
  fileURL: (...parts: string[]) => pathToFileURL(path.resolve(scratchDirectory, ...parts)),
};

const fixturesDir = path.join(import.meta.dirname, '../fixtures');

export const fixtures = {
  fixturesDir,
  path: (...parts: string[]) => path.join(fixturesDir, ...parts),
  fileURL: (...parts: string[]) => pathToFileURL(path.join(fixturesDir, ...parts)),
  readSync: (parts: string | string[], encoding?: BufferEncoding) =>
    fs.readFileSync(path.join(fixturesDir, ...[parts].flat()), { encoding: encoding ?? null }),
};

class Countdown {
  remaining: number;
  readonly #done: Callback;

  constructor(limit: number, done: Callback) {
    this.remaining = limit;
    this.#done = mustCall(done);
  }

  dec(): number {
    assert(this.remaining > 0, 'The countdown is over');
    if (--this.remaining === 0) this.#done();
    return this.remaining;
  }
}

export const countdown = Countdown;

export function duplexpair(): { clientSide: Duplex; serverSide: Duplex } {
  const createSide = (getPeer: () => Duplex): Duplex =>
    new Duplex({
      read: () => {},
      write: (chunk, _encoding, done) => process.nextTick(() => done(void getPeer().push(chunk))),
      final: (done) => done(void getPeer().push(null)),
    });
  const clientSide = createSide(() => serverSide);
  const serverSide: Duplex = createSide(() => clientSide);
  return { clientSide, serverSide };
}
