/**
 * Replaces a group's list of named slots (see `old-keys.ts`) by today's count. Until then the group admits no job.
 *
 * A claim that a worker of 0.8.0 has left behind names its slot, so the list must stay until that job is rescued (Q6 in
 * ../SPEC.md). The holders that wait are rewritten together with the list.
 */

import { del, get, getWithLimits, type Operation, when } from '../../store/operations.ts';
import type { Entry } from '../../store/types.ts';
import type { CallScope } from '../call-scope.ts';
import { parseOpenClaims } from '../layout/claims.ts';
import { encodeName, type JobEntry, parseEntry, putEntry } from '../layout/entries.ts';
import { hasSlotList, putSlotsInUse, putWakeUp } from '../layout/groups.ts';
import { extractSortKey } from '../layout/sort-keys.ts';
import { chunk, compare, isEmpty, isUnchanged, packOperations } from '../layout/transactions.ts';
import { migrateOldJobs } from './old-jobs.ts';
import { mayBeNestedQueue, OldKeys } from './old-keys.ts';
import { readInPages } from './pages.ts';

/** A transaction may contain 128 reads, and each group needs two. */
const GROUPS_PER_READ = 60;
const GROUPS_IN_FLIGHT = 30;

/** Converts the lists of those `groups` that have no claimed holder, and deletes their keys in `calls/`. */
export async function convertSlotLists(scope: CallScope, groups: readonly string[]): Promise<void> {
  const { revision } = await scope.context.store.txn([], []);
  // A holder that is still in an old layout would not be counted.
  await migrateOldJobs(scope);
  for (const part of chunk(groups, GROUPS_PER_READ)) await convert(scope, part, revision);
}

/** A key in the old folders that is not newer than `migratedRevision` is no job, but belongs to a nested queue. */
async function convert(scope: CallScope, groups: readonly string[], migratedRevision: number): Promise<void> {
  const { context, keys } = scope;
  const { calls, claims, laneSpans } = new OldKeys(keys);
  const hasNoOldHolders = [...laneSpans, { prefix: claims }].map((span) =>
    compare(span, 'mod', 'less', migratedRevision + 1),
  );
  const { read, revision, succeeded } = await context.store.txn(hasNoOldHolders, [
    get({ prefix: keys.claims }),
    ...groups.flatMap((group) => [
      get(`${keys.slots}${group}`),
      getWithLimits({ prefix: `${calls}${group}/` }, { keysOnly: true }),
    ]),
  ]);
  if (!succeeded) return;
  const claimedHolders = parseOpenClaims(read[0]?.entries ?? []).filter(({ entry }) => entry.turn !== undefined);
  const busyGroups = new Set(claimedHolders.flatMap(({ entry }) => [entry.group, findGroup(entry)]));
  const mayHaveHolders = groups.some((group, index) => {
    const list = read[1 + 2 * index]?.entries[0]?.text ?? '';
    const released = new Set(read[2 + 2 * index]?.entries.map(({ key }) => extractSortKey(key)));
    return !busyGroups.has(group) && /^\d/.test(list) && list.split(',').some((name) => !released.has(name));
  });
  // One scan serves all groups, also those that nobody has asked for yet.
  const holders = Map.groupBy(mayHaveHolders ? await findWaitingHolders(scope, revision) : [], (stored) =>
    findGroup(parseEntry(stored)),
  );
  const idleGroups = [...new Set([...groups, ...holders.keys()])].filter((group) => !busyGroups.has(group));
  for (const part of chunk(idleGroups, GROUPS_IN_FLIGHT))
    await Promise.all(part.map((group) => commit(scope, group, holders.get(group) ?? [], revision)));
}

/** Returns a holder's group by today's name, which differs if it is long. */
function findGroup({ group = '' }: JobEntry): string {
  return encodeName(decodeURIComponent(group));
}

async function findWaitingHolders({ context, keys }: CallScope, revision: number): Promise<Entry[]> {
  const holders: Entry[] = [];
  for (const prefix of [keys.readyIndex, keys.delayed]) {
    for await (const page of readInPages(context.store, prefix, { revision }))
      for (const stored of page) if (parseEntry(stored).turn !== undefined) holders.push(stored);
  }
  return holders;
}

/** A slot that has no holder is free, even if its worker died before it released the slot. */
async function commit(scope: CallScope, group: string, holders: readonly Entry[], revision: number): Promise<void> {
  const { context, keys, sortKeys } = scope;
  const { calls, backlog } = new OldKeys(keys);
  const slotsKey = `${keys.slots}${group}`;
  const longNames = new Set(holders.map((stored) => parseEntry(stored).group).filter((name) => name !== group));
  const conversion: Operation[] = [
    ...holders.map((stored) => {
      const folder = stored.key.slice(0, stored.key.lastIndexOf('/') + 1);
      return putEntry(folder, { ...parseEntry(stored), group, turn: undefined, isAdmitted: true });
    }),
    ...[...longNames].map((name) => del(`${keys.slots}${name}`)),
    holders.length === 0 ? del(slotsKey) : putSlotsInUse(keys, group, holders.length),
    putWakeUp(keys, sortKeys.create(0), { group, released: 0 }),
  ];
  // The name of a call starts with a digit, unlike the folders of a queue named `NAME/calls/GROUP`.
  const callRemoval = mayBeNestedQueue(group) ? [] : [del({ from: `${calls}${group}/0`, to: `${calls}${group}/:` })];
  await context.store.txn(
    [
      compare(slotsKey, 'mod', 'less', revision + 1),
      isEmpty({ prefix: `${backlog}${group}/` }),
      ...holders.map((stored) => isUnchanged(stored.key, stored)),
    ],
    [when([hasSlotList(keys, group)], packOperations(conversion)), ...callRemoval],
  );
}
