/**
 * Ed25519 signatures for members that run PBFT. Each member has its own private key and the public keys of all members.
 */
import { createHash, createPrivateKey, createPublicKey, type KeyObject, sign, verify } from 'node:crypto';
import { PolderError, type Signer } from '@polder/core/internal';
import type { MemberAddresses } from '../base/member-addresses.ts';

export interface SigningKeys {
  /** This member's private key, an Ed25519 key in PEM. */
  readonly privateKey: string;
  /**
   * The public keys of all members by name, each in PEM or as a bare base64 PEM body. A member may have several keys,
   * which allows key rotation while the cluster runs.
   */
  readonly publicKeys: Readonly<Record<string, string | readonly string[]>>;
}

type Signing = Pick<Signer, 'sign' | 'verify'>;

const KEYGEN_HINT =
  'Create one with: openssl genpkey -algorithm ed25519 -out m1.key; its public key: openssl pkey -in m1.key -pubout';
const SELF_TEST_MESSAGE = Buffer.from('polder');
const SIGNATURE_BYTES = 64;
/**
 * Size of the signature cache. A view change resends the votes for every batch since the last checkpoint, and they must
 * all fit.
 */
const MAX_CACHED_SIGNATURES = 16_384;

/** Creates the signer of member `self`. Throws `InvalidKey` if a key is missing, unreadable or mismatched. */
export function createSigner(
  { privateKey, publicKeys }: SigningKeys,
  self: MemberAddresses,
  members: readonly MemberAddresses[],
): Signer {
  const ownKey = parseKey('privateKey', () => createPrivateKey(privateKey));
  const keysByMember = new Map(members.map(({ id, name }) => [id, parsePublicKeys(name, publicKeys[name])]));
  const unknownName = Object.keys(publicKeys).find((name) => !members.some((member) => member.name === name));
  if (unknownName !== undefined)
    throw invalidKeyError(`publicKeys has a key for ${unknownName}, which is not in the list of members`);
  const signBytes: Signer['sign'] = (bytes) => sign(null, bytes, ownKey);
  const verifyBytes: Signer['verify'] = (member, bytes, signature) =>
    keysByMember.get(member)?.some((key) => verify(null, bytes, key, signature)) === true;
  if (!verifyBytes(self.id, SELF_TEST_MESSAGE, signBytes(SELF_TEST_MESSAGE)))
    throw invalidKeyError(`The private key does not belong to the public key of ${self.name} in publicKeys`);
  return {
    digest: (bytes) => createHash('sha256').update(bytes).digest('base64url'),
    ...withSignatureCache(self.id, { sign: signBytes, verify: verifyBytes }),
  };
}

/**
 * Caches valid signatures, because verifying one takes a hundred times as long as hashing it. Without the cache,
 * verifying the votes of a view change would exceed the timeout and trigger the next view change. The signatures of
 * member `self` are cached as soon as they are created.
 */
export function withSignatureCache(self: number, signer: Signing, maxEntries = MAX_CACHED_SIGNATURES): Signing {
  const validSignatures = new Set<string>();
  const addToCache = (key: string): void => {
    validSignatures.add(key);
    for (const oldest of validSignatures) {
      if (validSignatures.size <= maxEntries) break;
      validSignatures.delete(oldest);
    }
  };
  return {
    sign: (bytes) => {
      const signature = signer.sign(bytes);
      addToCache(cacheKey(self, bytes, signature));
      return signature;
    },
    verify: (member, bytes, signature) => {
      // The cache key hashes the signature and the bytes together, so it is unambiguous only for a fixed signature
      // length.
      if (signature.length !== SIGNATURE_BYTES) return false;
      const key = cacheKey(member, bytes, signature);
      if (validSignatures.has(key)) return true;
      if (!signer.verify(member, bytes, signature)) return false;
      addToCache(key);
      return true;
    },
  };
}

function cacheKey(member: number, bytes: Uint8Array, signature: Uint8Array): string {
  return `${member} ${createHash('sha256').update(signature).update(bytes).digest('base64url')}`;
}

function parsePublicKeys(name: string, configured: string | readonly string[] | undefined): KeyObject[] {
  const encodedKeys = typeof configured === 'string' ? [configured] : (configured ?? []);
  if (encodedKeys.length === 0) throw invalidKeyError(`publicKeys has no key for ${name}`);
  return encodedKeys.map((text) =>
    parseKey(`publicKeys.${name}`, () =>
      text.includes('-----')
        ? createPublicKey(text)
        : createPublicKey({ key: Buffer.from(text, 'base64'), format: 'der', type: 'spki' }),
    ),
  );
}

function parseKey(optionName: string, create: () => KeyObject): KeyObject {
  let key: KeyObject;
  try {
    key = create();
  } catch (cause) {
    throw invalidKeyError(`signing.${optionName} cannot be read: ${(cause as Error).message}`, cause);
  }
  if (key.asymmetricKeyType === 'ed25519') return key;
  throw invalidKeyError(`signing.${optionName} is a key for ${key.asymmetricKeyType}, and must be one for Ed25519`);
}

function invalidKeyError(reason: string, cause?: unknown): PolderError {
  return new PolderError('InvalidKey', `${reason}. The member was not started. ${KEYGEN_HINT}.`, { cause });
}
