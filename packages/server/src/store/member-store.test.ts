import type { KvErrorCode, OwnRequest } from '@polder/core/kv';
import { FOR_ROOT, KvStateMachine, NOBODY } from '@polder/core/kv';
import { expect, test } from 'vitest';
import { type KvHost, MemberStore, PERMISSIONS, type StoreDependencies } from './member-store.ts';
import type { Store } from './store.ts';

const host = {
  options: { cluster: 'polder', self: { id: 1, name: 'm1' } },
  checkState: () => undefined,
  machine: new KvStateMachine(),
  snapshot: () => 'a snapshot',
};
const store = new MemberStore(host as unknown as KvHost, { watches: { isStopped: false } } as StoreDependencies);
const methodsRequiring = (need: string): (keyof Store)[] =>
  (Object.keys(PERMISSIONS) as (keyof Store)[]).filter((part) => PERMISSIONS[part] === need);

test('each root-only method rejects other clients, and serves root and this process', async () => {
  const refusal = (_: unknown, request: OwnRequest): KvErrorCode | null =>
    request === FOR_ROOT ? 'permissionDenied' : null;
  const [ann, root] = [store.for(NOBODY, { refusal }), store.for(NOBODY, { refusal: () => null })];
  const parts = methodsRequiring('root') as ('snapshot' | 'versions' | 'defragment')[];
  const { signal } = new AbortController();
  const use = async (client: Store, part: (typeof parts)[number]) => client[part](signal);
  expect(parts.length).toBeGreaterThan(0);
  for (const part of parts) {
    await expect(use(ann, part), part).rejects.toThrow('permission denied');
    await use(root, part);
    await use(store, part);
  }
});
