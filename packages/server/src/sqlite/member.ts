/** Gives the components of a replicated database access to the host: the object that runs this cluster member. */
import { type Network, PolderError } from '@polder/core/internal';
import { CHANNELS } from '../base/channels.ts';
import { type Clock } from '../base/clock.ts';
import { stoppingError } from '../base/errors.ts';
import { getElectionTimeoutMs } from '../base/timing.ts';
import { sleep, Waiters } from '../base/waiting.ts';
import type { HostedOnDisk } from '../embed/state-machine/disk/replicated-on-disk.ts';
import type { CallOptions } from '../host/calls.ts';
import { repairingError } from '../host/not-serving.ts';
import { PAGES_VERSION } from './machine/commands.ts';
import type { SqliteMachine } from './machine/machine.ts';
import { CALL_TIMEOUT_MS } from './write/calls.ts';
import type { WritingMember } from './write/writing-member.ts';

export type HostedSqlite = HostedOnDisk<Uint8Array, boolean, null>;

const RETRY_MS = 100;
/** Error codes of a read that could not reach a leader or must wait for a repair. */
const TRANSIENT_CODES = new Set(['NoLeader', 'NotApplied', 'Unknown', 'CorruptStore']);

export class SqliteMember implements WritingMember {
  readonly id: number;
  readonly clock: Clock;
  readonly logger: HostedSqlite['host']['options']['logger'];
  readonly electionTimeoutMs: number;
  /** Notified when entries are applied, and by `Maintenance`. */
  readonly waiters: Waiters;
  readonly host: HostedSqlite['host'];
  readonly publicApi: HostedSqlite['member'];
  readonly wake: () => void;
  readonly #closeController = new AbortController();

  constructor({ host, member, wake }: HostedSqlite) {
    this.host = host;
    this.publicApi = member;
    this.wake = wake;
    const { self, clock, logger, timing } = host.options;
    this.id = self.id;
    this.clock = clock;
    this.logger = logger;
    this.electionTimeoutMs = getElectionTimeoutMs(timing);
    this.waiters = new Waiters(clock);
    host.internalEvents.on('applied', () => this.waiters.notify());
  }

  get leader(): number {
    return this.host.status().leader;
  }

  get logPosition(): WritingMember['logPosition'] {
    return this.host.status();
  }

  get isLeader(): boolean {
    return this.host.status().role === 'leader';
  }

  get closeSignal(): AbortSignal {
    return this.#closeController.signal;
  }

  findRefusal(): Error | null {
    return this.host.recovery.findRefusal(this.host);
  }

  close(): void {
    this.#closeController.abort();
  }

  /**
   * The state machine. It is null while the database is corrupt or under repair, and after the member closes.
   * Installing a snapshot from the leader creates a new instance.
   */
  get machine(): SqliteMachine | null {
    if (this.closeSignal.aborted || this.host.status().isRepairing) return null;
    const machine = this.host.machine.machine as SqliteMachine;
    return machine.isUsable ? machine : null;
  }

  get writableMachine(): SqliteMachine | null {
    const { machine } = this;
    const usesPages = this.host.machine.rules.agreed >= PAGES_VERSION;
    return usesPages && machine?.mayApply === true && !machine.batches.isReplaying ? machine : null;
  }

  /** Makes all applied batches visible to SQLite's connections. Throws `NoLeader` during a repair. */
  publish(): SqliteMachine {
    const { machine } = this;
    if (machine === null) throw this.closeSignal.aborted ? stoppingError() : repairingError();
    this.host.machine.commit();
    return machine;
  }

  /**
   * Calls `read` once this member has applied everything that was committed before the call. If there is no leader,
   * retries until the timeout.
   */
  async readLinearizably<Value>(read: (machine: SqliteMachine) => Value, options: CallOptions): Promise<Value> {
    const deadlineMs = this.clock.nowMs() + (options.timeoutMs ?? CALL_TIMEOUT_MS);
    for (let attemptOptions = options; ; attemptOptions = { ...options, timeoutMs: deadlineMs - this.clock.nowMs() }) {
      try {
        // Errors are returned as values, because an exception inside the host's tick would stop the member.
        const { value: outcome } = await this.host.requests.readLinearizably(
          () => captureResult(() => read(this.publish())),
          attemptOptions,
        );
        if ('error' in outcome) throw outcome.error;
        return outcome.value;
      } catch (error) {
        const isTransient = error instanceof PolderError && TRANSIENT_CODES.has(error.code);
        if (!isTransient || this.closeSignal.aborted || this.clock.nowMs() + 2 * RETRY_MS > deadlineMs) throw error;
      }
      await sleep(this.clock, RETRY_MS);
    }
  }

  get proposalWindow(): WritingMember['proposalWindow'] {
    return this.host.proposalWindow;
  }

  propose(command: Uint8Array): ReturnType<WritingMember['propose']> {
    return this.publicApi.proposeAt(command);
  }

  readBarrier(options?: CallOptions): Promise<unknown> {
    return this.host.requests.readLinearizably(() => undefined, options);
  }

  transferLeadership(): Promise<unknown> {
    return this.host.requests.transferLeadership();
  }

  isConnected(peer: number): boolean {
    return this.host.links.reachable().includes(peer);
  }

  connect(onFrame: (from: number, frame: Uint8Array) => void, onLeaderChange: () => void): Network {
    this.host.internalEvents.on('leader', onLeaderChange);
    return this.host.links.openChannel(CHANNELS.sqlite, (from, _directoryId, frame) => onFrame(from, frame));
  }

  reportDivergence(error: PolderError): void {
    this.host.reportDivergence({
      index: this.host.status().appliedIndex,
      members: [this.host.options.self.name],
      error,
    });
  }
}

export type Outcome<Value> = { readonly value: Value } | { readonly error: unknown };

export function captureResult<Value>(work: () => Value): Outcome<Value> {
  try {
    return { value: work() };
  } catch (error) {
    return { error };
  }
}
