/**
 * Creates the signing keys of a PBFT cluster's members. The keys persist across restarts, because old signatures must
 * stay valid.
 */
import { generateKeyPairSync } from 'node:crypto';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { writeAtomically } from '../cluster/cluster-file.ts';

export interface SigningKeyFiles {
  /** Returns the fields to add to a member's configuration file. */
  readonly configFields: (member: string) => { readonly signingKeyFile: string; readonly publicKeysFile: string };
}

export function makeSigningKeys(directory: string, members: readonly string[]): SigningKeyFiles {
  const publicKeysFile = join(directory, 'public-keys');
  const keyPath = (member: string): string => join(directory, `${member}.key`);
  if (!existsSync(publicKeysFile)) {
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    const lines = members.map((member) => {
      const { privateKey, publicKey } = generateKeyPairSync('ed25519');
      writeAtomically(keyPath(member), privateKey.export({ format: 'pem', type: 'pkcs8' }) as string);
      return `${member} ${publicKey.export({ format: 'der', type: 'spki' }).toString('base64')}\n`;
    });
    writeAtomically(publicKeysFile, lines.join(''));
  }
  return { configFields: (member) => ({ signingKeyFile: keyPath(member), publicKeysFile }) };
}
