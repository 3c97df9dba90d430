/**
 * Looks at what a busy thread is doing, with Node's debugger. So a function that never returns can be named, although its
 * thread answers nothing, and threads pay nothing for it until then.
 */
import { once } from 'node:events';
import type { Session } from 'node:inspector';
import { setTimeout } from 'node:timers/promises';
import type { Worker } from 'node:worker_threads';

/** What a thread was doing when it was interrupted. */
export interface Look {
  /** null outside of a run. */
  readonly seed: number | null;
  /** The step of the run. It stays the same while a callback runs. */
  readonly step: number;
  /** 0 if no callback of a member was running. */
  readonly member: number;
  /** The callback as a call with its arguments, or an empty string. */
  readonly callback: string;
  /** File and line of the user's code that was running, or an empty string. */
  readonly place: string;
}

interface Frame {
  readonly callFrameId: string;
  readonly location: { readonly scriptId: string; readonly lineNumber: number; readonly columnNumber: number };
}

/** Files of Polder and of Node. Any other file on the stack belongs to the user. */
const OWN_FILES = /^$|^node:|\/(?:@polder|packages)\/(?:core|testing|cli)\/(?:dist|src)\//;
/** Polder's checkers may compute for long, but they end by themselves. */
const CHECKERS = /\/core\/(?:dist|src)\/verification\/checkers\//;
/** The simulation does not call asynchronous code, so `@polder/testing` leaves it at this global place. */
const DRIVEN = "globalThis[Symbol.for('polder.simulation')]";

/**
 * Interrupts a thread for a moment. Returns null if it runs no code of the user, waits for one of Polder's checkers, or
 * does not answer within the limit. The thread must not be terminated before this returns: a paused thread never ends.
 */
export function lookAt(worker: Worker, limitMs: number): Promise<Look | null> {
  const looked = turn.then(() => lookNow(worker, limitMs));
  turn = looked.then(
    () => {},
    () => {},
  );
  return looked;
}

/**
 * A debugging session is attached to all threads. When one ends while another has paused a thread, that thread may stay
 * paused, so there is one at a time.
 */
let turn: Promise<void> = Promise.resolve();

async function lookNow(worker: Worker, limitMs: number): Promise<Look | null> {
  const { Session } = await import('node:inspector');
  const session = new Session();
  session.connect();
  const done = new AbortController();
  const gone = once(worker, 'exit', { signal: done.signal }).then(
    () => null,
    () => null,
  );
  try {
    const late = setTimeout(limitMs, null, { ref: false });
    const sessionId = await Promise.race([attach(session, worker.threadId), late, gone]);
    if (sessionId === null) return null;
    const thread = new ThreadDebugger(session, sessionId);
    const found = await Promise.race([look(thread), late, gone]);
    // This lets a paused thread go on and withdraws a pause that has not begun. Disconnecting does neither.
    await Promise.race([thread.ask('Debugger.disable'), gone]);
    return found;
  } finally {
    done.abort();
    session.disconnect();
  }
}

async function look(thread: ThreadDebugger): Promise<Look | null> {
  await thread.ask('Debugger.enable');
  void thread.ask('Debugger.pause');
  return describe(thread, await thread.paused);
}

/** Returns the ID of a debugging session with this thread. */
function attach(session: Session, threadId: number): Promise<string> {
  return new Promise((resolve) => {
    session.on('NodeWorker.attachedToWorker', ({ params: { sessionId, workerInfo } }) => {
      // `workerId` only counts the threads that exist now.
      if (workerInfo.title.startsWith(`[worker ${threadId}]`)) resolve(sessionId);
    });
    session.post('NodeWorker.enable', { waitForDebuggerOnStart: false });
  });
}

async function describe(thread: ThreadDebugger, frames: readonly Frame[]): Promise<Look | null> {
  const isOwn = ({ location }: Frame): boolean => OWN_FILES.test(thread.fileOf(location.scriptId));
  const user = frames.find((frame) => !isOwn(frame));
  const inner = user === undefined ? frames : frames.slice(0, frames.indexOf(user));
  if (inner.some(({ location }) => CHECKERS.test(thread.fileOf(location.scriptId)))) return null;
  const place = user === undefined ? '' : await placeOf(thread, user);
  // A property of `Simulation`, which `Run` contains. The scenario may use another copy of the package.
  const expression = 'this?.present ?? this?.simulation?.present';
  for (const frame of user === undefined ? [] : frames.filter(isOwn)) {
    const present = await thread.evaluate<Look>(frame, expression);
    if (typeof present?.step === 'number') return { ...present, place };
  }
  // Asynchronous code may also be between two of its steps, where none of its functions is on the stack.
  const present = await thread.evaluate<Look>(null, `${DRIVEN}?.present`);
  if (typeof present?.step === 'number') return { ...present, place };
  // Checks are also called after a run, for example to tell its story.
  return user === undefined ? null : { seed: null, step: 0, member: 0, callback: '', place };
}

/** Returns file and line. Only its protocol has the source maps of a Node program. */
async function placeOf(thread: ThreadDebugger, { location }: Frame): Promise<string> {
  const file = thread.fileOf(location.scriptId);
  const line = location.lineNumber + 1;
  const error = JSON.stringify({ stack: `Error\n    at ${file}:${line}:${location.columnNumber + 1}` });
  const original = await thread.evaluate<string | null>(null, `${DRIVEN}?.protocolRun.shared.whereOf(${error})`);
  return original ?? `${file.slice(file.lastIndexOf('/') + 1)}:${line}`;
}

/** Speaks the debugger's protocol with one thread. */
class ThreadDebugger {
  /** The call stack, innermost first, once the thread is paused. */
  readonly paused: Promise<readonly Frame[]>;
  readonly #session: Session;
  readonly #sessionId: string;
  readonly #files = new Map<string, string>();
  readonly #asked = new Map<number, (reply: { readonly result?: { readonly value?: unknown } }) => void>();
  #lastId = 0;

  constructor(session: Session, sessionId: string) {
    this.#session = session;
    this.#sessionId = sessionId;
    this.paused = new Promise((resolve) => {
      session.on('NodeWorker.receivedMessageFromWorker', ({ params }) => {
        if (params.sessionId !== sessionId) return;
        const message = JSON.parse(params.message);
        if (message.method === 'Debugger.scriptParsed') this.#files.set(message.params.scriptId, message.params.url);
        if (message.method === 'Debugger.paused') resolve(message.params.callFrames);
        this.#asked.get(message.id)?.(message.result ?? {});
      });
    });
  }

  fileOf(scriptId: string): string {
    return this.#files.get(scriptId) ?? '';
  }

  /** Evaluates an expression in a frame of the paused thread, or at the top level. */
  async evaluate<Value>(frame: Frame | null, expression: string): Promise<Value | undefined> {
    const { result } = await (frame === null
      ? this.ask('Runtime.evaluate', { expression, returnByValue: true })
      : this.ask('Debugger.evaluateOnCallFrame', {
          callFrameId: frame.callFrameId,
          expression,
          returnByValue: true,
        }));
    return result?.value as Value | undefined;
  }

  ask(method: string, params: object = {}): Promise<{ readonly result?: { readonly value?: unknown } }> {
    const id = ++this.#lastId;
    return new Promise((resolve) => {
      this.#asked.set(id, resolve);
      const message = JSON.stringify({ id, method, params });
      this.#session.post('NodeWorker.sendMessageToWorker', { sessionId: this.#sessionId, message });
    });
  }
}
