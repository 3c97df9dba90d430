/** The time of one call, for gRPC and for the JSON gateway: its deadline, and its wait for a turn. */
import { performance } from 'node:perf_hooks';
import { parseGrpcTimeout } from '@polder/client/internal/grpc/status';
import type { FindScheduler } from '../scheduling.ts';
import { serverTimeoutMs } from './final-status.ts';

export class CallDeadline {
  /** The timeout that the client requested, or null if there is none. */
  timeoutMs: number | null = null;
  /** Whether the call has been answered, has expired, or has lost its client. */
  hasEnded = false;
  /** The part of the timeout that had passed before the request was read. */
  unreadMs = 0;
  readonly #path: string;
  readonly #startedMs = performance.now();
  #timer: NodeJS.Timeout | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  /** Sets the deadline that the header `grpc-timeout` asks for, if there is one. Returns false if it is malformed. */
  set(header: string | readonly string[] | undefined, onExpired: () => void): boolean {
    if (header === undefined) return true;
    this.timeoutMs = parseGrpcTimeout(String(header));
    if (this.timeoutMs === null) return false;
    this.#timer = setTimeout(onExpired, serverTimeoutMs(this.#path, this.timeoutMs));
    return true;
  }

  /** Calls `start` when the call has its turn, or `reject` if that would be too late. */
  schedule(
    findScheduler: FindScheduler | undefined,
    connection: object,
    message: Uint8Array | string,
    start: () => void,
    reject: () => void,
  ): void {
    const scheduler = findScheduler?.(this.#path, message);
    if (scheduler === undefined) return start();
    const timeoutMs = this.#startedMs + (this.timeoutMs ?? Number.POSITIVE_INFINITY) - performance.now();
    scheduler.add(connection, {
      bytes: message.length,
      timeoutMs,
      waitedMs: this.unreadMs,
      state: this,
      start,
      reject,
    });
  }

  /** Returns the call's duration in seconds. */
  end(): number {
    this.hasEnded = true;
    clearTimeout(this.#timer);
    return (performance.now() - this.#startedMs) / 1_000;
  }
}
