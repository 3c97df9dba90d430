import { X509Certificate } from 'node:crypto';
import { appendFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type IssuedFiles, TestAuthority } from '@polder/test-support/certificates';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeAll, beforeEach, expect, test } from 'vitest';
import { Certificates } from './certificates.ts';

let directory: string;
let authority: TestAuthority;
let otherAuthority: TestAuthority;
let validCert: IssuedFiles;
let revokedCert: IssuedFiles;
let crlFile: string;
let warnings: string[] = [];
const logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: (_: object, message: string) => void warnings.push(message),
};

beforeAll(async () => {
  directory = temporaryDirectory();
  crlFile = join(directory, 'crl.pem');
  authority = await TestAuthority.create(directory);
  otherAuthority = await TestAuthority.create(directory, 'stranger');
  validCert = await authority.issue('good');
  revokedCert = await authority.issue('bad');
});

beforeEach(() => {
  warnings = [];
});

function loadCertificates(trustedCaFile = authority.caFile): Certificates {
  return new Certificates({ ...validCert, trustedCaFile, crlFile }, logger);
}

function rejectionCode(certificates: Certificates, { certFile }: IssuedFiles): string | null {
  return certificates.findRejectionCode(new X509Certificate(readFileSync(certFile)).raw);
}

test('a new revocation list, in PEM or DER, takes effect as soon as the file is replaced', async () => {
  await authority.revoke(crlFile, []);
  const certificates = loadCertificates();
  expect([rejectionCode(certificates, validCert), rejectionCode(certificates, revokedCert)]).toEqual([null, null]);
  await authority.revoke(crlFile, [revokedCert]);
  expect([rejectionCode(certificates, validCert), rejectionCode(certificates, revokedCert)]).toEqual([
    null,
    'CERT_REVOKED',
  ]);
  const base64 = readFileSync(crlFile, 'utf8').replaceAll(/-----[^-]+-----/g, '');
  await authority.revoke(crlFile, []);
  expect(rejectionCode(certificates, revokedCert)).toBeNull();
  writeFileSync(crlFile, Buffer.from(base64, 'base64'));
  expect([rejectionCode(certificates, validCert), rejectionCode(certificates, revokedCert)]).toEqual([
    null,
    'CERT_REVOKED',
  ]);
  expect(warnings).toEqual([]);
});

test('a file can hold the revocation lists of several CAs, and each applies only to its own CA', async () => {
  const bothCasFile = join(directory, 'both.crt');
  writeFileSync(bothCasFile, [authority, otherAuthority].map(({ caFile }) => readFileSync(caFile, 'utf8')).join('\n'));
  const foreignCert = await otherAuthority.issue('alien');
  // Serial numbers are unique only within one CA.
  await otherAuthority.revoke(crlFile, [validCert, foreignCert]);
  expect([
    rejectionCode(loadCertificates(bothCasFile), validCert),
    rejectionCode(loadCertificates(bothCasFile), foreignCert),
  ]).toEqual([null, 'CERT_REVOKED']);
  const otherCaList = readFileSync(crlFile);
  await authority.revoke(crlFile, [revokedCert]);
  appendFileSync(crlFile, otherCaList);
  expect(
    [validCert, revokedCert, foreignCert].map((each) => rejectionCode(loadCertificates(bothCasFile), each)),
  ).toEqual([null, 'CERT_REVOKED', 'CERT_REVOKED']);
});

test('a certificate from an untrusted CA is rejected, because its revocation status is unknown', async () => {
  await authority.revoke(crlFile, []);
  expect(rejectionCode(loadCertificates(), await otherAuthority.issue('alien'))).toBe('UNABLE_TO_GET_CRL');
});

test('an invalid revocation list prevents startup, but at runtime the previous list stays in use', async () => {
  await authority.revoke(crlFile, [revokedCert]);
  const validList = readFileSync(crlFile);
  const certificates = loadCertificates();
  for (const [content, message] of [
    ['', 'is empty'],
    ['hello', 'has no valid revocation list'],
    [validList.subarray(0, validList.length / 2), 'has no valid revocation list'],
    [readFileSync(authority.caFile), 'has no valid revocation list'],
  ] as const) {
    writeFileSync(crlFile, content);
    expect(() => loadCertificates(), message).toThrow(expect.objectContaining({ code: 'InvalidCertificate' }));
    expect(() => loadCertificates()).toThrow(message);
    expect([
      rejectionCode(certificates, validCert),
      rejectionCode(certificates, revokedCert),
      rejectionCode(certificates, revokedCert),
    ]).toEqual([null, 'CERT_REVOKED', 'CERT_REVOKED']);
    expect(warnings.at(-1)).toContain(message);
  }
  expect(new Set(warnings).size, 'a problem is logged once').toBe(warnings.length);
  expect(warnings.every((warning) => warning.includes('previous lists remain in use'))).toBe(true);
  await otherAuthority.revoke(crlFile, []);
  expect(() => loadCertificates()).toThrow('No trusted CA has signed');
  rmSync(crlFile);
  expect(() => loadCertificates()).toThrow('Cannot read the revocation list');
  expect(rejectionCode(certificates, revokedCert)).toBe('CERT_REVOKED');
  await authority.revoke(crlFile, []);
  expect(rejectionCode(certificates, revokedCert)).toBeNull();
  expect(() => new Certificates({ ...validCert, crlFile }, logger)).toThrow('crlFile needs a trustedCaFile');
});

test('an expired revocation list stays in use, with one warning', async () => {
  await authority.revoke(crlFile, [revokedCert], { expired: true });
  const certificates = loadCertificates();
  expect([rejectionCode(certificates, validCert), rejectionCode(certificates, revokedCert)]).toEqual([
    null,
    'CERT_REVOKED',
  ]);
  expect(warnings).toEqual([expect.stringContaining('has expired')]);
  expect(certificates.crlExpirySeconds()).toBeLessThan(Date.now() / 1_000);
});
