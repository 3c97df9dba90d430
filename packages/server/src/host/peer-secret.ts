/** The secret that the members of a cluster share. No message may contain it. */
import { hash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { PolderError } from '@polder/core/internal';
import type { Validator } from '../base/arguments.ts';
import { asError } from '../base/errors.ts';

/** The secret itself, or a file that holds it. White space around it is ignored. */
export type PeerSecret = string | { readonly file: string };

/** Whoever records one handshake can try secrets offline. In hexadecimal, this length has 128 bits. */
const MIN_LENGTH = 32;

export const PEER_SECRET_VALIDATOR: Validator = (value, name) => {
  const isFile = Object.keys(Object(value)).join() === 'file' && typeof Object(value).file === 'string';
  return typeof value === 'string' || isFile ? null : `${name} must be a string, or { file } with a path`;
};

/** Returns the secret that the environment gives to members without the option. */
export function findSecretInEnvironment(): PeerSecret | undefined {
  const { POLDER_PEER_SECRET_FILE: file, POLDER_PEER_SECRET: secret } = process.env;
  return file ? { file } : secret || undefined;
}

/** Returns the pre-shared key for TLS, which limits its length. Throws `InvalidOptions`. */
export function loadPeerKey(secret: PeerSecret): Buffer {
  const text = (typeof secret === 'string' ? secret : readSecretFile(secret.file)).trim();
  if (typeof secret === 'string' && existsSync(text)) {
    const remedy = 'To use the content of that file, pass { file } or set POLDER_PEER_SECRET_FILE';
    const upgrade = 'To keep the key that running members have, write the path itself into a new file, and pass that';
    throw new PolderError('InvalidOptions', `The peer secret is the path of a file. ${remedy}. ${upgrade}.`);
  }
  if (text.length >= MIN_LENGTH) return hash('sha256', text, 'buffer');
  const problem = `The peer secret has ${text.length} characters, but needs at least ${MIN_LENGTH}`;
  throw new PolderError('InvalidOptions', `${problem}. Create one with: openssl rand -hex 32`);
}

function readSecretFile(path: string): string {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(readFileSync(path));
  } catch (cause) {
    const message = `Cannot read the peer secret in ${path}: ${asError(cause).message}. It must be a UTF-8 text file.`;
    throw new PolderError('InvalidOptions', message, { cause });
  }
}
