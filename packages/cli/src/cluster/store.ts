import { type ConnectOptions, connect, type Store } from '@polder/client';
import { credentialsFor } from './credentials.ts';
import type { LocatedCluster } from './locate.ts';
import { currentUser } from './user.ts';

/** Connects to the cluster, using the credentials and certificates that this process was given. */
export function connectStore(
  { members }: LocatedCluster,
  options: Omit<ConnectOptions, 'tls' | 'user'>,
): Promise<Store> {
  const urls = members.map(({ url }) => url);
  return connect(urls, { ...options, tls: credentialsFor(urls[0] ?? ''), user: currentUser() ?? undefined });
}
