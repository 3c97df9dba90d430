/**
 * The simulated `crypto.subtle`. Node's implementation uses the real thread pool, so this one is built on the
 * synchronous functions of `node:crypto`.
 */
import crypto, { KeyObject, type webcrypto } from 'node:crypto';
import { types } from 'node:util';
import type { Host } from '../../runtime/host.ts';
import { invalidTypeError } from '../errors.ts';
import { type Exports, NotSimulated, stubMethods } from '../not-simulated.ts';
import type { ThreadPool } from '../thread-pool.ts';
import { digest, generatePrivateKey, publicEncrypt, sign, toBigInt, toBytes } from './asymmetric.ts';
import { randomBuffer } from './random.ts';

type Key = webcrypto.CryptoKey;
type Usage = webcrypto.KeyUsage;

/** The parameters of any Web Crypto algorithm. `name` is upper-cased, and `hash` is the digest's OpenSSL name. */
interface AlgorithmParams {
  readonly name: string;
  readonly hash: string;
  readonly length?: number;
  readonly iterations?: number;
  readonly saltLength?: number;
  readonly tagLength?: number;
  readonly publicExponent?: Uint8Array;
  readonly public?: Key;
  readonly iv?: unknown;
  readonly counter?: unknown;
  readonly additionalData?: unknown;
  readonly label?: unknown;
  readonly salt?: unknown;
  readonly info?: unknown;
}

const EMPTY = Buffer.alloc(0);
const PUBLIC_USAGES: readonly Usage[] = ['verify', 'encrypt', 'wrapKey'];
const KEY_WRAP_IV = Buffer.alloc(8, 0xa6);
const { RSA_PKCS1_PSS_PADDING } = crypto.constants;

/**
 * The real `importKey` and `exportKey`, which do not use the thread pool. They come from the prototype, because
 * globals.ts redirects the instance's methods to the simulator.
 */
const REAL_SUBTLE: Readonly<Record<'importKey' | 'exportKey', (...args: unknown[]) => Promise<Key>>> =
  Object.getPrototypeOf(crypto.subtle);
const UNSUPPORTED_METHODS = stubMethods('crypto.subtle', REAL_SUBTLE);
const exportKey = (...args: unknown[]): Promise<unknown> => Reflect.apply(REAL_SUBTLE.exportKey, crypto.subtle, args);

/** The key material of non-extractable keys. It is saved on import: Node deprecates `KeyObject.from` for such keys. */
const keyMaterial = new WeakMap<Key, KeyObject>();

async function importKey(...args: unknown[]): Promise<Key> {
  const importWith = (importArgs: unknown[]): Promise<Key> =>
    Reflect.apply(REAL_SUBTLE.importKey, crypto.subtle, importArgs);
  const [format, data, algorithm, extractable, usages] = args;
  if (extractable) return importWith(args);
  const extractMaterial = async (): Promise<KeyObject> => {
    if (format === 'raw' && /^(?:PBKDF2|HKDF)$/.test(parseAlgorithm(algorithm).name))
      return crypto.createSecretKey(toBuffer(data));
    return KeyObject.from(
      await importWith([format, format === 'jwk' ? { ...Object(data), ext: true } : data, algorithm, true, usages]),
    );
  };
  const [key, material] = await Promise.all([importWith(args), extractMaterial().catch(() => null)]);
  if (material !== null) keyMaterial.set(key, material);
  return key;
}

function toKeyObject(key: Key): KeyObject {
  return keyMaterial.get(key) ?? KeyObject.from(key);
}

export function createSubtle(host: Host, pool: ThreadPool): Exports {
  const runCipher = (usage: Usage, algorithm: unknown, key: Key, data: unknown): Promise<ArrayBuffer> =>
    pool.run(() => {
      const [parameters, bytes] = [parseAndCheckUsage(usage, algorithm, key), toBuffer(data)];
      const isEncrypting = usage === 'encrypt' || usage === 'wrapKey';
      return withOperationError(() =>
        parameters.name === 'RSA-OAEP'
          ? runRsaOaep(host, isEncrypting, parameters, key, bytes)
          : runAes(isEncrypting, parameters, key, bytes),
      );
    });
  const derive = (usage: Usage, algorithm: unknown, key: Key, length: number | null): Promise<ArrayBuffer> =>
    pool.run(
      () => {
        const parameters = parseAndCheckUsage(usage, algorithm, key);
        return withOperationError(() => deriveBits(parameters, key, length));
      },
      key?.algorithm?.name === 'PBKDF2' ? 'passwordHash' : 'brief',
    );
  return {
    ...UNSUPPORTED_METHODS,
    importKey,
    exportKey,
    digest: (algorithm: unknown, data: unknown) =>
      pool.run(() => toArrayBuffer(digest(parseHash(algorithm), toBuffer(data)))),
    sign: (algorithm: unknown, key: Key, data: unknown) =>
      pool.run(() => {
        const [parameters, bytes] = [parseAndCheckUsage('sign', algorithm, key), toBuffer(data)];
        const [hash, options] = getSignatureScheme(parameters, key);
        return withOperationError(() =>
          parameters.name === 'HMAC' ? hmac(key, bytes) : sign(host, hash, bytes, options),
        );
      }),
    verify: (algorithm: unknown, key: Key, signature: unknown, data: unknown) =>
      pool.run(() => {
        const parameters = parseAndCheckUsage('verify', algorithm, key);
        if (parameters.name === 'HMAC') return hmac(key, toBuffer(data)).equals(toBuffer(signature));
        const [hash, options] = getSignatureScheme(parameters, key);
        // Node throws for an ECDSA signature of the wrong size, whereas the standard requires returning false.
        if (parameters.name === 'ECDSA' && toBuffer(signature).length !== getEcdsaSignatureBytes(key)) return false;
        return crypto.verify(hash, toBuffer(data), options, toBuffer(signature));
      }),
    encrypt: (algorithm: unknown, key: Key, data: unknown) => runCipher('encrypt', algorithm, key, data),
    decrypt: (algorithm: unknown, key: Key, data: unknown) => runCipher('decrypt', algorithm, key, data),
    deriveBits: (algorithm: unknown, key: Key, length = null) => derive('deriveBits', algorithm, key, length),
    deriveKey: async (algorithm: unknown, key: Key, keyType: unknown, ...rest: unknown[]) =>
      importKey(
        'raw',
        await derive('deriveKey', algorithm, key, getKeyLengthBits(parseAlgorithm(keyType))),
        keyType,
        ...rest,
      ),
    generateKey: async (algorithm: unknown, extractable: boolean, usages: Iterable<Usage>) =>
      importGeneratedKey(await pool.run(() => generateKey(host, parseAlgorithm(algorithm))), algorithm, extractable, [
        ...usages,
      ]),
    wrapKey: async (format: string, key: Key, wrappingKey: Key, algorithm: unknown) => {
      const exported = await exportKey(format, key);
      if (format !== 'jwk') return runCipher('wrapKey', algorithm, wrappingKey, exported);
      const json = JSON.stringify(exported);
      const size = parseAlgorithm(algorithm).name === 'AES-KW' ? 8 * Math.ceil(json.length / 8) : 0;
      return runCipher('wrapKey', algorithm, wrappingKey, Buffer.from(json.padEnd(size)));
    },
    unwrapKey: async (format: string, wrapped: unknown, key: Key, algorithm: unknown, ...rest: unknown[]) => {
      const bytes = await runCipher('unwrapKey', algorithm, key, wrapped);
      return importKey(format, format === 'jwk' ? JSON.parse(Buffer.from(bytes).toString()) : bytes, ...rest);
    },
  };
}

/**
 * Imports a generated secret key or key pair. For a pair, `usages` is split between the public key and the private key.
 */
async function importGeneratedKey(
  key: Buffer | KeyObject,
  algorithm: unknown,
  extractable: boolean,
  usages: readonly Usage[],
): Promise<object> {
  if (!(key instanceof KeyObject)) return importKey('raw', key, algorithm, extractable, usages);
  const spki = crypto.createPublicKey(key).export({ format: 'der', type: 'spki' });
  const pkcs8 = key.export({ format: 'der', type: 'pkcs8' });
  return {
    publicKey: await importKey(
      'spki',
      spki,
      algorithm,
      true,
      usages.filter((usage) => PUBLIC_USAGES.includes(usage)),
    ),
    privateKey: await importKey(
      'pkcs8',
      pkcs8,
      algorithm,
      extractable,
      usages.filter((usage) => !PUBLIC_USAGES.includes(usage)),
    ),
  };
}

function parseAlgorithm(algorithm: unknown): AlgorithmParams {
  const fields = typeof algorithm === 'string' ? { name: algorithm } : Object(algorithm);
  return { ...fields, name: String(fields.name).toUpperCase(), hash: fields.hash && parseHash(fields.hash) };
}

/** Parses an algorithm, and checks that the key may be used with it. */
function parseAndCheckUsage(usage: Usage, algorithm: unknown, key: Key): AlgorithmParams {
  if (!types.isCryptoKey(key)) throw invalidTypeError('key', 'an instance of CryptoKey', key);
  const parameters = parseAlgorithm(algorithm);
  if (parameters.name === key.algorithm.name.toUpperCase() && key.usages.includes(usage)) return parameters;
  throw new DOMException(`Unable to use this key to ${usage}`, 'InvalidAccessError');
}

function parseHash(algorithm: unknown): string {
  const name = String(Object(algorithm).name ?? algorithm).toLowerCase();
  if (/^sha-(?:1|256|384|512)$/.test(name)) return name.replace('-', '');
  if (/^sha3-(?:256|384|512)$/.test(name)) return name;
  throw new DOMException('Unrecognized algorithm name', 'NotSupportedError');
}

function toBuffer(data: unknown): Buffer {
  if (ArrayBuffer.isView(data)) return Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  if (types.isArrayBuffer(data)) return Buffer.from(data);
  throw invalidTypeError('data', 'an instance of ArrayBuffer, Buffer, TypedArray, or DataView', data);
}

function toArrayBuffer(bytes: Uint8Array): ArrayBuffer {
  return new Uint8Array(bytes).buffer;
}

/** Reports a failure of OpenSSL as the standard's `OperationError`. */
function withOperationError(compute: () => Uint8Array): ArrayBuffer {
  try {
    return toArrayBuffer(compute());
  } catch (cause) {
    if (cause instanceof NotSimulated || Object(cause).code === 'ERR_INVALID_ARG_TYPE') throw cause;
    throw new DOMException('The operation failed for an operation-specific reason', { name: 'OperationError', cause });
  }
}

function unsupportedAlgorithmError(name: string): Error {
  return new NotSimulated(`This use of the algorithm ${name} in crypto.subtle`, 'Node runs it on real threads');
}

function hmac(key: Key, data: Uint8Array): Buffer {
  return crypto.createHmac(parseAlgorithm(key.algorithm).hash, toKeyObject(key)).update(data).digest();
}

/** Returns the hash and the key options with which `node:crypto` signs and verifies. */
function getSignatureScheme(parameters: AlgorithmParams, cryptoKey: Key): [string | null, crypto.SignKeyObjectInput] {
  const { name, hash, saltLength } = parameters;
  const key = toKeyObject(cryptoKey);
  const keyHash = parseAlgorithm(cryptoKey.algorithm).hash;
  if (name === 'ECDSA') return [hash, { key, dsaEncoding: 'ieee-p1363' }];
  if (name === 'RSA-PSS') return [keyHash, { key, padding: RSA_PKCS1_PSS_PADDING, saltLength }];
  if (name === 'RSASSA-PKCS1-V1_5' || name === 'HMAC') return [keyHash, { key }];
  if (name === 'ED25519' || (name === 'ED448' && !('context' in parameters))) return [null, { key }];
  throw unsupportedAlgorithmError(name);
}

function runRsaOaep(
  host: Host,
  isEncrypting: boolean,
  { label = EMPTY }: AlgorithmParams,
  key: Key,
  data: Buffer,
): Buffer {
  const options = { key: toKeyObject(key), oaepHash: parseAlgorithm(key.algorithm).hash, oaepLabel: toBuffer(label) };
  return isEncrypting ? publicEncrypt(host, options, data) : crypto.privateDecrypt(options, data);
}

function runAes(isEncrypting: boolean, parameters: AlgorithmParams, key: Key, data: Buffer): Buffer {
  const { name, iv, additionalData = EMPTY, tagLength = 128 } = parameters;
  const bits = Object(key.algorithm).length;
  const createCipher = (cipher: string, ivBytes: unknown, options?: object) =>
    Reflect.apply(isEncrypting ? crypto.createCipheriv : crypto.createDecipheriv, null, [
      cipher,
      toKeyObject(key),
      toBuffer(ivBytes),
      options,
    ]) as crypto.CipherGCM & crypto.DecipherGCM;
  const transform = (cipher: crypto.CipherGCM, input: Buffer): Buffer =>
    Buffer.concat([cipher.update(input), cipher.final()]);
  if (name === 'AES-CBC') return transform(createCipher(`aes-${bits}-cbc`, iv), data);
  if (name === 'AES-KW') return transform(createCipher(`id-aes${bits}-wrap`, KEY_WRAP_IV), data);
  if (name === 'AES-CTR') {
    // Only the last `length` bits of the counter increment. OpenSSL would carry into the higher bits, so the data is
    // split where the counter wraps around.
    const [counter, period] = [toBigInt(toBuffer(parameters.counter)), 2n ** BigInt(parameters.length ?? 0)];
    if (period === 1n || BigInt(data.length) > 16n * period) throw new RangeError('The counter would repeat.');
    const wrapOffset = Math.min(data.length, 16 * Number(period - (counter % period)));
    const head = transform(createCipher(`aes-${bits}-ctr`, parameters.counter), data.subarray(0, wrapOffset));
    const tailCipher = createCipher(`aes-${bits}-ctr`, toBytes(counter - (counter % period), 16));
    return Buffer.concat([head, transform(tailCipher, data.subarray(wrapOffset))]);
  }
  if (name !== 'AES-GCM') throw unsupportedAlgorithmError(name);
  const authTagLength = tagLength / 8;
  const gcm = createCipher(`aes-${bits}-gcm`, iv, { authTagLength }).setAAD(toBuffer(additionalData));
  if (isEncrypting) return Buffer.concat([transform(gcm, data), gcm.getAuthTag()]);
  return transform(gcm.setAuthTag(data.subarray(-authTagLength)), data.subarray(0, -authTagLength));
}

function deriveBits(parameters: AlgorithmParams, cryptoKey: Key, bits: number | null): Uint8Array {
  const { name, hash, salt, info, iterations = 0 } = parameters;
  const key = toKeyObject(cryptoKey);
  if (name === 'PBKDF2' || name === 'HKDF') {
    if (bits === null || bits % 8 !== 0) throw new RangeError('The length must be a multiple of 8.');
    if (bits === 0) return EMPTY;
    if (name === 'PBKDF2') return crypto.pbkdf2Sync(key.export(), toBuffer(salt), iterations, bits / 8, hash);
    return Buffer.from(crypto.hkdfSync(hash, key, toBuffer(salt), toBuffer(info), bits / 8));
  }
  if (!['ECDH', 'X25519', 'X448'].includes(name)) throw unsupportedAlgorithmError(name);
  const secret = crypto.diffieHellman({ privateKey: key, publicKey: toKeyObject(parameters.public as Key) });
  if (bits === null) return secret;
  if (bits > 8 * secret.length) throw new RangeError('The shared secret is too short.');
  return secret.subarray(0, Math.ceil(bits / 8)).map((byte, index) => byte & (0xff00 >> Math.min(8, bits - 8 * index)));
}

/** Returns the size of a secret key, or null if the algorithm has none. HMAC defaults to the hash's block size. */
function getKeyLengthBits({ name, hash, length }: AlgorithmParams): number | null {
  return length ?? (name === 'HMAC' ? (/^sha(?:384|512)$/.test(hash) ? 1_024 : 512) : null);
}

function generateKey(host: Host, parameters: AlgorithmParams): Buffer | KeyObject {
  const { name, publicExponent = EMPTY } = parameters;
  if (name === 'HMAC' || name.startsWith('AES-')) {
    const bits = getKeyLengthBits(parameters) ?? 0;
    if (name === 'HMAC' || [128, 192, 256].includes(bits)) return randomBuffer(host, Math.ceil(bits / 8));
    throw new DOMException('AES key length must be 128, 192, or 256 bits', 'OperationError');
  }
  const type = name.startsWith('RSA') ? 'rsa' : name.startsWith('ECD') ? 'ec' : name.toLowerCase();
  return generatePrivateKey(host, type, { ...parameters, publicExponent: Number(toBigInt(toBuffer(publicExponent))) });
}

function getEcdsaSignatureBytes(key: Key): number {
  const curveBits = Number(Object(key.algorithm).namedCurve.slice('P-'.length));
  return 2 * Math.ceil(curveBits / 8);
}
