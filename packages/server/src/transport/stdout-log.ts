/**
 * Writes the log to a pipe that may be full. pino's own destination buffers without limit, and retries forever when the
 * process exits. `BoundedLog` instead drops lines beyond a limit, and reports the loss once the reader has caught up.
 */
import { writeSync } from 'node:fs';
import { Socket } from 'node:net';
import { performance } from 'node:perf_hooks';
import { isMainThread } from 'node:worker_threads';
import { dropFailedLines } from './guard-log.ts';

const STDOUT = 1;
const MAX_QUEUED_BYTES = 1024 * 1024;
const RETRY_MS = 50;
/** How long an exiting process waits for the reader to consume the last lines. */
const EXIT_FLUSH_MS = 1_000;
/** pino's numeric value for the level `warn`. */
const WARN = 40;

export class BoundedLog {
  readonly #writeNonBlocking: (bytes: Uint8Array) => number;
  readonly #maxQueuedBytes: number;
  readonly #queue: Uint8Array[] = [];
  #queuedBytes = 0;
  #droppedLines = 0;
  #retryTimer: NodeJS.Timeout | null = null;

  /** `writeNonBlocking` returns the number of bytes written, or throws `EAGAIN`. */
  constructor(writeNonBlocking: (bytes: Uint8Array) => number, maxQueuedBytes = MAX_QUEUED_BYTES) {
    this.#writeNonBlocking = writeNonBlocking;
    this.#maxQueuedBytes = maxQueuedBytes;
  }

  write(line: string): void {
    if (this.#droppedLines > 0 || this.#queuedBytes >= this.#maxQueuedBytes) this.#droppedLines++;
    else this.#enqueue(line);
    if (this.#retryTimer === null) this.#drain();
  }

  /** Blocks until everything is written, but no longer than `timeoutMs`. */
  flushSync(timeoutMs: number): void {
    const deadlineMs = performance.now() + timeoutMs;
    const sleepBuffer = new Int32Array(new SharedArrayBuffer(4));
    while (!this.#writeQueued() && performance.now() < deadlineMs) Atomics.wait(sleepBuffer, 0, 0, 5);
  }

  #enqueue(line: string): void {
    const bytes = Buffer.from(line);
    this.#queue.push(bytes);
    this.#queuedBytes += bytes.length;
  }

  #drain(): void {
    this.#retryTimer = this.#writeQueued() ? null : setTimeout(() => this.#drain(), RETRY_MS).unref();
  }

  /** Writes as much of the queue as possible. Returns false if the pipe is full. */
  #writeQueued(): boolean {
    for (let first = this.#queue[0]; first !== undefined; first = this.#queue[0]) {
      const bytesWritten = this.#tryWrite(first);
      this.#queuedBytes -= bytesWritten;
      if (bytesWritten < first.length) {
        this.#queue[0] = first.subarray(bytesWritten);
        return false;
      }
      this.#queue.shift();
      if (this.#queue.length === 0 && this.#droppedLines > 0) this.#reportDropped();
    }
    return true;
  }

  #tryWrite(bytes: Uint8Array): number {
    try {
      return this.#writeNonBlocking(bytes);
    } catch (error) {
      // After any error other than EAGAIN, such as EPIPE, the line is dropped and the member keeps running.
      return (error as NodeJS.ErrnoException).code === 'EAGAIN' ? 0 : bytes.length;
    }
  }

  #reportDropped(): void {
    const msg = 'log lines were dropped, because the reader of stdout was too slow';
    this.#enqueue(`${JSON.stringify({ level: WARN, time: Date.now(), droppedLines: this.#droppedLines, msg })}\n`);
    this.#droppedLines = 0;
  }
}

/** Shared by all members in a process, so that their lines do not interleave. */
let sharedLog: BoundedLog | undefined;

/**
 * Returns the bounded log if stdout is a non-blocking pipe, or if this is a worker thread, whose `process.stdout` raises
 * its errors in the main thread. Files, terminals and Windows (where pipes always block) get the lines through
 * `process.stdout.write`, and so does a program that has replaced that method.
 */
export function getStdoutLog(): { write(line: string): unknown } {
  const { stdout, platform } = process;
  const isPipe = stdout instanceof Socket && !stdout.isTTY && platform !== 'win32';
  const isReplaced = stdout.write !== Object.getPrototypeOf(stdout).write;
  if (isReplaced || (isMainThread && !isPipe)) return dropFailedLines(stdout);
  if (sharedLog === undefined) {
    const log = new BoundedLog((bytes) => writeSync(STDOUT, bytes));
    process.once('exit', () => log.flushSync(EXIT_FLUSH_MS));
    sharedLog = log;
  }
  return sharedLog;
}
