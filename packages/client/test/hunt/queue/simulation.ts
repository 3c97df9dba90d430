/** The state of one simulated run of the job queue: the server, the client processes and the trace. */

import type { BasicStore, Lease, Queue, Store } from '../../../src/store/types.ts';
import type { Clock } from '../../../src/support/clock.ts';
import { embeddedStore } from '../../../src/transport/in-process/in-process.ts';
import { type VirtualProcess, VirtualServer } from '../../virtual-server.ts';
import { applyCondition, maxDelayMs } from '../conditions.ts';
import { VirtualConnection } from '../connection.ts';
import { describeError, type Environment, type HostClock } from '../environment.ts';
import { type BugInjection, storeWithBug } from '../world.ts';
import { Random } from './random.ts';
import { type Feature, type Settings } from './settings.ts';

export const QUEUE_NAME = 'mail';
/** Number of trace lines in the message of a violation. */
const TRACE_TAIL_LINES = 20;

/** The invariants of `queue/SPEC.md`. */
export type Invariant = `Q${1 | 2 | 3 | 4 | 5 | 6 | 7 | 8 | 9 | 10 | 11 | 12 | 14 | 15 | 16 | 17 | 18 | 19 | 20 | 21}`;

/** The job that a trace line or a violation concerns. */
export interface TraceSubject {
  /** The job's FIFO group (all jobs with the same key), or null if the job has no key. */
  readonly group: { readonly key: string } | null;
}

export class Violation extends Error {
  readonly invariant: Invariant;
  readonly subject: TraceSubject | null;

  constructor(invariant: Invariant, message: string, subject: TraceSubject | null) {
    super(message);
    this.invariant = invariant;
    this.subject = subject;
  }
}

/** A simulated process with its own store client, connection and clock. */
export class ClientProcess {
  readonly name: string;
  readonly host: VirtualProcess;
  /** The process's clock, which is skewed and stands still while the process is paused. */
  readonly clock: Clock;
  readonly connection: VirtualConnection | null;
  readonly store: Store;
  readonly queue: Queue<unknown>;
  /** The leases that the process renews. A worker gets a new lease each time it registers with the queue. */
  readonly leases: Lease[] = [];
  /** The last lease that was revoked without the process's knowledge. */
  revokedLease: Lease | null = null;
  /** Faults may affect the process until this time, so the checkers relax their expectations. */
  faultyUntilMs = -1;

  constructor(
    name: string,
    host: VirtualProcess,
    options: Pick<Settings, 'usesGrpc' | 'rateLimit'>,
    injection: BugInjection,
  ) {
    this.name = name;
    this.host = host;
    this.clock = host.clock;
    this.connection = options.usesGrpc ? new VirtualConnection(host) : null;
    const basicStore = this.connection?.createStore() ?? embeddedStore(host, { clock: this.clock });
    const grant = basicStore.lease.bind(basicStore);
    basicStore.lease = async (leaseOptions: Parameters<BasicStore['lease']>[0]) => {
      const lease = await grant(leaseOptions);
      if (leaseOptions.keepAlive !== false) this.leases.push(lease);
      return lease;
    };
    this.store = storeWithBug(basicStore, host, injection);
    this.queue = this.store.queue(QUEUE_NAME, { rateLimit: options.rateLimit });
  }

  isFaultFreeSince(ms: number): boolean {
    return this.faultyUntilMs < ms;
  }
}

export class Simulation {
  readonly clock: HostClock;
  readonly random: Random;
  readonly settings: Settings;
  readonly server: VirtualServer;
  /**
   * The process through which the checkers inspect the queue. It has no latency, skew or faults. Its calls take no
   * simulated time, so consecutive calls see the same store state.
   */
  readonly observer: ClientProcess;
  readonly processes: ClientProcess[] = [];
  /** Called with each new process, before it makes a call. */
  onSpawn: (process: ClientProcess) => void = () => undefined;
  readonly #injection: BugInjection;
  readonly #environment: Environment;
  readonly #trace: { readonly atMs: number; readonly text: string; readonly subject: TraceSubject | null }[] = [];

  constructor(environment: Environment, injection: BugInjection, createSettings: (random: Random) => Settings) {
    this.#environment = environment;
    this.clock = environment.clock;
    this.random = new Random(this.clock);
    this.settings = createSettings(this.random);
    environment.log(JSON.stringify(this.settings));
    this.server = new VirtualServer(this.clock);
    this.server.maxRequestBytes = this.settings.maxRequestBytes;
    this.#injection = injection;
    this.observer = new ClientProcess(
      'observer',
      this.server.connect(),
      { ...this.settings, usesGrpc: false },
      injection,
    );
  }

  get nowMs(): number {
    return this.clock.monotonicMs();
  }

  /** Returns the time that the run's lasting condition may add to a sequence of `count` requests or timers. */
  delayMs(count: number): number {
    const { condition } = this.settings;
    return condition === undefined ? 0 : count * maxDelayMs(condition);
  }

  hasFeature(feature: Feature): boolean {
    return this.settings.features.includes(feature);
  }

  /** Returns true with the given probability. Always returns false if the feature is disabled. */
  shouldUse(feature: Feature, probability: number): boolean {
    return this.hasFeature(feature) && this.random.chance(probability);
  }

  spawn(role: string): ClientProcess {
    const { maxLatencyMs, maxSkewMs, condition } = this.settings;
    const host = this.server.connect();
    host.maxLatencyMs = maxLatencyMs;
    if (condition === undefined) host.skewMs = this.random.between(-maxSkewMs, maxSkewMs);
    else applyCondition(condition, host, this.processes.length, this.random);
    const process = new ClientProcess(`${role}${this.processes.length}`, host, this.settings, this.#injection);
    this.processes.push(process);
    if (host.skewMs !== 0) this.log(`the clock of ${process.name} is off by ${host.skewMs} ms`);
    this.onSpawn(process);
    return process;
  }

  /** Runs a task in the background. If it rejects, the run fails. */
  runInBackground(task: Promise<unknown>): void {
    task.catch((error: unknown) => this.fail(error));
  }

  log(text: string, subject: TraceSubject | null = null): void {
    this.#trace.push({ atMs: this.nowMs, text, subject });
    this.#environment.log(text);
  }

  /** Fails the run. The report contains `message`, followed by the last trace lines that concern `subject`. */
  reportViolation(invariant: Invariant, message: string, subject: TraceSubject | null = null): void {
    this.#environment.violate(invariant, [message, ...this.#formatTrace(subject).slice(-TRACE_TAIL_LINES)].join('\n'));
  }

  fail(error: unknown): void {
    if (error instanceof Violation) this.reportViolation(error.invariant, error.message, error.subject);
    else this.reportViolation('Q10', `Unexpected error: ${describeError(error)}`);
  }

  /** Formats the trace. If `subject` is given, omits the lines about jobs outside the subject's group. */
  #formatTrace(subject: TraceSubject | null): string[] {
    const isRelated = (other: TraceSubject | null): boolean =>
      subject === null ||
      other === null ||
      other === subject ||
      (other.group !== null && other.group === subject.group);
    return this.#trace
      .filter((line) => isRelated(line.subject))
      .map(({ atMs, text }) => `${(atMs / 1_000).toFixed(3).padStart(10)}  ${text}`);
  }
}
