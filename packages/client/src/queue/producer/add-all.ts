/** Feeds the jobs of `addAll` to the queue, with backpressure. */
import { abortError, unlessAborted } from '../../support/deadline.ts';
import { ClientError } from '../../support/error.ts';
import { LinkedController } from '../../support/linked-controller.ts';

/** Enough to fill several transactions. */
const MAX_ADDS_IN_FLIGHT = 500;
const MAX_JSON_LENGTH_IN_FLIGHT = 2_000_000;

export interface StartedAdd {
  readonly id: string;
  readonly jsonLength: number;
  readonly isNew: Promise<boolean>;
}

/** Resolves with the number of new jobs. No job is sent after an earlier one has failed (Q5 in SPEC.md). */
export async function addAll<Job>(
  jobs: Iterable<Job> | AsyncIterable<Job>,
  signal: AbortSignal | undefined,
  start: (job: Job, bulk: AbortController) => StartedAdd,
): Promise<number> {
  const bulk = new LinkedController(signal);
  const inFlight: StartedAdd[] = [];
  let jsonLength = 0;
  let addedCount = 0;
  const hasRoom = (): boolean => inFlight.length < MAX_ADDS_IN_FLIGHT && jsonLength <= MAX_JSON_LENGTH_IN_FLIGHT;
  const waitUntil = async (condition: () => boolean): Promise<void> => {
    while (!condition()) {
      const oldest = inFlight.shift() as StartedAdd;
      jsonLength -= oldest.jsonLength;
      if (await oldest.isNew) addedCount++;
    }
  };
  /** Returns whether there is room for another job. */
  const push = (job: Job): boolean => {
    if (bulk.signal.aborted) throw abortError(bulk.signal);
    const add = start(job, bulk);
    add.isNew.catch((error: unknown) => bulk.abort(error));
    inFlight.push(add);
    jsonLength += add.jsonLength;
    return hasRoom();
  };
  const feed = async (): Promise<void> => {
    if (Symbol.asyncIterator in jobs) {
      for await (const job of jobs) if (!push(job)) await waitUntil(hasRoom);
    } else {
      // An `await` for each job would let the caller's next add overtake them.
      for (const job of jobs) if (!push(job instanceof Promise ? await job : job)) await waitUntil(hasRoom);
    }
    await waitUntil(() => inFlight.length === 0);
  };
  try {
    await unlessAborted(feed(), bulk.signal);
    return addedCount;
  } catch (error) {
    await Promise.allSettled(inFlight.map(({ isNew }) => isNew));
    if (!(error instanceof ClientError)) throw error;
    const text = `${error.message} Other jobs may have been added. If every job has an id, it is safe to retry the whole call.`;
    throw new ClientError(error.code, 'unknown', text, { cause: error });
  } finally {
    bulk.release();
  }
}
