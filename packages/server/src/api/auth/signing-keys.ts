/** Signs and verifies JSON Web Tokens with the algorithms that etcd supports (RFC 7518, section 3). */
import {
  constants,
  createHmac,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  sign,
  timingSafeEqual,
  verify,
} from 'node:crypto';

export interface SigningKeys {
  /** Signs data. Null if only a public key is configured. */
  readonly sign: ((data: Buffer) => Buffer) | null;
  readonly verify: (data: Buffer, signature: Buffer) => boolean;
  /** Describes why the key is weak, or null if no weakness was found. A weak key lets an attacker forge any token. */
  readonly weakness: string | null;
}

interface AlgorithmFamily {
  /** The accepted key types, by Node's `asymmetricKeyType` names. */
  readonly keyTypes: readonly string[];
  readonly options: object;
}

const { RSA_PKCS1_PADDING, RSA_PKCS1_PSS_PADDING, RSA_PSS_SALTLEN_AUTO, RSA_PSS_SALTLEN_DIGEST } = constants;
const FAMILIES: Readonly<Record<string, AlgorithmFamily>> = {
  RS: { keyTypes: ['rsa'], options: { padding: RSA_PKCS1_PADDING } },
  PS: { keyTypes: ['rsa', 'rsa-pss'], options: { padding: RSA_PKCS1_PSS_PADDING } },
  ES: { keyTypes: ['ec'], options: { dsaEncoding: 'ieee-p1363' } },
  EdDSA: { keyTypes: ['ed25519'], options: {} },
};
/** Minimum RSA key size (RFC 7518, section 3.3). */
const MIN_RSA_BITS = 2048;
const PUBLIC_KEY_PATTERN = /-----BEGIN (?:[A-Z0-9]+ )*(?:PUBLIC KEY|CERTIFICATE)-----|^(?:ssh|ecdsa)-\S+ AAAA/;
const CURVES: Readonly<Record<string, string>> = { ES256: 'prime256v1', ES384: 'secp384r1', ES512: 'secp521r1' };

/** `privateKey` and `publicKey` are the contents of the key files. Throws a descriptive error if a key is invalid. */
export function loadSigningKeys(method: string, privateKey: Buffer | null, publicKey: Buffer | null): SigningKeys {
  const [, family = '', bits] = /^(HS|RS|PS|ES)(256|384|512)$/.exec(method) ?? [
    null,
    method === 'EdDSA' ? method : '',
    null,
  ];
  const digest = bits === null ? null : `sha${bits}`;
  if (family === 'HS' && digest !== null) return createHmacKeys(digest, Number(bits) / 8, privateKey);
  const algorithm = FAMILIES[family];
  if (algorithm === undefined) {
    throw new Error(`sign-method=${method} is unknown. Use RS, PS, ES or HS with 256, 384 or 512, or EdDSA`);
  }
  const signingKey = privateKey === null ? null : parseKey('priv-key', () => createPrivateKey(privateKey));
  if (signingKey === null && publicKey === null) throw new Error('priv-key is missing');
  const verificationKey = parseKey('pub-key', () => createPublicKey(publicKey ?? (privateKey as Buffer)));
  for (const key of signingKey === null ? [verificationKey] : [signingKey, verificationKey])
    checkKeyType(method, algorithm, key);
  if (signingKey !== null && !createPublicKey(signingKey).equals(verificationKey)) {
    throw new Error('pub-key and priv-key do not match');
  }
  const [signOptions, verifyOptions] = [RSA_PSS_SALTLEN_DIGEST, RSA_PSS_SALTLEN_AUTO].map((saltLength) =>
    family === 'PS' ? { ...algorithm.options, saltLength } : algorithm.options,
  );
  const { modulusLength: rsaBits = MIN_RSA_BITS } = verificationKey.asymmetricKeyDetails ?? {};
  return {
    weakness: rsaBits < MIN_RSA_BITS ? `the key is shorter than ${MIN_RSA_BITS} bits` : null,
    sign: signingKey === null ? null : (data) => sign(digest, data, { key: signingKey, ...signOptions }),
    verify: (data, signature) => verify(digest, data, { key: verificationKey, ...verifyOptions }, signature),
  };
}

function parseKey(option: string, parse: () => KeyObject): KeyObject {
  try {
    return parse();
  } catch (cause) {
    throw new Error(`the file given as ${option} contains no suitable PEM key, or the key needs a passphrase`, {
      cause,
    });
  }
}

function createHmacKeys(digest: string, digestBytes: number, secret: Buffer | null): SigningKeys {
  if (secret === null || secret.length === 0) throw new Error('priv-key is missing or empty');
  const computeHmac = (data: Buffer): Buffer => createHmac(digest, secret).update(data).digest();
  // The secret must be at least as long as the digest (RFC 7518, section 3.2).
  const isShort = secret.length < digestBytes;
  const tooShortReason = `the secret is shorter than ${digestBytes} bytes`;
  return {
    weakness: PUBLIC_KEY_PATTERN.test(secret.toString('latin1'))
      ? 'the secret is a public key'
      : isShort
        ? tooShortReason
        : null,
    sign: computeHmac,
    verify: (data, signature) => {
      const expected = computeHmac(data);
      return expected.length === signature.length && timingSafeEqual(expected, signature);
    },
  };
}

function checkKeyType(
  method: string,
  { keyTypes }: AlgorithmFamily,
  { asymmetricKeyType, asymmetricKeyDetails }: KeyObject,
): void {
  const curve = asymmetricKeyDetails?.namedCurve;
  if (keyTypes.includes(String(asymmetricKeyType)) && curve === CURVES[method]) return;
  const [actualType, expectedType] = [curve ?? asymmetricKeyType, CURVES[method] ?? keyTypes[0]];
  throw new Error(`sign-method=${method} needs a key of type ${expectedType}, but this one is ${actualType}`);
}
