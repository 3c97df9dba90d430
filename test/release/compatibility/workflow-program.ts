/**
 * The program whose jobs the part `workflows` holds. The release begins each job, and today's code replays it, so the
 * steps and waits of an existing job must never change.
 */
import type { Job, Queue, RemoteStore } from '@polder/client';

/** The settings that differ between the writer and the test. */
export interface WorkflowEnvironment {
  readonly nearMs: number;
  readonly farMs: number;
  /** Whether the job `dormant wait` calls its second wait. */
  callsDormantWait: boolean;
  /** The function of every step. `path` is `JOB/STEP`. It may throw or hang. */
  runStep(path: string, idempotencyKey: string): string | Promise<string>;
}

/** A job's value names its workflow. Except in a child, it is also the job's id. */
export type WorkflowQueue = Queue<string>;

export function openQueues(store: RemoteStore): Record<'orders' | 'parts' | 'exports', WorkflowQueue> {
  return { orders: store.queue('orders'), parts: store.queue('parts'), exports: store.queue('exports') };
}

export function createHandler(parts: WorkflowQueue, environment: WorkflowEnvironment) {
  const { nearMs, farMs } = environment;
  return async (job: Job<string>): Promise<unknown> => {
    const step = (name: string) =>
      job.step(name, ({ idempotencyKey }) => environment.runStep(`${job.value}/${name}`, idempotencyKey));
    const receive = async (name: string, timeout?: number) => (await job.receive(name, { timeout })) ?? 'timed out';
    const sleep = (name: string, ms: number) => job.sleep(name, ms).then(() => `slept ${name}`);
    const fanOut = (...values: string[]) =>
      job.fanOut(
        'parts',
        values.map((value) => ({ queue: parts, value, after: value === 'waiting child' ? farMs : 0 })),
      );
    const workflows: Record<string, () => Promise<unknown>> = {
      'overdue sleep': () => sleep('near', nearMs),
      'long sleep': () => sleep('far', farMs),
      'no timeout': () => receive('answer'),
      'open timeout': () => receive('answer', farMs),
      'overdue timeout': () => receive('answer', nearMs),
      'timely message': () => receive('answer', nearMs),
      'overdue race': () => Promise.race([receive('answer'), sleep('later', 2 * nearMs), sleep('near', nearMs)]),
      'open race': () => Promise.race([receive('other'), sleep('far', farMs), receive('answer')]),
      'decided race': async () => [
        await Promise.race([sleep('near', nearMs), receive('early')]),
        await receive('answer'),
      ],
      'unread message': async () => [await receive('answer'), await receive('early')],
      parent: () => fanOut('finished child', 'waiting child', 'suspended child', 'failed child'),
      'joined parent': () => fanOut('only child'),
      'suspended child': () => receive('answer'),
      'failed child': () => step('flaky'),
      keyed: () => receive('answer'),
      urgent: () => receive('answer'),
      'dormant wait': () =>
        Promise.all([receive('answer'), environment.callsDormantWait && receive('dormant', nearMs)]),
      retrying: () => step('flaky'),
      'dead letter': async () => [await Promise.all([receive('answer'), step('flaky')]), await receive('early')],
      'dead worker': () => Promise.all([receive('answer'), step('slow')]),
    };
    return [await step('first'), (await workflows[job.value]?.()) ?? 'no wait', await step('last')];
  };
}

/** Runs a worker until `use` has ended, and then stops the worker gracefully. */
export async function withWorker(
  queue: WorkflowQueue,
  handler: (job: Job<string>) => unknown,
  use: () => Promise<unknown>,
  options: Parameters<WorkflowQueue['work']>[1] = {},
): Promise<void> {
  const stopController = new AbortController();
  const worker = queue.work(handler, { ttl: '60s', ...options, signal: stopController.signal });
  try {
    await use();
  } finally {
    stopController.abort();
    await worker;
  }
}
