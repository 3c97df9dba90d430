/**
 * The steps of one job, as its attempt knows them (Q14 in SPEC.md). They are stored inside the job's payload, so whatever
 * deletes the job deletes them, and the claim that reads the payload reads them too.
 */
import { type RecipeContext, retryUntilAnswered } from '../../recipes/shared/context.ts';
import { type Condition, del, get, put } from '../../store/operations.ts';
import { transact } from '../../store/transact.ts';
import type { Entry, FinishedStep, Transaction } from '../../store/types.ts';
import { ClientError, misuseError } from '../../support/error.ts';
import { replacedKey } from '../layout/claims.ts';
import { formatJob, hasBegunSteps, parseOriginalSortKey, parsePayload, type StoredSteps } from '../layout/entries.ts';
import { compare, when } from '../layout/transactions.ts';
import type { ClaimedJob } from '../worker/rounds.ts';

/** Each commit rewrites the whole payload. */
const MAX_LOG_LENGTH = 64_000;

export class StepLog {
  /** Whether a transaction has committed `job.done`. */
  isJobDone = false;
  readonly #context: RecipeContext;
  readonly #job: ClaimedJob;
  readonly #held: Condition;
  /** What the payload has at `#version`, or will have after the first write. */
  #stored: StoredSteps;
  #version: number;
  #unsaved: FinishedStep[] = [];
  #nextSave: Promise<void> | null = null;
  #lastSave: Promise<unknown> = Promise.resolve();
  #openTransactions = 0;

  constructor(context: RecipeContext, job: ClaimedJob, held: Condition) {
    const { trace } = job.payload;
    this.#context = context;
    this.#job = job;
    this.#held = held;
    this.#stored = hasBegunSteps(trace)
      ? trace
      : { parent: trace, origin: parseOriginalSortKey(job.entry.job), steps: [] };
    this.#version = job.storedPayload.version;
  }

  get origin(): string {
    return this.#stored.origin;
  }

  get steps(): readonly FinishedStep[] {
    return this.#stored.steps;
  }

  get isStored(): boolean {
    return hasBegunSteps(this.#job.payload.trace) || this.#version > this.#job.storedPayload.version;
  }

  find(name: string): FinishedStep | undefined {
    return this.steps.find((step) => step.name === name);
  }

  /** One write is in flight at a time. The steps that end meanwhile share the next. */
  save(steps: readonly FinishedStep[]): Promise<void> {
    this.#unsaved.push(...steps);
    if (this.#nextSave === null) {
      this.#nextSave = this.#lastSave.then(() => {
        this.#nextSave = null;
        return this.#write(this.#unsaved.splice(0));
      });
      this.#lastSave = this.#nextSave.catch(() => undefined);
    }
    return this.#nextSave;
  }

  /** Commits the writes of `run` together with the step that it returns. The log must be stored already. */
  async commit(name: string, run: (t: Transaction) => Promise<FinishedStep>, signal: AbortSignal): Promise<void> {
    const { key } = this.#job.storedPayload;
    const work = async (t: Transaction) => {
      const step = await run(t);
      const payload = await t.get(key);
      signal.throwIfAborted();
      t.include(this.#held);
      // Without a payload, the function has included `job.done`, or `held` is false.
      const stored = withSteps(payload === null ? this.#stored : parseSteps(payload), [step]);
      if (payload !== null) t.put(key, this.#format(stored));
      return { stored, version: payload?.version };
    };
    this.#openTransactions++;
    try {
      const { stored, version } = await transact(this.#context, null, work, { signal });
      this.isJobDone ||= version === undefined;
      this.#adopt(stored, (version ?? this.#version) + 1);
    } catch (error) {
      // This write reveals whether the commit was applied, and keeps it from being applied later.
      await this.save([]);
      if (this.find(name) === undefined) throw error;
    } finally {
      this.#openTransactions--;
    }
  }

  /** Resolves with the job and all its stored steps, once no write of this attempt can be applied any more. */
  async settle(): Promise<ClaimedJob> {
    if (this.#openTransactions > 0) this.save([]).catch(() => undefined);
    await this.#lastSave;
    const job = this.#job;
    if (!this.isStored) return job;
    const bytes = job.storedPayload.bytes.length + JSON.stringify(this.#stored).length;
    return { ...job, entry: { ...job.entry, bytes }, payload: { ...job.payload, trace: this.#stored } };
  }

  /** Afterwards the payload has these steps, and a higher version than before the call. */
  async #write(steps: readonly FinishedStep[]): Promise<void> {
    const { storedPayload, claimList, position } = this.#job;
    const { key } = storedPayload;
    for (;;) {
      const stored = withSteps(this.#stored, steps);
      const version = this.#version;
      const conditions = [this.#held, compare(key, 'version', 'equal', version)];
      // A job that has begun a step runs to its end, even if `replace` has come first.
      const writes = [put(key, this.#format(stored)), del(replacedKey(claimList.key, position))];
      const { succeeded, read } = await retryUntilAnswered(
        this.#context,
        claimList.registration.heldKey.leaseLostSignal,
        (limits) => this.#context.store.txn(conditions, writes, [when([this.#held], [get(key)])], limits),
      );
      if (succeeded) return this.#adopt(stored, version + 1);
      // Either the response to this write was lost, or a transaction of this attempt came first.
      const payload = read[0]?.entries[0];
      if (payload === undefined)
        throw new ClientError(
          'Conflict',
          'notApplied',
          'This attempt no longer holds its job, so it stores no more steps.',
        );
      this.#adopt(parseSteps(payload), payload.version);
      if (steps.length > 0 && steps.every(({ name }) => this.find(name) !== undefined)) return;
    }
  }

  #adopt(stored: StoredSteps, version: number): void {
    if (version <= this.#version) return;
    this.#stored = stored;
    this.#version = version;
  }

  #format(trace: StoredSteps): string {
    if (JSON.stringify(trace).length > MAX_LOG_LENGTH) {
      const problem = `The results of this job's steps exceed ${MAX_LOG_LENGTH} characters as JSON`;
      throw misuseError(`${problem}. Store a large result elsewhere, and return a reference to it.`);
    }
    // The payload is parsed again, because the handler may have changed its value.
    const { value, ...metadata } = parsePayload(this.#job.entry.job, this.#job.storedPayload);
    return formatJob({ ...metadata, trace }, JSON.stringify(value));
  }
}

function parseSteps(payload: Entry): StoredSteps {
  return payload.json<{ trace: StoredSteps }>().trace;
}

/** The first result under a name is final. */
function withSteps(stored: StoredSteps, steps: readonly FinishedStep[]): StoredSteps {
  const names = new Set(stored.steps.map(({ name }) => name));
  return { ...stored, steps: [...stored.steps, ...steps.filter(({ name }) => !names.has(name))] };
}
