import { expect, it } from 'vitest';
import { runProgram } from '../run-program.ts';
import { compareWithNode } from './compare.ts';

const prelude = `
  import nodeCrypto from 'node:crypto';
  import { promisify } from 'node:util';
  const { subtle } = crypto;
  const data = Buffer.from('a message that is longer than two blocks of a cipher');
  const bytes = (size, fill = 7) => Buffer.alloc(size, fill);
  const show = (promise) => promise.then((value) => value instanceof ArrayBuffer ? Buffer.from(value).toString('hex') : value, (error) => error.name);
  const rsa = { modulusLength: 1025, publicExponent: Uint8Array.of(1, 0, 1), hash: 'SHA-256' };`;

const SIGNATURES = `
  for (const algorithm of [
    { name: 'HMAC', hash: 'SHA-384' }, { name: 'RSASSA-PKCS1-v1_5', ...rsa }, { name: 'RSA-PSS', saltLength: 32, ...rsa }, { name: 'Ed25519' },
    ...['P-256', 'P-384', 'P-521'].map((namedCurve) => ({ name: 'ECDSA', namedCurve, hash: 'SHA-512' })),
  ]) {
    const key = await subtle.generateKey(algorithm, false, ['sign', 'verify']);
    const { privateKey = key, publicKey = key } = key;
    const signature = await subtle.sign(algorithm, privateKey, data);
    const verify = (given, signed) => show(subtle.verify(algorithm, publicKey, given, signed));
    console.log(Object.entries(publicKey.algorithm).sort(), publicKey.usages, privateKey.usages, privateKey.extractable, signature.byteLength);
    console.log(await verify(signature, data), await verify(signature, bytes(3)), await verify(bytes(5), data));
  }`;

compareWithNode(
  {
    'crypto.subtle generates keys, signs and verifies': SIGNATURES,
    'crypto.subtle encrypts and decrypts with AES': `
      for (const algorithm of [
        { name: 'AES-GCM', iv: bytes(12) }, { name: 'aes-gcm', iv: bytes(16), additionalData: data, tagLength: 96 }, { name: 'AES-CBC', iv: bytes(16) },
        { name: 'AES-CBC', iv: bytes(3) }, ...[1, 2, 64, 128].map((length) => ({ name: 'AES-CTR', counter: bytes(16, 255), length })),
      ]) {
        const key = await subtle.importKey('raw', bytes(32), algorithm.name, false, ['encrypt', 'decrypt']);
        const hex = await show(subtle.encrypt(algorithm, key, data));
        console.log(hex, await show(subtle.decrypt(algorithm, key, Buffer.from(hex, 'hex'))), await show(subtle.decrypt(algorithm, key, bytes(32))));
      }`,
    'crypto.subtle derives bits and keys': `
      for (const algorithm of [{ name: 'PBKDF2', hash: 'SHA-1', salt: data, iterations: 3 }, { name: 'HKDF', hash: { name: 'SHA-256' }, salt: data, info: bytes(2) }]) {
        const key = await subtle.importKey('raw', bytes(9), algorithm.name, false, ['deriveBits', 'deriveKey']);
        for (const length of [0, 7, 64, null]) console.log(await show(subtle.deriveBits(algorithm, key, length)));
        console.log(await show(subtle.exportKey('raw', await subtle.deriveKey(algorithm, key, { name: 'HMAC', hash: 'SHA-512' }, true, ['sign']))));
      }
      for (const algorithm of [{ name: 'ECDH', namedCurve: 'P-384' }, { name: 'X25519' }]) {
        const [a, b] = await Promise.all([1, 2].map(() => subtle.generateKey(algorithm, true, ['deriveBits'])));
        const agree = (own, other, length) => show(subtle.deriveBits({ ...algorithm, public: other.publicKey }, own.privateKey, length));
        console.log(await agree(a, b) === await agree(b, a), (await agree(a, b, 12)).length, await agree(a, b, 4096));
      }`,
    'crypto.subtle wraps keys': `
      const secret = await subtle.importKey('raw', bytes(16), 'AES-GCM', true, ['encrypt']);
      for (const [algorithm, format] of [[{ name: 'AES-KW', length: 192 }, 'jwk'], [{ name: 'RSA-OAEP', label: data, ...rsa }, 'raw']]) {
        const key = await subtle.generateKey(algorithm, false, ['wrapKey', 'unwrapKey']);
        const wrapped = await subtle.wrapKey(format, secret, key.publicKey ?? key, algorithm);
        const unwrapped = await subtle.unwrapKey(format, wrapped, key.privateKey ?? key, algorithm, 'AES-GCM', true, ['encrypt']);
        console.log(wrapped.byteLength, await show(subtle.exportKey('raw', unwrapped)));
      }`,
    'crypto.subtle rejects invalid keys and arguments': `
      const key = await subtle.importKey('raw', bytes(9), { name: 'HMAC', hash: 'SHA-256' }, false, ['sign']);
      for (const call of [
        subtle.sign('HMAC', key, new DataView(new ArrayBuffer(4), 1)), subtle.verify('HMAC', key, data, data), subtle.sign('Ed25519', key, data), subtle.sign('HMAC', {}, data),
        subtle.sign('HMAC', key, 'string'), subtle.exportKey('raw', key), subtle.digest('MD5', data), subtle.generateKey({ name: 'AES-GCM', length: 100 }, true, ['encrypt']),
      ].map(show)) console.log(await call);`,
    'node:crypto generates keys, signs and encrypts': `
      const { RSA_PKCS1_PSS_PADDING, RSA_PKCS1_PADDING, RSA_NO_PADDING } = nodeCrypto.constants;
      const pem = { publicKeyEncoding: { type: 'spki', format: 'pem' }, privateKeyEncoding: { type: 'pkcs8', format: 'pem' } };
      for (const [type, options] of [['rsa', { modulusLength: 1024 }], ...['secp256k1', 'prime256v1', 'P-521'].map((namedCurve) => ['ec', { namedCurve }])]) {
        const { publicKey, privateKey } = await promisify(nodeCrypto.generateKeyPair)(type, { ...options, ...pem });
        for (const extra of [{}, { dsaEncoding: 'ieee-p1363' }, ...[undefined, -1, 0].map((saltLength) => ({ padding: RSA_PKCS1_PSS_PADDING, saltLength }))]) {
          const signature = nodeCrypto.createSign('RSA-SHA256').update('a').update(data).sign({ key: privateKey, ...extra }, 'hex');
          console.log(nodeCrypto.createVerify('sha256').update('a' + data).verify({ key: publicKey, ...extra }, signature, 'hex'));
        }
        if (type !== 'rsa') continue;
        console.log(String(nodeCrypto.privateDecrypt(privateKey, nodeCrypto.publicEncrypt(publicKey, data))));
        const padded = nodeCrypto.privateDecrypt({ key: privateKey, padding: RSA_NO_PADDING }, nodeCrypto.publicEncrypt({ key: publicKey, padding: RSA_PKCS1_PADDING }, data));
        console.log(padded[1], String(padded.subarray(padded.indexOf(0, 1) + 1)));
      }
      const { publicKey, privateKey } = nodeCrypto.generateKeyPairSync('ed448');
      console.log(nodeCrypto.verify(null, data, publicKey, nodeCrypto.sign(null, data, privateKey)), nodeCrypto.generateKeySync('hmac', { length: 70 }).symmetricKeySize);
      const [a, b] = [1, 2].map(() => nodeCrypto.createECDH('secp384r1'));
      const [first, second] = [a.generateKeys(), b.generateKeys()];
      console.log(a.computeSecret(second).equals(b.computeSecret(first)));`,
  },
  { prelude },
);

it('derives keys, nonces and salts from the simulation’s seed', async () => {
  const source = `${prelude}
    ${SIGNATURES.replace('signature.byteLength', "Buffer.from(signature).toString('hex')")}
    console.log(nodeCrypto.publicEncrypt(nodeCrypto.generateKeyPairSync('rsa', { modulusLength: 1024 }).publicKey, data).toString('hex'));`;
  const collectValues = async (seed: number) =>
    (await runProgram(source, { seed })).lines.join().match(/\w{64,}/g) ?? [];
  const first = await collectValues(1);
  expect(await collectValues(1)).toEqual(first);
  expect(new Set([...first, ...(await collectValues(2))]).size).toBe(16);
});
