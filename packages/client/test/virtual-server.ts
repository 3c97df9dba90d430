/**
 * A single-member server in virtual time, with the real state machine, watches and leases. Each client has its own
 * simulated process and connection. Tests can pause the process, partition it, or inject faults into its requests.
 */
import {
  encodeKvRequest,
  type KvRequest,
  type KvResult,
  KvStateMachine,
  Lessor,
  upperBound,
  Watches,
} from '@polder/core/kv/internal';
import { WakeUpSignal } from '../src/recipes/shared/wake-up-signal.ts';
import type { EmbeddedMember, MemberEvent, MemberRequest, MemberResult } from '../src/store/embedded-member.ts';
import { bytes } from '../src/store/operations.ts';
import type { Clock } from '../src/support/clock.ts';
import type { TimerClock } from './virtual-clock.ts';

export class VirtualServer {
  maxRequestBytes = Number.POSITIVE_INFINITY;
  readonly #clock: TimerClock;
  readonly #machine = new KvStateMachine();
  readonly #watches = new Watches(this.#machine);
  readonly #lessor = new Lessor();
  #logIndex = 0;
  #term = 1;
  /** When leases are next checked for expiry. */
  #nextLeaseCheckUs = Number.POSITIVE_INFINITY;

  constructor(clock: TimerClock) {
    this.#clock = clock;
    this.#checkLeases();
  }

  connect(): VirtualProcess {
    return new VirtualProcess(this, this.#clock);
  }

  get revision(): number {
    return this.#machine.revision();
  }

  execute(request: KvRequest): KvResult {
    const command = encodeKvRequest(request);
    return command.length > this.maxRequestBytes ? { type: 'error', code: 'requestTooLarge' } : this.#apply(command);
  }

  query(request: KvRequest): KvResult {
    return this.#machine.query(request);
  }

  /** Renews a lease, and returns its TTL in seconds, or 0 if there is no such lease. */
  keepAlive(id: bigint): number {
    const result = this.query({ type: 'leaseGet', id });
    if (result.type === 'error' || result.response.type !== 'leaseGet') return 0;
    return this.#lessor.renew(this.#nowUs(), id) ? result.response.lease.ttlSeconds : 0;
  }

  /** Simulates an election, which resets all leases to their full TTL. */
  changeLeader(): void {
    this.#term++;
    this.#checkLeases();
  }

  get watches(): Watches {
    return this.#watches;
  }

  #apply(command: Uint8Array): KvResult {
    const index = ++this.#logIndex;
    const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: index - 1 };
    const result = this.#machine.apply({ term: this.#term, index, origin, command });
    if (result === null) throw new Error('the session table rejected a new proposal');
    this.#lessor.onApplied(this.#nowUs(), result);
    this.#watches.observe();
    this.#scheduleLeaseCheck();
    return result;
  }

  #checkLeases(): void {
    const status = { role: 'leader', term: this.#term } as const;
    for (const command of this.#lessor.onTurn(this.#nowUs(), status, this.#machine)) this.#apply(command);
    this.#scheduleLeaseCheck();
  }

  #scheduleLeaseCheck(): void {
    const { dueUs } = this.#lessor;
    if (dueUs >= this.#nextLeaseCheckUs || dueUs === Number.POSITIVE_INFINITY) return;
    this.#nextLeaseCheckUs = dueUs;
    void this.#clock.sleep(Math.ceil((dueUs - this.#nowUs()) / 1_000)).then(() => {
      this.#nextLeaseCheckUs = Number.POSITIVE_INFINITY;
      this.#checkLeases();
    });
  }

  #nowUs(): number {
    return Math.round(this.#clock.monotonicMs() * 1_000);
  }
}

/**
 * The fault injected into one request:
 *
 * - `refused`: the request is rejected with `NoLeader`.
 * - `lostResponse`: the request is applied, but the caller gets `Unknown`.
 * - `delayedRequest`: the caller gets `Unknown`, and the request is applied later.
 * - `lostRequest`: the request is dropped.
 */
export type Fault = 'none' | 'refused' | 'lostResponse' | 'delayedRequest' | 'lostRequest';

interface CallLimits {
  readonly signal?: AbortSignal;
  readonly timeoutMs?: number;
}

/** A client's process and its connection. */
export class VirtualProcess implements EmbeddedMember {
  /** Chooses the fault to inject into each request. */
  chooseFault: (request: MemberRequest) => Fault = () => 'none';
  /** Each message takes `minLatencyMs`, plus a random time of up to `maxLatencyMs`. */
  minLatencyMs = 0;
  maxLatencyMs = 0;
  /** How far the wall clock of this process is ahead of the server's. */
  skewMs = 0;
  /** The clock of this process. Its timers do not fire while the process is paused. */
  readonly clock: Clock;
  readonly #server: VirtualServer;
  readonly #clock: TimerClock;
  /** Resolves when the last pause ends. It is null while the process runs. */
  #pause: Promise<void> | null = null;
  #isKilled = false;
  #faultyCallCount = 0;
  /** Resolves when the partition heals. It is null while the process is connected. */
  #partition: PromiseWithResolvers<void> | null = null;

  constructor(server: VirtualServer, clock: TimerClock) {
    this.#server = server;
    this.#clock = clock;
    this.clock = {
      monotonicMs: () => clock.monotonicMs(),
      wallMs: () => clock.wallMs() + this.skewMs,
      random: () => clock.random(),
      sleep: async (ms, signal) => {
        await clock.sleep(ms, signal);
        while (this.#pause !== null) await this.#pause;
      },
    };
  }

  /** Pauses the process for `ms`. Meanwhile no timer fires and no response arrives. */
  pause(ms: number): void {
    const pause = (this.#pause ?? Promise.resolve()).then(async () => {
      await this.#clock.sleep(ms);
      if (this.#pause === pause) this.#pause = null;
    });
    this.#pause = pause;
  }

  /** Imitates a computation: the caller and its microtasks continue before any timer or response of the process. */
  block(ms: number): Promise<void> {
    this.pause(ms + 1);
    return this.#clock.sleep(ms);
  }

  /** Blocks the event loop for `ms` again and again. In between, the process runs for `getGapMs()`. */
  async blockRepeatedly(ms: number, getGapMs: () => number): Promise<never> {
    for (;;) {
      await this.clock.sleep(getGapMs());
      this.pause(ms);
      await this.#pause;
    }
  }

  /** Pauses the process forever. Requests in flight may still be applied. */
  kill(): void {
    this.#isKilled = true;
    this.#pause = new Promise(() => undefined);
  }

  get isKilled(): boolean {
    return this.#isKilled;
  }

  /** Whether the process is paused or partitioned, or has a request with an injected fault in flight. */
  get isImpaired(): boolean {
    return this.#pause !== null || this.#partition !== null || this.#faultyCallCount > 0;
  }

  partition(): void {
    this.#partition ??= Promise.withResolvers();
  }

  heal(): void {
    this.#partition?.resolve();
    this.#partition = null;
  }

  propose(request: MemberRequest, limits: CallLimits = {}): Promise<MemberResult> {
    return this.#call(request, limits, () => this.#server.execute(request as KvRequest) as MemberResult);
  }

  read(request: MemberRequest, limits: CallLimits = {}): Promise<MemberResult> {
    return this.#call(request, limits, () => this.#server.query(request as KvRequest) as MemberResult);
  }

  async keepAlive(id: bigint, limits: CallLimits = {}): Promise<number> {
    return this.#call({ type: 'leaseRevoke', id: 0n }, limits, () => this.#server.keepAlive(id));
  }

  watch(...[keyOrSpan, options]: Parameters<EmbeddedMember['watch']>): AsyncIterable<MemberEvent> {
    const { fromRevision = this.#server.revision + 1, previous = false, signal } = options;
    const isKey = typeof keyOrSpan === 'string' || keyOrSpan instanceof Uint8Array;
    const from = bytes(isKey ? keyOrSpan : keyOrSpan.from);
    const rangeEnd = isKey ? undefined : keyOrSpan.to === undefined ? new Uint8Array([0]) : bytes(keyOrSpan.to);
    const keys = { from, to: upperBound(from, rangeEnd) };
    const wakeUp = new WakeUpSignal();
    const watch = this.#server.watches.open({ keys, fromRevision, withPrevious: previous }, wakeUp.notify);
    return this.#streamEvents(watch, wakeUp, signal);
  }

  async *#streamEvents(
    watch: ReturnType<Watches['open']>,
    wakeUp: WakeUpSignal,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<MemberEvent, void, void> {
    const aborted = Promise.withResolvers<void>();
    const onAbort = (): void => {
      wakeUp.notify();
      aborted.resolve();
    };
    signal?.addEventListener('abort', onAbort);
    try {
      while (!isAborted(signal)) {
        const batch = watch.read();
        if (batch.type === 'compacted') throw injectedError('Compacted', 'notApplied', { fromRevision: batch.from });
        await this.#simulateLatency();
        while (this.#partition !== null && !isAborted(signal))
          await Promise.race([this.#partition.promise, aborted.promise]);
        while (this.#pause !== null) await this.#pause;
        for (const [index, event] of batch.events.entries()) {
          if (isAborted(signal)) return;
          yield { ...event, isLast: batch.events[index + 1]?.revision !== event.revision };
        }
        if (!batch.more) await wakeUp.wait();
      }
    } finally {
      signal?.removeEventListener('abort', onAbort);
      watch.close();
    }
  }

  async #call<T>(request: MemberRequest, { signal, timeoutMs = 5_000 }: CallLimits, execute: () => T): Promise<T> {
    // A simulated process that has killed itself keeps running until its next request, which blocks here forever.
    if (this.#isKilled) await this.#pause;
    if (signal?.aborted === true) throw injectedError('Aborted', 'notApplied');
    const { promise: interruption, reject } = Promise.withResolvers<never>();
    const onAbort = (): void => reject(injectedError('Aborted', 'unknown'));
    signal?.addEventListener('abort', onAbort);
    const cancelTimeout = this.#clock.setTimer(timeoutMs, () => reject(injectedError('Timeout', 'unknown')));
    const fault = this.chooseFault(request);
    if (fault !== 'none') this.#faultyCallCount++;
    try {
      return await Promise.race([this.#simulateRoundTrip(fault, execute), interruption]);
    } finally {
      if (fault !== 'none') this.#faultyCallCount--;
      cancelTimeout();
      signal?.removeEventListener('abort', onAbort);
      while (this.#pause !== null) await this.#pause;
    }
  }

  async #simulateRoundTrip<T>(fault: Fault, execute: () => T): Promise<T> {
    await this.#simulateLatency();
    await this.#waitUntilConnected();
    if (fault === 'refused') throw injectedError('NoLeader', 'notApplied');
    if (fault === 'lostRequest') return new Promise(() => undefined);
    if (fault === 'delayedRequest') {
      void this.#clock.sleep(this.#clock.random() * 3_000).then(execute);
      throw injectedError('Unknown', 'unknown');
    }
    const result = execute();
    await this.#simulateLatency();
    await this.#waitUntilConnected();
    if (fault === 'lostResponse') throw injectedError('Unknown', 'unknown');
    return result;
  }

  async #waitUntilConnected(): Promise<void> {
    while (this.#partition !== null) await this.#partition.promise;
  }

  async #simulateLatency(): Promise<void> {
    const jitterMs = this.maxLatencyMs > 0 ? this.#clock.random() * this.maxLatencyMs : 0;
    if (this.minLatencyMs + this.maxLatencyMs > 0) await this.#clock.sleep(this.minLatencyMs + jitterMs);
  }
}

function injectedError(code: string, outcome: 'notApplied' | 'unknown', extraFields: object = {}): Error {
  return Object.assign(new Error(`${code}, injected by the test`), { code, outcome, ...extraFields });
}

function isAborted(signal: AbortSignal | undefined): boolean {
  return signal?.aborted === true;
}
