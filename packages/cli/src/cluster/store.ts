import { type ConnectOptions, connect, type Store } from '@polder/client';
import { credentialsFor } from './credentials.ts';
import type { LocatedCluster } from './locate.ts';
import { currentUser } from './user.ts';

/** Connects a `Store` with the user and certificates given to this process. */
export function connectStore(
  { members }: LocatedCluster,
  options: Omit<ConnectOptions, 'tls' | 'user'>,
): Promise<Store> {
  const urls = members.map(({ url }) => url);
  return connect(urls, { ...options, tls: credentialsFor(urls[0] ?? ''), user: currentUser() ?? undefined });
}
