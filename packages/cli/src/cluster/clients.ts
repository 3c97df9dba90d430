/** Creates `@polder/client` clients that use the credentials and certificates given to this process. */
import { ClientError, EtcdClient, type EtcdClientOptions } from '@polder/client/etcd';
import { PolderMember } from '@polder/client/polder';
import { CommandError, ExitCode } from '../exit-code.ts';
import { clusterIdFor } from './cluster-id.ts';
import { credentialsFor } from './credentials.ts';
import { type ClusterFlags, locateCluster } from './locate.ts';
import { currentUser, isAmbiguousUser } from './user.ts';

const LOGIN_TIMEOUT_MS = 5_000;

/** Creates a client whose calls, by default, fail immediately when no member is reachable. */
export function createEtcdClient(urls: readonly string[], options: EtcdClientOptions = {}): EtcdClient {
  if (new Set(urls.map((url) => new URL(url).protocol)).size > 1) {
    throw new CommandError(ExitCode.usage, 'Some endpoints have https:// and others do not. Give only one kind.');
  }
  return new EtcdClient(urls, { ...clientCredentials(urls[0] ?? ''), waitForReady: false, ...options });
}

export function createMemberClient(url: string): PolderMember {
  return new PolderMember(url, { ...clientCredentials(url), isCertificateUser: true });
}

/** Converts a client error to a `CommandError` with the matching exit code. */
export function toCommandError(error: ClientError): CommandError {
  const isUsageError = error.code === 'Misused';
  const isUnreachable = error.code === 'NoAnswer' || error.code === 'NoLeader';
  const exitCode = isUsageError ? ExitCode.usage : isUnreachable ? ExitCode.noCluster : ExitCode.failure;
  return new CommandError(exitCode, error.message, { cause: error });
}

/**
 * Returns whether `--user a:b` is a single user name (with the password in POLDER_PASSWORD) rather than name:password.
 * To decide, this function tries to log in both ways.
 */
export async function isUserNameWithColon(flags: ClusterFlags): Promise<boolean> {
  if (!isAmbiguousUser(flags, process.env)) return false;
  return (
    (await isLoginRejected(flags)) === true && (await isLoginRejected({ ...flags, allowsColonInName: true })) === false
  );
}

/** Whether the cluster rejects the credentials. Returns null after a timeout or any other error. */
async function isLoginRejected(flags: ClusterFlags): Promise<boolean | null> {
  const client = createEtcdClient(
    locateCluster(flags).members.map(({ url }) => url),
    { needsLeader: false },
  );
  try {
    await client.call('read', 'memberList', {}, { timeout: LOGIN_TIMEOUT_MS });
    return false;
  } catch (error) {
    return error instanceof ClientError && error.code === 'Unauthenticated' ? true : null;
  } finally {
    client.close();
  }
}

export function clientCredentials(url: string) {
  return { ...anonymousCredentials(url), user: currentUser() ?? undefined };
}

/** Every client needs these options, or it could reach another cluster that has taken the port. */
export function anonymousCredentials(url: string) {
  return { tls: credentialsFor(url), clusterId: clusterIdFor(url) };
}
