#!/usr/bin/env node
/**
 * Challenge 5: append-only logs over lin-kv. Each log is stored as one array, and a node appends to it with
 * compare-and-swap. Only one swap can succeed for each length, so all nodes agree on the offsets. A node first tries
 * its cached copy of the array, and rereads the log only if the swap fails.
 */
import { KeyValue, type Node, serve } from '@polder/testing/maelstrom';

export default function kafka(node: Node): void {
  const store = new KeyValue(node, 'lin-kv');
  const logs = new Map<string, readonly unknown[]>();
  /** This node's latest append to each log. Appends are serialized, because concurrent swaps would conflict. */
  const lastAppendByKey = new Map<string, Promise<unknown>>();

  async function fetchLog(key: string): Promise<readonly unknown[]> {
    const log = await store.read<readonly unknown[]>(`log ${key}`, []);
    if (log.length > (logs.get(key)?.length ?? 0)) logs.set(key, log);
    return log;
  }

  async function append(key: string, message: unknown): Promise<number> {
    for (let log = logs.get(key) ?? []; ; log = await fetchLog(key)) {
      const extendedLog = [...log, message];
      if (!(await store.compareAndSet(`log ${key}`, log, extendedLog))) continue;
      logs.set(key, extendedLog);
      return log.length;
    }
  }

  async function commit(key: string, offset: number): Promise<void> {
    for (;;) {
      const committedOffset = await store.read(`committed ${key}`, -1);
      if (committedOffset >= offset || (await store.compareAndSet(`committed ${key}`, committedOffset, offset))) return;
    }
  }

  node
    .on('send', async ({ key, msg }) => {
      const previousAppend = lastAppendByKey.get(key) ?? Promise.resolve();
      const result = previousAppend.catch(() => undefined).then(() => append(key, msg));
      lastAppendByKey.set(key, result);
      return { offset: await result };
    })
    .on('poll', async (body) => {
      const offsets = Object.entries(body['offsets'] as Record<string, number>);
      const entries = await Promise.all(
        offsets.map(async ([key, from]) => {
          const log = await fetchLog(key);
          return [key, log.slice(from).map((message, index) => [from + index, message])] as const;
        }),
      );
      return { msgs: Object.fromEntries(entries) };
    })
    .on('commit_offsets', async (body) => {
      const offsets = Object.entries(body['offsets'] as Record<string, number>);
      await Promise.all(offsets.map(([key, offset]) => commit(key, offset)));
      return {};
    })
    .on('list_committed_offsets', async ({ keys }) => {
      const entries = await Promise.all(
        (keys as string[]).map(async (key) => [key, await store.read(`committed ${key}`, -1)] as const),
      );
      return { offsets: Object.fromEntries(entries.filter(([, offset]) => offset >= 0)) };
    });
}

serve(kafka, import.meta);
