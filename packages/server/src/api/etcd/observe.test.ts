import { LeaderRequest, LeaderResponse } from '@polder/client/internal/generated/v3electionpb/v3election';
import { assert, text, utf8 } from '@polder/core/internal';
import { expect, test } from 'vitest';
import { MemoryStore } from '../../../test/memory-store.ts';
import type { LeaseOperations } from '../../store/store.ts';
import { lockMethods } from './locks.ts';

test('a slow election observer gets the newest value when its stream drains, even after a compaction', async () => {
  const store = new MemoryStore();
  const proclaim = (value: string) => store.propose({ type: 'put', key: utf8('election/1'), value: utf8(value) });
  const method = new Map(lockMethods(store, {} as LeaseOperations)).get('/v3electionpb.Election/Observe');
  assert(method?.type === 'duplex', 'Observe is a stream');
  const received: unknown[] = [];
  const send = (message: Uint8Array): boolean => {
    received.push(text(LeaderResponse.decode(message).kv?.value ?? new Uint8Array(0)));
    return false;
  };
  await proclaim('first');
  const observer = method.open({ metadata: {}, send, fail: (error) => void received.push(error), end: () => {} });
  observer.onMessage(LeaderRequest.encode({ name: utf8('election') }).finish());
  await expect.poll(() => received).toEqual(['first']);
  for (const value of ['second', 'third', 'fourth']) await proclaim(value);
  await store.propose({ type: 'compact', revision: store.machine.revision() });
  observer.onDrain?.();
  await expect.poll(() => received).toEqual(['first', 'fourth']);
  observer.onClose?.();
});
