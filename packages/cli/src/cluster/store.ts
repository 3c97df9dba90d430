import { type ConnectOptions, connect, type Store } from '@polder/client';
import { credentialsFor } from './credentials.ts';
import type { Located } from './locate.ts';
import { currentUser } from './user.ts';

/** Connects a store with all recipes, with the user and the certificates of this run of the command. */
export function connectStore({ members }: Located, options: Omit<ConnectOptions, 'tls' | 'user'>): Promise<Store> {
  const urls = members.map(({ url }) => url);
  return connect(urls, { ...options, tls: credentialsFor(urls[0] ?? ''), user: currentUser() ?? undefined });
}
