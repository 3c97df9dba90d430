#!/usr/bin/env node
/**
 * Challenge 6: totally available, read-committed transactions on registers. A node runs each transaction immediately
 * and atomically, so partial results are never visible (no G1b or G1c). The node replicates the writes later, with one
 * timestamp for the whole transaction. For each key the highest timestamp wins (no G0).
 */
import { type Node, serve } from '@polder/testing/maelstrom';

type MicroOperation = ['r' | 'w', number, unknown];

interface Version {
  readonly value: unknown;
  readonly clock: number;
  readonly node: string;
}

const INTERVAL_MS = 50;
const TIMEOUT_MS = 1_000;

export default function transactions(node: Node): void {
  const store = new Map<number, Version>();
  /**
   * For each peer, the transactions that it has not acknowledged. A transaction is stored as its last write to each
   * key.
   */
  const unacked = new Map<string, Set<[number, Version][]>>();
  const busyPeers = new Set<string>();
  let clock = 0;

  function apply(writes: readonly [number, Version][]): void {
    for (const [key, version] of writes) {
      clock = Math.max(clock, version.clock);
      const current = store.get(key);
      if (current === undefined || isNewer(version, current)) store.set(key, version);
    }
  }

  function isNewer(a: Version, b: Version): boolean {
    return a.clock === b.clock ? a.node > b.node : a.clock > b.clock;
  }

  function execute(operations: readonly MicroOperation[]): MicroOperation[] {
    const timestamp = { clock: ++clock, node: node.id };
    const writeSet = new Map<number, Version>();
    const results = operations.map(([f, key, value]): MicroOperation => {
      if (f === 'r') return [f, key, (writeSet.get(key) ?? store.get(key))?.value ?? null];
      writeSet.set(key, { value, ...timestamp });
      return [f, key, value];
    });
    const writes = [...writeSet];
    apply(writes);
    if (writes.length > 0) for (const transactions of unacked.values()) transactions.add(writes);
    return results;
  }

  async function sendBatch(peer: string, transactions: Set<[number, Version][]>): Promise<void> {
    const batch = [...transactions];
    busyPeers.add(peer);
    try {
      await node.rpc(peer, { type: 'replicate', transactions: batch }, TIMEOUT_MS);
      for (const writes of batch) transactions.delete(writes);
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
        for (const [peer, transactions] of unacked)
          if (transactions.size > 0 && !busyPeers.has(peer)) void sendBatch(peer, transactions);
      }, INTERVAL_MS);
      return {};
    })
    .on('txn', ({ txn }) => ({ txn: execute(txn) }))
    .on('replicate', ({ transactions }) => {
      for (const writes of transactions) apply(writes);
      return {};
    });
}

serve(transactions, import.meta);
