import { checkName, toJson } from '../recipes/shared/arguments.ts';
import { abortError, asLongRunning, type RecipeContext, withDeadline } from '../recipes/shared/context.ts';
import type { AddOptions, Queue, QueueOptions, Transaction, WorkOptions } from '../store/types.ts';
import { toMilliseconds } from '../support/duration.ts';
import { argumentTypeError, ClientError, misuseError } from '../support/error.ts';
import { checkFunction, checkOptions, requireType } from '../support/options.ts';
import { inSendSpan, type SendSpan } from '../telemetry/jobs.ts';
import { activeTraceparent } from '../telemetry/spans.ts';
import type { QueueControl } from './control.ts';
import { OUTCOME_UNKNOWN_ADVICE, type StoredJobOptions } from './entries.ts';
import { MAX_GROUP_CONCURRENCY } from './groups.ts';
import { QueueKeys } from './keys.ts';
import type { QueueRate } from './permits.ts';
import type { AddRequest, Producer } from './producer.ts';
import type { JobReplacer } from './replacements.ts';
import { SortKeyGenerator } from './sort-keys.ts';

const ADD_TIMEOUT_MS = 5_000;
/** The maximum number of concurrent adds per `addAll` call. It is enough to fill several transactions. */
const MAX_ADDS_IN_FLIGHT = 500;
/** The maximum number of concurrent replacements (adds with `replace: true`) per `addAll` call. */
const MAX_REPLACEMENTS_IN_FLIGHT = 16;
/**
 * The maximum total JSON length of the values in flight. Without this backpressure, a job could time out while it waits
 * behind the others.
 */
const MAX_JSON_LENGTH_IN_FLIGHT = 2_000_000;

/**
 * The state shared by all queues of a store. The producer, worker and control modules are loaded on demand, because
 * few processes need all three.
 */
export class Queues {
  readonly context: RecipeContext;
  readonly sortKeys: SortKeyGenerator;
  #producer: Promise<Producer> | null = null;
  #replacements: Promise<JobReplacer> | null = null;

  constructor(context: RecipeContext) {
    this.context = context;
    this.sortKeys = new SortKeyGenerator(context.clock);
  }

  producer(): Promise<Producer> {
    this.#producer ??= import('./producer.ts').then(({ Producer }) => new Producer(this.context, this.sortKeys));
    return this.#producer;
  }

  replacements(): Promise<JobReplacer> {
    this.#replacements ??= import('./replacements.ts').then(
      async ({ JobReplacer }) => new JobReplacer(this.context, this.sortKeys, await this.producer()),
    );
    return this.#replacements;
  }

  queue<T>(name: string, options: QueueOptions = {}): Queue<T> {
    checkName(name, 'A queue');
    checkOptions('queue', options, [], { rateLimit: () => undefined });
    return new StoredQueue(this, name, options.rateLimit === undefined ? null : parseRateLimit(options.rateLimit));
  }
}

class StoredQueue<T> implements Queue<T> {
  readonly #queues: Queues;
  readonly #keys: QueueKeys;
  readonly #rate: QueueRate | null;

  constructor(queues: Queues, name: string, rate: QueueRate | null) {
    this.#rate = rate;
    this.#queues = queues;
    this.#keys = new QueueKeys(name);
  }

  async add(value: T, options: AddOptions = {}): ReturnType<Queue<T>['add']> {
    return inSendSpan(this.#keys.name, async (span) => {
      const result = await this.#add(toJson(value), options);
      span?.setJobId(result.id);
      return result;
    });
  }

  async #add(json: string, rawOptions: AddOptions): ReturnType<Queue<T>['add']> {
    const options = checkOptions(
      'add',
      rawOptions,
      ['id', 'key', 'concurrency', 'priority', 'after', 'transaction', 'signal', 'timeout'],
      {
        replace: requireType('boolean'),
      },
    );
    const { context, sortKeys } = this.#queues;
    const afterMs = toMilliseconds(options.after ?? 0, 'The option `after` of add()');
    const sortKey = sortKeys.create(afterMs);
    const id = options.id ?? sortKey;
    checkName(id, 'A job');
    const keys = this.#keys;
    const idKey = options.id === undefined ? null : `${keys.idDedup}${encodeURIComponent(id)}`;
    const job: AddRequest = { keys, idKey, sortKey, id, ...parseJobOptions(options), trace: activeTraceparent(), json };
    const { transaction, replace = false } = options;
    if (replace && (idKey === null || transaction !== undefined)) {
      throw misuseError('The option `replace` of add() needs an id, and does not work in a transaction.');
    }
    // Recognize a transaction by its `include` method. A store that was passed by mistake has `get`, but no `include`.
    if (transaction !== undefined && typeof (transaction as Partial<Transaction> | null)?.include !== 'function') {
      throw misuseError(
        'The option `transaction` of add() must be the transaction that `transact` passes to its function.',
      );
    }
    const createTimeoutError = (): ClientError => {
      const text = 'No member responded in time.';
      if (transaction !== undefined) return new ClientError('Timeout', 'notApplied', `${text} Nothing was added.`);
      return new ClientError('Timeout', 'unknown', `${text} ${OUTCOME_UNKNOWN_ADVICE}`);
    };
    if (options.signal?.aborted === true) throw abortError(options.signal);
    const timeoutMs = toMilliseconds(options.timeout ?? ADD_TIMEOUT_MS, 'The option `timeout` of add()');
    const mayCoalesce = options.signal === undefined && options.timeout === undefined;
    const isNew = await withDeadline(
      context,
      { signal: options.signal, timeoutMs, createTimeoutError },
      async (signal) => {
        if (replace) return (await this.#queues.replacements()).run(job, signal, mayCoalesce);
        const producer = await this.#queues.producer();
        return transaction === undefined
          ? producer.add(job, signal)
          : producer.addInTransaction(transaction, job, signal);
      },
    ).catch((error: unknown) => {
      if (transaction !== undefined || !(error instanceof ClientError) || error.outcome === 'unknown') throw error;
      if (error.code !== 'Aborted' && !(replace && error.code === 'Closed')) throw error;
      throw new ClientError(error.code, 'unknown', `${error.message} ${OUTCOME_UNKNOWN_ADVICE}`, {
        cause: error.cause,
      });
    });
    return { id, isNew };
  }

  async addAll(...input: Parameters<Queue<T>['addAll']>): Promise<number> {
    return inSendSpan(this.#keys.name, (span) => this.#addAll(span, ...input));
  }

  async #addAll(span: SendSpan | undefined, ...[jobs, options = {}]: Parameters<Queue<T>['addAll']>): Promise<number> {
    const usage = 'queue.addAll([{ value: 1 }, { value: 2 }])';
    if (typeof jobs !== 'object' || !(Symbol.iterator in Object(jobs) || Symbol.asyncIterator in Object(jobs))) {
      throw argumentTypeError('The first argument of addAll', jobs, 'an iterable of jobs', usage);
    }
    checkOptions('addAll', options, ['signal']);
    const pendingAdds: Promise<{ readonly isNew: boolean }>[] = [];
    let sentCount = 0;
    let addedCount = 0;
    let lengthInFlight = 0;
    const awaitOldestAdd = async (): Promise<void> => {
      if ((await pendingAdds.shift())?.isNew === true) addedCount++;
    };
    try {
      for await (const job of jobs) {
        if (!('value' in Object(job)))
          throw argumentTypeError('Each job', job, 'an object with the field value', usage);
        const { value, ...jobOptions } = job;
        if (options.signal?.aborted === true) throw abortError(options.signal);
        // Replacements are not batched. To preserve the order within a group, a replacement that has a group key is
        // sent only when no other add is in flight.
        const maxInFlight =
          jobOptions.replace !== true
            ? MAX_ADDS_IN_FLIGHT
            : jobOptions.key === undefined
              ? MAX_REPLACEMENTS_IN_FLIGHT
              : 1;
        while (pendingAdds.length >= maxInFlight) await awaitOldestAdd();
        const json = toJson(value);
        lengthInFlight += json.length;
        const pendingAdd = this.#add(json, jobOptions).finally(() => {
          lengthInFlight -= json.length;
        });
        // Avoid an unhandled rejection. The error is thrown later, when the adds are awaited in order.
        pendingAdd.catch(() => undefined);
        pendingAdds.push(pendingAdd);
        span?.setJobCount(++sentCount);
        while (pendingAdds.length >= maxInFlight || lengthInFlight > MAX_JSON_LENGTH_IN_FLIGHT) await awaitOldestAdd();
      }
      while (pendingAdds.length > 0) await awaitOldestAdd();
      return addedCount;
    } catch (error) {
      await Promise.allSettled(pendingAdds);
      if (!(error instanceof ClientError)) throw error;
      const text = `${error.message} Other jobs may have been added. If every job has an id, it is safe to retry the whole call.`;
      throw new ClientError(error.code, 'unknown', text, { cause: error });
    }
  }

  async work(handler: Parameters<Queue<T>['work']>[0], rawOptions: WorkOptions<T> = {}): Promise<void> {
    checkFunction(handler, 'The argument of work');
    const options = checkOptions('work', rawOptions, [
      'signal',
      'concurrency',
      'attempts',
      'timeout',
      'retry',
      'onEnd',
      'ttl',
    ]);
    const { Worker } = await import('./worker.ts');
    const { context, sortKeys } = this.#queues;
    await new Worker<T>(
      { context: asLongRunning(context), keys: this.#keys, sortKeys, rate: this.#rate },
      handler,
      options,
    ).run();
  }

  async status(): ReturnType<Queue<T>['status']> {
    return (await this.#loadControl()).status();
  }

  async waiting(...input: Parameters<Queue<T>['waiting']>): ReturnType<Queue<T>['waiting']> {
    return (await this.#loadControl()).waiting(...input);
  }

  async running(): ReturnType<Queue<T>['running']> {
    return (await this.#loadControl()).running();
  }

  async failed(...input: Parameters<Queue<T>['failed']>): ReturnType<Queue<T>['failed']> {
    return (await this.#loadControl()).failed(...input);
  }

  async get(id: string): ReturnType<Queue<T>['get']> {
    return (await this.#loadControl()).get(id);
  }

  async cancel(...input: Parameters<Queue<T>['cancel']>): Promise<boolean> {
    return (await this.#loadControl()).cancel(...input);
  }

  async reschedule(...input: Parameters<Queue<T>['reschedule']>): Promise<boolean> {
    return (await this.#loadControl()).reschedule(...input);
  }

  async pause(): Promise<void> {
    return (await this.#loadControl()).pause();
  }

  async resume(): Promise<void> {
    return (await this.#loadControl()).resume();
  }

  async retry(id: string): Promise<boolean> {
    return (await this.#loadControl()).retry(id);
  }

  async discard(id: string): Promise<boolean> {
    return (await this.#loadControl()).discard(id);
  }

  async retryAll(...input: Parameters<Queue<T>['retryAll']>): Promise<number> {
    return (await this.#loadControl()).retryAll(...input);
  }

  async discardAll(...input: Parameters<Queue<T>['discardAll']>): Promise<number> {
    return (await this.#loadControl()).discardAll(...input);
  }

  async #loadControl(): Promise<QueueControl<T>> {
    const { QueueControl } = await import('./control.ts');
    const { context, sortKeys } = this.#queues;
    return new QueueControl<T>(context, this.#keys, sortKeys);
  }
}

function parseRateLimit(options: NonNullable<QueueOptions['rateLimit']>): QueueRate {
  checkOptions('rateLimit', options, ['limit', 'per']);
  const { limit, per } = options;
  if (limit === undefined)
    throw misuseError("The option rateLimit of queue needs a limit, as in { limit: 10, per: '1s' }.");
  const perMs = toMilliseconds(per, 'The option `per` of rateLimit');
  if (perMs === 0)
    throw misuseError("The option `per` of rateLimit is 0, which limits nothing. Use a duration such as '1s'.");
  return { limit, perMs };
}

function parseJobOptions({ key, concurrency, priority }: AddOptions): StoredJobOptions {
  if (key !== undefined) checkName(key, 'The key of a job');
  if (concurrency !== undefined && (key === undefined || concurrency > MAX_GROUP_CONCURRENCY)) {
    throw misuseError(
      `The option \`concurrency\` of add() applies per key. It requires \`key\`, and must be at most ${MAX_GROUP_CONCURRENCY}.`,
    );
  }
  if (![undefined, 'high', 'normal', 'low'].includes(priority)) {
    throw misuseError(`The option \`priority\` of add() is ${String(priority)}. Use 'high', 'normal' or 'low'.`);
  }
  return { key, atOnce: concurrency, priority: priority === 'normal' ? undefined : priority };
}
