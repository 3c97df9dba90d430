#!/usr/bin/env node
/**
 * Transactions on lists over lin-kv: strictly serializable, but slow. All lists are stored in one value, which a
 * transaction reads and then updates with compare-and-swap. On a conflict, the transaction is retried.
 */
import { ErrorCode, KeyValue, type Node, RpcError, serve } from '@polder/testing/maelstrom';

type MicroOperation = ['r' | 'append', number, unknown];
type Lists = Readonly<Record<string, readonly unknown[]>>;

const MAX_TRIES = 20;

export default function listAppend(node: Node): void {
  const store = new KeyValue(node, 'lin-kv');

  function execute(before: Lists, operations: readonly MicroOperation[]): { results: MicroOperation[]; after: Lists } {
    let lists = before;
    const results = operations.map(([f, key, value]): MicroOperation => {
      if (f === 'r') return [f, key, lists[key] ?? null];
      lists = { ...lists, [key]: [...(lists[key] ?? []), value] };
      return [f, key, value];
    });
    return { results, after: lists };
  }

  node.on('txn', async (body) => {
    for (let tries = 0; tries < MAX_TRIES; tries++) {
      const before = await store.read<Lists>('lists', {});
      const { results, after } = execute(before, body['txn']);
      // A transaction that only reads needs no swap, because it changes nothing.
      if (after === before || (await store.compareAndSet('lists', before, after))) return { txn: results };
    }
    throw new RpcError(ErrorCode.txnConflict, `the transaction conflicted ${MAX_TRIES} times`);
  });
}

serve(listAppend, import.meta);
