import { generateKeyPairSync, webcrypto, X509Certificate } from 'node:crypto';
import { X509CertificateGenerator, X509CrlGenerator } from '@peculiar/x509';
import { expect, test } from 'vitest';
import { readRevocationList } from './revocation-list.ts';

const RSA = { modulusLength: 2048, publicExponent: new Uint8Array([1, 0, 1]), hash: 'SHA-384' };
const SERIAL = '1234';

test.each([
  ['RSASSA-PKCS1-v1_5', RSA],
  ['RSA-PSS', { ...RSA, saltLength: 48 }],
  ['ECDSA', { namedCurve: 'P-384', hash: 'SHA-384' }],
  ['Ed25519', {}],
])('reads a revocation list signed with %s', async (name, options) => {
  const signingAlgorithm = { name, ...options };
  const keyPair = await webcrypto.subtle.generateKey(signingAlgorithm, true, ['sign', 'verify']);
  const keys = keyPair as webcrypto.CryptoKeyPair;
  const caCertificate = await X509CertificateGenerator.createSelfSigned({ name: 'CN=ca', keys, signingAlgorithm });
  const ca = new X509Certificate(caCertificate.toString('pem'));
  const entries = [{ serialNumber: SERIAL }];
  const list = await X509CrlGenerator.create({
    issuer: 'CN=ca',
    entries,
    signingKey: keys.privateKey,
    signingAlgorithm,
  });
  const der = Buffer.from(list.rawData);
  // List an unrelated CA first. Its key allows only SHA-512, which must not stop the search for the real issuer.
  const sha512Only = { hashAlgorithm: 'sha512', mgf1HashAlgorithm: 'sha512' };
  const { publicKey } = generateKeyPairSync('rsa-pss', { modulusLength: 2048, ...sha512Only });
  const authorities = [{ publicKey } as unknown as X509Certificate, ca];
  expect(readRevocationList(der, authorities)).toMatchObject({ ca, serials: new Set([SERIAL]) });
  const lastIndex = der.length - 1;
  der[lastIndex] = (der[lastIndex] ?? 0) ^ 1;
  expect(readRevocationList(der, authorities)).toBeNull();
});
