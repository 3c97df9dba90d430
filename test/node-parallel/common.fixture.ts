/**
 * Replaces the `common` helpers of Node's test suite, as far as the selected tests use them. It runs both in real Node
 * and in the simulator.
 */
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import { Duplex } from 'node:stream';
import { pathToFileURL } from 'node:url';
import { inspect } from 'node:util';

type Act = (...args: unknown[]) => unknown;

const SKIPPED = 77;
const KILLED = 137;
const EXIT_CODE = '/var/exit-code';
const expected: { readonly place: Error; readonly isMet: () => boolean }[] = [];

process.on('exit', (code) => {
  const missed = expected.find(({ isMet }) => !isMet());
  if (code === 0 && missed !== undefined) throw missed.place;
});

// A member's process exits on an empty event loop only after SIGTERM, and is then restarted. The restarted process
// exits with the first one's exit code.
if (process.env['MEMBER'] !== undefined) {
  if (fs.existsSync(EXIT_CODE)) process.exit(Number(fs.readFileSync(EXIT_CODE, 'utf8')));
  fs.writeFileSync(EXIT_CODE, String(KILLED));
  process.once('SIGTERM', () => {});
  process.on('exit', (code) => fs.writeFileSync(EXIT_CODE, String(code)));
}

function counted(first: unknown, second: unknown, isEnough: (calls: number, wanted: number) => boolean): Act {
  const act = typeof first === 'function' ? first : () => {};
  const wanted = Number(typeof first === 'number' ? first : (second ?? 1));
  let calls = 0;
  const place = new Error('A function was not called as often as expected');
  expected.push({ place, isMet: () => isEnough(calls, wanted) });
  function wrapped(this: unknown, ...args: unknown[]): unknown {
    calls++;
    return act.apply(this, args);
  }
  return Object.defineProperties(wrapped, { name: { value: act.name }, length: { value: act.length } });
}

const mustCall = (act?: unknown, times?: number): Act => counted(act, times, (calls, wanted) => calls === wanted);

function viewsOf({ buffer, byteOffset, byteLength }: Uint8Array): ArrayBufferView[] {
  const kinds = [Int8Array, Uint8Array, Int16Array, Uint32Array, Float64Array, BigInt64Array];
  const fitting = kinds.filter(({ BYTES_PER_ELEMENT: size }) => byteLength % size === 0 && byteOffset % size === 0);
  const views = fitting.map((Kind) =>
    Reflect.construct(Kind, [buffer, byteOffset, byteLength / Kind.BYTES_PER_ELEMENT]),
  );
  return [...views, new DataView(buffer, byteOffset, byteLength)];
}

function received(value: unknown): string {
  if (value === null || value === undefined) return ` Received ${value}`;
  if (typeof value === 'function') return ` Received function ${value.name}`;
  if (typeof value !== 'object') return ` Received type ${typeof value} (${inspect(value)})`;
  return ` Received ${value.constructor?.name ? `an instance of ${value.constructor.name}` : inspect(value, { depth: -1 })}`;
}

const folder = String(process.env['SCRATCH']);

export const index = {
  ...{ hasCrypto: true, hasIntl: true, hasIPv6: false, hasOpenSSL3: true, isLinux: true, isMainThread: true },
  localhostIPv4: '127.0.0.1',
  PIPE: path.join(folder, 'pipe'),
  mustCall,
  mustCallAtLeast: (act?: unknown, times?: number) => counted(act, times, (calls, least) => calls >= least),
  mustSucceed: (act?: Act, times?: number) =>
    mustCall(function (this: unknown, error: unknown, ...results: unknown[]) {
      assert.ifError(error);
      return act?.apply(this, results);
    }, times),
  mustNotCall: (message = 'The function should not have been called') => {
    const place = new Error(message);
    return () => {
      throw place;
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
  getArrayBufferViews: viewsOf,
  getBufferSources: (bytes: Uint8Array) => [...viewsOf(bytes), Uint8Array.from(bytes).buffer],
  invalidArgTypeHelper: received,
  runWithInvalidFD: (act: Act) => act(2 ** 30),
  canCreateSymLink: () => true,
  allowGlobals: () => {},
  printSkipMessage: () => {},
  skip: () => process.exit(SKIPPED),
};

export const tmpdir = {
  path: folder,
  refresh: () => {
    fs.rmSync(folder, { recursive: true, force: true });
    fs.mkdirSync(folder, { recursive: true });
  },
  resolve: (...parts: string[]) => path.resolve(folder, ...parts),
  fileURL: (...parts: string[]) => pathToFileURL(path.resolve(folder, ...parts)),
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
  readonly #done: Act;

  constructor(limit: number, done: Act) {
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
  const side = (other: () => Duplex): Duplex =>
    new Duplex({
      read: () => {},
      write: (chunk, _encoding, done) => process.nextTick(() => done(void other().push(chunk))),
      final: (done) => done(void other().push(null)),
    });
  const clientSide = side(() => serverSide);
  const serverSide: Duplex = side(() => clientSide);
  return { clientSide, serverSide };
}
