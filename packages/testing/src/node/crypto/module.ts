/** `node:crypto`, with randomness from the simulation's seed, and asynchronous work on the simulated thread pool. */
import real from 'node:crypto';
import { Writable } from 'node:stream';
import { promisify } from 'node:util';
import type { Host } from '../../runtime/host.ts';
import { parseInteger } from '../files/arguments.ts';
import { type Exports, stubMethods, withStubs } from '../not-simulated.ts';
import type { ThreadPool, WorkKind } from '../thread-pool.ts';
import { generatePoint, generatePrivateKey, type KeyPairOptions, publicEncrypt, sign } from './asymmetric.ts';
import { fillRandom, formatUuid, randomBuffer } from './random.ts';
import { createSubtle } from './subtle.ts';

type Compute = (...args: never[]) => unknown;

/** Synchronous functions and classes whose results depend only on their arguments. */
const PURE_EXPORTS = [
  ...['Certificate', 'Cipheriv', 'Decipheriv', 'Hash', 'Hmac', 'KeyObject', 'Verify', 'X509Certificate'],
  ...['createCipheriv', 'createDecipheriv', 'createHash', 'createHmac', 'createVerify', 'hash', 'timingSafeEqual'],
  ...['createPrivateKey', 'createPublicKey', 'createSecretKey', 'privateDecrypt', 'privateEncrypt', 'publicDecrypt'],
  ...['getCipherInfo', 'getCiphers', 'getCurves', 'getFips', 'getHashes', 'secureHeapUsed'],
  ...['argon2Sync', 'checkPrimeSync', 'hkdfSync', 'pbkdf2Sync', 'scryptSync'],
  ...['createMac', 'getMacs', 'parsePKCS12'],
];

/** Functions that Node runs on its thread pool. Each entry is `[name, name of the synchronous form, WorkKind]`. */
const POOLED_FUNCTIONS = [
  ['argon2', 'argon2Sync', 'passwordHash'],
  ['checkPrime', 'checkPrimeSync', 'brief'],
  ['diffieHellman', 'diffieHellman', 'brief'],
  ['hkdf', 'hkdfSync', 'brief'],
  ['pbkdf2', 'pbkdf2Sync', 'passwordHash'],
  ['scrypt', 'scryptSync', 'passwordHash'],
  ['verify', 'verify', 'brief'],
] as const;

const WEB_CRYPTO_STUBS = stubMethods('crypto', Object.getPrototypeOf(real.webcrypto));

/** Wraps `compute` so that it accepts an optional trailing callback, which receives the result asynchronously. */
function withCallback(pool: ThreadPool, compute: Compute, kind?: WorkKind): (...args: readonly unknown[]) => unknown {
  return (...args) => {
    const done = args.at(-1);
    if (typeof done !== 'function') return compute(...(args as never[]));
    const result = compute(...(args.slice(0, -1) as never[]));
    pool.submit(() => done(null, result), kind);
    return undefined;
  };
}

/** Returns the global `crypto`. */
export function createWebCrypto(host: Host, pool: ThreadPool) {
  return {
    ...WEB_CRYPTO_STUBS,
    getRandomValues: (view: ArrayBufferView) => fillRandom(host, view),
    randomUUID: () => formatUuid(randomBuffer(host, 16), 4),
    subtle: createSubtle(host, pool),
  };
}

export function createCryptoModule(host: Host, pool: ThreadPool, webcrypto = createWebCrypto(host, pool)): Exports {
  const realExports = real as unknown as Record<string, Compute>;
  const pureExports = PURE_EXPORTS.map((name) => [name, realExports[name]]);
  const pooledExports = POOLED_FUNCTIONS.map(([name, syncName, kind]) => [
    name,
    withCallback(pool, realExports[syncName] as Compute, kind),
  ]);
  return withStubs('node:crypto', {
    ...Object.fromEntries([...pureExports, ...pooledExports]),
    ...createRandomFunctions(host, pool),
    ...createKeyFunctions(host, pool),
    ...webcrypto,
    webcrypto: Object.assign(webcrypto, { CryptoKey }),
  });
}

function createRandomFunctions(host: Host, pool: ThreadPool): Exports {
  const fillRange = (target: Uint8Array | ArrayBuffer, offset = 0, size?: number): unknown => {
    const view = ArrayBuffer.isView(target) ? target : new Uint8Array(target);
    fillRandom(host, view.subarray(offset, size === undefined ? undefined : offset + size));
    return target;
  };
  const pickInteger = (minOrMax: number, max?: number): number => {
    const min = max === undefined ? 0 : parseInteger(minOrMax, 'min', Number.MIN_SAFE_INTEGER);
    return min + host.draw(parseInteger(max ?? minOrMax, 'max', min + 1) - min);
  };
  const randomUUIDv7 = (): string => {
    const bytes = randomBuffer(host, 16);
    bytes.writeUIntBE(Math.floor(host.wallMs()), 0, 6);
    return formatUuid(bytes, 7);
  };
  const randomBytes = withCallback(pool, (size: number) => randomBuffer(host, size));
  return {
    randomFill: withCallback(pool, fillRange),
    randomFillSync: fillRange,
    randomBytes,
    pseudoRandomBytes: randomBytes,
    randomInt: withCallback(pool, pickInteger),
    randomUUIDv7,
  };
}

interface Encodings {
  readonly publicKeyEncoding?: never;
  readonly privateKeyEncoding?: never;
}

function createKeyFunctions(host: Host, pool: ThreadPool): Exports {
  const generateKeySync = (type: string, options: { readonly length: number }): real.KeyObject =>
    real.createSecretKey(randomBuffer(host, real.generateKeySync(type as 'aes', options).symmetricKeySize ?? 0));
  const generateKeyPairSync = (type: string, options: KeyPairOptions & Encodings = {}) => {
    const key = generatePrivateKey(host, type, options);
    const encode = (keyObject: real.KeyObject, encoding: undefined): unknown =>
      encoding ? keyObject.export(encoding) : keyObject;
    return {
      publicKey: encode(real.createPublicKey(key), options.publicKeyEncoding),
      privateKey: encode(key, options.privateKeyEncoding),
    };
  };
  const generateKeyPair = (...args: unknown[]): void => {
    const done = args.pop() as (error: null, ...keys: unknown[]) => void;
    const { publicKey, privateKey } = Reflect.apply(generateKeyPairSync, null, args);
    pool.submit(() => done(null, publicKey, privateKey));
  };
  const generateKeyPairAsync = (...args: unknown[]) => pool.run(() => Reflect.apply(generateKeyPairSync, null, args));
  const createECDH = (curve: string): real.ECDH => {
    const ecdh = real.createECDH(curve);
    const generateKeys = (...args: []): unknown => {
      ecdh.setPrivateKey(generatePoint(host, curve).privateKey);
      return ecdh.getPublicKey(...args);
    };
    return Object.assign(ecdh, { generateKeys });
  };
  return {
    createECDH,
    createSign: (algorithm: string) => new Sign(host, algorithm),
    generateKey: withCallback(pool, generateKeySync),
    generateKeySync,
    generateKeyPair: Object.assign(generateKeyPair, { [promisify.custom]: generateKeyPairAsync }),
    generateKeyPairSync,
    publicEncrypt: publicEncrypt.bind(null, host),
    sign: withCallback(pool, sign.bind(null, host)),
  };
}

/** A `Sign` that buffers its input, because Node's class does not expose the digest that it signs. */
class Sign extends Writable {
  readonly #host: Host;
  readonly #algorithm: string;
  readonly #chunks: Buffer[] = [];

  constructor(host: Host, algorithm: string) {
    super();
    // Called only to validate `algorithm`: Node throws for an unknown one.
    real.createSign(algorithm);
    this.#host = host;
    this.#algorithm = algorithm;
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.update(chunk);
    done();
  }

  update(data: string | ArrayBufferView, encoding?: BufferEncoding): this {
    const isView = ArrayBuffer.isView(data);
    this.#chunks.push(
      isView ? Buffer.from(new Uint8Array(data.buffer, data.byteOffset, data.byteLength)) : Buffer.from(data, encoding),
    );
    return this;
  }

  sign(key: unknown, encoding?: BufferEncoding | 'buffer'): Buffer | string {
    const signature = sign(this.#host, this.#algorithm, Buffer.concat(this.#chunks), key);
    return encoding === undefined || encoding === 'buffer' ? signature : signature.toString(encoding);
  }
}
