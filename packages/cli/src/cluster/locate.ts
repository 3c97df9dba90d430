import { CommandError, ExitCode } from '../exit-code.ts';
import { polderCommand, shellQuote } from '../shell-command.ts';
import { clientUrl, readClusterFile, readLastClusterDirectory, usesDefaultPorts } from './cluster-file.ts';
import { expectCluster } from './cluster-id.ts';
import { type CredentialFiles, setCredentials } from './credentials.ts';
import { isAlive, type LocalCluster, notRunningMessage } from './local-cluster.ts';
import { setUser, type UserOptions } from './user.ts';

/** Longer than a member's own time limit, so that the member can report the outcome. */
export const DEFAULT_TIMEOUT_MS = 7_000;

/** The flags of every command that talks to a cluster. */
export interface ClusterFlags extends CredentialFiles, UserOptions {
  readonly endpoints?: string;
  /** Replaces `endpoints` in commands that address a single member. */
  readonly endpoint?: string;
  readonly data?: string;
  readonly timeoutMs?: number;
}

/** A cluster's members, as far as the command knows them. */
export interface LocatedCluster {
  /** The cluster that `polder up` started, or null if only endpoints are known. */
  readonly local: LocalCluster | null;
  readonly members: readonly { readonly name: string; readonly url: string; readonly pid: number | null }[];
  /** How long the command waits for a busy member. Default: `DEFAULT_TIMEOUT_MS`. */
  readonly timeoutMs?: number | undefined;
}

/**
 * Finds the cluster. The order of precedence is --endpoints, --data, the environment, and the most recently started
 * cluster on this machine. Also sets the user and the certificates that this process presents to members.
 */
export function locateCluster(options: ClusterFlags, environment: NodeJS.ProcessEnv = process.env): LocatedCluster {
  setUser(options, environment);
  expectCluster(null);
  const { timeoutMs } = options;
  const endpointFlag = options.endpoint ?? options.endpoints;
  const endpoints = endpointFlag ?? (options.data === undefined ? environment['POLDER_ENDPOINTS'] : undefined);
  const credentials = resolveCredentialFiles(options, environment);
  if (endpoints !== undefined && endpoints !== '') {
    setCredentials(credentials);
    // As in etcdctl, certificates imply TLS.
    return { ...clusterFromEndpoints(endpoints, Object.keys(credentials).length > 0 ? 'https' : 'http'), timeoutMs };
  }
  const directory = options.data ?? environment['POLDER_DATA'] ?? readLastClusterDirectory();
  if (directory === null || directory === '') {
    throw new CommandError(
      ExitCode.noCluster,
      `No cluster was started on this machine. Start one with: ${polderCommand()} up`,
    );
  }
  const file = readClusterFile(directory);
  if (file === null) {
    const isExplicitDirectory = options.data !== undefined || (environment['POLDER_DATA'] ?? '') !== '';
    const message = isExplicitDirectory
      ? `${directory} has no cluster file. Check the directory, or start a new cluster there: ${polderCommand()} up --data ${shellQuote(directory)}`
      : `The last cluster's directory, ${directory}, has no cluster file. Start a new cluster with polder up, or name one with --endpoints.`;
    throw new CommandError(ExitCode.noCluster, message);
  }
  // Fail if this cluster is stopped. Any server on the default ports then probably belongs to another cluster, and must
  // not receive our writes.
  if (usesDefaultPorts(file) && !isAlive(file.pid)) {
    const advice = 'To reach a cluster that was started in another way, use --endpoints.';
    throw new CommandError(ExitCode.noCluster, `${notRunningMessage({ directory, file })}\n${advice}`);
  }
  expectCluster(file);
  setCredentials({ ...file.tls, ...credentials });
  return {
    local: { directory, file },
    members: file.members.map((member) => ({ name: member.name, url: clientUrl(file, member), pid: member.pid })),
    timeoutMs,
  };
}

function resolveCredentialFiles(options: ClusterFlags, environment: NodeJS.ProcessEnv): CredentialFiles {
  const entries = (['cacert', 'cert', 'key'] as const).map((name) => [
    name,
    options[name] ?? environment[`POLDER_${name.toUpperCase()}`] ?? '',
  ]);
  return Object.fromEntries(entries.filter(([, path]) => path !== '')) as CredentialFiles;
}

function clusterFromEndpoints(list: string, scheme: 'http' | 'https'): LocatedCluster {
  const members = list
    .split(',')
    .map((endpoint) => endpoint.trim())
    .filter((endpoint) => endpoint !== '')
    .map((endpoint) => ({ name: endpoint, url: parseEndpoint(endpoint, scheme), pid: null }));
  if (members.length === 0)
    throw new CommandError(ExitCode.usage, '--endpoints is empty. Use the form host:port,host:port.');
  return { local: null, members };
}

/** Accepts host:port, http://host:port and https://host:port, as etcdctl does. */
export function parseEndpoint(endpoint: string, scheme: 'http' | 'https' = 'http'): string {
  const url = endpoint.includes('://') ? endpoint : `${scheme}://${endpoint}`;
  const parsed = URL.canParse(url) ? new URL(url) : null;
  // `URL` drops a port that is the scheme's default.
  const port = parsed?.port || /:(80|443)\/?$/.exec(url)?.[1];
  if (parsed === null || !/^https?:$/.test(parsed.protocol) || parsed.hostname === '' || port === undefined) {
    // Strips any credentials before the host.
    const redacted = endpoint.slice(endpoint.lastIndexOf('@') + 1);
    throw new CommandError(
      ExitCode.usage,
      `"${redacted}" is not an endpoint. Use the form host:port or https://host:port.`,
    );
  }
  return `${parsed.protocol}//${parsed.hostname}:${port}`;
}
