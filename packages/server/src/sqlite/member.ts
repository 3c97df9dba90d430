/** Gives the components of a replicated database access to the host: the object that runs this cluster member. */
import { setTimeout as sleep } from 'node:timers/promises';
import { PolderError } from '@polder/core';
import { stoppingError } from '../base/errors.ts';
import type { HostedOnDisk } from '../embed/state-machine/disk/replicated-on-disk.ts';
import type { CallOptions } from '../host/calls.ts';
import { repairingError } from '../host/not-serving.ts';
import { PAGES_VERSION } from './machine/commands.ts';
import type { SqliteMachine } from './machine/machine.ts';
import { CALL_TIMEOUT_MS } from './write/calls.ts';

export type HostedSqlite = HostedOnDisk<Uint8Array, boolean, null>;

const POLL_MS = 10;
const RETRY_MS = 100;
/** Error codes of a read that could not reach a leader or must wait for a repair. */
const TRANSIENT_CODES = new Set(['NoLeader', 'NotApplied', 'Unknown', 'CorruptStore']);

export class SqliteMember {
  readonly host: HostedSqlite['host'];
  readonly publicApi: HostedSqlite['member'];
  readonly wake: () => void;
  readonly #closeController = new AbortController();

  constructor({ host, member, wake }: HostedSqlite) {
    this.host = host;
    this.publicApi = member;
    this.wake = wake;
  }

  get id(): number {
    return this.host.options.self.id;
  }

  get logger(): HostedSqlite['host']['options']['logger'] {
    return this.host.options.logger;
  }

  get isLeader(): boolean {
    return this.host.status().role === 'leader';
  }

  /** Aborts when the member closes or stops. */
  get closeSignal(): AbortSignal {
    return this.#closeController.signal;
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

  /** The state machine if it is ready to create batches (sets of page changes), otherwise null. */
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
    const deadlineMs = performance.now() + (options.timeoutMs ?? CALL_TIMEOUT_MS);
    for (let attemptOptions = options; ; attemptOptions = { ...options, timeoutMs: deadlineMs - performance.now() }) {
      try {
        // Errors are returned as values, because an exception inside the host's tick would stop the member.
        const { value: outcome } = await this.host.readLinearizably(
          () => captureResult(() => read(this.publish())),
          attemptOptions,
        );
        if ('error' in outcome) throw outcome.error;
        return outcome.value;
      } catch (error) {
        const isTransient = error instanceof PolderError && TRANSIENT_CODES.has(error.code);
        if (!isTransient || this.closeSignal.aborted || performance.now() + 2 * RETRY_MS > deadlineMs) throw error;
      }
      await sleep(RETRY_MS);
    }
  }

  /** Polls `find`, and resolves with its first result other than null or false. Throws the signal's reason on abort. */
  async waitUntil<Value>(find: () => Value | null | false, signal: AbortSignal): Promise<Value> {
    for (;;) {
      signal.throwIfAborted();
      const found = find();
      if (found !== null && found !== false) return found;
      await sleep(POLL_MS);
    }
  }

  reportDivergence(error: PolderError): void {
    this.host.reportDivergence({
      index: this.host.status().appliedIndex,
      members: [this.host.options.self.name],
      error,
    });
  }
}

function captureResult<Value>(work: () => Value): { readonly value: Value } | { readonly error: unknown } {
  try {
    return { value: work() };
  } catch (error) {
    return { error };
  }
}
