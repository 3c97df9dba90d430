/**
 * Connects a consensus driver to its "world": real time, TCP and files. Events are queued, and one tick handles them as
 * a batch.
 */
import { randomInt } from 'node:crypto';
import {
  assert,
  type Clock,
  type Disk,
  type DiskResult,
  type Network,
  type Random,
  randomAt,
  scaleRandom,
  type World,
} from '@polder/core/internal';
import { type Cancel, SYSTEM_CLOCK, type Clock as Timers } from '../../base/clock.ts';

/** The driver's interface for receiving events. The `on…` methods only queue events. */
export interface EventSink {
  /** `directoryId` identifies the sender's data directory. */
  onFrame(from: number, frame: Uint8Array, directoryId: number): void;
  onDisk(token: number, result: DiskResult): void;
  onWake(): void;
  onUnreachable(peer: number): void;
  /** Handles all queued events as one batch. */
  tick(): void;
}

export class RealClock implements Clock {
  readonly #onWake: () => void;
  readonly #timers: Timers;
  #deadlineUs = Number.POSITIVE_INFINITY;
  #cancelTimer: Cancel | null = null;
  #timerDeadlineUs = Number.POSITIVE_INFINITY;
  /** A test's fake timers replace `hrtime` with one that has another origin. The offset keeps time from going back. */
  #hrtime = process.hrtime;
  #offsetUs = 0;
  #lastUs = 0;

  constructor(onWake: () => void, timers = SYSTEM_CLOCK) {
    this.#timers = timers;
    this.#onWake = onWake;
  }

  monotonicUs(): number {
    const [seconds, nanoseconds] = process.hrtime();
    const sourceUs = seconds * 1_000_000 + Math.floor(nanoseconds / 1_000);
    if (process.hrtime !== this.#hrtime) this.#offsetUs = Math.max(0, this.#lastUs - sourceUs);
    this.#hrtime = process.hrtime;
    this.#lastUs = sourceUs + this.#offsetUs;
    return this.#lastUs;
  }

  wallMs(): number {
    return Date.now();
  }

  wakeAt(monotonicUs: number): void {
    this.#deadlineUs = monotonicUs;
    if (monotonicUs === Number.POSITIVE_INFINITY) return this.#cancel();
    // If the current timer fires earlier, keep it and recheck the deadline then. That way, postponing a deadline needs
    // no new timer.
    if (this.#cancelTimer !== null && this.#timerDeadlineUs <= monotonicUs) return;
    this.#cancel();
    this.#arm();
  }

  #arm(): void {
    const delayMs = Math.ceil((this.#deadlineUs - this.monotonicUs()) / 1_000);
    this.#timerDeadlineUs = this.#deadlineUs;
    this.#cancelTimer = this.#timers.after(delayMs, () => this.#onTimer());
  }

  #cancel(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
  }

  #onTimer(): void {
    this.#cancelTimer = null;
    if (this.monotonicUs() < this.#deadlineUs) return this.#arm();
    this.#deadlineUs = Number.POSITIVE_INFINITY;
    this.#onWake();
  }
}

/** Random numbers seeded by the system. Each `streamId` selects an independent stream, as in the simulator. */
export class RealRandom implements Random {
  readonly #seed: number;
  readonly #streamPositions = new Map<number, number>();

  constructor(seed: number = randomInt(2 ** 32)) {
    this.#seed = seed;
  }

  below(streamId: number, bound: number): number {
    assert(bound > 0, 'the bound is positive');
    const n = this.#streamPositions.get(streamId) ?? 0;
    this.#streamPositions.set(streamId, n + 1);
    return scaleRandom(randomAt(this.#seed, streamId, 0, n), bound);
  }
}

export interface RealWorldOptions {
  readonly network: Network;
  readonly disk: Disk & { onComplete(deliver: (token: number, result: DiskResult) => void): void };
  readonly random?: Random;
  /** Starts the ticks and the timer. */
  readonly timers?: Timers;
  /** Called if a tick throws, which is a bug. No more events are delivered, so the member must shut down. */
  readonly onFailure: (error: unknown) => void;
}

export class RealWorld implements World {
  readonly clock: Clock;
  readonly network: Network;
  readonly disk: Disk;
  readonly random: Random;
  readonly #onFailure: (error: unknown) => void;
  readonly #timers: Timers;
  #sink: EventSink | null = null;
  #isTickScheduled = false;
  #isWakeDue = false;
  #isStopped = false;

  constructor(options: RealWorldOptions) {
    this.network = options.network;
    this.disk = options.disk;
    this.random = options.random ?? new RealRandom();
    this.#onFailure = options.onFailure;
    this.#timers = options.timers ?? SYSTEM_CLOCK;
    this.clock = new RealClock(() => {
      this.#isWakeDue = true;
      this.scheduleTick();
    }, this.#timers);
    options.disk.onComplete((token, result) => this.dispatch((sink) => sink.onDisk(token, result)));
  }

  /** Attaches the driver, which can only be created after the world. */
  attach(sink: EventSink): void {
    assert(this.#sink === null, 'a world has one driver');
    this.#sink = sink;
  }

  /**
   * Handles a frame from the transport. Frames that arrive before the driver is attached are lost, as on any network.
   */
  onFrame(from: number, directoryId: number, frame: Uint8Array): void {
    if (this.#sink !== null) this.dispatch((sink) => sink.onFrame(from, frame, directoryId));
  }

  /** Called when the connection to a peer breaks. */
  onUnreachable(peer: number): void {
    if (this.#sink !== null) this.dispatch((sink) => sink.onUnreachable(peer));
  }

  /** Queues an event for the driver and schedules a tick. Does nothing after `stop`. */
  dispatch(enqueue: (sink: EventSink) => void): void {
    if (this.#isStopped) return;
    assert(this.#sink !== null, 'a driver is attached');
    try {
      enqueue(this.#sink);
    } catch (error) {
      return this.#fail(error);
    }
    this.scheduleTick();
  }

  /** Schedules a tick, which handles all events that have arrived by the time it runs. */
  scheduleTick(): void {
    if (this.#isTickScheduled || this.#isStopped) return;
    this.#isTickScheduled = true;
    this.#timers.soon(() => this.#tick());
  }

  /** Stops the delivery of events to the driver. */
  stop(): void {
    this.#isStopped = true;
    this.clock.wakeAt(Number.POSITIVE_INFINITY);
  }

  #tick(): void {
    this.#isTickScheduled = false;
    if (this.#isStopped) return;
    assert(this.#sink !== null, 'a driver is attached');
    try {
      // Timers fire before sockets are read, so the wake-up comes last. Frames that arrived in time then still count.
      if (this.#isWakeDue) this.#sink.onWake();
      this.#isWakeDue = false;
      this.#sink.tick();
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    this.stop();
    this.#onFailure(error);
  }
}
