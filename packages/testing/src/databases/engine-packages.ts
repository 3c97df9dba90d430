/** Loads the optional packages that hold the engines of the simulated databases. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { checkPeerVersion, missingPeerError, type PeerPackage } from '@polder/core/base/internal';

let lastError: Error | null = null;

/**
 * Returns why an engine last failed to load in this thread. SQLite is loaded while a simulated program runs, so that
 * program may catch the error, and seem to have a bug of its own.
 */
export function lastEnginePackageError(): Error | null {
  return lastError;
}

/** Rejects with `MissingPackage` unless a supported version is installed. */
export async function importEngine<Exports>(peer: PeerPackage): Promise<Exports> {
  checkVersion(peer);
  return import(/* @vite-ignore */ peer.name).catch((cause) => fail(missingPeerError(peer, cause)));
}

/** Throws `MissingPackage` unless a supported version is installed. */
export function readEngineFile(peer: PeerPackage, file: string): Uint8Array {
  checkVersion(peer);
  try {
    return readFileSync(createRequire(import.meta.url).resolve(`${peer.name}/${file}`));
  } catch (cause) {
    return fail(missingPeerError(peer, cause));
  }
}

function checkVersion(peer: PeerPackage): void {
  try {
    checkPeerVersion(peer, createRequire(import.meta.url));
  } catch (error) {
    fail(error as Error);
  }
}

function fail(error: Error): never {
  lastError = error;
  throw error;
}
