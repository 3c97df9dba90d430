import type { InternalRequest, KvErrorCode } from '@polder/core/kv/internal';
import { ANONYMOUS, KvStateMachine, ROOT_PROBE } from '@polder/core/kv/internal';
import { expect, test } from 'vitest';
import { type KvHost, MemberStore, PERMISSIONS, type StoreDependencies } from './member-store.ts';
import type { Store } from './store.ts';

const host = {
  options: { cluster: 'polder', self: { id: 1, name: 'm1' } },
  machine: new KvStateMachine(),
  requests: { assertReadable: () => undefined, readLinearizably: async () => {}, snapshot: () => 'a snapshot' },
};
const store = new MemberStore(
  host as unknown as KvHost,
  { watches: { isStopped: false }, openRegisters: async () => null } as unknown as StoreDependencies,
);
const methodsRequiring = (permission: string): (keyof Store)[] =>
  (Object.keys(PERMISSIONS) as (keyof Store)[]).filter((method) => PERMISSIONS[method] === permission);

test('root-only methods reject other users, but serve root and in-process callers', async () => {
  const denyRootAccess = (_: unknown, request: InternalRequest): KvErrorCode | null =>
    request === ROOT_PROBE ? 'permissionDenied' : null;
  const [userStore, rootStore] = [
    store.forClient(ANONYMOUS, { findAuthError: denyRootAccess }),
    store.forClient(ANONYMOUS, { findAuthError: () => null }),
  ];
  const rootMethods = methodsRequiring('root') as ('snapshot' | 'versions' | 'defragment')[];
  const { signal } = new AbortController();
  const invoke = async (client: Store, method: (typeof rootMethods)[number]) => client[method](signal);
  expect(rootMethods.length).toBeGreaterThan(0);
  for (const method of rootMethods) {
    await expect(invoke(userStore, method), method).rejects.toThrow('permission denied');
    await invoke(rootStore, method);
    await invoke(store, method);
  }
});
