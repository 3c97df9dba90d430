/**
 * The workflow of one job, as its attempt knows it (Q14 in SPEC.md). It is stored inside the job's payload, so whatever
 * deletes the job deletes it, and the claim that reads the payload reads it too.
 */
import { type RecipeContext, retryUntilAnswered } from '../../recipes/shared/context.ts';
import { type Condition, del, get, type Operation, put } from '../../store/operations.ts';
import { transact } from '../../store/transact.ts';
import type { Entry, FinishedStep, Transaction } from '../../store/types.ts';
import { ClientError } from '../../support/error.ts';
import { replacedKey } from '../layout/claims.ts';
import { countAttempts, forgiveAttempts, parseOriginalSortKey } from '../layout/entries.ts';
import {
  checkWorkflowLength,
  createWorkflow,
  findLane,
  parseRecord,
  rewriteRecord,
  type Workflow,
} from '../layout/payloads.ts';
import { compare, packOperations, when } from '../layout/transactions.ts';
import type { ClaimedJob } from '../worker/rounds.ts';
import { commitShared, type PayloadWrite } from './shared-commits.ts';

/** Returns the changed workflow and what commits with it, or null if the workflow has this change already. */
export type Change = (
  workflow: Workflow,
) => { readonly workflow: Workflow; readonly operations?: readonly Operation[] | undefined } | null;

/** The errors of the changes that would make the workflow too long. The other changes are stored without them. */
type Refusals = ReadonlyMap<Change, unknown>;

/** The first result under a name is final. */
export function addStep(step: FinishedStep): Change {
  return (workflow) => (findStep(workflow, step.name) ? null : { workflow: withStep(workflow, step) });
}

export function findStep({ steps }: Workflow, name: string): FinishedStep | undefined {
  return steps.find((step) => step.name === name);
}

/** Only a job whose result is kept has a history, so no other stores the times. */
export function withStep(workflow: Workflow, { startedMs, finishedMs, ...step }: FinishedStep): Workflow {
  const times = workflow.keepMs === undefined ? {} : { startedMs, finishedMs };
  return { ...workflow, steps: [...workflow.steps, { ...step, ...times }] };
}

/** Whether `save` failed for good, as when the workflow gets too long (`Misused`) or the request too large. */
export function isUnstorableError(error: unknown): error is ClientError {
  return error instanceof ClientError && ['Misused', 'TooLarge'].includes(error.code);
}

export class StepLog {
  /** Whether a transaction has committed `job.done`. */
  isJobDone = false;
  readonly #context: RecipeContext;
  readonly #job: ClaimedJob;
  readonly #held: Condition;
  /** What the payload has at `#version`. */
  #workflow: Workflow;
  #version: number;
  #nextWrite: { readonly changes: Change[]; readonly refusals: Promise<Refusals> } | null = null;
  #lastWrite: Promise<unknown> = Promise.resolve();
  #isInTransaction = false;

  constructor(context: RecipeContext, job: ClaimedJob, held: Condition) {
    this.#context = context;
    this.#job = job;
    this.#held = held;
    this.#workflow = job.payload.workflow ?? createWorkflow(parseOriginalSortKey(job.entry.job));
    this.#version = job.storedPayload.version;
  }

  get workflow(): Workflow {
    return this.#workflow;
  }

  get version(): number {
    return this.#version;
  }

  /** Takes over what others have written, such as a message. */
  observe(payload: Entry): void {
    this.#adopt(parseRecord(payload).workflow ?? this.#workflow, payload.version);
  }

  /**
   * One write is in flight at a time, and the changes that come meanwhile share the next. Without a change, it only
   * marks the job as begun, and raises the version.
   */
  async save(change: Change = (workflow) => ({ workflow })): Promise<void> {
    if (this.#nextWrite === null) {
      const changes: Change[] = [];
      this.#nextWrite = { changes, refusals: this.#enqueue(changes) };
    }
    this.#nextWrite.changes.push(change);
    const refusals = await this.#nextWrite.refusals;
    if (refusals.has(change)) throw refusals.get(change);
  }

  /** For a change whose operations may fill a transaction. */
  async saveAlone(change: Change): Promise<void> {
    const refusals = await this.#enqueue([change]);
    if (refusals.has(change)) throw refusals.get(change);
  }

  /** Commits the writes of `run` together with the step that it returns. The job must have begun, and commits take turns. */
  async commit(name: string, run: (t: Transaction) => Promise<FinishedStep>, signal: AbortSignal): Promise<void> {
    const { key } = this.#job.storedPayload;
    const work = async (t: Transaction) => {
      const step = await run(t);
      const payload = await t.get(key);
      signal.throwIfAborted();
      t.include(this.#held);
      // Without a payload, the function has included `job.done`, or `held` is false.
      const workflow = withStep((payload && parseRecord(payload).workflow) ?? this.#workflow, step);
      if (payload === null) return { workflow };
      checkWorkflowLength(workflow);
      t.put(key, this.#format(workflow));
      return { workflow, version: payload.version };
    };
    this.#isInTransaction = true;
    try {
      const { workflow, version } = await transact(this.#context, null, work, { signal });
      this.isJobDone ||= version === undefined;
      this.#adopt(workflow, (version ?? this.#version) + 1);
    } catch (error) {
      // This write reveals whether the commit was applied, and keeps it from being applied later. If it fails itself, as
      // it does after `job.done`, the commit's own outcome stands.
      await this.save().catch(() => undefined);
      if (findStep(this.#workflow, name) === undefined) throw error;
    } finally {
      this.#isInTransaction = false;
    }
  }

  /** Resolves with the job and all its stored steps, once no write of this attempt can be applied any more. */
  async settle(): Promise<ClaimedJob> {
    if (this.#isInTransaction) this.save().catch(() => undefined);
    await this.#lastWrite;
    const job = this.#job;
    const workflow = this.#workflow;
    if (!workflow.hasBegun) return job;
    const payload = { ...job.payload, workflow };
    const bytes = job.storedPayload.bytes.length + JSON.stringify(workflow).length;
    const entry = forgiveAttempts(job.entry, this.#countAttemptsBeforeStep(workflow));
    return { ...job, entry: { ...entry, bytes, priority: findLane(payload) }, payload };
  }

  #enqueue(changes: readonly Change[]): Promise<Refusals> {
    const refusals = this.#lastWrite.then(() => {
      if (this.#nextWrite?.changes === changes) this.#nextWrite = null;
      return this.#write(changes);
    });
    this.#lastWrite = refusals.catch(() => undefined);
    return refusals;
  }

  /** Afterwards the payload has the changes that were not refused, and a higher version than before the call. */
  async #write(changes: readonly Change[]): Promise<Refusals> {
    const { storedPayload, claimList, position } = this.#job;
    for (;;) {
      const { workflow, operations, refusals } = applyChanges({ ...this.#workflow, hasBegun: true }, changes);
      const version = this.#version;
      const text = this.#format(workflow);
      const conditions = [this.#held, compare(storedPayload.key, 'version', 'equal', version)];
      const writes = [put(storedPayload.key, text), ...operations];
      // A job that has begun a step runs to its end, even if `replace` has come first.
      if (!this.#workflow.hasBegun) writes.push(del(replacedKey(claimList.key, position)));
      const changedPayload = await this.#send({ conditions, writes, length: text.length }, operations.length === 0);
      if (changedPayload === null) {
        this.#adopt(workflow, version + 1);
        return refusals;
      }
      // Either the response to this write was lost, or a message or a transaction of this attempt came first.
      this.observe(changedPayload);
      if (changes.every((change) => change(this.#workflow) === null)) return new Map();
    }
  }

  /** Resolves with null if the write was applied, and otherwise with the payload, whose version has changed. */
  async #send(write: PayloadWrite, mayShare: boolean): Promise<Entry | null> {
    const { storedPayload, claimList } = this.#job;
    const { registration } = claimList;
    const shared = mayShare ? await commitShared(this.#context, registration, write) : 'notApplied';
    if (shared === 'applied') return null;
    let sentCount = 0;
    const readPayload = when([this.#held], [get(storedPayload.key)]);
    const { succeeded, read } = await retryUntilAnswered(
      this.#context,
      registration.heldKey.leaseLostSignal,
      (limits) => {
        sentCount++;
        return this.#context.store.txn(write.conditions, write.writes, [readPayload], limits);
      },
    );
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
    return rewriteRecord(this.#job.storedPayload, { workflow, attemptsBeforeStep });
  }

  #countAttemptsBeforeStep({ steps }: Workflow): number | undefined {
    const { entry, payload } = this.#job;
    const hasProgressed = steps.length > (payload.workflow?.steps.length ?? 0);
    return hasProgressed ? countAttempts(entry) || undefined : payload.attemptsBeforeStep;
  }
}

function applyChanges(
  before: Workflow,
  changes: readonly Change[],
): { workflow: Workflow; operations: readonly Operation[]; refusals: Refusals } {
  let workflow = before;
  const operations: Operation[] = [];
  const refusals = new Map<Change, unknown>();
  for (const change of changes) {
    const changed = change(workflow);
    if (changed === null) continue;
    try {
      checkWorkflowLength(changed.workflow);
      workflow = changed.workflow;
      operations.push(...(changed.operations ?? []));
    } catch (error) {
      refusals.set(change, error);
    }
  }
  return { workflow, operations: packOperations(operations), refusals };
}
