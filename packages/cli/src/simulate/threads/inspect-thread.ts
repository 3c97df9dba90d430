/**
 * Samples the stack of a busy worker thread with Node's inspector, to identify a function that never returns. The
 * inspector works even if the thread is unresponsive, and has no overhead until a sample is taken.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { Session } from 'node:inspector';
import { SourceMap } from 'node:module';
import { setTimeout } from 'node:timers/promises';
import type { Worker } from 'node:worker_threads';
import { findGlobalSimulation, mapSourceLocation, readFramePosition, readSimulationPosition } from './probes.ts';

/** What a thread was doing when it was interrupted. */
export interface ThreadSample {
  /** The seed of the run, or null outside of a run. */
  readonly seed: number | null;
  /** The step of the run. It stays the same while a callback runs. */
  readonly step: number;
  /** The member whose callback was running, or 0 if none was. */
  readonly member: number;
  /** The running callback, formatted as a call with its arguments, or an empty string. */
  readonly callback: string;
  /** File and line of the user's code that was running, or an empty string. */
  readonly location: string;
}

interface Frame {
  readonly callFrameId: string;
  readonly location: { readonly scriptId: string; readonly lineNumber: number; readonly columnNumber: number };
}

/** Polder's and Node's files. Any other file on the stack belongs to the user. */
const INTERNAL_FILES = /^$|^node:|\/(?:@polder|packages)\/(?:core|testing|cli)\/(?:dist|src)\//;
/** Polder's checkers may run for a long time, but they always terminate, so they never count as a hang. */
const CHECKER_FILES = /\/core\/(?:dist|src)\/verification\/checkers\//;
const BUNDLED_FILES = /^file:.*\/dist\/bundle\//;
const GLOBAL_SIMULATION = callExpression(findGlobalSimulation);

/**
 * Pauses a thread briefly and reports what it is doing. Returns null if the thread is not running user code, is inside
 * one of Polder's checkers, or does not respond in time. Do not terminate the thread before this returns: a paused
 * thread never exits.
 */
export function sampleThread(worker: Worker, timeoutMs: number): Promise<ThreadSample | null> {
  const sample = previousSample.then(() => sampleNow(worker, timeoutMs));
  previousSample = sample.then(
    () => {},
    () => {},
  );
  return sample;
}

/**
 * Serializes debugging sessions. Each session attaches to all threads, and if one session ends while another has paused
 * a thread, that thread may stay paused.
 */
let previousSample: Promise<void> = Promise.resolve();

async function sampleNow(worker: Worker, timeoutMs: number): Promise<ThreadSample | null> {
  const { Session } = await import('node:inspector');
  const session = new Session();
  session.connect();
  const sampleFinished = new AbortController();
  const exited = once(worker, 'exit', { signal: sampleFinished.signal }).then(
    () => null,
    () => null,
  );
  try {
    const timedOut = setTimeout(timeoutMs, null, { ref: false });
    const sessionId = await Promise.race([attach(session, worker.threadId), timedOut, exited]);
    if (sessionId === null) return null;
    const thread = new ThreadDebugger(session, sessionId);
    const sample = await Promise.race([pauseAndDescribe(thread), timedOut, exited]);
    // This resumes a paused thread and cancels a pending pause. Disconnecting does neither.
    await Promise.race([thread.request('Debugger.disable'), exited]);
    return sample;
  } finally {
    sampleFinished.abort();
    session.disconnect();
  }
}

async function pauseAndDescribe(thread: ThreadDebugger): Promise<ThreadSample | null> {
  await thread.request('Debugger.enable');
  void thread.request('Debugger.pause');
  return describeStack(thread, await thread.pausedStack);
}

/** Returns the ID of a debugging session with this thread. */
function attach(session: Session, threadId: number): Promise<string> {
  return new Promise((resolve) => {
    session.on('NodeWorker.attachedToWorker', ({ params: { sessionId, workerInfo } }) => {
      // Match by title. `workerId` is not the thread ID: it numbers only the threads that currently exist.
      if (workerInfo.title.startsWith(`[worker ${threadId}]`)) resolve(sessionId);
    });
    session.post('NodeWorker.enable', { waitForDebuggerOnStart: false });
  });
}

async function describeStack(thread: ThreadDebugger, frames: readonly Frame[]): Promise<ThreadSample | null> {
  const isInternal = ({ location }: Frame): boolean => INTERNAL_FILES.test(thread.scriptUrl(location.scriptId));
  const userFrame = frames.find((frame) => !isInternal(frame));
  const innerFrames = userFrame === undefined ? frames : frames.slice(0, frames.indexOf(userFrame));
  if (innerFrames.some((frame) => CHECKER_FILES.test(findSourceUrl(thread, frame)))) return null;
  const location = userFrame === undefined ? '' : await resolveSourceLocation(thread, userFrame);
  for (const frame of userFrame === undefined ? [] : frames.filter(isInternal)) {
    const position = await thread.evaluate(frame, callExpression(readFramePosition, { source: 'this' }));
    if (typeof position?.step === 'number') return { ...position, location };
  }
  // Fall back to the global simulation: asynchronous code may run between two steps, with no simulator function on the
  // stack.
  const position = await thread.evaluate(null, callExpression(readSimulationPosition, GLOBAL_SIMULATION));
  if (typeof position?.step === 'number') return { ...position, location };
  // User code can also run outside any simulation, for example when a check is rerun to explain a finished run.
  return userFrame === undefined ? null : { seed: null, step: 0, member: 0, callback: '', location };
}

const sourceMaps = new Map<string, SourceMap>();

/** Returns the source file of a frame in Polder's code. A chunk of a bundle mixes many modules. */
function findSourceUrl(thread: ThreadDebugger, { location }: Frame): string {
  const url = thread.scriptUrl(location.scriptId);
  const mapUrl = thread.sourceMapUrl(location.scriptId);
  if (!BUNDLED_FILES.test(url) || mapUrl === '') return url;
  const read = (): SourceMap => new SourceMap(JSON.parse(readFileSync(new URL(mapUrl, url), 'utf8')));
  const entry = sourceMaps.getOrInsertComputed(url, read).findEntry(location.lineNumber, location.columnNumber);
  return 'originalSource' in entry ? new URL(entry.originalSource, url).href : url;
}

/** Returns a frame's `file:line`, source-mapped if possible. */
async function resolveSourceLocation(thread: ThreadDebugger, { location }: Frame): Promise<string> {
  const file = thread.scriptUrl(location.scriptId);
  const line = location.lineNumber + 1;
  const generatedLocation = literal(`${file}:${line}:${location.columnNumber + 1}`);
  const originalLocation = await thread.evaluate(
    null,
    callExpression(mapSourceLocation, GLOBAL_SIMULATION, generatedLocation),
  );
  return originalLocation ?? `${file.slice(file.lastIndexOf('/') + 1)}:${line}`;
}

/** Source text that evaluates to a `Value` in the paused thread. */
interface Expression<Value> {
  readonly source: string;
  /** Never set. It only carries the type. */
  readonly value?: Value;
}

/** Builds the expression that calls one of the functions in probes.ts. */
function callExpression<Args extends unknown[], Value>(
  probe: (...args: Args) => Value,
  ...args: NoInfer<{ [I in keyof Args]: Expression<Args[I]> }>
): Expression<Value> {
  return { source: `(${String(probe)})(${args.map(({ source }) => source).join(', ')})` };
}

function literal(value: string): Expression<string> {
  return { source: JSON.stringify(value) };
}

/** A client of the inspector protocol for one thread. */
class ThreadDebugger {
  /** The call stack, innermost first, once the thread is paused. */
  readonly pausedStack: Promise<readonly Frame[]>;
  readonly #session: Session;
  readonly #sessionId: string;
  readonly #scripts = new Map<string, { readonly url: string; readonly sourceMapURL?: string }>();
  readonly #replyHandlers = new Map<number, (reply: { readonly result?: { readonly value?: unknown } }) => void>();
  #lastId = 0;

  constructor(session: Session, sessionId: string) {
    this.#session = session;
    this.#sessionId = sessionId;
    this.pausedStack = new Promise((resolve) => {
      session.on('NodeWorker.receivedMessageFromWorker', ({ params }) => {
        if (params.sessionId !== sessionId) return;
        const message = JSON.parse(params.message);
        if (message.method === 'Debugger.scriptParsed') this.#scripts.set(message.params.scriptId, message.params);
        if (message.method === 'Debugger.paused') resolve(message.params.callFrames);
        this.#replyHandlers.get(message.id)?.(message.result ?? {});
      });
    });
  }

  scriptUrl(scriptId: string): string {
    return this.#scripts.get(scriptId)?.url ?? '';
  }

  /** The address is relative to the script's, and empty if the script has no source map. */
  sourceMapUrl(scriptId: string): string {
    return this.#scripts.get(scriptId)?.sourceMapURL ?? '';
  }

  /** Evaluates an expression in a frame of the paused thread, or at the top level. */
  async evaluate<Value>(frame: Frame | null, { source: expression }: Expression<Value>): Promise<Value | undefined> {
    const { result } = await (frame === null
      ? this.request('Runtime.evaluate', { expression, returnByValue: true })
      : this.request('Debugger.evaluateOnCallFrame', {
          callFrameId: frame.callFrameId,
          expression,
          returnByValue: true,
        }));
    return result?.value as Value | undefined;
  }

  request(method: string, params: object = {}): Promise<{ readonly result?: { readonly value?: unknown } }> {
    const id = ++this.#lastId;
    return new Promise((resolve) => {
      this.#replyHandlers.set(id, resolve);
      const message = JSON.stringify({ id, method, params });
      this.#session.post('NodeWorker.sendMessageToWorker', { sessionId: this.#sessionId, message });
    });
  }
}
