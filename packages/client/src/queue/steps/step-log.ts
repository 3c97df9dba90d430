/**
 * The workflow of one job, as its attempt knows and writes it (Q14 in SPEC.md). It is stored inside the job's payload, so
 * whatever deletes the job deletes it, and the claim that reads the payload reads it too. Senders write that payload as well,
 * so each write names the version that it overwrites, and a `Change` is applied anew after a conflict.
 */
import { type RecipeContext, retryUntilAnswered } from '../../recipes/shared/context.ts';
import { type Condition, del, get, type Operation, put, when } from '../../store/operations.ts';
import { transact } from '../../store/transact.ts';
import type { Entry, Transaction } from '../../store/types.ts';
import { Backoff } from '../../support/backoff.ts';
import { ClientError } from '../../support/error.ts';
import { FinalError, finalMisuseError } from '../final-error.ts';
import { countAttempts, forgiveAttempts, type JobEntry, parseOriginalSortKey } from '../layout/entries.ts';
import { GUARD, parseLaneSuffix } from '../layout/keys.ts';
import { findLane, type Payload, parseRecord, rewriteRecord } from '../layout/payloads.ts';
import { compare, packOperations } from '../layout/transactions.ts';
import {
  createWorkflow,
  findEntry,
  findLaneSuffix,
  type HistoryEntry,
  MAX_WORKFLOW_LENGTH,
  measureHistory,
  type Workflow,
  withEntry,
} from '../layout/workflows.ts';
import { commitShared, type PayloadWrite } from './shared-commits.ts';

/** A job as a worker has claimed it. */
export interface StoredJob {
  readonly entry: JobEntry;
  readonly storedPayload: Entry;
  readonly payload: Payload;
}

/** An attempt's right to write its job. */
export interface Hold {
  readonly held: Condition;
  /** The key that exists if `replace` has superseded the job. */
  readonly replacedKey: string;
  readonly leaseLostSignal: AbortSignal;
  /** Resolves once a rescuer would return the job to a guarded lane (Q22). */
  guard(): Promise<void>;
}

/** Returns the changed workflow and what commits with it, or null if the change was made already, or is no longer right. */
export type Change = (
  workflow: Workflow,
) => { readonly workflow: Workflow; readonly operations?: readonly Operation[] | undefined } | null;

/** The changes that would make the history too long. The other changes of their write are stored without them. */
type Refusals = ReadonlySet<Change>;

/** The first entry of a call is final. */
export function addEntry(entry: HistoryEntry): Change {
  return (workflow) => (findEntry(workflow, entry) ? null : { workflow: withEntry(workflow, entry) });
}

export class StepLog {
  /** Whether a transaction has committed `job.done`. */
  isJobDone = false;
  readonly #context: RecipeContext;
  readonly #job: StoredJob;
  readonly #hold: Hold;
  /** What the payload has at `#version`. */
  #workflow: Workflow;
  #version: number;
  #nextWrite: { readonly changes: Change[]; readonly refusals: Promise<Refusals> } | null = null;
  #lastWrite: Promise<unknown> = Promise.resolve();
  #isInTransaction = false;
  #isClaimGuarded: boolean;
  /** The job's value in the next round, as JSON. */
  #nextValue: string | undefined;

  constructor(context: RecipeContext, job: StoredJob, hold: Hold) {
    this.#context = context;
    this.#job = job;
    this.#hold = hold;
    this.#workflow = job.payload.workflow ?? createWorkflow(parseOriginalSortKey(job.entry.job));
    this.#version = job.storedPayload.version;
    this.#isClaimGuarded = parseLaneSuffix(job.entry.priority) === GUARD;
  }

  get workflow(): Workflow {
    return this.#workflow;
  }

  get version(): number {
    return this.#version;
  }

  /** Whether this attempt has begun the job's next round. */
  get hasContinued(): boolean {
    return this.#isNextRound(this.#workflow);
  }

  /** The attempts that have failed since the last entry was stored. */
  get failureCount(): number {
    return this.#hasProgress(this.#workflow) ? 0 : (this.#job.entry.attempt ?? 0);
  }

  /** Takes over what others have written, such as a message. */
  observe(payload: Entry): void {
    this.#adopt(parseRecord(payload).workflow ?? this.#workflow, payload.version);
  }

  /**
   * One write is in flight at a time, and the changes that come meanwhile share the next. Without a change, it only
   * marks the job as begun, and raises the version. It rejects with a `FinalError` if the change can never be stored.
   */
  async save(change: Change = (workflow) => ({ workflow })): Promise<void> {
    if (this.#nextWrite === null) {
      const changes: Change[] = [];
      this.#nextWrite = { changes, refusals: this.#enqueue(changes) };
    }
    this.#nextWrite.changes.push(change);
    if ((await this.#nextWrite.refusals).has(change)) throw tooLongHistoryError();
  }

  /** For a change whose operations may fill a transaction. */
  async saveAlone(change: Change): Promise<void> {
    if ((await this.#enqueue([change])).has(change)) throw tooLongHistoryError();
  }

  /** Begins the next round with the value `json`, unless a cancellation comes first. */
  continue(json: string): Promise<void> {
    this.#nextValue = json;
    return this.save((before) => {
      if (this.#isNextRound(before) || before.cancellation === 'requested') return null;
      const round = (before.round ?? 0) + 1;
      return { workflow: { ...before, history: [], waits: [], round, cancellation: undefined } };
    });
  }

  /**
   * Commits the writes of `run` together with the entry that it returns. The job must have begun, and commits take turns.
   * Like `save`, it waits while the store is full.
   */
  async commit(name: string, run: (t: Transaction) => Promise<HistoryEntry>, signal: AbortSignal): Promise<void> {
    this.#isInTransaction = true;
    try {
      for (const backoff = new Backoff(this.#context.clock); ; await backoff.wait(signal)) {
        try {
          return await this.#transact(run, signal);
        } catch (error) {
          // This write reveals whether the commit was applied, and keeps it from being applied later. If it fails itself, as
          // it does after `job.done`, the commit's own outcome stands.
          await this.save().catch(() => undefined);
          if (findEntry(this.#workflow, { name }) !== undefined) return;
          if (!(error instanceof ClientError && error.code === 'NoSpace')) throw error;
        }
      }
    } finally {
      this.#isInTransaction = false;
    }
  }

  /** Resolves with the job and all that this attempt has stored, once none of its writes can be applied any more. */
  async settle(): Promise<StoredJob> {
    if (this.#isInTransaction) this.save().catch(() => undefined);
    await this.#lastWrite;
    const { storedPayload, entry: claimedEntry, payload: claimedPayload } = this.#job;
    const workflow = this.#workflow;
    if (!workflow.hasBegun) return this.#job;
    const payload = { ...claimedPayload, workflow };
    const bytes = (this.#nextValue?.length ?? 0) + storedPayload.bytes.length + JSON.stringify(workflow).length;
    const entry = forgiveAttempts(claimedEntry, this.#countAttemptsBeforeStep(workflow));
    return { storedPayload, entry: { ...entry, bytes, priority: findLane(payload) }, payload };
  }

  async #transact(run: (t: Transaction) => Promise<HistoryEntry>, signal: AbortSignal): Promise<void> {
    const { key } = this.#job.storedPayload;
    const work = async (t: Transaction) => {
      const entry = await run(t);
      const payload = await t.get(key);
      signal.throwIfAborted();
      t.include(this.#hold.held);
      // Without a payload, the function has included `job.done`, or `held` is false.
      const workflow = withEntry((payload && parseRecord(payload).workflow) ?? this.#workflow, entry);
      if (payload === null) return { workflow };
      if (measureHistory(workflow) > MAX_WORKFLOW_LENGTH) throw tooLongHistoryError();
      t.put(key, this.#format(workflow));
      return { workflow, version: payload.version };
    };
    const { workflow, version } = await transact(this.#context, null, work, { signal });
    // The function has sent a message to its own job, and a buffered write has no version. The conflict reveals it.
    if (version === 0) return this.save();
    this.isJobDone ||= version === undefined;
    this.#adopt(workflow, (version ?? this.#version) + 1);
  }

  #enqueue(changes: readonly Change[]): Promise<Refusals> {
    const refusals = this.#lastWrite.then(async () => {
      if (this.#nextWrite?.changes === changes) this.#nextWrite = null;
      try {
        return await this.#write(changes);
      } catch (error) {
        const isTooLarge = error instanceof ClientError && error.code === 'TooLarge';
        throw isTooLarge ? new FinalError('TooLarge', error.outcome, error.message, { cause: error }) : error;
      }
    });
    this.#lastWrite = refusals.catch(() => undefined);
    return refusals;
  }

  /** Afterwards the payload has the changes that were not refused, and a higher version than before the call. */
  async #write(changes: readonly Change[]): Promise<Refusals> {
    const { key } = this.#job.storedPayload;
    for (;;) {
      const { workflow, operations, refusals } = applyChanges({ ...this.#workflow, hasBegun: true }, changes);
      const version = this.#version;
      const text = this.#format(workflow);
      const conditions = [this.#hold.held, compare(key, 'version', 'equal', version)];
      const writes = [put(key, text), ...operations];
      // A job that has begun a step runs to its end, even if `replace` has come first.
      if (!this.#workflow.hasBegun) writes.push(del(this.#hold.replacedKey));
      if (!this.#isClaimGuarded && findLaneSuffix(workflow) === GUARD) {
        await this.#hold.guard();
        this.#isClaimGuarded = true;
      }
      const changedPayload = await this.#send({ conditions, writes, length: text.length }, operations.length === 0);
      if (changedPayload === null) {
        this.#adopt(workflow, version + 1);
        return refusals;
      }
      // Either the response to this write was lost, or a message or a transaction of this attempt came first.
      this.observe(changedPayload);
      if (changes.every((change) => change(this.#workflow) === null)) return new Set();
    }
  }

  /** Resolves with null if the write was applied, and otherwise with the payload, whose version has changed. */
  async #send(write: PayloadWrite, mayShare: boolean): Promise<Entry | null> {
    const { held, leaseLostSignal } = this.#hold;
    const shared = mayShare ? await commitShared(this.#context, leaseLostSignal, write) : 'notApplied';
    if (shared === 'applied') return null;
    let sentCount = 0;
    const readPayload = when([held], [get(this.#job.storedPayload.key)]);
    const { succeeded, read } = await retryUntilAnswered(this.#context, leaseLostSignal, (limits) => {
      sentCount++;
      return this.#context.store.txn(write.conditions, write.writes, [readPayload], limits);
    });
    const payload = succeeded ? null : read[0]?.entries[0];
    if (payload !== undefined) return payload;
    const outcome = shared === 'unknown' || sentCount > 1 ? 'unknown' : 'notApplied';
    throw new ClientError('Conflict', outcome, 'This attempt no longer holds its job, so it stores no more steps.');
  }

  #adopt(workflow: Workflow, version: number): void {
    if (version <= this.#version) return;
    this.#workflow = workflow;
    this.#version = version;
  }

  /** The stored payload is parsed again, because the handler may have changed its value. */
  #format(workflow: Workflow): string {
    const attemptsBeforeStep = this.#countAttemptsBeforeStep(workflow);
    const json = this.#isNextRound(workflow) ? this.#nextValue : undefined;
    return rewriteRecord(this.#job.storedPayload, { workflow, attemptsBeforeStep }, json);
  }

  #countAttemptsBeforeStep(workflow: Workflow): number | undefined {
    const { entry, payload } = this.#job;
    return this.#hasProgress(workflow) ? countAttempts(entry) || undefined : payload.attemptsBeforeStep;
  }

  #hasProgress(workflow: Workflow): boolean {
    return this.#isNextRound(workflow) || workflow.history.length > (this.#job.payload.workflow?.history.length ?? 0);
  }

  #isNextRound({ round }: Workflow): boolean {
    return round !== this.#job.payload.workflow?.round;
  }
}

function applyChanges(
  before: Workflow,
  changes: readonly Change[],
): { workflow: Workflow; operations: readonly Operation[]; refusals: Refusals } {
  let workflow = before;
  const operations: Operation[] = [];
  const refusals = new Set<Change>();
  for (const change of changes) {
    const changed = change(workflow);
    if (changed === null) continue;
    if (measureHistory(changed.workflow) > MAX_WORKFLOW_LENGTH) {
      refusals.add(change);
      continue;
    }
    workflow = changed.workflow;
    operations.push(...(changed.operations ?? []));
  }
  return { workflow, operations: packOperations(operations), refusals };
}

function tooLongHistoryError(): FinalError {
  const problem = `The results of this job's steps and waits exceed ${MAX_WORKFLOW_LENGTH} characters as JSON`;
  return finalMisuseError(
    `${problem}. Store a large value elsewhere and pass a reference, or call job.continue sooner.`,
  );
}
