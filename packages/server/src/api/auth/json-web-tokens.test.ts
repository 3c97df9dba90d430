import { createHmac, generateKeyPairSync, type KeyObject, sign } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PolderError } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { type JsonWebTokens, parseTokenSetting } from './json-web-tokens.ts';

const directory = temporaryDirectory();
const ANN = { username: 'ann', revision: 8 };

function writeTempFile(name: string, content: string | Buffer): string {
  writeFileSync(join(directory, name), content);
  return join(directory, name);
}

function writeKeyPair(name: string, { publicKey, privateKey }: { publicKey: KeyObject; privateKey: KeyObject }) {
  return {
    key: writeTempFile(`${name}.key`, privateKey.export({ type: 'pkcs8', format: 'pem' })),
    pub: writeTempFile(`${name}.pub`, publicKey.export({ type: 'spki', format: 'pem' })),
  };
}

const pairs = {
  rsa: generateKeyPairSync('rsa', { modulusLength: 2_048 }),
  p256: generateKeyPairSync('ec', { namedCurve: 'P-256' }),
  p384: generateKeyPairSync('ec', { namedCurve: 'P-384' }),
  p521: generateKeyPairSync('ec', { namedCurve: 'P-521' }),
  ed: generateKeyPairSync('ed25519'),
};
const rsa = writeKeyPair('rsa', pairs.rsa);
const p256 = writeKeyPair('p256', pairs.p256);
const p384 = writeKeyPair('p384', pairs.p384);
const p521 = writeKeyPair('p521', pairs.p521);
const ed25519 = writeKeyPair('ed', pairs.ed);
const secretFile = writeTempFile('secret', 'a secret of thirty-two characters');

function createTokens(setting: string): JsonWebTokens {
  const tokens = parseTokenSetting(setting);
  if (tokens === null) throw new Error('expected a JWT setting');
  return tokens;
}

const RS256 = `jwt,sign-method=RS256,priv-key=${rsa.key},pub-key=${rsa.pub}`;

/** Signs any content with the RSA key. */
function forge(header: object, claims: object): string {
  const signingInput = [header, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.');
  return `${signingInput}.${sign('sha256', Buffer.from(signingInput), pairs.rsa.privateKey).toString('base64url')}`;
}

test.each([
  ...['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512'].map((method) => [method, rsa] as const),
  ['ES256', p256] as const,
  ['ES384', p384] as const,
  ['ES512', p521] as const,
  ['EdDSA', ed25519] as const,
])('%s: the public key alone verifies a token and detects tampering, but cannot sign', (method, { key, pub }) => {
  const token = createTokens(`jwt,sign-method=${method},priv-key=${key},pub-key=${pub}`).issue(ANN);
  const verifier = createTokens(`jwt,sign-method=${method},pub-key=${pub}`);
  expect(verifier.verifyClaims(token)).toMatchObject(ANN);
  const [header, , signature] = token.split('.');
  const rootPayload = Buffer.from(JSON.stringify({ username: 'root', revision: 8 })).toString('base64url');
  expect(verifier.verifyClaims(`${header}.${rootPayload}.${signature}`)).toBeNull();
  expect(() => verifier.issue(ANN)).toThrow('auth: token signing attempted with verify-only key');
});

test('HS256, HS384 and HS512 tokens verify only with the secret that signed them', () => {
  for (const method of ['HS256', 'HS384', 'HS512']) {
    const token = createTokens(`jwt,sign-method=${method},priv-key=${secretFile}`).issue(ANN);
    expect(createTokens(`jwt,sign-method=${method},priv-key=${secretFile}`).verifyClaims(token)).toMatchObject(ANN);
    expect(createTokens(`jwt,sign-method=${method},priv-key=${rsa.pub}`).verifyClaims(token)).toBeNull();
  }
});

test('warns, naming the file, if the signing key is weak or is a public key', () => {
  const weakRsaFiles = writeKeyPair('small', generateKeyPairSync('rsa', { modulusLength: 1_024 }));
  const [oneLetterKey, longKey] = [writeTempFile('letter', 'a'), writeTempFile('long', 'x'.repeat(64))];
  for (const [method, file, weakness] of [
    ['HS256', oneLetterKey, 'is shorter than 32 bytes'],
    ['HS512', secretFile, 'is shorter than 64 bytes'],
    ['HS256', rsa.pub, 'is a public key'],
    ['RS256', weakRsaFiles.key, 'is shorter than 2048 bits'],
    ['HS256', secretFile, null],
    ['HS512', longKey, null],
    ['RS256', rsa.key, null],
    ['ES256', p256.key, null],
  ] as const) {
    const warnings: string[] = [];
    parseTokenSetting(`jwt,sign-method=${method},priv-key=${file}`, (message) => warnings.push(message));
    const expected =
      weakness === null ? [] : [expect.stringMatching(`${file.replaceAll('\\', '\\\\')} is weak: .* ${weakness}`)];
    expect(warnings, `${method} ${file}`).toEqual(expected);
  }
});

test('a token is rejected unless its header names the configured algorithm', () => {
  const tokens = createTokens(RS256);
  expect(tokens.verifyClaims(forge({ alg: 'RS256', typ: 'JWT' }, ANN))).toMatchObject(ANN);
  const unsigned = forge({ alg: 'none' }, ANN).replace(/[^.]*$/, '');
  const [signingInput = ''] = /^[^.]+\.[^.]+/.exec(forge({ alg: 'HS256' }, ANN)) ?? [];
  const publicKey = pairs.rsa.publicKey.export({ type: 'spki', format: 'pem' });
  const signedWithPublicKey = `${signingInput}.${createHmac('sha256', publicKey).update(signingInput).digest('base64url')}`;
  const invalidTokens = [
    unsigned,
    signedWithPublicKey,
    forge({ alg: 'RS512' }, ANN),
    forge({}, ANN),
    '',
    'a.b.c',
    'bnVsbA.bnVsbA.',
  ];
  expect(invalidTokens.map((token) => tokens.verifyClaims(token))).toEqual(invalidTokens.map(() => null));
});

test('a token is valid only between nbf and exp, and only with etcd’s claims', () => {
  const tokens = createTokens(RS256);
  const now = Math.floor(Date.now() / 1_000);
  const verifyWith = (extraClaims: object) => tokens.verifyClaims(forge({ alg: 'RS256' }, { ...ANN, ...extraClaims }));
  expect([
    verifyWith({ exp: now + 60 }),
    verifyWith({ nbf: now - 60 }),
    verifyWith({ iss: 'login.example' }),
  ]).not.toContain(null);
  for (const invalidClaims of [
    { exp: now - 1 },
    { nbf: now + 60 },
    { exp: 'never' },
    { username: 7 },
    { revision: '8' },
  ]) {
    expect(verifyWith(invalidClaims), JSON.stringify(invalidClaims)).toBeNull();
  }
  const [, payload = ''] = createTokens(`${RS256},ttl=2h`).issue(ANN).split('.');
  const { exp } = JSON.parse(Buffer.from(payload, 'base64url').toString());
  expect(exp - now).toBeGreaterThanOrEqual(7_200);
});

test('an invalid setting is rejected, and the error names the reason', () => {
  expect([parseTokenSetting(), parseTokenSetting('simple')]).toEqual([null, null]);
  for (const [setting, reason] of [
    ['', 'must be "simple"'],
    ['JWT,sign-method=RS256', 'must be "simple"'],
    ['simple,ttl=5m', 'must be "simple"'],
    ['jwt', 'sign-method is missing'],
    [`jwt,sign-method=none,priv-key=${rsa.key}`, 'sign-method=none is unknown'],
    [`jwt,sign-method=HS,priv-key=${rsa.key}`, 'sign-method=HS is unknown'],
    [`jwt,sign-method=RS,priv-key=${rsa.key}`, 'sign-method=RS is unknown'],
    [`jwt,sign-method=constructor,priv-key=${rsa.key}`, 'sign-method=constructor is unknown'],
    ['jwt,sign-method=RS256', 'priv-key is missing'],
    [`jwt,sign-method=HS256,pub-key=${rsa.pub}`, 'priv-key is missing'],
    [`jwt,sign-method=RS256,priv-key=${p256.key}`, 'needs a key of type rsa, but this one is prime256v1'],
    [`jwt,sign-method=ES256,priv-key=${p384.key}`, 'needs a key of type prime256v1, but this one is secp384r1'],
    [`jwt,sign-method=ES256,priv-key=${p256.key},pub-key=${rsa.pub}`, 'this one is rsa'],
    [
      `jwt,sign-method=ES256,priv-key=${p256.key},pub-key=${writeTempFile('x', 'y')}`,
      'the file given as pub-key contains no suitable PEM key',
    ],
    [
      `${RS256.replace(rsa.pub, writeKeyPair('other', generateKeyPairSync('rsa', { modulusLength: 2_048 })).pub)}`,
      'do not match',
    ],
    ['jwt,sign-method=RS256,priv-key=/no/such/file', 'cannot read priv-key /no/such/file (ENOENT)'],
    [`${RS256},ttl=soon`, 'ttl must be a duration'],
    [`${RS256},ttl=5m,ttl=6m`, 'ttl needs one value'],
    [`${RS256},exp=5m`, '"exp" is unknown'],
  ] as const) {
    expect(() => parseTokenSetting(setting), setting).toThrow(PolderError);
    expect(() => parseTokenSetting(setting), setting).toThrow(reason);
  }
});

test('a token with a critical header extension is invalid', () => {
  const tokens = createTokens(RS256);
  expect(tokens.verifyClaims(forge({ alg: 'RS256', x: 1 }, ANN))).toMatchObject(ANN);
  for (const crit of [['x'], [], null])
    expect(tokens.verifyClaims(forge({ alg: 'RS256', x: 1, crit }, ANN))).toBeNull();
});
