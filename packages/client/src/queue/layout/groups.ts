/**
 * How jobs join a group (the jobs that share a `key`) and release its concurrency slots. `admission.ts` assigns free
 * slots to the group's backlog. A wake-up is a stored request to run that admission.
 *
 * Invariant: if a group has both a backlog and a free slot, then either a wake-up exists or an admitted job is still
 * unfinished. In both cases, some worker will run the admission (Q8 in SPEC.md).
 */
import { type Comparison, type Condition, key, type Operation, put, when } from '../../store/operations.ts';
import { type JobEntry, putEntry } from './entries.ts';
import type { QueueKeys } from './keys.ts';
import type { SortKeyGenerator } from './sort-keys.ts';

/** The maximum value of `add`'s `concurrency` option. */
export const MAX_GROUP_CONCURRENCY = 100;
/** The prefix of a stored slot count, which tells it from a list of slots (see `migrations/old-keys.ts`). */
const SLOTS_PREFIX = 'n';

export interface WakeUp {
  readonly group: string;
  /**
   * Number of slots that finished jobs have released, but that are not yet subtracted from the group's stored count.
   */
  readonly released: number;
}

export function putSlotsInUse(keys: QueueKeys, group: string, count: number): Operation {
  return put(`${keys.slots}${group}`, `${SLOTS_PREFIX}${count}`);
}

/** Returns the number of slots in use, or null if they are still stored as a list. */
export function parseSlotsInUse(text: string | undefined): number | null {
  if (text === undefined) return 0;
  return text.startsWith(SLOTS_PREFIX) ? Number.parseInt(text.slice(SLOTS_PREFIX.length), 10) : null;
}

/** Holds if the group's slots are stored as a list of names. A name starts with a digit, and a count with a letter. */
export function hasSlotList(keys: QueueKeys, group: string): Condition {
  const comparison: Comparison = { ...(key(`${keys.slots}${group}`).is(':') as Comparison), result: 'less' };
  return comparison;
}

export function putWakeUp(keys: QueueKeys, sortKey: string, wakeUp: WakeUp): Operation {
  return put(`${keys.wakeups}${sortKey}`, JSON.stringify(wakeUp));
}

/**
 * Appends entries of one group to its backlog. If the group is empty, the first entry is admitted directly instead. A
 * transaction may use this function at most once for each group.
 */
export function joinGroup(keys: QueueKeys, sortKeys: SortKeyGenerator, entries: readonly JobEntry[]): Operation[] {
  const [first, ...others] = entries as readonly [JobEntry, ...JobEntry[]];
  const group = first.group as string;
  const backlog = `${keys.backlog}${group}/`;
  const slotsKey = key(`${keys.slots}${group}`);
  const hasNoBacklog = key(`${keys.backlogMarkers}${group}`).isAbsent();
  const markBacklogged = put(`${keys.backlogMarkers}${group}`, '');
  const wakeUp = putWakeUp(keys, sortKeys.create(0), { group, released: 0 });
  // A wake-up is needed only if the backlog is empty. A non-empty backlog means that no slot is free or that an
  // admission is already pending.
  const mayHaveFreeSlot = (first.limit ?? 1) > 1 ? [hasNoBacklog] : [hasNoBacklog, hasSlotList(keys, group)];
  const admitOperations = [
    putSlotsInUse(keys, group, 1),
    putEntry(keys.lane(first.priority), { ...first, isAdmitted: true }),
  ];
  if (others.length > 0) admitOperations.push(markBacklogged);
  if ((others[0]?.limit ?? 1) > 1) admitOperations.push(wakeUp);
  const appendOperations = [putEntry(backlog, first), markBacklogged, when(mayHaveFreeSlot, [wakeUp])];
  return [
    when([slotsKey.isAbsent(), hasNoBacklog], admitOperations, appendOperations),
    ...others.map((entry) => putEntry(backlog, entry)),
  ];
}

/** Releases a job's group slot without reading the group. It leaves a wake-up for the scheduler. */
export function releaseSlot(
  keys: QueueKeys,
  sortKeys: SortKeyGenerator,
  { group, turn, isAdmitted }: JobEntry,
): Operation[] {
  if (group === undefined) return [];
  const wakeUp = putWakeUp(keys, sortKeys.create(0), { group, released: isAdmitted ? 1 : 0 });
  return turn === undefined ? [wakeUp] : [wakeUp, put(`${keys.releasedSlots}${group}/${turn}`, '')];
}
