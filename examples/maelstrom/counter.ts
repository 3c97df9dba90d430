#!/usr/bin/env node
/**
 * Challenge 4: a counter for the workloads g-counter and pn-counter, built on seq-kv, Maelstrom's sequentially
 * consistent store. Each node stores the sum of its own additions under its own key, so nodes never write the same key.
 * Reads of seq-kv may be stale. So a reader asks the other nodes for their partial sums (the `part` message),
 * and reads seq-kv only for nodes that it cannot reach.
 */
import { KeyValue, type Node, serve } from '@polder/testing/maelstrom';

const PEER_TIMEOUT_MS = 300;

export default function counter(node: Node): void {
  const store = new KeyValue(node, 'seq-kv');
  let localSum = 0;
  let lastWrite: Promise<void> = Promise.resolve();

  async function readPeerSum(peer: string): Promise<number> {
    try {
      return (await node.rpc(peer, { type: 'part' }, PEER_TIMEOUT_MS))['value'] as number;
    } catch {
      return store.read(`added at ${peer}`, 0);
    }
  }

  node
    .on('add', async ({ delta }) => {
      localSum += delta;
      // Waits for the previous write, because an older sum must not replace a newer one.
      lastWrite = lastWrite.then(() => store.write(`added at ${node.id}`, localSum));
      await lastWrite;
      return {};
    })
    .on('part', () => ({ value: localSum }))
    .on('read', async () => {
      const peerSums = await Promise.all(node.peers.map(readPeerSum));
      return { value: peerSums.reduce((sum, peerSum) => sum + peerSum, localSum) };
    });
}

serve(counter, import.meta);
