/** Describes the steps and waits of listed jobs, and the children that hold them up. */
import { get } from '../../store/operations.ts';
import type { Entry, FailedChild, JobDetails, OpenWait } from '../../store/types.ts';
import type { CallScope } from '../call-scope.ts';
import type { JobRecord, Wait } from '../layout/payloads.ts';
import { chunk } from '../layout/transactions.ts';
import { countEndedChildren } from '../waits/joins.ts';

/** Each needs two of a transaction's 128 reads. */
const FAN_OUTS_PER_READ = 64;

export type DescribedWorkflow = Pick<JobDetails<unknown>, 'steps' | 'waits'>;

/** Resolves with a function that describes any of `jobs`. It makes requests only for jobs that wait for children. */
export async function loadWorkflowDescriber(
  { context, keys }: CallScope,
  jobs: readonly JobRecord[],
): Promise<(job: JobRecord) => DescribedWorkflow> {
  const fanOuts = jobs.flatMap(({ workflow }) =>
    (workflow?.waits ?? []).flatMap((wait) => (workflow && wait.children ? { origin: workflow.origin, wait } : [])),
  );
  const childrenByWait = new Map<Wait, OpenWait['children']>();
  for (const batch of chunk(fanOuts, FAN_OUTS_PER_READ)) {
    const reads = batch.flatMap(({ origin, wait }) => [
      countEndedChildren(keys, origin, wait),
      get({ prefix: `${keys.failedChildren}${origin}/${wait.children?.batch}/` }),
    ]);
    const { read } = await context.store.txn([], reads);
    for (const [index, { wait }] of batch.entries()) {
      const [ended, failed] = read.slice(2 * index);
      const counts = { count: wait.children?.count ?? 0, ended: ended?.count ?? 0 };
      childrenByWait.set(wait, { ...counts, failed: parseFailedChildren(failed?.entries) });
    }
  }
  const describeWait = (wait: Wait): OpenWait => {
    const { name, type, startedMs, dueMs } = wait;
    const children = childrenByWait.get(wait);
    return { name, type, startedMs, ...(dueMs !== undefined && { dueMs }), ...(children && { children }) };
  };
  return ({ workflow }) => {
    if (!workflow?.hasBegun) return {};
    const waits = workflow.waits.filter(({ isDormant }) => !isDormant).map(describeWait);
    return { steps: workflow.steps, ...(waits.length > 0 && { waits }) };
  };
}

export function parseFailedChildren(entries: readonly Entry[] = []): FailedChild[] {
  return entries.map((entry) => entry.json<FailedChild>());
}
