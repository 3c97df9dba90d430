/** Runs the function of a step, and stores how it has ended (Q14 and Q20 in SPEC.md). The replay decides whether it starts. */
import { toJson } from '../../recipes/shared/arguments.ts';
import { errorText } from '../../recipes/shared/error-text.ts';
import { findObserver } from '../../store/simulator.ts';
import type { StepContext, Transaction } from '../../store/types.ts';
import type { StepOptions } from '../../store/workflow-types.ts';
import { ClientError } from '../../support/error.ts';
import { inStepSpan } from '../../telemetry/jobs.ts';
import type { QueueScope } from '../call-scope.ts';
import { FinalError, finalMisuseError } from '../final-error.ts';
import { findEntry, type HistoryEntry } from '../layout/workflows.ts';
import { addEntry, type StepLog, type StoredJob } from './step-log.ts';

/** What a step needs from its attempt. */
export interface StepHost {
  readonly queue: QueueScope;
  readonly job: StoredJob;
  /** The attempt's `job.signal`. */
  readonly signal: AbortSignal;
  /** Lets the simulator crash the process, which has `done` something to a `part` of the job, but not yet `pending`. */
  passCrashPoint(part: string, done: string, pending: string): void;
}

interface FunctionCall {
  readonly runner: StepRunner;
  readonly name: string;
  isRunning: boolean;
}

const MAX_FAILURE_LENGTH = 1_000;

// An import would fail in bundlers for browsers, which resolve this module although they leave it out.
const { AsyncLocalStorage } = process.getBuiltinModule('node:async_hooks');

/** The step whose function has started the current code. */
const enclosingCall = new AsyncLocalStorage<FunctionCall>();

export class StepRunner {
  readonly #host: StepHost;
  readonly #log: StepLog;

  constructor(host: StepHost, log: StepLog) {
    this.#host = host;
    this.#log = log;
  }

  /** Returns the name of this attempt's step inside whose function the caller runs, if any. */
  findEnclosingStep(): string | undefined {
    const call = enclosingCall.getStore();
    return call?.runner === this && call.isRunning ? call.name : undefined;
  }

  /** Resolves when the history has the step's result, or its last failure. Rejects with any other failure. */
  runStep(name: string, run: (step: StepContext) => unknown, options: StepOptions): Promise<void> {
    const { origin, round } = this.#log.workflow;
    const idempotencyKey = `${origin}/${round === undefined ? '' : `${round}/`}${encodeURIComponent(name)}`;
    return this.#execute(name, idempotencyKey, options, async () => {
      const entry = await this.#callFunction(name, () => run({ idempotencyKey, signal: this.#host.signal }));
      try {
        await this.#log.save(addEntry(withJsonValue(entry)));
      } catch (error) {
        const problem = `The step "${name}" has run, but its result cannot be stored`;
        if (error instanceof FinalError) throw finalMisuseError(`${problem}. ${error.message}`);
        if (!(error instanceof ClientError && error.code === 'Misused')) throw error;
        throw finalMisuseError(`${problem}, so \`retry\` runs it again. ${error.message}`);
      }
    });
  }

  /** Like `runStep`. Transactions must take turns. */
  runTransaction(name: string, run: (t: Transaction) => unknown, options: StepOptions): Promise<void> {
    const work = async (t: Transaction) => withJsonValue(await this.#callFunction(name, () => run(t)));
    return this.#execute(name, null, options, () => this.#log.commit(name, work, this.#host.signal));
  }

  async #execute(
    name: string,
    idempotencyKey: string | null,
    { attempts = Infinity }: StepOptions,
    runAndStore: () => Promise<void>,
  ): Promise<void> {
    const { queue, job, signal } = this.#host;
    const { clock } = queue.context;
    const reporter = findObserver()?.observeStep(job.payload.id, name, idempotencyKey);
    const startedMs = clock.wallMs();
    // This is read now, because the entry of a parallel step resets it.
    const { failureCount } = this.#log;
    try {
      await inStepSpan(name, runAndStore);
      reporter?.onStored(findEntry(this.#log.workflow, { name })?.value);
    } catch (error) {
      reporter?.onFailed(errorText(error));
      // An abort says nothing about the step, and after a `FinalError` the step has succeeded.
      if (failureCount + 1 < attempts || signal.aborted || error instanceof FinalError) throw error;
      const text = `The step "${name}" has failed for good: ${errorText(error)}`;
      const failure = { code: 'StepFailed', message: text.slice(0, MAX_FAILURE_LENGTH).toWellFormed() } as const;
      await this.#log.save(addEntry({ name, type: 'step', failure, startedMs, finishedMs: clock.wallMs() }));
    }
  }

  /** What a function returns after an abort may come from that abort, and is not its result. */
  async #callFunction(name: string, run: () => unknown): Promise<HistoryEntry> {
    const { clock } = this.#host.queue.context;
    const startedMs = clock.wallMs();
    const call: FunctionCall = { runner: this, name, isRunning: true };
    try {
      const value = await enclosingCall.run(call, run);
      this.#host.signal.throwIfAborted();
      this.#host.passCrashPoint(`step "${name}"`, 'run', 'stored it');
      return { name, type: 'step', value, startedMs, finishedMs: clock.wallMs() };
    } finally {
      call.isRunning = false;
    }
  }
}

function withJsonValue({ value, ...entry }: HistoryEntry): HistoryEntry {
  return value === undefined ? entry : { ...entry, value: JSON.parse(toJson(value)) };
}
