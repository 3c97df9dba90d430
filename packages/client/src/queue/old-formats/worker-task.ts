/** A worker migrates its queue when it starts. */
import { retryUntilAnswered } from '../../recipes/shared/context.ts';
import { type CallScope, createCallScope, type QueueScope } from '../call-scope.ts';
import { isEmpty } from '../layout/transactions.ts';
import { migrateOldJobs } from './old-jobs.ts';
import { mayBeNestedQueue, OldKeys } from './old-keys.ts';
import { readInPages } from './pages.ts';
import { convertSlotLists } from './slot-lists.ts';

export function migrateQueue(queue: QueueScope, signal: AbortSignal): Promise<void> {
  return retryUntilAnswered(queue.context, signal, () => migrateLeftovers(createCallScope(queue, { signal })));
}

async function migrateLeftovers(scope: CallScope): Promise<void> {
  const { store } = scope.context;
  const { calls, hasNoJobs } = new OldKeys(scope.keys);
  if ((await store.txn([...hasNoJobs, isEmpty({ prefix: calls })], [])).succeeded) return;
  const groups = new Set<string>();
  await migrateOldJobs(scope);
  for await (const page of readInPages(store, calls, { keysOnly: true }))
    for (const { key } of page) groups.add(key.slice(calls.length, key.lastIndexOf('/')));
  // These keys belong to a queue named `NAME/calls`.
  for (const group of groups) if (group.includes('/') || mayBeNestedQueue(group)) groups.delete(group);
  await convertSlotLists(scope, [...groups]);
}
