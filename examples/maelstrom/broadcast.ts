#!/usr/bin/env node
/**
 * Challenges 3a to 3e: every node learns every message, even across partitions, with little inter-node traffic. The
 * node that receives a message from a client sends it directly to all others, so delivery takes one hop. Messages are
 * batched per interval and retransmitted until acknowledged. Duplicates are harmless.
 */
import { type Node, serve } from '@polder/testing/maelstrom';

/** A longer interval means less traffic but higher latency. Use 500 for challenge 3e. */
const INTERVAL_MS = Number(process.argv[2] ?? 200);
const ACK_TIMEOUT_MS = 1_000;

export default function broadcast(node: Node): void {
  const seen = new Set<unknown>();
  /** The messages that each peer has not acknowledged. */
  const unacked = new Map<string, Set<unknown>>();
  const busyPeers = new Set<string>();

  async function sendBatch(peer: string, messages: Set<unknown>): Promise<void> {
    const batch = [...messages];
    busyPeers.add(peer);
    try {
      await node.rpc(peer, { type: 'share', messages: batch }, ACK_TIMEOUT_MS);
      for (const message of batch) messages.delete(message);
    } catch {
      // The batch stays in `unacked`, so the next interval sends it again.
    } finally {
      busyPeers.delete(peer);
    }
  }

  node
    .on('init', () => {
      for (const peer of node.peers) unacked.set(peer, new Set());
      setInterval(() => {
        for (const [peer, messages] of unacked)
          if (messages.size > 0 && !busyPeers.has(peer)) void sendBatch(peer, messages);
      }, INTERVAL_MS);
      return {};
    })
    .on('topology', () => ({}))
    .on('broadcast', ({ message }) => {
      if (!seen.has(message)) for (const messages of unacked.values()) messages.add(message);
      seen.add(message);
      return {};
    })
    .on('share', ({ messages }) => {
      for (const message of messages) seen.add(message);
      return {};
    })
    .on('read', () => ({ messages: [...seen] }));
}

serve(broadcast, import.meta);
