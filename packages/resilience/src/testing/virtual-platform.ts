import { parseDuration } from '../base/duration.ts';
import { areNonNegative, checkUsage, type Duration } from '../base/options.ts';
import { type Platform, Runtime, type TimerHandle } from '../runtime/runtime.ts';

/** The number of microtask rounds that `settle` waits for. It covers the longest promise chain in this package. */
const MICROTASK_ROUNDS = 64;

class VirtualTimer implements TimerHandle {
  readonly dueMs: number;
  readonly sequence: number;
  /** Null once the timer has fired or been cancelled. */
  callback: (() => void) | null;

  constructor(dueMs: number, sequence: number, callback: () => void) {
    this.dueMs = dueMs;
    this.sequence = sequence;
    this.callback = callback;
  }

  cancel(): void {
    this.callback = null;
  }
}

/** Timers with equal due times fire in the order in which they were scheduled. */
function isBefore(left: VirtualTimer, right: VirtualTimer): boolean {
  return left.dueMs < right.dueMs || (left.dueMs === right.dueMs && left.sequence < right.sequence);
}

/** A virtual clock and a seeded random source, for testing code that uses policies. */
export class VirtualPlatform implements Platform {
  readonly runtime: Runtime;
  #nowMs = 0;
  #nextSequence = 0;
  #randomState: number;
  /** A binary heap. Cancelled timers stay in it until they are due. */
  readonly #heap: VirtualTimer[] = [];

  /** @param seed Determines the random numbers, and so the jitter. It is truncated to 32 bits. Default: 1. */
  constructor(seed = 1) {
    checkUsage(typeof seed === 'number', 'new VirtualPlatform(seed), with a number');
    this.#randomState = seed >>> 0;
    this.runtime = new Runtime(this);
  }

  now(): number {
    return this.#nowMs;
  }

  schedule(delayMs: number, callback: () => void): TimerHandle {
    checkUsage(typeof delayMs === 'number' && typeof callback === 'function', 'schedule(delayMs, callback)');
    const timer = new VirtualTimer(this.#nowMs + delayMs, this.#nextSequence++, callback);
    const heap = this.#heap;
    let index = heap.length;
    heap.push(timer);
    while (index > 0) {
      const parent = (index - 1) >> 1;
      if (!isBefore(timer, heap[parent] as VirtualTimer)) break;
      heap[index] = heap[parent] as VirtualTimer;
      index = parent;
    }
    heap[index] = timer;
    return timer;
  }

  /** Returns a uniform value in [0, 1), using a 32-bit variant of SplitMix (Steele et al., 2014). */
  random(): number {
    this.#randomState = (this.#randomState + 0x9e3779b9) >>> 0;
    let mixed = this.#randomState;
    mixed = Math.imul(mixed ^ (mixed >>> 16), 0x21f0aaad);
    mixed = Math.imul(mixed ^ (mixed >>> 15), 0x735a2d97);
    return ((mixed ^ (mixed >>> 15)) >>> 0) / 4_294_967_296;
  }

  /** The number of pending timers. */
  get pending(): number {
    return this.#heap.filter(({ callback }) => callback !== null).length;
  }

  /**
   * Advances the clock. Each timer fires at its due time. Promises triggered by one timer settle before the next timer
   * fires.
   */
  async advance(duration: Duration): Promise<void> {
    const forMs = typeof duration === 'string' ? parseDuration(duration) : duration;
    checkUsage(areNonNegative(forMs), "advance(5_000), in milliseconds, or advance('5s')");
    const untilMs = this.#nowMs + forMs;
    await this.settle();
    while (this.#fireNext(untilMs)) await this.settle();
    this.#nowMs = untilMs;
  }

  /** Like `advance`, for code without promises. */
  advanceSynchronously(forMs: number): void {
    checkUsage(areNonNegative(forMs), 'advanceSynchronously(5_000), in milliseconds');
    const untilMs = this.#nowMs + forMs;
    while (this.#fireNext(untilMs));
    this.#nowMs = untilMs;
  }

  /** Flushes pending microtasks without advancing the clock. */
  async settle(): Promise<void> {
    for (let round = 0; round < MICROTASK_ROUNDS; round++) await undefined;
  }

  /** Fires the next timer that is due by `untilMs`. Returns false if there is none. */
  #fireNext(untilMs: number): boolean {
    for (;;) {
      const next = this.#heap[0];
      if (next === undefined || next.dueMs > untilMs) return false;
      this.#removeFirst();
      const { callback } = next;
      if (callback === null) continue;
      next.cancel();
      this.#nowMs = Math.max(this.#nowMs, next.dueMs);
      callback();
      return true;
    }
  }

  #removeFirst(): void {
    const heap = this.#heap;
    const last = heap.pop() as VirtualTimer;
    if (heap.length === 0) return;
    let index = 0;
    for (;;) {
      let child = index * 2 + 1;
      if (child + 1 < heap.length && isBefore(heap[child + 1] as VirtualTimer, heap[child] as VirtualTimer)) child++;
      if (child >= heap.length || !isBefore(heap[child] as VirtualTimer, last)) break;
      heap[index] = heap[child] as VirtualTimer;
      index = child;
    }
    heap[index] = last;
  }
}
