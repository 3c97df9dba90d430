/**
 * The public-key operations that need randomness. OpenSSL would get it from the operating system, so the randomized
 * steps are reimplemented here with seeded values. The results are valid, but not secure.
 */
import crypto, { KeyObject } from 'node:crypto';
import type { Host } from '../../runtime/host.ts';
import { nodeError } from '../errors.ts';
import { NotSimulated } from '../not-simulated.ts';
import { randomBuffer } from './random.ts';

const { RSA_NO_PADDING, RSA_PKCS1_OAEP_PADDING, RSA_PKCS1_PADDING, RSA_PKCS1_PSS_PADDING } = crypto.constants;
const UNSUPPORTED_REASON = 'it needs random values that the seed cannot supply';

/** For each curve: its JWK name, its OpenSSL name, and the order of its base point (SEC 2). */
const CURVES = [
  ['P-256', 'prime256v1', 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n],
  ['P-384', 'secp384r1', 2n ** 384n - 0x389cb27e0bc8d220a7e5f24db74f58851313e695333ad68dn],
  ['P-521', 'secp521r1', 2n ** 521n - 0x5ae79787c40d069948033feb708f65a2fc44a36477663b851449048e16ec79bf7n],
  ['secp256k1', 'secp256k1', 2n ** 256n - 0x14551231950b75fc4402da1732fc9bebfn],
] as const;

/** For each key type: the last byte of its object identifier (RFC 8410), and the size of its private key in bytes. */
const OKP_KEY_TYPES: Readonly<Record<string, readonly [number, number]>> = {
  x25519: [110, 32],
  x448: [111, 56],
  ed25519: [112, 32],
  ed448: [113, 57],
};

export interface KeyPairOptions {
  readonly modulusLength?: number;
  readonly publicExponent?: number;
  readonly namedCurve?: string;
}

export function generatePrivateKey(host: Host, type: string, options: KeyPairOptions): KeyObject {
  if (type === 'rsa') return generateRsaKey(host, options);
  if (type === 'ec') {
    const { crv, size, scalar, x, y } = generatePoint(host, String(options.namedCurve));
    const [d, ...point] = [scalar, x, y].map((value) => toBytes(value, size).toString('base64url'));
    return importJwk({ kty: 'EC', crv, d, x: point[0], y: point[1] });
  }
  const [oidLastByte, size] = OKP_KEY_TYPES[type] ?? [];
  if (oidLastByte === undefined || size === undefined)
    throw new NotSimulated(`Generating a key of type ${type}`, UNSUPPORTED_REASON);
  const key = encodeDer(
    0x30,
    encodeDer(2, Buffer.of(0)),
    encodeDer(0x30, encodeDer(6, Buffer.of(43, 101, oidLastByte))),
    encodeDer(4, encodeDer(4, randomBuffer(host, size))),
  );
  return crypto.createPrivateKey({ key, format: 'der', type: 'pkcs8' });
}

function importJwk(key: object): KeyObject {
  return crypto.createPrivateKey({ key: key as never, format: 'jwk' });
}

/** Returns a random scalar, and the curve's base point multiplied by that scalar. */
export function generatePoint(host: Host, curve: string) {
  const curveEntry = CURVES.find(([jwk, openSsl]) => curve === jwk || curve === openSsl);
  if (curveEntry === undefined) throw new NotSimulated(`A key or signature on the curve ${curve}`, UNSUPPORTED_REASON);
  const [crv, name, order] = curveEntry;
  const size = Math.ceil(bitLength(order) / 8);
  const scalar = 1n + (toBigInt(randomBuffer(host, size)) % (order - 1n));
  const ecdh = crypto.createECDH(name);
  const privateKey = toBytes(scalar, size);
  ecdh.setPrivateKey(privateKey);
  const point = ecdh.getPublicKey().subarray(1);
  const [x, y] = [toBigInt(point.subarray(0, size)), toBigInt(point.subarray(size))];
  return { crv, order, size, scalar, privateKey, x, y };
}

function generateRsaKey(host: Host, { modulusLength = 0, publicExponent = 65_537 }: KeyPairOptions): KeyObject {
  const isValid =
    Number.isInteger(modulusLength) && modulusLength >= 512 && publicExponent > 1 && publicExponent % 2 === 1;
  if (!isValid) {
    const message = `Invalid RSA parameters (${modulusLength} bits, exponent ${publicExponent}). Use at least 512 bits and an odd exponent.`;
    throw nodeError('ERR_INVALID_ARG_VALUE', message, TypeError);
  }
  const e = BigInt(publicExponent);
  const generatePrime = (bits: number): bigint => {
    // Setting the top two bits of each prime ensures that the modulus has exactly `modulusLength` bits.
    let candidate =
      BigInt.asUintN(bits, toBigInt(randomBuffer(host, Math.ceil(bits / 8)))) | (3n << BigInt(bits - 2)) | 1n;
    while (modInverse(e, candidate - 1n) === 0n || !crypto.checkPrimeSync(candidate)) candidate += 2n;
    return candidate;
  };
  const [p, q] = [generatePrime(Math.ceil(modulusLength / 2)), generatePrime(Math.floor(modulusLength / 2))];
  const d = modInverse(e, (p - 1n) * (q - 1n));
  const numbers = Object.entries({ n: p * q, e, d, p, q, dp: d % (p - 1n), dq: d % (q - 1n), qi: modInverse(q, p) });
  const fields = numbers.map(([name, value]) => [name, toBytes(value).toString('base64url')]);
  return importJwk({ kty: 'RSA', ...Object.fromEntries(fields) });
}

interface KeyOptions {
  readonly key?: unknown;
  readonly padding?: number;
  readonly saltLength?: number;
  readonly dsaEncoding?: string;
  readonly oaepHash?: string;
  readonly oaepLabel?: Uint8Array;
}

/** Splits a key argument of `node:crypto` into the key and its options. */
function parseKey(keyArgument: unknown, create: (key: never) => KeyObject): [KeyObject, KeyOptions] {
  const options: KeyOptions = Object(keyArgument).key === undefined ? { key: keyArgument } : Object(keyArgument);
  const { key } = options;
  if (key instanceof KeyObject) return [key, options];
  return [
    Object(key)[Symbol.toStringTag] === 'CryptoKey' ? KeyObject.from(key as never) : create(keyArgument as never),
    options,
  ];
}

/** A deterministic implementation of `crypto.sign`. */
export function sign(host: Host, algorithm: string | null | undefined, data: Uint8Array, keyArgument: unknown): Buffer {
  const [key, { padding, saltLength, dsaEncoding }] = parseKey(keyArgument, crypto.createPrivateKey);
  // Node's own `sign` validates the arguments. Its result can be used as is for the deterministic schemes.
  const signature = crypto.sign(algorithm, data, keyArgument as never);
  const type = key.asymmetricKeyType;
  const hashName = algorithm ?? 'sha256';
  if (type === 'ec') return signEcdsa(host, digest(hashName, data), key, dsaEncoding);
  if (type === 'rsa' && padding === RSA_PKCS1_PSS_PADDING) return signPss(host, hashName, data, key, saltLength);
  if (type === 'rsa' || type === 'ed25519' || type === 'ed448') return signature;
  throw new NotSimulated(`Signing with a key of type ${type}`, UNSUPPORTED_REASON);
}

/** SEC 1, section 4.1.3. */
function signEcdsa(host: Host, messageHash: Buffer, key: KeyObject, encoding = 'der'): Buffer {
  const { order, size, scalar, x } = generatePoint(host, String(key.asymmetricKeyDetails?.namedCurve));
  const d = toBigInt(Buffer.from(String(key.export({ format: 'jwk' }).d), 'base64url'));
  const z = toBigInt(messageHash) >> BigInt(Math.max(0, 8 * messageHash.length - bitLength(order)));
  const r = x % order;
  const pair = [r, (modInverse(scalar, order) * (z + r * d)) % order];
  if (encoding !== 'der') return Buffer.concat(pair.map((value) => toBytes(value, size)));
  return encodeDer(0x30, ...pair.map((value) => encodeDer(2, toBytes(value, Math.floor(bitLength(value) / 8) + 1))));
}

/** RFC 8017, section 9.1.1. As in OpenSSL, a `saltLength` of -1 means the digest's size, and -2 means the maximum. */
function signPss(host: Host, hashName: string, data: Uint8Array, key: KeyObject, saltLength = -2): Buffer {
  const bits = modulusBits(key) - 1;
  const messageHash = digest(hashName, data);
  const block = Buffer.alloc(Math.ceil(bits / 8) - messageHash.length - 1);
  const salt = randomBuffer(
    host,
    saltLength >= 0 ? saltLength : saltLength === -1 ? messageHash.length : block.length - 1,
  );
  block.set([1, ...salt], block.length - salt.length - 1);
  const saltedHash = digest(hashName, Buffer.concat([Buffer.alloc(8), messageHash, salt]));
  const encoded = BigInt.asUintN(
    bits,
    toBigInt(Buffer.concat([applyMgf1Mask(hashName, block, saltedHash), saltedHash, Buffer.of(0xbc)])),
  );
  return crypto.privateEncrypt({ key, padding: RSA_NO_PADDING }, toBytes(encoded, Math.ceil((bits + 1) / 8)));
}

/** A deterministic implementation of `crypto.publicEncrypt` (RFC 8017, sections 7.1.1 and 7.2.1). */
export function publicEncrypt(host: Host, keyArgument: unknown, input: Uint8Array | string): Buffer {
  const realCiphertext = crypto.publicEncrypt(keyArgument as never, input as Uint8Array);
  const [key, options] = parseKey(keyArgument, crypto.createPublicKey);
  const { padding = RSA_PKCS1_OAEP_PADDING, oaepHash = 'sha1', oaepLabel = Buffer.alloc(0) } = options;
  const data = Buffer.from(input);
  const encrypt = (...parts: Uint8Array[]): Buffer =>
    crypto.publicEncrypt({ key, padding: RSA_NO_PADDING }, Buffer.concat([Buffer.of(0), ...parts]));
  if (padding === RSA_NO_PADDING) return realCiphertext;
  if (padding === RSA_PKCS1_PADDING) {
    const filler = randomBuffer(host, realCiphertext.length - data.length - 3).map((byte) => byte || 1);
    return encrypt(Buffer.of(2), filler, Buffer.of(0), data);
  }
  const labelHash = digest(oaepHash, oaepLabel);
  const zeros = Buffer.alloc(realCiphertext.length - data.length - 2 * labelHash.length - 2);
  const seed = randomBuffer(host, labelHash.length);
  const block = applyMgf1Mask(oaepHash, Buffer.concat([labelHash, zeros, Buffer.of(1), data]), seed);
  return encrypt(applyMgf1Mask(oaepHash, seed, block), block);
}

/** XORs `bytes` with the MGF1 mask generated from `seed` (RFC 8017, appendix B.2.1). */
function applyMgf1Mask(hashName: string, bytes: Uint8Array, seed: Uint8Array): Uint8Array {
  const stream: number[] = [];
  for (let counter = 0n; stream.length < bytes.length; counter++) {
    stream.push(...digest(hashName, Buffer.concat([seed, toBytes(counter, 4)])));
  }
  return bytes.map((byte, index) => byte ^ (stream[index] ?? 0));
}

function modulusBits(key: KeyObject): number {
  return key.asymmetricKeyDetails?.modulusLength ?? 0;
}

export function digest(hashName: string, data: Uint8Array): Buffer {
  return crypto.createHash(hashName).update(data).digest();
}

/** Encodes an ASN.1 value of less than 256 bytes. */
function encodeDer(tag: number, ...parts: Uint8Array[]): Buffer {
  const content = Buffer.concat(parts);
  return Buffer.of(tag, ...(content.length < 128 ? [] : [0x81]), content.length, ...content);
}

/** Returns the modular inverse, or 0 if there is none. */
function modInverse(value: bigint, modulus: bigint): bigint {
  let [a, b, x, y] = [value % modulus, modulus, 1n, 0n];
  while (b !== 0n) [a, b, x, y] = [b, a % b, y, x - (a / b) * y];
  return a === 1n ? (x + modulus) % modulus : 0n;
}

function bitLength(value: bigint): number {
  return value.toString(2).length;
}

export function toBigInt(bytes: Buffer): bigint {
  return BigInt(`0x0${bytes.toString('hex')}`);
}

export function toBytes(value: bigint, size = Math.ceil(bitLength(value) / 8)): Buffer {
  return Buffer.from(value.toString(16).padStart(2 * size, '0'), 'hex');
}
