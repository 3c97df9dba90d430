/**
 * Runs jobs in a child process, one at a time. Killing the process is the only way to interrupt a `node:sqlite`
 * statement.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Cancel, SYSTEM_CLOCK } from '../../base/clock.ts';
import { abortError, asReadError, OperationError, stoppingError } from '../../base/errors.ts';
import { setDeadline } from '../../base/waiting.ts';
import { deserializeError } from '../sql/errors.ts';
import type { Job, JobResult, JobType } from './jobs.ts';
import type { JobMessage } from './main.ts';

/** One argument in `NODE_OPTIONS`. Double quotes protect spaces, and inside them a backslash escapes. */
const ARGUMENT = /(?:[^ "]|"(?:\\.|[^"\\])*")+/g;
const PARENT_ONLY_OPTION = /^(-r|--(require|import|(experimental[-_])?loader|inspect[\w-]*))([= ]|$)/;

export interface JobOptions {
  readonly signal?: AbortSignal | undefined;
  /** The timeout, including the time that the job waits in the queue. */
  readonly timeoutMs: number;
  readonly onProgress?: () => void;
}

interface PendingJob {
  readonly job: object;
  readonly onProgress: (() => void) | undefined;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: Error) => void;
}

export class Subprocess {
  readonly #idleTimeoutMs: number | null;
  readonly #queue = new Set<PendingJob>();
  #runningJob: PendingJob | null = null;
  #child: ChildProcess | null = null;
  /** Resolves when all killed children have exited. */
  #allChildrenExited: Promise<unknown> = Promise.resolve();
  #cancelIdleTimer: Cancel | undefined;
  #isClosed = false;

  /**
   * The process starts with the first job, and is killed after `idleTimeoutMs` without a job. If the timeout is null,
   * the process keeps running and keeps its state.
   */
  constructor(idleTimeoutMs: number | null = null) {
    this.#idleTimeoutMs = idleTimeoutMs;
  }

  /**
   * Queues a job and returns its result. Throws SQLite's errors, `Timeout`, `Aborted`, `Stopped` and
   * `SubprocessFailed`.
   */
  async run<Type extends JobType>(
    job: Job<Type>,
    { signal, timeoutMs, onProgress }: JobOptions,
  ): Promise<JobResult<Type>> {
    if (this.#isClosed) throw stoppingError();
    if (signal?.aborted === true) throw abortError(signal, false);
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    const pending = { job, onProgress, resolve, reject };
    const cancelDeadline = setDeadline(SYSTEM_CLOCK, { signal, timeoutMs }, (error) => reject(asReadError(error)));
    this.#queue.add(pending);
    this.#startNext();
    try {
      return (await promise) as JobResult<Type>;
    } finally {
      cancelDeadline();
      this.#queue.delete(pending);
      if (this.#runningJob === pending) this.#kill();
      // Let the caller resume before the next job starts, so that a checkpoint can finish between two queries.
      SYSTEM_CLOCK.soon(() => this.#startNext());
    }
  }

  #startNext(): void {
    if (this.#runningJob !== null || this.#isClosed) return;
    this.#cancelIdleTimer?.();
    const [pending] = this.#queue;
    if (pending === undefined) {
      if (this.#idleTimeoutMs !== null)
        this.#cancelIdleTimer = SYSTEM_CLOCK.after(this.#idleTimeoutMs, () => this.#kill(), 'background');
      return;
    }
    this.#queue.delete(pending);
    try {
      this.#child ??= this.#spawn();
      this.#child.send(pending.job);
      this.#runningJob = pending;
    } catch (cause) {
      pending.reject(subprocessError(`did not receive its job (${String(cause)})`, cause));
    }
  }

  #spawn(): ChildProcess {
    const main = fileURLToPath(new URL(`./main${extname(import.meta.url)}`, import.meta.url));
    const child = fork(main, [String(process.pid)], {
      execArgv: [],
      env: { ...process.env, NODE_OPTIONS: filterNodeOptions(process.env['NODE_OPTIONS'] ?? '') },
      serialization: 'advanced',
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    });
    const fail = (error: Error): void => {
      if (this.#child !== child) return;
      this.#runningJob?.reject(error);
      this.#kill();
    };
    child.on('error', (cause) => fail(subprocessError(`failed (${cause.message})`, cause)));
    child.on('exit', (code, signal) => fail(subprocessError(`ended with ${signal ?? `exit code ${code}`}`)));
    child.on('message', (message: JobMessage | null) => this.#child === child && this.#onMessage(message));
    // An idle child must not keep the parent process alive. During a job, the job's timer does that.
    child.unref();
    child.channel?.unref();
    return child;
  }

  #onMessage(message: JobMessage | null): void {
    const pending = this.#runningJob;
    if (message?.type === 'progress') return pending?.onProgress?.();
    // Others use the channel too: under `node --watch`, the child reports each module that it loads.
    if (message?.type !== 'result' && message?.type !== 'error') return;
    this.#runningJob = null;
    if (message.type === 'result') pending?.resolve(message.result);
    else pending?.reject(deserializeError(message.error, 'ERR_SQLITE_ERROR'));
  }

  #kill(): void {
    const child = this.#child;
    this.#child = null;
    this.#runningJob = null;
    if (child?.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
    child.ref();
    this.#allChildrenExited = Promise.all([
      this.#allChildrenExited,
      new Promise((resolve) => child.once('exit', resolve)),
    ]).then(() => undefined);
    child.kill('SIGKILL');
  }

  /** Fails all jobs with `Stopped`, and resolves when the process has exited. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#cancelIdleTimer?.();
    for (const pending of [this.#runningJob, ...this.#queue]) pending?.reject(stoppingError());
    this.#kill();
    await this.#allChildrenExited;
  }
}

/**
 * Removes preloaded modules and the inspector from `NODE_OPTIONS`, because they may open a port that the parent holds.
 * Yarn's Plug'n'Play hooks stay, because the child cannot find its modules without them.
 */
export function filterNodeOptions(nodeOptions: string): string {
  const options: string[] = [];
  for (const argument of nodeOptions.match(ARGUMENT) ?? []) {
    const isValue = options.length > 0 && !/^"?-/.test(argument);
    options.push(isValue ? `${options.pop()} ${argument}` : argument);
  }
  return options
    .filter((option) => option.includes('.pnp.') || !PARENT_ONLY_OPTION.test(option.replaceAll('"', '')))
    .join(' ');
}

function subprocessError(problem: string, cause?: unknown): OperationError {
  const remedy =
    'Nothing was changed. Check that this process may spawn child processes, and that enough memory is free';
  return new OperationError('SubprocessFailed', 'notApplied', `The child process for SQLite ${problem}. ${remedy}.`, {
    cause,
  });
}
