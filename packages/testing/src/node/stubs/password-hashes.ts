/**
 * Replacements for the native addons of bcrypt and argon2. A real hash takes 50 ms or more, which is too slow for
 * thousands of runs. Salts generated in the simulator therefore begin with a marker. With a marked salt, a cheap digest
 * of the same length replaces the real hash. With any other salt, such as one from a fixture, the real algorithm runs.
 */
import crypto, { createHash } from 'node:crypto';
import { createRequire } from 'node:module';
import { NotSimulated } from '../not-simulated.ts';
import type { System } from '../system.ts';
import type { ThreadPool } from '../thread-pool.ts';

type Data = string | Buffer;
type Callback<T> = (error: unknown, result?: T) => void;

const SALT_MARKER = 'Polder';
const MAX_CACHED_HASHES = 1_000;
/** The prefix of a bcrypt hash: version, cost and salt. */
const BCRYPT_SALT = /^\$2[ab]?\$(0[4-9]|[12]\d|3[01])\$[./A-Za-z\d]{22}/;
const BCRYPT_MAX_PASSWORD_BYTES = 72;
const ARGON2_TYPES = ['argon2d', 'argon2i', 'argon2id'] as const;
const ARGON2_VERSION = 0x13;

/** A cache of real hashes, keyed by a digest of their inputs. Every run requests the same few hashes. */
const realHashes = new Map<string, Data>();

export function createBcryptAddon(pool: ThreadPool, file: string): object {
  const encrypt = (data: Data, setting: string): string => {
    const [salt] = BCRYPT_SALT.exec(setting) ?? [];
    if (salt === undefined)
      throw new Error('Invalid salt. Salt must be in the form of: $Vers$log2(NumRounds)$saltvalue');
    const digest = digestParts(
      [salt.slice(salt.indexOf('$', 1)), Buffer.from(data).subarray(0, BCRYPT_MAX_PASSWORD_BYTES)],
      24,
    );
    if (salt.includes(`$${SALT_MARKER}`)) return salt + bcryptBase64(digest).slice(0, 31);
    return memoize(Buffer.concat([digest, Buffer.from(salt)]), () => loadRealBcrypt(file).hashSync(data, salt));
  };
  const compare = (data: Data, hash: string): boolean => BCRYPT_SALT.test(hash) && encrypt(data, hash) === hash;
  const runOnPool = <T>(compute: () => T, done: Callback<T>, kind?: 'passwordHash'): void =>
    settleCallback(pool.run(compute, kind), done);
  return {
    gen_salt_sync: bcryptSalt,
    gen_salt: (minor: string, rounds: number, random: Buffer, done: Callback<string>) =>
      runOnPool(() => bcryptSalt(minor, rounds, random), done),
    encrypt_sync: encrypt,
    encrypt: (data: Data, salt: string, done: Callback<string>) =>
      runOnPool(() => encrypt(data, salt), done, 'passwordHash'),
    compare_sync: compare,
    compare: (data: Data, hash: string, done: Callback<boolean>) =>
      runOnPool(() => compare(data, hash), done, 'passwordHash'),
    get_rounds: (hash: string): number => {
      const [, rounds] = /^\$2[a-z]?\$(\d\d)\$/.exec(hash) ?? [];
      if (rounds === undefined) throw new Error('invalid hash provided');
      return Number(rounds);
    },
  };
}

function bcryptSalt(minor: string, rounds: number, random: Buffer): string {
  const cost = String(Math.min(31, Math.max(4, Math.trunc(rounds)))).padStart(2, '0');
  return `$2${minor}$${cost}$${SALT_MARKER}${bcryptBase64(random).slice(SALT_MARKER.length, 22)}`;
}

function bcryptBase64(bytes: Buffer): string {
  return bytes.toString('base64').replaceAll('+', '.');
}

function loadRealBcrypt(file: string): { hashSync(data: Data, salt: string): string } {
  try {
    return createRequire(file)(file);
  } catch {
    const remedy = 'Run `npm rebuild bcrypt`, or create the user in the simulator';
    throw new NotSimulated('A bcrypt hash from outside the simulator', 'the real addon does not load', remedy);
  }
}

interface Argon2Input {
  readonly password: Buffer;
  readonly salt: Buffer;
  readonly secret: Buffer;
  readonly data: Buffer;
  readonly hashLength: number;
  readonly m: number;
  readonly t: number;
  readonly p: number;
  readonly type: number;
  readonly version: number;
}

/** The options that the addon takes in argon2 versions before 0.40. */
interface Argon2Options extends Pick<Argon2Input, 'hashLength' | 'type' | 'version'> {
  readonly secret?: Buffer;
  readonly associatedData?: Buffer;
  readonly memoryCost: number;
  readonly timeCost: number;
  readonly parallelism: number;
}

export function createArgon2Addon(pool: ThreadPool): object {
  const hashAsync = (input: Argon2Input): Promise<Buffer> => pool.run(() => argon2(input), 'passwordHash');
  const hash = (input: Argon2Input | Buffer, salt: Buffer, options: Argon2Options, done: Callback<Buffer>): unknown => {
    if (!Buffer.isBuffer(input)) return hashAsync(input);
    const { memoryCost: m, timeCost: t, parallelism: p, secret = Buffer.of(), associatedData = Buffer.of() } = options;
    return settleCallback(
      hashAsync({ ...options, password: input, salt, secret, data: associatedData, m, t, p }),
      done,
    );
  };
  return { hash };
}

/** Creates the `node:crypto` that the argon2 package sees. Its `randomBytes` puts the marker into generated salts. */
export function createArgon2Crypto(system: System): object {
  const simulatedCrypto = system.loadBuiltin('crypto') as typeof crypto;
  const randomBytes = (size: number, done: Callback<Buffer>): void =>
    simulatedCrypto.randomBytes(size, (error, bytes) =>
      done(error, bytes.fill(SALT_MARKER, 0, Math.min(size, SALT_MARKER.length))),
    );
  return Object.create(simulatedCrypto, { randomBytes: { value: randomBytes } });
}

function argon2({ password, salt, secret, data, hashLength, m, t, p, type, version }: Argon2Input): Buffer {
  if (hashLength < 4) throw new Error('Output is too short');
  if (salt.length < 8) throw new Error('Salt is too short');
  if (m < 8 * Math.max(1, p)) throw new Error('Memory cost is too small');
  if (t < 1) throw new Error('Time cost is too small');
  if (p < 1) throw new Error('Too few lanes');
  const digest = digestParts([password, salt, secret, data, [hashLength, m, t, p, type, version].join()], hashLength);
  if (salt.toString('latin1').startsWith(SALT_MARKER)) return digest;
  const algorithm = ARGON2_TYPES[type];
  if (algorithm === undefined || version !== ARGON2_VERSION) {
    const reason = 'computing it requires Argon2 version 19';
    throw new NotSimulated('An Argon2 hash from outside the simulator', reason, 'Create the user in the simulator');
  }
  const costs = { memory: m, passes: t, parallelism: p, tagLength: hashLength };
  const compute = (): Buffer =>
    crypto.argon2Sync(algorithm, { message: password, nonce: salt, secret, associatedData: data, ...costs });
  return Buffer.from(memoize(digest, compute));
}

function digestParts(parts: readonly Data[], outputLength: number): Buffer {
  const hash = createHash('shake256', { outputLength });
  for (const part of parts) hash.update(`${Buffer.byteLength(part)}:`).update(part);
  return hash.digest();
}

function memoize<T extends Data>(digest: Buffer, compute: () => T): T {
  const key = digest.toString('base64');
  if (realHashes.size >= MAX_CACHED_HASHES) realHashes.clear();
  if (!realHashes.has(key)) realHashes.set(key, compute());
  return realHashes.get(key) as T;
}

/**
 * Passes a promise's result to a callback. As with a real addon, a throwing callback causes an uncaught exception, not
 * a rejection.
 */
function settleCallback<T>(result: Promise<T>, done: Callback<T>): void {
  result.then(
    (value) => process.nextTick(done, undefined, value),
    (error: unknown) => process.nextTick(done, error),
  );
}
