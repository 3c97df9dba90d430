/**
 * Traces what programs do, at which source line, and for which client. The tracer is active only while a failure report
 * is being recorded. It schedules nothing and uses no randomness, so it does not change the run.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { promiseHooks } from 'node:v8';
import type { Activity, ProgramAction, SourceLine } from '@polder/core/simulation/internal';
import { RespDecoder } from '../databases/redis/resp-decoder.ts';
import type { ReportAction } from '../runtime/host.ts';
import { watchHttp } from './http.ts';
import { SourceLines, type StackInfo } from './source-lines.ts';

type RawAction = ProgramAction<string | Uint8Array>;

/** A logical task that spans `await`s and timers, such as a client operation, a request or startup. */
export interface Task {
  /** The ID of the operation for which the work is done, or -1. */
  readonly operation: number;
  /** Whether the task runs a scenario client's code, as opposed to the program's. */
  readonly isClientCode: boolean;
  /** The ID of the task's last action, or -1. */
  lastActionNumber: number;
  /** The task's last known source lines. */
  lines: readonly SourceLine[];
  /** Callbacks that report partly received messages. They run before the task's next action. */
  readonly pendingArrivalReports: (() => void)[];
  /**
   * Whether the task began with a PostgreSQL response. A connection pool may use such a task to send a statement that
   * another task queued.
   */
  maySendForOthers?: boolean;
  /**
   * SQL statements whose real sender is not known yet. They were written to the socket by a task with
   * `maySendForOthers` set.
   */
  unattributedStatements?: UnattributedStatement[];
}

/** The tracer's view of an incarnation: one run of a member's process, from start to exit or crash. */
export interface TracedIncarnation {
  /** The member's name in failure reports. */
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
  /** The callers of the function that chained this promise. They are no longer on the stack when its reaction runs. */
  readonly callers: readonly SourceLine[];
  /** The promise on which library code called `then` or `await`. Undefined if the user's code made that call. */
  readonly parent: PromiseInfo | undefined;
  isResolved: boolean;
  settlingLines?: readonly SourceLine[];
}

/** A write to a socket. */
interface SocketWrite {
  /** The byte range of the write within its direction of the connection. */
  readonly startOffset: number;
  readonly endOffset: number;
  readonly actionNumber: number;
  readonly operation: number;
  readonly lines: readonly SourceLine[];
  readonly maySendForOthers: boolean;
}

interface UnattributedStatement {
  readonly actionNumber: number;
  readonly statement: string;
}

export class Tracer {
  readonly tasks = new AsyncLocalStorage<Task>();
  readonly #sourceLines: SourceLines;
  readonly #cleanups: (() => void)[];
  /** The incarnation that is handling an event. */
  #incarnation: TracedIncarnation | null = null;
  /** Code that runs outside any task is attributed to this task. Each event gets a new one. */
  #fallbackTask = this.newTask();
  #actionCount = 0;
  /**
   * A deferred report of the timer that started the current event, if library code set that timer. The report is
   * emitted only if the program goes on to perform an action.
   */
  #deferredTimerReport: (() => void) | null = null;
  /** The writes on each route (one direction of a connection), oldest first. Datagrams are keyed by their content. */
  readonly #writes = new Map<string, SocketWrite[]>();
  /** Both routes of each PostgreSQL connection. Their bytes are not reported: the server reports each statement. */
  readonly #postgresRoutes = new Map<string, 'to server' | 'from server'>();
  /**
   * Some input, such as a PostgreSQL response, is not reported as an action. For each incarnation, this map holds the
   * action that sent the latest unreported input. That action is recorded as the cause of the incarnation's next
   * action.
   */
  readonly #pendingCauses = new Map<TracedIncarnation, number>();
  /** The last action of each incarnation. */
  readonly #lastActions = new Map<TracedIncarnation, number>();
  /** The SQL statements with their source lines, by action number. */
  readonly #statements = new Map<number, { readonly statement: string; readonly lines: readonly SourceLine[] }>();
  readonly #redisDecoder = new RespDecoder();
  readonly #promises = new WeakMap<object, PromiseInfo>();
  /** The promise that the running reaction will resolve. */
  #reaction: PromiseInfo | undefined;
  /** The source lines that the running promise reaction continues from, or null outside reactions. */
  #reactionLines: readonly SourceLine[] | null = null;
  #reactionCallers: readonly SourceLine[] = [];
  /** Statements with unknown senders, by the route on which their responses arrive. */
  readonly #unattributedByRoute = new Map<string, UnattributedStatement[]>();
  /** The response being read, its unattributed statements, and the last promise that it settled. */
  #currentResponse: {
    readonly task: Task;
    readonly unattributed: UnattributedStatement[];
    waiter?: PromiseInfo;
  } | null = null;

  constructor(locateError: (error: Error) => string | null) {
    this.#sourceLines = new SourceLines(locateError);
    this.#cleanups = [watchHttp(this), this.#watchPromises()];
  }

  /**
   * Propagates source lines along promise chains, because the program is often not on the stack: `fetch` awaits before
   * it sends, and Fastify responds after the handler has returned.
   */
  #watchPromises(): () => void {
    return promiseHooks.createHook({
      init: (promise, parent) => {
        const callSite = this.captureCallSite();
        if (callSite === null) return;
        const { task, lines, isOnSyncStack } = callSite;
        const callers = isOnSyncStack ? lines.slice(1) : [];
        this.#promises.set(promise, {
          task,
          lines,
          callers,
          parent: isOnSyncStack ? undefined : this.#promises.get(parent),
          isResolved: false,
        });
      },
      settled: (promise) => {
        const info = this.#promises.get(promise);
        // V8 itself resolves the promise of a reaction, after the handler has returned, so that stack is empty. Only
        // a thenable resolves it a second time.
        const isStackEmpty = info !== undefined && info === this.#reaction && !info.isResolved;
        const callSite = isStackEmpty ? null : this.captureCallSite();
        if (info === undefined) return;
        info.isResolved = true;
        if (callSite?.isOnSyncStack === true) info.settlingLines = callSite.lines;
        const response = this.#currentResponse;
        if (response !== null && this.#currentTask() === response.task && info.task !== response.task)
          response.waiter = info;
      },
      before: (promise) => {
        const info = this.#promises.get(promise);
        this.#reaction = info;
        this.#reactionLines = info?.parent?.settlingLines ?? info?.lines ?? [];
        this.#reactionCallers = info?.callers ?? [];
      },
      after: () => this.#leaveReaction(),
    }) as () => void;
  }

  #currentTask(): Task {
    return this.tasks.getStore() ?? this.#fallbackTask;
  }

  #leaveReaction(): void {
    this.#reaction = undefined;
    this.#reactionLines = null;
    this.#reactionCallers = [];
  }

  newTask(operation = -1, isClientCode = false): Task {
    return { operation, isClientCode, lastActionNumber: -1, lines: [], pendingArrivalReports: [] };
  }

  /** Removes all hooks. Call it when the run is over. */
  end(): void {
    for (const stop of this.#cleanups.splice(0)) stop();
    this.tasks.disable();
  }

  /** Runs the first callback of an event. The event lasts until `onEventEnd`. */
  onEvent(incarnation: TracedIncarnation, callback: () => void): void {
    this.#incarnation = incarnation;
    // The event is delivered inside one of the driver's promise reactions, which must not count as the program's.
    this.#leaveReaction();
    this.#fallbackTask = this.newTask();
    this.tasks.run(this.#fallbackTask, callback);
  }

  onEventEnd(): void {
    this.#attributeResponse();
    this.#incarnation = null;
    this.#deferredTimerReport = null;
  }

  /**
   * Attributes a SQL statement to the task that awaits its response. A response may settle several promises, because a
   * pool first dispatches queued statements and then delivers the result. The promise that settles last therefore
   * identifies the awaiting task.
   */
  #attributeResponse(): void {
    const { unattributed = [], waiter } = this.#currentResponse ?? {};
    this.#currentResponse = null;
    if (waiter === undefined) return;
    // Only the last statement is reattributed. Earlier ones were pipelined or used callbacks, and stay attributed to
    // the task that wrote them to the socket.
    for (const { actionNumber, statement } of unattributed.splice(0).slice(-1)) {
      const lines = this.#sourceLines.locateStatement(statement, waiter.lines);
      this.#statements.set(actionNumber, { statement, lines });
      this.#incarnation?.report({ type: 'attributed', number: actionNumber, operation: waiter.task.operation, lines });
    }
  }

  /** Returns the program's current call site, or null outside an event. */
  captureCallSite(): (CallSite & StackInfo) | null {
    if (this.#incarnation === null) return null;
    const task = this.#currentTask();
    const stack = this.#sourceLines.captureStack(this.#reactionCallers);
    if (stack.isOnSyncStack) task.lines = stack.lines;
    if (stack.isOnSyncStack && this.#reactionLines !== null) this.#reactionLines = stack.lines;
    const lines = [this.#reactionLines ?? [], stack.lines].find(({ length }) => length > 0) ?? task.lines;
    const { isCalledByUserCode, isOnSyncStack } = stack;
    return { incarnation: this.#incarnation, task, lines, isCalledByUserCode, isOnSyncStack };
  }

  /** Returns a function that reports actions at the program's current call site, or null outside an event. */
  createCallSiteReporter(): ReportAction | null {
    const callSite = this.captureCallSite();
    if (callSite === null) return null;
    return (action) => {
      if (action.type === 'timer') this.#onTimer(callSite, callSite.isCalledByUserCode, action);
      else if (action.type === 'socket') this.#onSocket(callSite, action);
      else if (action.type === 'recipe') this.#onRecipe(callSite, action);
      else if (action.type !== 'command') this.report(callSite, action);
      else this.#onStatement(callSite, action);
    };
  }

  #onRecipe(callSite: CallSite, action: Extract<RawAction, { type: 'recipe' }>): void {
    // The recipe's own timers explain nothing.
    this.#deferredTimerReport = null;
    // No line of the program makes another subject act.
    if (action.subject !== undefined) return void this.report({ ...callSite, task: this.newTask(), lines: [] }, action);
    if (action.attemptOf === undefined) return void this.report(callSite, action);
    // An attempt does not belong to the operation or the attempt that happened to wake its worker.
    const task = this.newTask();
    this.tasks.enterWith(task);
    this.report({ ...callSite, task, lines: [] }, action);
  }

  #onStatement(callSite: CallSite, command: Extract<RawAction, { type: 'command' }>): void {
    const { statement = Buffer.from(command.data).toString(), ...action } = command;
    const lines = this.#sourceLines.locateStatement(statement, callSite.lines);
    const actionNumber = this.report({ ...callSite, lines }, action);
    this.#statements.set(actionNumber, { statement, lines });
    callSite.task.unattributedStatements?.push({ actionNumber, statement });
  }

  /** Returns the source line of each execution of an SQL statement so far. */
  findStatementLines(sql: string): SourceLine[] {
    return [...this.#statements.values()].flatMap(({ statement, lines }) =>
      statement === sql ? lines.slice(0, 1) : [],
    );
  }

  /** Reports an uncaught error. */
  onThrown(error: unknown): void {
    const callSite = this.captureCallSite();
    const lines = error instanceof Error ? this.#sourceLines.parseErrorStack(error) : [];
    const data = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
    if (callSite !== null) this.report(lines.length > 0 ? { ...callSite, lines } : callSite, { type: 'throw', data });
  }

  /**
   * Adds an action to the failure report and returns its number. If the action receives data, `sent` is the number of
   * the action that sent the data. `isFollowed` means that the action sends a message whose arrival will be reported.
   */
  report({ incarnation, task, lines }: CallSite, action: RawAction, { sent = -1, isFollowed = false } = {}): number {
    const reportTimer = this.#deferredTimerReport;
    this.#deferredTimerReport = null;
    reportTimer?.();
    for (const reportArrival of task.pendingArrivalReports.splice(0)) reportArrival();
    const { operation, isClientCode } = task;
    const after = this.#pendingCauses.get(incarnation) ?? task.lastActionNumber;
    this.#pendingCauses.delete(incarnation);
    task.lastActionNumber = this.#actionCount++;
    this.#lastActions.set(incarnation, task.lastActionNumber);
    incarnation.report({
      type: 'did',
      name: incarnation.name,
      deed: action,
      lines,
      number: task.lastActionNumber,
      after,
      sent,
      isFollowed,
      operation,
      byClient: isClientCode,
    });
    return task.lastActionNumber;
  }

  #onTimer(callSite: CallSite, isCalledByUserCode: boolean, timerAction: Extract<RawAction, { type: 'timer' }>): void {
    if (timerAction.action === 'expire') {
      callSite.task.lines = callSite.lines;
      this.tasks.enterWith(callSite.task);
    }
    if (isCalledByUserCode && timerAction.isLimit !== true) this.report(callSite, timerAction);
    else if (timerAction.action === 'expire' && callSite.lines.length > 0)
      this.#deferredTimerReport = () => this.report(callSite, timerAction);
  }

  #onSocket(callSite: CallSite, socketAction: Extract<RawAction, { type: 'socket' }>): void {
    const data = Buffer.from(socketAction.data ?? '');
    const { action, route, offset = 0 } = socketAction;
    const key = route ?? data.toString('latin1');
    const writes = this.#writes.get(key) ?? [];
    if (action === 'send' && route !== undefined && isPostgresStartup(data)) {
      this.#postgresRoutes.set(route, 'to server').set(reverseRoute(route), 'from server');
      this.#unattributedByRoute.set(reverseRoute(route), []);
    }
    const postgresDirection = action === 'close' ? undefined : this.#postgresRoutes.get(key);
    const decoded = postgresDirection === undefined ? this.#redisDecoder.decode(socketAction) : null;
    if (action !== 'receive') {
      const { task, lines, incarnation } = callSite;
      const actionNumber =
        decoded === null ? (this.#lastActions.get(incarnation) ?? -1) : this.report(callSite, decoded);
      if (action !== 'send') return;
      const { operation, maySendForOthers = false } = task;
      writes.push({
        startOffset: offset,
        endOffset: offset + Math.max(data.length, 1),
        actionNumber,
        operation,
        lines,
        maySendForOthers,
      });
      this.#writes.set(key, writes);
      return;
    }
    const matchingWrite = writes.findLast(({ startOffset, endOffset }) => startOffset <= offset && offset < endOffset);
    // Attribute the reading code to the operation that wrote the data, not to the one that opened the socket.
    const task = this.newTask(matchingWrite?.operation, callSite.task.isClientCode);
    this.tasks.enterWith(task);
    if (decoded !== null)
      this.report({ incarnation: callSite.incarnation, task, lines: [] }, decoded, {
        sent: matchingWrite?.actionNumber,
      });
    else if (postgresDirection === 'from server') {
      this.#pendingCauses.set(callSite.incarnation, matchingWrite?.actionNumber ?? -1);
      this.#attributeResponse();
      this.#currentResponse = { task, unattributed: this.#unattributedByRoute.get(key) ?? [] };
      task.maySendForOthers = true;
    } else if (postgresDirection === 'to server') {
      Object.assign(task, { lastActionNumber: matchingWrite?.actionNumber ?? -1, lines: matchingWrite?.lines ?? [] });
      if (matchingWrite?.maySendForOthers === true)
        task.unattributedStatements = this.#unattributedByRoute.get(reverseRoute(key)) as UnattributedStatement[];
    }
  }
}

function reverseRoute(route: string): string {
  return route.split(' ').reverse().join(' ');
}

/**
 * Whether these bytes are a PostgreSQL startup message: the length, followed by protocol version 3 or the code of an
 * SSL or cancel request.
 */
function isPostgresStartup(data: Buffer): boolean {
  return data.length >= 8 && data.readUInt32BE(0) === data.length && [3, 1234].includes(data.readUInt16BE(4));
}
