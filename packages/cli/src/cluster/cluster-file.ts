import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { CommandError, ExitCode } from '../exit-code.ts';
import { replaceFile } from '../files/replace-file.ts';
import { readNamedFile } from '../files/text-file.ts';
import { shellQuote } from '../shell-command.ts';
import type { CredentialFiles } from './credentials.ts';

export const CLUSTER_FILE_VERSION = 1;
export const MAX_MEMBERS = 31;
/** etcd's client port. `polder up` gives a new cluster the ports from this number upwards, if they are free. */
export const DEFAULT_BASE_PORT = 2379;

export interface MemberEntry {
  readonly name: string;
  /** The member's ID, from 1. */
  readonly id: number;
  readonly peerHost: string;
  readonly peerPort: number;
  readonly clientHost: string;
  readonly clientPort: number;
  /** The member's process ID, or null if it is down. */
  readonly pid: number | null;
}

/** The content of DIR/cluster.json, which `polder up` writes so that other commands can find the cluster. */
export interface ClusterFile {
  readonly version: number;
  /** The cluster's name. Members reject peers that present a different name. */
  readonly cluster: string;
  /** Whether fault injection is enabled. */
  readonly breakable: boolean;
  /** The process ID of `polder up`, or 0 while the cluster is stopped. */
  readonly pid: number;
  /** The address and access token of the control server that `polder up` runs. */
  readonly control: { readonly url: string; readonly token: string };
  readonly members: readonly MemberEntry[];
  /** Certificates for clients. Absent without TLS. */
  readonly tls?: CredentialFiles;
}

export function clientUrl({ tls }: Pick<ClusterFile, 'tls'>, member: MemberEntry): string {
  return `${tls === undefined ? 'http' : 'https'}://${member.clientHost}:${member.clientPort}`;
}

/**
 * Whether the cluster uses the default ports. While such a cluster is stopped, etcd or another cluster may take over
 * its ports.
 */
export function usesDefaultPorts({ members }: Pick<ClusterFile, 'members'>): boolean {
  const end = DEFAULT_BASE_PORT + 2 * MAX_MEMBERS;
  return members.some(({ clientPort }) => clientPort >= DEFAULT_BASE_PORT && clientPort < end);
}

export function clusterFilePath(directory: string): string {
  return join(directory, 'cluster.json');
}

/** Writes the file with owner-only permissions, because its token can be used to kill the members. */
export function writeClusterFile(directory: string, cluster: ClusterFile): void {
  writeAtomically(clusterFilePath(directory), `${JSON.stringify(cluster, null, 2)}\n`);
}

/** Returns null if there is no such file. */
export function readClusterFile(directory: string): ClusterFile | null {
  const path = clusterFilePath(directory);
  const text = readIfPresent(path);
  return text === null ? null : parseClusterFile(text, path);
}

export function parseClusterFile(text: string, path: string): ClusterFile {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch (cause) {
    throw damagedFileError(path, 'it is not JSON', cause);
  }
  const file = parsed as Partial<ClusterFile> | null;
  if (file?.version !== CLUSTER_FILE_VERSION) {
    const fileVersion = String(file?.version ?? 'none');
    throw new CommandError(
      ExitCode.failure,
      `${path} has version ${fileVersion}, but this polder reads version ${CLUSTER_FILE_VERSION}. Use the polder that wrote the file.`,
    );
  }
  if (!Array.isArray(file.members) || typeof file.control?.url !== 'string' || typeof file.cluster !== 'string') {
    throw damagedFileError(path, 'the members or the control address are missing');
  }
  return file as ClusterFile;
}

/** Creates the error for a damaged cluster file. The members do not read this file, so their data is still usable. */
function damagedFileError(path: string, reason: string, cause?: unknown): CommandError {
  const memberConfig = shellQuote(join(dirname(path), 'm1.json'));
  const advice = `The members' data is not affected: start each member by itself, such as polder serve --config ${memberConfig}`;
  return new CommandError(ExitCode.failure, `${path} is damaged: ${reason}. ${advice}`, { cause });
}

/**
 * Returns the path of the pointer file. The file contains the directory of the most recently started cluster on this
 * machine.
 */
export function lastClusterPointerPath(): string {
  const stateHome = process.env['XDG_STATE_HOME'];
  return join(
    stateHome !== undefined && stateHome !== '' ? stateHome : join(homedir(), '.local', 'state'),
    'polder',
    'last',
  );
}

export function rememberLastCluster(directory: string): void {
  const path = lastClusterPointerPath();
  mkdirSync(dirname(path), { recursive: true });
  writeAtomically(path, `${resolve(directory)}\n`);
}

export function readLastClusterDirectory(): string | null {
  const directory = readIfPresent(lastClusterPointerPath())?.trim() ?? '';
  return directory === '' ? null : directory;
}

/** Writes a file atomically, by renaming a temporary one. Only the owner may read it. */
export function writeAtomically(path: string, text: string): void {
  const temporary = `${path}.${process.pid}`;
  try {
    writeFileSync(temporary, text, { mode: 0o600 });
    replaceFile(temporary, path);
  } catch (error) {
    rmSync(temporary, { force: true });
    throw error;
  }
}

function readIfPresent(path: string): string | null {
  try {
    return readNamedFile(path);
  } catch (error) {
    if (((error as Error).cause as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
}
