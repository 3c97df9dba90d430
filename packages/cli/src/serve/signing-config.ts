/** Reads the keys of a member that runs PBFT. */
import type { MemberConfig } from '@polder/server/internal';
import { usageError } from '../exit-code.ts';
import { readTextFile } from '../files/text-file.ts';

/** A member name, whitespace, and a base64-encoded key. */
const KEY_LINE = /^(\S+)\s+([A-Za-z0-9+/=]+)$/;

/**
 * `keyFile` holds the member's private key. `publicKeysFile` has one line per key: a member's name and its public key.
 */
export function buildSigningConfig(
  keyFile: string | undefined,
  publicKeysFile: string | undefined,
): Pick<MemberConfig, 'signing'> {
  if (keyFile === undefined && publicKeysFile === undefined) return {};
  if (keyFile === undefined)
    throw usageError('publicKeysFile needs the private key of this member. Set signingKeyFile, too.');
  if (publicKeysFile === undefined)
    throw usageError('signingKeyFile needs the public keys of all members. Set publicKeysFile, too.');
  return { signing: { privateKey: readKeyFile(keyFile), publicKeys: readPublicKeys(publicKeysFile) } };
}

function readPublicKeys(path: string): Record<string, string[]> {
  const keys = new Map<string, string[]>();
  for (const [i, line] of readKeyFile(path)
    .split(/\r\n|\n|\r/)
    .entries()) {
    const trimmedLine = line.trim();
    if (trimmedLine === '' || trimmedLine.startsWith('#')) continue;
    const [, name, key] = KEY_LINE.exec(trimmedLine) ?? [];
    if (name === undefined || key === undefined) {
      throw usageError(
        `Line ${i + 1} of ${path} must be the name of a member and its public key, such as: m1 MCowBQYDK2Vw...`,
      );
    }
    keys.set(name, [...(keys.get(name) ?? []), key]);
  }
  return Object.fromEntries(keys);
}

function readKeyFile(path: string): string {
  try {
    return readTextFile(path);
  } catch (cause) {
    throw usageError(`Cannot read the key file ${path}: ${(cause as Error).message}`);
  }
}
