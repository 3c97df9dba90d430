import { expect, test, vi } from 'vitest';
import { MAX_HANDSHAKE_FRAME_BYTES } from '../handshake.ts';
import type { Peer } from '../peer.ts';
import { PeerRecords } from '../peer-records.ts';
import { RouteDiscovery } from './route-discovery.ts';

/** Encodes a request that names member 1 as silent. */
const encode = (...path: number[]) => [7, 1, 1, path.length, ...path];

test.each([
  ['is truncated', encode(3, 2).slice(0, -1)],
  ['is too long', [...encode(3, 2), ...new Uint8Array(MAX_HANDSHAKE_FRAME_BYTES)]],
  ['has already passed this member', encode(3, 1, 2)],
  ['comes from a removed member', encode(9, 2)],
])('a route request is dropped if it %s', (_, payload) => {
  const onRouteRequest = vi.fn();
  const createPeer = (id: number) => ({ id, isConfigured: true, tunnel: { onRouteRequest } }) as unknown as Peer;
  const peers = [2, 3].map(createPeer);
  const discovery = new RouteDiscovery({
    member: 1,
    clock: new PeerRecords().clock,
    periodMs: 1_000,
    getConfiguredPeers: () => peers,
    findConfiguredPeer: (id) => peers.find((peer) => peer.id === id),
    random: () => 0,
  });
  for (const bytes of [payload, encode(3, 2)]) discovery.onKeepAlive(createPeer(2), Uint8Array.from(bytes));
  expect(onRouteRequest.mock.calls).toEqual([[7, [2]]]);
});
