/** Creates the children of `job.fanOut` (Q18 in SPEC.md). Their ids are `BATCH.INDEX`. */
import { toJson } from '../../recipes/shared/arguments.ts';
import type { Child } from '../../store/types.ts';
import { argumentTypeError, misuseError } from '../../support/error.ts';
import { checkOptions } from '../../support/options.ts';
import { activeTraceparent } from '../../telemetry/spans.ts';
import { checkNameIsNotNested, parseJobOptions, toDelayMs } from '../arguments.ts';
import { QueueKeys } from '../layout/keys.ts';
import { type QueuedJob, storeJobs } from '../layout/new-jobs.ts';
import { createWorkflow } from '../layout/payloads.ts';
import { packOperations } from '../layout/transactions.ts';
import { findQueueName } from '../queue.ts';
import type { Attempt } from '../worker/attempt.ts';
import type { NewWait } from './open-waits.ts';

const MAX_CHILDREN = 1_000;
const USAGE = "job.fanOut('pay', [{ queue: payments, value: 1 }])";

export function createChildren({ queue, job }: Attempt, origin: string, children: readonly Child[]): NewWait {
  const { context, keys, sortKeys } = queue;
  if (!Array.isArray(children)) throw argumentTypeError('The second argument of fanOut', children, 'an array', USAGE);
  if (children.length > MAX_CHILDREN)
    throw misuseError(`fanOut got ${children.length} children. Pass at most ${MAX_CHILDREN}, and let those fan out.`);
  const batch = sortKeys.create(0);
  const jobs = Array.from(children, (child: Child | undefined, index): QueuedJob => {
    const { queue: target, value, ...options } = child ?? ({} as Child);
    checkOptions('a child of fanOut', options, ['key', 'concurrency', 'priority'], { after: () => undefined });
    const name = findQueueName(target, context.store);
    if (name === undefined) throw misuseError(`Each child needs a queue of the worker's own store, as in ${USAGE}.`);
    checkNameIsNotNested(name);
    if (name === keys.name && options.key !== undefined && options.key === job.payload.key)
      throw misuseError("A child has its parent's key, so each would wait for the other. Use another key or queue.");
    const sortKey = sortKeys.create(toDelayMs(options.after ?? 0, context.clock, 'The option `after` of a child'));
    const parent = { queue: keys.name, id: job.payload.id, origin, slot: `${batch}/${index}` };
    return {
      ...parseJobOptions(options),
      keys: name === keys.name ? keys : new QueueKeys(name),
      id: `${batch}.${index}`,
      sortKey,
      traceparent: activeTraceparent(),
      workflow: { ...createWorkflow(sortKey), hasBegun: true, isGuarded: true, parent },
      json: toJson(value),
    };
  });
  return { children: { batch, count: jobs.length }, operations: packOperations(storeJobs(sortKeys, jobs)) };
}
