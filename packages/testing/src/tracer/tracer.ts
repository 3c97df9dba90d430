/**
 * Traces programs while a story is being recorded: what they do, at which source line, and for which client. It
 * schedules nothing and draws no random numbers, so it does not change the run.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { promiseHooks } from 'node:v8';
import type { Activity, ProgramAction, SourceLine } from '@polder/core/simulator';
import { RespDecoder } from '../databases/redis/story.ts';
import type { ReportAction } from '../runtime/host.ts';
import { watchHttp } from './http.ts';
import { SourceLines, type StackInfo } from './source-lines.ts';

type RawAction = ProgramAction<string | Uint8Array>;

/** A logical task that spans `await`s and timers, such as a client operation, a request or startup. */
export interface Task {
  /** The ID of the operation for which the work is done, or -1. */
  readonly operation: number;
  /** Whether it is the code of a client, and not that of the program. */
  readonly byClient: boolean;
  /** The number of the task's last action, or -1. */
  last: number;
  /** The task's last known source lines. */
  lines: readonly SourceLine[];
  /** Callbacks that report partly received messages. They run before the task's next action. */
  readonly arriving: (() => void)[];
  /**
   * Whether the task began with a PostgreSQL response. It may then send another task's statement that waited in a pool.
   */
  isBorrowed?: boolean;
  /** Collects the statements that PostgreSQL runs for a borrowed task, whose real sender is not known yet. */
  orphans?: Orphan[];
}

/** The tracer's view of an incarnation. */
export interface TracedIncarnation {
  /** The member's name in stories. */
  readonly name: string;
  readonly report: (activity: Activity) => void;
}

/** The incarnation, task and source lines at which something began. */
export interface CallSite {
  readonly incarnation: TracedIncarnation;
  readonly task: Task;
  readonly lines: readonly SourceLine[];
}

/** Where the program was when a promise was created, and when it settled. */
interface PromiseInfo {
  readonly task: Task;
  readonly lines: readonly SourceLine[];
  /** The callers of the function that chained this promise. They are no longer on the stack when it continues. */
  readonly callers: readonly SourceLine[];
  /** The promise that this one is chained to, unless the program itself chained it. */
  readonly parent: PromiseInfo | undefined;
  settledAt?: readonly SourceLine[];
}

/** A write to a socket. */
interface Written {
  /** The byte range of the write within its direction of the connection. */
  readonly from: number;
  readonly to: number;
  readonly number: number;
  readonly operation: number;
  readonly lines: readonly SourceLine[];
  readonly isBorrowed: boolean;
}

interface Orphan {
  readonly number: number;
  readonly statement: string;
}

export class Tracer {
  readonly tasks = new AsyncLocalStorage<Task>();
  readonly #lines: SourceLines;
  readonly #stops: (() => void)[];
  /** The incarnation that is handling an event. */
  #incarnation: TracedIncarnation | null = null;
  /** The fallback task for code that has none during the current event. */
  #fallbackTask = this.newTask();
  #actionCount = 0;
  /** Reports the package's timer that started the current event. Called only if the program then acts. */
  #reportTimer: (() => void) | null = null;
  /** The writes on each route, oldest first. Datagrams are keyed by their content. */
  readonly #written = new Map<string, Written[]>();
  /** Both routes of each PostgreSQL connection. The server reports statements, so the raw bytes are not reported. */
  readonly #silent = new Map<string, 'to server' | 'from server'>();
  /**
   * For each incarnation, the action that caused the last unreported bytes it received. Its next action follows that
   * one.
   */
  readonly #heard = new Map<TracedIncarnation, number>();
  /** The last action of each incarnation. */
  readonly #latest = new Map<TracedIncarnation, number>();
  readonly #redis = new RespDecoder();
  readonly #promises = new WeakMap<object, PromiseInfo>();
  /** The source lines from before the running promise reaction; null outside reactions. */
  #continued: readonly SourceLine[] | null = null;
  #callers: readonly SourceLine[] = [];
  /** Statements with unknown senders, by the route on which their responses arrive. */
  readonly #orphans = new Map<string, Orphan[]>();
  /** The response being read, its unattributed statements, and the last promise that it settled. */
  #answer: { readonly task: Task; readonly orphans: Orphan[]; waiter?: PromiseInfo } | null = null;

  constructor(whereOf: (error: Error) => string | null) {
    this.#lines = new SourceLines(whereOf);
    this.#stops = [watchHttp(this), this.#watchPromises()];
  }

  /**
   * Propagates source lines along promise chains, because the program is often not on the stack: `fetch` awaits before
   * it sends, and Fastify responds after the handler has returned.
   */
  #watchPromises(): () => void {
    return promiseHooks.createHook({
      init: (promise, parent) => {
        const callSite = this.callSite();
        if (callSite === null) return;
        const { task, lines, isRunning } = callSite;
        const callers = isRunning ? lines.slice(1) : [];
        this.#promises.set(promise, {
          task,
          lines,
          callers,
          parent: isRunning ? undefined : this.#promises.get(parent),
        });
      },
      settled: (promise) => {
        const [callSite, promised] = [this.callSite(), this.#promises.get(promise)];
        if (promised !== undefined && callSite?.isRunning === true) promised.settledAt = callSite.lines;
        const answer = this.#answer;
        if (
          promised !== undefined &&
          answer !== null &&
          callSite?.task === answer.task &&
          promised.task !== answer.task
        )
          answer.waiter = promised;
      },
      before: (promise) => {
        const promised = this.#promises.get(promise);
        this.#continued = promised?.parent?.settledAt ?? promised?.lines ?? [];
        this.#callers = promised?.callers ?? [];
      },
      after: () => this.#leaveReaction(),
    }) as () => void;
  }

  #leaveReaction(): void {
    this.#continued = null;
    this.#callers = [];
  }

  newTask(operation = -1, byClient = false): Task {
    return { operation, byClient, last: -1, lines: [], arriving: [] };
  }

  /** Removes all hooks. Call it when the run is over. */
  end(): void {
    for (const stop of this.#stops.splice(0)) stop();
    this.tasks.disable();
  }

  /** Runs the task with which an event begins. The event lasts until `onEventOver`. */
  onEvent(incarnation: TracedIncarnation, task: () => void): void {
    this.#incarnation = incarnation;
    // The driver's own promise has brought the event here.
    this.#leaveReaction();
    this.#fallbackTask = this.newTask();
    this.tasks.run(this.#fallbackTask, task);
  }

  onEventOver(): void {
    this.#attributeAnswer();
    this.#incarnation = null;
    this.#reportTimer = null;
  }

  /**
   * Attributes a statement to the task that awaits its response. A pool serves its queue first, so the last waiter
   * counts.
   */
  #attributeAnswer(): void {
    const { orphans = [], waiter } = this.#answer ?? {};
    this.#answer = null;
    if (waiter === undefined) return;
    // Earlier ones were pipelined, or had callbacks. They stay with whoever sent them.
    for (const { number, statement } of orphans.splice(0).slice(-1)) {
      const lines = this.#lines.ofStatement(statement, waiter.lines);
      this.#incarnation?.report({ type: 'attributed', number, operation: waiter.task.operation, lines });
    }
  }

  /** Returns the program's current call site, or null outside an event. */
  callSite(): (CallSite & StackInfo) | null {
    if (this.#incarnation === null) return null;
    const task = this.tasks.getStore() ?? this.#fallbackTask;
    const found = this.#lines.here(this.#callers);
    if (found.isRunning) task.lines = found.lines;
    if (found.isRunning && this.#continued !== null) this.#continued = found.lines;
    const lines = [this.#continued ?? [], found.lines].find(({ length }) => length > 0) ?? task.lines;
    return { ...found, incarnation: this.#incarnation, task, lines };
  }

  /** See `Host.here`. */
  here(): ReportAction | null {
    const callSite = this.callSite();
    if (callSite === null) return null;
    return (deed) => {
      if (deed.type === 'timer') this.#onTimer(callSite, callSite.isDirect, deed);
      else if (deed.type === 'socket') this.#onSocket(callSite, deed);
      else if (deed.type !== 'command') this.report(callSite, deed);
      else this.#onStatement(callSite, deed);
    };
  }

  #onStatement(callSite: CallSite, deed: Extract<RawAction, { type: 'command' }>): void {
    const statement = Buffer.from(deed.data).toString();
    const number = this.report({ ...callSite, lines: this.#lines.ofStatement(statement, callSite.lines) }, deed);
    callSite.task.orphans?.push({ number, statement });
  }

  /** Reports an uncaught error. */
  onThrown(error: unknown): void {
    const callSite = this.callSite();
    const lines = error instanceof Error ? this.#lines.of(error).lines : [];
    const data = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
    if (callSite !== null) this.report(lines.length > 0 ? { ...callSite, lines } : callSite, { type: 'throw', data });
  }

  /** Adds an action to the story and returns its number. Core's `ActionReport` explains the options. */
  report({ incarnation, task, lines }: CallSite, deed: RawAction, { sent = -1, isFollowed = false } = {}): number {
    const reportTimer = this.#reportTimer;
    this.#reportTimer = null;
    reportTimer?.();
    for (const reportArrival of task.arriving.splice(0)) reportArrival();
    const { operation, byClient } = task;
    const after = this.#heard.get(incarnation) ?? task.last;
    this.#heard.delete(incarnation);
    task.last = this.#actionCount++;
    this.#latest.set(incarnation, task.last);
    incarnation.report({
      type: 'did',
      name: incarnation.name,
      deed,
      lines,
      number: task.last,
      after,
      sent,
      isFollowed,
      operation,
      byClient,
    });
    return task.last;
  }

  #onTimer(callSite: CallSite, isDirect: boolean, deed: Extract<RawAction, { type: 'timer' }>): void {
    if (deed.action === 'expire') {
      callSite.task.lines = callSite.lines;
      this.tasks.enterWith(callSite.task);
    }
    if (isDirect && deed.isLimit !== true) this.report(callSite, deed);
    else if (deed.action === 'expire' && callSite.lines.length > 0)
      this.#reportTimer = () => this.report(callSite, deed);
  }

  #onSocket(callSite: CallSite, deed: Extract<RawAction, { type: 'socket' }>): void {
    const data = Buffer.from(deed.data ?? '');
    const { action, route, offset = 0 } = deed;
    const key = route ?? data.toString('latin1');
    const all = this.#written.get(key) ?? [];
    if (action === 'send' && route !== undefined && isPostgresStartup(data)) {
      this.#silent.set(route, 'to server').set(reversed(route), 'from server');
      this.#orphans.set(reversed(route), []);
    }
    const silent = action === 'close' ? undefined : this.#silent.get(key);
    const told = silent === undefined ? this.#redis.decode(deed) : null;
    if (action !== 'receive') {
      const { task, lines, incarnation } = callSite;
      const number = told === null ? (this.#latest.get(incarnation) ?? -1) : this.report(callSite, told);
      if (action !== 'send') return;
      const { operation, isBorrowed = false } = task;
      all.push({ from: offset, to: offset + Math.max(data.length, 1), number, operation, lines, isBorrowed });
      this.#written.set(key, all);
      return;
    }
    const written = all.findLast(({ from, to }) => from <= offset && offset < to);
    // The code that reads a socket works for whoever wrote the data, not for whoever opened the socket.
    const task = this.newTask(written?.operation, callSite.task.byClient);
    this.tasks.enterWith(task);
    if (told !== null)
      this.report({ incarnation: callSite.incarnation, task, lines: [] }, told, { sent: written?.number });
    else if (silent === 'from server') {
      this.#heard.set(callSite.incarnation, written?.number ?? -1);
      this.#attributeAnswer();
      this.#answer = { task, orphans: this.#orphans.get(key) ?? [] };
      task.isBorrowed = true;
    } else if (silent === 'to server') {
      Object.assign(task, { last: written?.number ?? -1, lines: written?.lines ?? [] });
      if (written?.isBorrowed === true) task.orphans = this.#orphans.get(reversed(key)) as Orphan[];
    }
  }
}

function reversed(route: string): string {
  return route.split(' ').reverse().join(' ');
}

/** Whether these bytes begin a connection to PostgreSQL: their length, and version 3 or a special request. */
function isPostgresStartup(data: Buffer): boolean {
  return data.length >= 8 && data.readUInt32BE(0) === data.length && [3, 1234].includes(data.readUInt16BE(4));
}
