/**
 * Bugs that are injected into the job queue, at least one for each invariant of `queue/SPEC.md` that its searches check.
 * Most work by rewriting the queue's transactions before they reach the store. All are listed in the README of the zoo
 * (the catalogue of injected bugs).
 *
 * A group of jobs has a limited number of concurrency slots. A job waits in its group's backlog until it is admitted,
 * that is, given a slot. A wake-up is a key that asks the workers to admit a group's jobs.
 */

import { openedQueues } from '../../../src/queue/arguments.ts';
import { parseWorkerName } from '../../../src/queue/layout/claims.ts';
import { QueueKeys } from '../../../src/queue/layout/keys.ts';
import { extractSortKey, formatTime, parseTimestamp } from '../../../src/queue/layout/sort-keys.ts';
import { type Condition, comparisonsOf, type Operation, put, type Step } from '../../../src/store/operations.ts';
import type { Job, Lease, Queue, RangeResult, Store, WorkOptions } from '../../../src/store/types.ts';
import type { Clock } from '../../../src/support/clock.ts';
import { ALWAYS, type ClientBug } from '../bugs.ts';
import type { BugInjection } from '../world.ts';
import { type Invariant, QUEUE_NAME } from './simulation.ts';

export interface QueueBug extends ClientBug {
  /** The invariant whose violation must expose the bug. */
  readonly invariant: Invariant;
}

const KEYS = new QueueKeys(QUEUE_NAME);
const SPEC = 'queue/SPEC.md';

/** The bugs that the search of plain jobs catches. */
const JOB_BUGS: readonly QueueBug[] = [
  {
    id: 'queue-add-is-not-idempotent',
    invariant: 'Q1',
    description: 'an add whose response was lost is retried without its dedup key, and stores the job again',
    source: SPEC,
    injection: dropConditionsOn(KEYS.requestDedup),
  },
  {
    id: 'queue-claims-expire-with-their-worker',
    invariant: 'Q1',
    description: "a claim list is attached to its worker's lease, so nobody can rescue its jobs",
    source: SPEC,
    injection: rewriteWrites(({ type, key, value }) => {
      if (type !== 'put' || !isClaimList(key)) return undefined;
      return [put(key, value, { lease: { id: BigInt(`0x${parseWorkerName(KEYS.claims, key)}`) } as Lease })];
    }),
  },
  {
    id: 'client-lost-job-is-finished',
    invariant: 'Q2',
    description: 'a worker completes a job after losing its claim, so two workers may complete the same job',
    source: 'OptimalBits/bull#308, taskforcesh/bullmq#596',
    injection: replaceQueueMethods((queue) => ({
      work: (handler, options) => queue.work((job) => handler(overlay(job, { held: ALWAYS })), options),
    })),
  },
  {
    id: 'queue-prefetched-jobs-are-charged',
    invariant: 'Q3',
    description: 'a claim marks all its jobs as started, so a worker crash costs prefetched jobs an attempt',
    source: SPEC,
    injection: rewriteWrites(({ type, key, value }) =>
      type === 'put' && isClaimList(key) ? [put(key, value.replaceAll('},0]', '},1]'))] : undefined,
    ),
  },
  {
    id: 'queue-interrupted-job-is-done',
    invariant: 'Q4',
    description: 'a job counts as done when it returns early because the store is closing',
    source: SPEC,
    injection: { overrideStore: completeInterruptedJobs },
  },
  {
    id: 'queue-backlog-is-read-backwards',
    invariant: 'Q5',
    description: "admission reads each page of a group's backlog in reverse order",
    source: SPEC,
    injection: rewriteReads((result) =>
      result.entries[0]?.key.startsWith(KEYS.backlog) === true
        ? { ...result, entries: result.entries.toReversed() }
        : result,
    ),
  },
  {
    id: 'queue-wake-up-frees-a-slot',
    invariant: 'Q6',
    description: 'every wake-up of a group frees a slot, even one caused by an add',
    source: SPEC,
    injection: rewriteWrites(({ type, key, value }) =>
      type === 'put' && key.startsWith(KEYS.wakeups)
        ? [put(key, value.replace('"released":0', '"released":1'))]
        : undefined,
    ),
  },
  {
    id: 'queue-claim-ignores-the-pause',
    invariant: 'Q7',
    description: 'a worker relies on its watch to learn of a pause, and does not check the pause key when it claims',
    source: SPEC,
    injection: dropConditionsOn(KEYS.paused),
  },
  {
    id: 'queue-retry-is-not-delayed',
    invariant: 'Q7',
    description: 'a failed job is ready again immediately, whatever the option `retry` returns',
    source: SPEC,
    injection: replaceQueueMethods((queue) => ({
      work: (handler, options) =>
        queue.work(handler, { ...options, retry: (...input) => (options?.retry?.(...input) === null ? null : 0) }),
    })),
  },
  {
    id: 'queue-wake-up-is-lost',
    invariant: 'Q8',
    description: 'a job joins a group that has a free slot, but no wake-up is written to admit the job',
    source: SPEC,
    injection: rewriteWrites(({ key, value }) =>
      key.startsWith(KEYS.wakeups) && value.endsWith('"released":0}') ? [] : undefined,
    ),
  },
  {
    id: 'queue-admitted-job-keeps-its-age',
    invariant: 'Q9',
    description: 'an admitted job is sorted by the time of its add, so a group with an old backlog starves the others',
    source: SPEC,
    injection: backdateAdmissions(),
  },
  {
    id: 'queue-callback-ends-the-worker',
    invariant: 'Q10',
    description: 'an error thrown by the `retry` callback stops the worker',
    source: SPEC,
    injection: replaceQueueMethods((queue) => ({ work: (...input) => workUntilRetryThrows(queue, ...input) })),
  },
  {
    id: 'queue-backlogs-are-not-counted',
    invariant: 'Q11',
    description: '`status` leaves out the jobs that wait for a slot of their group',
    source: SPEC,
    injection: rewriteReads((result) =>
      result.entries[0]?.key.startsWith(KEYS.backlog) === true ? { ...result, count: 0 } : result,
    ),
  },
  {
    id: 'queue-step-result-is-not-stored',
    invariant: 'Q14',
    description: 'a step resolves although its result was not stored, so the next attempt runs it again',
    source: SPEC,
    injection: rewriteWrites(({ type, key, value }) =>
      type === 'put' && key.startsWith(KEYS.payloads)
        ? [put(key, value.replace('"name":"charge"', '"name":""'))]
        : undefined,
    ),
  },
  {
    id: 'queue-retry-forgets-the-steps',
    invariant: 'Q14',
    description: 'a dead letter lacks the steps of its job, so `retry` charges again with a new idempotency key',
    source: SPEC,
    injection: rewriteWrites(({ type, key, value }) =>
      type === 'put' && key.startsWith(KEYS.failed) ? [put(key, value.replace('"trace":', '"lost":'))] : undefined,
    ),
  },
  {
    id: 'queue-caught-step-goes-on',
    invariant: 'Q14',
    description: 'a handler that catches the error of a step can start another, and so ships and refunds',
    source: SPEC,
    injection: replaceQueueMethods((queue) => ({
      work: (handler, options) =>
        queue.work((job) => {
          const { signal } = job;
          const step: typeof job.step = async (name, run) =>
            name === 'refund' ? (run({ idempotencyKey: '', signal }) as never) : job.step(name, run);
          return handler(overlay(job, { step }));
        }, options),
    })),
  },
  {
    id: 'queue-cancel-drops-a-begun-job',
    invariant: 'Q15',
    description: 'a plain `cancel` removes a job that waits for its retry, although its card is charged',
    source: SPEC,
    injection: replaceQueueMethods((queue) => ({
      cancel: async (id, options) =>
        queue.cancel(id, {
          running: options?.running === true || (await queue.get(id as string))?.state === 'delayed',
        }),
    })),
  },
  {
    id: 'queue-errors-are-not-deleted',
    invariant: 'Q12',
    description: 'the last error of a job stays in the store after the job has finished',
    source: SPEC,
    injection: rewriteWrites(({ type, key }) => (type === 'delete' && key.startsWith(KEYS.errors) ? [] : undefined)),
  },
];

/** The bugs that the search of workflows catches. */
const WORKFLOW_BUGS: readonly QueueBug[] = [
  {
    id: 'queue-continue-keeps-the-value',
    invariant: 'Q14',
    description: '`continue` empties the history but keeps the old value, so the job repeats its round',
    source: SPEC,
    injection: replaceJobMethods((job) => ({ continue: () => job.continue(job.value) })),
  },
  {
    id: 'queue-continue-keeps-the-keys',
    invariant: 'Q14',
    description: 'a step has the same idempotency key in each round, so a provider drops the second charge as a repeat',
    source: SPEC,
    injection: replaceJobMethods((job) => ({
      step: (name, run, options) =>
        job.step(
          name,
          (step) => run({ ...step, idempotencyKey: step.idempotencyKey.replace(/\/\d+\//, '/') }),
          options,
        ),
    })),
  },
  {
    id: 'queue-past-deadline-moves-to-now',
    invariant: 'Q16',
    description: 'a sleep until a past date ends now, so a job that runs late lets later waits win against it',
    source: SPEC,
    injection: replaceJobMethods((job, clock) => ({
      sleep: (name, time) => job.sleep(name, time instanceof Date ? Math.max(0, +time - clock.wallMs()) : time),
    })),
  },
  {
    id: 'queue-suspension-misses-a-child',
    invariant: 'Q16',
    description:
      'a suspension ignores the children that have ended since its attempt counted them, so the parent sleeps for ever',
    source: SPEC,
    injection: dropConditionsOn(KEYS.joins),
  },
  {
    id: 'queue-sleep-is-cut-short',
    invariant: 'Q16',
    description: "each write of a job moves its waits' deadlines ahead",
    source: SPEC,
    injection: rewriteValues(KEYS.payloads, /(?<="dueMs":)\d+/g, (dueMs) => String(Number(dueMs) - 200)),
  },
  {
    id: 'queue-dead-letter-drops-messages',
    invariant: 'Q17',
    description: 'a dead letter lacks the messages that its job has accepted, so `receive` times out after `retry`',
    source: SPEC,
    injection: rewriteValues(KEYS.failed, /"inbox":\[.*?\],/g, () => ''),
  },
  {
    id: 'queue-message-ids-are-forgotten',
    invariant: 'Q17',
    description: 'a job forgets the ids of the messages that it has received, so a repeated `send` is received twice',
    source: SPEC,
    injection: rewriteValues(KEYS.payloads, /(?<="receipts":\[).*?(?=\])/g, () => ''),
  },
  {
    id: 'queue-children-join-in-reverse',
    invariant: 'Q18',
    description: 'the first two children of a `fanOut` store their results in the place of each other',
    source: SPEC,
    injection: rewriteWrites(({ type, key, value }) =>
      type === 'put' && key.startsWith(KEYS.joins)
        ? [
            put(
              key.replace(/(?<=\/)[01]$/, (index) => String(1 - Number(index))),
              value,
            ),
          ]
        : undefined,
    ),
  },
  {
    id: 'queue-result-is-not-stored',
    invariant: 'Q19',
    description: 'a job completes without its result, so `result` rejects although the job has run',
    source: SPEC,
    injection: rewriteWrites(({ type, key }) => (type === 'put' && key.startsWith(KEYS.results) ? [] : undefined)),
  },
  {
    id: 'queue-failure-is-stored-as-success',
    invariant: 'Q20',
    description:
      "a step's entry lacks its failure, so a replay goes on where the first attempt has caught `StepFailed`",
    source: SPEC,
    injection: rewriteValues(KEYS.payloads, /,"failure":\{"code":"StepFailed".*?\}/g, () => ''),
  },
  {
    id: 'queue-child-keeps-its-failure',
    invariant: 'Q20',
    description:
      'a child does not know of `onFailure`, so it is dead-lettered while its parent waits for `ChildFailed`',
    source: SPEC,
    injection: rewriteValues(KEYS.payloads, /,"takesFailure":true/g, () => ''),
  },
  {
    id: 'queue-started-step-is-cancelled',
    invariant: 'Q21',
    description: 'a retry counts as a fresh start, so `Cancelled` is thrown at a step that may have had its effect',
    source: SPEC,
    injection: rewriteValues(KEYS.delayed, /"hasError":true/g, (field) => `${field},"hasContinued":true`),
  },
  {
    id: 'queue-cancellation-is-thrown-again',
    invariant: 'Q21',
    description:
      'a job does not record that `Cancelled` was thrown, so the waits of its compensation are cancelled too',
    source: SPEC,
    injection: rewriteValues(KEYS.payloads, /"cancellation":"thrown"/g, () => '"cancellation":"requested"'),
  },
];

export const QUEUE_BUGS: readonly QueueBug[] = [...JOB_BUGS, ...WORKFLOW_BUGS];

export function isWorkflowBug(bug: QueueBug): boolean {
  return WORKFLOW_BUGS.includes(bug);
}

// ── rewriting transactions ──────────────────────────────────────────────────────────────────────────────────────

interface Write {
  readonly type: 'put' | 'delete';
  readonly key: string;
  readonly value: string;
}

interface Rewrite {
  readonly shouldKeepCondition?: (condition: Condition) => boolean;
  /** Returns the operations that replace a write, or undefined to keep it. */
  readonly rewriteWrite?: (write: Write) => readonly Operation[] | undefined;
  readonly rewriteRead?: (result: RangeResult) => RangeResult;
}

const decoder = new TextDecoder();

function rewriteTransactions({
  shouldKeepCondition = () => true,
  rewriteWrite = () => undefined,
  rewriteRead = (result) => result,
}: Rewrite): BugInjection {
  const rewrite = (operations: readonly Operation[]): Operation[] =>
    (operations as readonly Step[]).flatMap((step): readonly Operation[] => {
      if (step.type === 'get') return [step];
      if (step.type === 'delete')
        return rewriteWrite({ type: 'delete', key: decoder.decode(step.span.from), value: '' }) ?? [step];
      if (step.type === 'put')
        return (
          rewriteWrite({ type: 'put', key: decoder.decode(step.key), value: decoder.decode(step.value) }) ?? [step]
        );
      const nested: Step = {
        ...step,
        when: step.when.filter(shouldKeepCondition),
        success: rewrite(step.success),
        failure: rewrite(step.failure),
      };
      return [nested];
    });
  return {
    overrideBasicStore: (store) => ({
      txn: async (when, success, failure = [], options = {}) => {
        const response = await store.txn(when.filter(shouldKeepCondition), rewrite(success), rewrite(failure), options);
        return { ...response, read: response.read.map(rewriteRead) };
      },
    }),
  };
}

function rewriteWrites(rewriteWrite: NonNullable<Rewrite['rewriteWrite']>): BugInjection {
  return rewriteTransactions({ rewriteWrite });
}

function rewriteValues(prefix: string, pattern: RegExp, replace: (match: string) => string): BugInjection {
  return rewriteWrites(({ type, key, value }) =>
    type === 'put' && key.startsWith(prefix) ? [put(key, value.replaceAll(pattern, replace))] : undefined,
  );
}

function rewriteReads(rewriteRead: NonNullable<Rewrite['rewriteRead']>): BugInjection {
  return rewriteTransactions({ rewriteRead });
}

function dropConditionsOn(prefix: string): BugInjection {
  const isDropped = (condition: Condition): boolean =>
    comparisonsOf(condition).some((each) => decoder.decode(each.span.from).startsWith(prefix));
  return rewriteTransactions({ shouldKeepCondition: (condition) => !isDropped(condition) });
}

function isClaimList(key: string): boolean {
  return key.startsWith(KEYS.claims) && key.endsWith('/');
}

/**
 * Gives each admitted job the timestamp at which it was added. This relies on the order of an admission's writes:
 * delete the backlog entry, record the new sort key, and later put the index entry or the claim.
 */
function backdateAdmissions(): BugInjection {
  let addTimestamp: string | null = null;
  const backdated = new Map<string, string>();
  const backdate = (text: string): string => text.replaceAll(/[^/"]+/g, (part) => backdated.get(part) ?? part);
  return rewriteWrites(({ type, key, value }) => {
    if (type === 'put' && addTimestamp !== null && key.startsWith(KEYS.newSortKeys))
      backdated.set(value, `${addTimestamp}${value.slice(addTimestamp.length)}`);
    addTimestamp =
      type === 'delete' && key.startsWith(KEYS.backlog) ? formatTime(parseTimestamp(extractSortKey(key))) : null;
    const prefixes = [KEYS.newSortKeys, KEYS.readyIndex, KEYS.claims];
    return type === 'put' && prefixes.some((prefix) => key.startsWith(prefix))
      ? [put(backdate(key), backdate(value))]
      : undefined;
  });
}

// ── replacing methods ───────────────────────────────────────────────────────────────────────────────────────────

function replaceQueueMethods(methods: (queue: Queue<unknown>) => Partial<Queue<unknown>>): BugInjection {
  return { overrideStore: (store) => withMethods(store, methods) };
}

function replaceJobMethods(methods: (job: Job<unknown>, clock: Clock) => Partial<Job<unknown>>): BugInjection {
  return {
    overrideStore: (store, _, clock) =>
      withMethods(store, (queue) => ({
        work: (handler, options) => queue.work((job) => handler(overlay(job, methods(job, clock))), options),
      })),
  };
}

function withMethods(store: Store, methods: (queue: Queue<unknown>) => Partial<Queue<unknown>>): Pick<Store, 'queue'> {
  return {
    queue: <T, Result>(...input: Parameters<Store['queue']>) => {
      const queue = store.queue<unknown>(...input);
      const modified = overlay(queue, methods(queue));
      // `fanOut` accepts only the queues that its store has opened.
      const origin = openedQueues.get(queue);
      if (origin !== undefined) openedQueues.set(modified, origin);
      return modified as Queue<T, Result>;
    },
  };
}

/**
 * Returns a proxy of `target` with some properties overridden. Unlike a spread, it keeps methods and does not call
 * getters.
 */
function overlay<T extends object>(target: T, overrides: Partial<T>): T {
  return new Proxy(target, {
    get: (_, name) => {
      const value: unknown = Reflect.get(name in overrides ? overrides : target, name);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}

/**
 * Interrupts handlers through an `AbortSignal` that the worker does not know about. The worker therefore treats an
 * interrupted job as completed.
 */
function completeInterruptedJobs(store: Store): Partial<Store> {
  const closing = new AbortController();
  const { signal } = closing;
  return {
    ...withMethods(store, (queue) => ({
      work: (handler, options) => queue.work((job) => handler(overlay(job, { signal })), options),
    })),
    close: () => {
      closing.abort();
      return store.close();
    },
  };
}

function workUntilRetryThrows(
  queue: Queue<unknown>,
  ...[handler, options]: Parameters<Queue<unknown>['work']>
): Promise<void> {
  const { promise: retryFailure, reject } = Promise.withResolvers<never>();
  const retry: WorkOptions['retry'] = (...input) => {
    try {
      return options?.retry?.(...input);
    } catch (error) {
      reject(error);
      return undefined;
    }
  };
  return Promise.race([queue.work(handler, { ...options, retry }), retryFailure]);
}
