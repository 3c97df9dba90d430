/**
 * Admission gives a job one of its group's concurrency slots. A group is the set of jobs that share a `key`. Its jobs
 * wait in a backlog, and are admitted in order as slots become free. Any worker may admit jobs, because
 * compare-and-swap resolves races.
 */

import { type RecipeContext, retryUntilAnswered } from '../../recipes/shared/context.ts';
import { type Condition, del, get, key, type Operation, when } from '../../store/operations.ts';
import type { Entry, RangeResult } from '../../store/types.ts';
import { createCallScope } from '../call-scope.ts';
import { assertInvariant } from '../invariant.ts';
import { FolderCursor, readPages } from '../layout/cursor.ts';
import { type JobEntry, parseEntry, putEntry, putNewSortKey } from '../layout/entries.ts';
import { parseSlotsInUse, putSlotsInUse, putWakeUp, type WakeUp } from '../layout/groups.ts';
import type { QueueKeys } from '../layout/keys.ts';
import { parseTimestamp, type SortKeyGenerator } from '../layout/sort-keys.ts';
import { chunk, compare, isUnchanged, packOperations } from '../layout/transactions.ts';
import { convertSlotLists } from '../old-formats/slot-lists.ts';

/**
 * The maximum number of jobs that one transaction admits, per group and in total. A later transaction admits the rest.
 */
const MAX_ADMITTED_PER_GROUP = 32;
const MAX_ADMITTED = 128;
/** A transaction may contain 128 reads, and each group needs two. */
const GROUPS_PER_READ = 64;
/** How often a group is polled while its slots are still a list (see `migrations/slot-lists.ts`). */
const SLOT_LIST_POLL_MS = 500;
const MAX_CURSORS = 1_000;

interface GroupSnapshot extends WakeUp {
  /** The stored count of the group's slots in use. */
  readonly slotsEntry: Entry | undefined;
  readonly backlog: RangeResult;
}

/** A job that a transaction admits if the conditions hold. If the transaction also claims the job, it keeps its sort key. */
export interface AdmittedJob {
  readonly entry: JobEntry;
  readonly conditions: readonly Condition[];
}

/** The admissions of one group, which commit together. */
export interface GroupAdmission {
  readonly jobs: readonly AdmittedJob[];
  /** Puts the jobs into the ready index, except for those that the same transaction claims. */
  build(claimedEntries?: ReadonlySet<JobEntry>): Operation;
}

export class Admission {
  readonly #context: RecipeContext;
  readonly #keys: QueueKeys;
  readonly #sortKeys: SortKeyGenerator;
  /** Cursors into each group's backlog prefix. They are kept only for groups with a deep backlog. */
  readonly #cursors = new Map<string, FolderCursor>();

  constructor(context: RecipeContext, keys: QueueKeys, sortKeys: SortKeyGenerator) {
    this.#context = context;
    this.#keys = keys;
    this.#sortKeys = sortKeys;
  }

  /**
   * Reads the groups, and returns an admission for each. If a group changes before the commit, its operation writes a
   * wake-up (a stored request to retry the admission) instead. The caller must commit the operations at most once.
   * `expectedCount` estimates how many jobs each group will admit.
   */
  async prepare(wakeUps: readonly WakeUp[], signal: AbortSignal, expectedCount?: number): Promise<GroupAdmission[]> {
    const mergedWakeUps = [...Map.groupBy(wakeUps, ({ group }) => group)].map(([group, groupWakeUps]) => ({
      group,
      released: groupWakeUps.reduce((sum, { released }) => sum + released, 0),
    }));
    const maxPerGroup = Math.min(MAX_ADMITTED_PER_GROUP, Math.max(1, Math.floor(MAX_ADMITTED / mergedWakeUps.length)));
    const parts = await Promise.all(
      chunk(mergedWakeUps, GROUPS_PER_READ).map((part) =>
        this.#read(part, (releasedSlots) => Math.min(maxPerGroup, expectedCount ?? releasedSlots), signal),
      ),
    );
    const snapshots = parts.flat();
    const listed = snapshots.filter(({ slotsEntry }) => parseSlotsInUse(slotsEntry?.text) === null);
    if (listed.length > 0) {
      const scope = createCallScope({ context: this.#context, keys: this.#keys, sortKeys: this.#sortKeys }, { signal });
      const groups = listed.map(({ group }) => group);
      await retryUntilAnswered(this.#context, signal, () => convertSlotLists(scope, groups));
    }
    return snapshots.map((snapshot) => this.#admit(snapshot));
  }

  async #read(
    wakeUps: readonly WakeUp[],
    expectedAdmissions: (releasedSlots: number) => number,
    signal: AbortSignal,
  ): Promise<GroupSnapshot[]> {
    const keys = this.#keys;
    // One extra entry shows whether a further job could be admitted.
    const pages = wakeUps.map(({ group, released }) => ({
      cursor: this.#cursors.get(group) ?? new FolderCursor(`${keys.backlog}${group}/`),
      limit: expectedAdmissions(released) + 1,
    }));
    const slotReads = wakeUps.map(({ group }) => get(`${keys.slots}${group}`));
    const results = await readPages(this.#context, signal, pages, slotReads);
    if (this.#cursors.size > MAX_CURSORS) this.#cursors.clear();
    return wakeUps.map((wakeUp, index) => {
      const { cursor } = pages[index] as (typeof pages)[0];
      if (cursor.isLarge) this.#cursors.set(wakeUp.group, cursor);
      else this.#cursors.delete(wakeUp.group);
      const slotsEntry = results[pages.length + index]?.entries[0];
      return { ...wakeUp, slotsEntry, backlog: results[index] as RangeResult };
    });
  }

  #admit({ group, released, slotsEntry, backlog }: GroupSnapshot): GroupAdmission {
    const keys = this.#keys;
    const putGroupWakeUp = (count: number, afterMs = 0): Operation =>
      putWakeUp(keys, this.#sortKeys.create(afterMs), { group, released: count });
    const previousInUse = parseSlotsInUse(slotsEntry?.text);
    if (previousInUse === null) return { jobs: [], build: () => putGroupWakeUp(0, SLOT_LIST_POLL_MS) };
    let slotsInUse = Math.max(0, previousInUse - released);
    const conditions = [isUnchanged(`${keys.slots}${group}`, slotsEntry)];
    const operations: Operation[] = [];
    const jobs: AdmittedJob[] = [];
    let isDrained = true;
    for (const [index, storedEntry] of backlog.entries.entries()) {
      const entry = parseEntry(storedEntry);
      const hasFreeSlot = slotsInUse < (entry.limit ?? 1);
      if (!hasFreeSlot || (backlog.more && index === backlog.entries.length - 1)) {
        if (hasFreeSlot) operations.push(putGroupWakeUp(0));
        isDrained = false;
        break;
      }
      conditions.push(isUnchanged(storedEntry.key, storedEntry));
      operations.push(del(storedEntry.key));
      jobs.push({ entry: { ...entry, isAdmitted: true }, conditions });
      assertInvariant(entry.isAdmitted === undefined, 'Q6: a job takes one slot of its group');
      slotsInUse++;
    }
    if (isDrained) {
      const markerKey = `${keys.backlogMarkers}${group}`;
      const isStillDrained = compare(markerKey, 'mod', 'less', backlog.revision + 1);
      operations.push(when([isStillDrained], [del(markerKey)], [putGroupWakeUp(0)]));
    }
    if (slotsInUse === 0) operations.push(del(`${keys.slots}${group}`));
    else if (slotsInUse !== previousInUse) operations.push(putSlotsInUse(keys, group, slotsInUse));
    const build = (claimedEntries?: ReadonlySet<JobEntry>): Operation => {
      const waitingJobs = jobs.filter(({ entry }) => !claimedEntries?.has(entry));
      // A pause fails the claim, so it must fail the admission too. The wake-up then repeats the admission.
      const mayClaim = waitingJobs.length < jobs.length ? [key(keys.paused).isAbsent()] : [];
      const success = packOperations([...operations, ...waitingJobs.flatMap(({ entry }) => this.#enqueue(entry))]);
      return when([...conditions, ...mayClaim], success, [putGroupWakeUp(released)]);
    };
    return { jobs, build };
  }

  /** The job goes to the back of the ready index, so that groups are served round-robin (Q9 in SPEC.md). */
  #enqueue(entry: JobEntry): Operation[] {
    const movedEntry = { ...entry, sortKey: this.#sortKeys.create(0), joinedMs: parseTimestamp(entry.sortKey) };
    return [putNewSortKey(this.#keys, movedEntry), putEntry(this.#keys.lane(entry.priority), movedEntry)];
  }
}
