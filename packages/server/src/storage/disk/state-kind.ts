/**
 * The kind of state that a member replicates: the key-value store, or a user's state machine. Applying log entries of
 * the wrong kind would permanently halt the member, and eventually the cluster.
 */
import { join } from 'node:path';
import { firstCommand, PolderError, segmentNumber } from '@polder/core';
import { decodeKvRequest } from '@polder/core/kv';
import { isStoreName } from '../store-name.ts';
import type { FileSystem } from './file-system.ts';

/** The subdirectory that holds the registers' log. */
export const REGISTERS_DIRECTORY = 'registers';

/** A user's state machine may have a name, which distinguishes it from others. */
export type StateKind = 'store' | 'machine' | `machine ${string}`;

const MACHINE = 'machine';
const SNAPSHOT_FILE = /^snapshot-[0-9]{16}$/;
/** The sizes of a snapshot file's header, and of the header plus trailer (see snapshot-file in core). */
const SNAPSHOT_HEADER_BYTES = 28;
const SNAPSHOT_OVERHEAD_BYTES = 32;
const LENGTH_BYTES = 8;

export function machineKind(name = ''): StateKind {
  return name === '' ? MACHINE : `${MACHINE} ${name}`;
}

export function isStateKind(kind: string): kind is StateKind {
  return kind === 'store' || kind === MACHINE || kind.startsWith(`${MACHINE} `);
}

/**
 * Whether two kinds are compatible. An unnamed state machine matches any state machine, because it may be given a name
 * later.
 */
export function areKindsCompatible(one: string, other: string): boolean {
  if (one === other) return true;
  return [one, other].includes(MACHINE) && [one, other].every((kind) => kind.startsWith(MACHINE));
}

/** Describes the kind for error messages. */
export function describeStateKind(kind: string): string {
  if (kind === 'store') return 'the data of a store (startMember, polder serve)';
  return kind === MACHINE
    ? 'a state machine (startReplicated)'
    : `the state machine ${JSON.stringify(kind.slice(MACHINE.length + 1))} (startReplicated)`;
}

/**
 * Infers the kind from a data directory's contents, for directories whose identity file does not record the kind.
 * Returns null if the directory holds no state.
 */
export async function findStateKind(path: string, fileSystem: FileSystem): Promise<StateKind | null> {
  const names = (await fileSystem.readdir(path)).sort();
  // Only members with a key-value store have a `registers` directory.
  if (names.some((name) => isStoreName(name) || name === REGISTERS_DIRECTORY)) return 'store';
  for (const name of names) {
    const segment = segmentNumber(name);
    const command = segment === null ? null : firstCommand(await fileSystem.readFile(join(path, name)), segment);
    if (command !== null) return isStoreCommand(command) ? 'store' : MACHINE;
  }
  const snapshot = names.find((name) => SNAPSHOT_FILE.test(name));
  if (snapshot === undefined) return null;
  return (await isMachineSnapshot(join(path, snapshot), fileSystem)) ? MACHINE : 'store';
}

function isStoreCommand(command: Uint8Array): boolean {
  try {
    decodeKvRequest(command);
    return true;
  } catch (error) {
    if (error instanceof PolderError) return false;
    throw error;
  }
}

/**
 * Whether the snapshot belongs to a user's state machine. The body of such a snapshot begins with the length of the
 * rest of the body. A key-value store's snapshot has no such length prefix.
 */
async function isMachineSnapshot(path: string, fileSystem: FileSystem): Promise<boolean> {
  const file = await fileSystem.open(path, 'existing');
  try {
    const length = new Uint8Array(LENGTH_BYTES);
    await file.read(length, 0, LENGTH_BYTES, SNAPSHOT_HEADER_BYTES);
    const { size } = await file.stat();
    return new DataView(length.buffer).getFloat64(0) === size - SNAPSHOT_OVERHEAD_BYTES - LENGTH_BYTES;
  } finally {
    await file.close();
  }
}
