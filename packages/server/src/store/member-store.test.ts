import type { KvErrorCode, OwnRequest } from '@polder/core/kv';
import { FOR_ROOT, KvStateMachine, NOBODY } from '@polder/core/kv';
import { expect, test } from 'vitest';
import { type KvHost, MemberStore, PERMISSIONS, type StoreParts } from './member-store.ts';
import type { Store } from './store.ts';

const host = {
  options: { cluster: 'polder', self: { id: 1, name: 'm1' } },
  checkState: () => undefined,
  machine: new KvStateMachine(),
  snapshot: () => 'a snapshot',
};
const store = new MemberStore(host as unknown as KvHost, { watches: { isStopped: false } } as StoreParts);
const partsFor = (need: string): (keyof Store)[] =>
  (Object.keys(PERMISSIONS) as (keyof Store)[]).filter((part) => PERMISSIONS[part] === need);

test('each part of the store that needs root refuses other clients, and serves root and this process', () => {
  const refusal = (_: unknown, request: OwnRequest): KvErrorCode | null =>
    request === FOR_ROOT ? 'permissionDenied' : null;
  const [ann, root] = [store.for(NOBODY, { refusal }), store.for(NOBODY, { refusal: () => null })];
  const parts = partsFor('root') as ('snapshot' | 'versions')[];
  expect(parts.length).toBeGreaterThan(0);
  for (const part of parts) {
    expect(() => ann[part](), part).toThrow('permission denied');
    expect(root[part](), part).toBeDefined();
    expect(store[part](), part).toBeDefined();
  }
});
