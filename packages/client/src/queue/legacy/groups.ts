/**
 * Assigns the concurrency slots of job groups in the second legacy layout (see `format.ts`). A wake-up is a key that
 * asks the workers to assign one group's slots. The key remains until a worker has done so.
 */

import { retryUntilAnswered } from '../../recipes/shared/context.ts';
import { type Condition, del, key, type Operation, put, unchangedSince } from '../../store/operations.ts';
import type { Entry, RangeResult, Span } from '../../store/types.ts';
import type { Alarm } from '../alarm.ts';
import { parseSlotsInUse } from '../groups.ts';
import { prefixEnd } from '../keys.ts';
import { startMaintenanceTask, type WorkerScope } from '../maintenance-task.ts';
import { extractSortKey } from '../sort-keys.ts';
import { isUnchanged } from '../transactions.ts';
import { parseLegacyJob } from './format.ts';

const WAKE_UPS_PER_READ = 100;
const GROUPS_IN_FLIGHT = 30;

/**
 * Starts the background task that assigns slots. Whenever a wake-up key is written, the caller must call `wake` on the
 * returned alarm, which runs the task.
 */
export function startLegacyAdmission(scope: WorkerScope): Alarm {
  const { wakeups } = scope.keys.legacy;
  let from = wakeups;
  const alarm = startMaintenanceTask(scope, async () => {
    const isFromStart = from === wakeups;
    const { entries, more } = await read(scope, { from, to: prefixEnd(wakeups) }, WAKE_UPS_PER_READ);
    const pendingGroups = [
      ...new Set(entries.map((entry) => entry.key.slice(wakeups.length, entry.key.lastIndexOf('/')))),
    ];
    const groups = pendingGroups.slice(0, GROUPS_IN_FLIGHT);
    // Round-robin: each read continues after the last group, so that busy groups cannot starve those later in the alphabet.
    from = more || pendingGroups.length > groups.length ? prefixEnd(`${wakeups}${groups.at(-1)}/`) : wakeups;
    if (entries.length === 0) return isFromStart ? Number.POSITIVE_INFINITY : 'again';
    const commitResults = await Promise.all(groups.map((group) => admit(scope, group)));
    return commitResults.includes(true) ? 'again' : 0;
  });
  alarm.wake();
  return alarm;
}

/** Frees the slots of jobs that are finished, and admits one job. Resolves with false if the group has changed meanwhile. */
async function admit(scope: WorkerScope, group: string): Promise<boolean> {
  const { keys } = scope;
  const { legacy } = keys;
  const [backlogPrefix, slotsKey, wakeUpPrefix] = [
    `${legacy.backlog}${group}/`,
    `${keys.slots}${group}`,
    `${legacy.wakeups}${group}/`,
  ];
  const backlogMarkerKey = `${keys.backlogMarkers}${group}`;
  const [slots, backlogMarker, backlogPage] = await Promise.all([
    get(scope, slotsKey),
    get(scope, backlogMarkerKey),
    read(scope, { prefix: backlogPrefix }, 1),
  ]);
  const conditions = [isUnchanged(slotsKey, slots), isUnchanged(backlogMarkerKey, backlogMarker)];
  // If jobs in the current layout hold the group's slots, drop the wake-ups. A new wake-up is written once those jobs
  // are done.
  if (slots !== null && parseSlotsInUse(slots.text) !== null)
    return commit(scope, conditions, [del({ prefix: wakeUpPrefix })]);
  const previousSlots = slots?.text.split(',') ?? [];
  const completionWakeUps = await Promise.all(previousSlots.map((sortKey) => get(scope, `${wakeUpPrefix}${sortKey}`)));
  const slotsInUse = previousSlots.filter((_, index) => completionWakeUps[index] === null);
  // A job that holds a slot writes a wake-up when it finishes. If that happens before the commit, the transaction must
  // fail, or it could delete that wake-up without freeing the slot.
  conditions.push(...slotsInUse.map((sortKey) => key(`${wakeUpPrefix}${sortKey}`).isAbsent()));
  const operations: Operation[] = [];
  const [nextEntry] = backlogPage.entries;
  const isBacklogUnchanged = unchangedSince({ prefix: backlogPrefix }, backlogPage.revision);
  let hasFreeSlot = false;
  if (nextEntry === undefined) conditions.push(isBacklogUnchanged);
  // If the group also has a backlog in the current layout, those jobs were added earlier and must be admitted first.
  else if (backlogMarker === null) {
    const sortKey = extractSortKey(nextEntry.key);
    // The stored field `turn` names the job's slot.
    const job = { ...parseLegacyJob(nextEntry), turn: sortKey };
    const { atOnce: concurrency = 1 } = job;
    if (slotsInUse.length < concurrency) {
      hasFreeSlot = slotsInUse.push(sortKey) < concurrency && backlogPage.more;
      conditions.push(isUnchanged(nextEntry.key, nextEntry));
      operations.push(del(nextEntry.key), put(legacy.waitingKey(job, sortKey), JSON.stringify(job)));
      // Delete the wake-up that was written when the job was added, or it would be mistaken for the job's completion.
      if (hasFreeSlot) operations.push(del(`${wakeUpPrefix}${sortKey}`), legacy.putWakeUp(group, 'more'));
      // Without this condition, the wake-up of a concurrently added job would be deleted although a slot is free.
      else if (slotsInUse.length < concurrency) conditions.push(isBacklogUnchanged);
    }
  }
  if (!hasFreeSlot) operations.push(del({ prefix: wakeUpPrefix }));
  const slotsValue = slotsInUse.join();
  if (slotsValue !== (slots?.text ?? ''))
    operations.push(slotsValue === '' ? del(slotsKey) : put(slotsKey, slotsValue));
  return commit(scope, conditions, operations);
}

async function commit(
  { context, signal }: WorkerScope,
  conditions: readonly Condition[],
  operations: readonly Operation[],
): Promise<boolean> {
  return (await retryUntilAnswered(context, signal, (limits) => context.store.txn(conditions, operations, [], limits)))
    .succeeded;
}

async function get({ context, signal }: WorkerScope, name: string): Promise<Entry | null> {
  return (await retryUntilAnswered(context, signal, () => context.store.get(name, { signal }))).entry;
}

function read({ context, signal }: WorkerScope, span: Span, limit: number): Promise<RangeResult> {
  return retryUntilAnswered(context, signal, () => context.store.range(span, { signal, limit }));
}
