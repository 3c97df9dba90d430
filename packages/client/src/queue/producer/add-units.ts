/**
 * An id stays taken while its job exists or its result is kept, even after its dedup key has expired (Q1 in SPEC.md). A
 * batch of adds checks that in nested transactions, whose conditions do not add up toward the limit of 128.
 */
import { get, type Operation, put, when } from '../../store/operations.ts';
import type { Lease } from '../../store/types.ts';
import { storeJobs } from '../layout/new-jobs.ts';
import type { SortKeyGenerator } from '../layout/sort-keys.ts';
import { chunk, isEmpty, packOperations } from '../layout/transactions.ts';
import { listIdHolders } from './id-expiry.ts';
import type { AddRequest } from './producer.ts';

/** How many jobs without a group share a unit. Their conditions must fit `MAX_PATH_CONDITIONS` beside a full batch's. */
const MAX_UNGROUPED_JOBS = 10;

/** Jobs that are stored or skipped together: a few without a group, or those of a group, which must keep their order. */
export interface AddUnit {
  readonly jobs: readonly AddRequest[];
  /** Written if the unit is skipped, so that a retry learns of it too. Null if no id has to be checked. */
  readonly skipKey: string | null;
}

export function toUnits(batch: readonly AddRequest[], markerKey: string): AddUnit[] {
  const groups = Map.groupBy(batch, (job) => (job.key === undefined ? null : `${job.keys.backlog}${job.key}`));
  const units = [...groups].flatMap(([group, jobs]) => (group === null ? chunk(jobs, MAX_UNGROUPED_JOBS) : [jobs]));
  return units.map((jobs, index) => {
    return { jobs, skipKey: jobs.some(({ idKey }) => idKey !== null) ? `${markerKey}/${index}` : null };
  });
}

export function storeUnit(
  sortKeys: SortKeyGenerator,
  { jobs, skipKey }: AddUnit,
  { idLease, markerLease }: { readonly idLease: Lease | undefined; readonly markerLease: Lease },
): Operation[] {
  const jobsWithIds = jobs.filter(({ idKey }) => idKey !== null);
  const idPuts = jobsWithIds.map(({ idKey, sortKey }) => put(idKey as string, sortKey, { lease: idLease }));
  const operations = [...storeJobs(sortKeys, jobs), ...idPuts];
  if (skipKey === null) return operations;
  const areIdsFree = jobsWithIds.flatMap(listIdHolders).map(isEmpty);
  return [when(areIdsFree, packOperations(operations), [put(skipKey, '', { lease: markerLease }), get(skipKey)])];
}
