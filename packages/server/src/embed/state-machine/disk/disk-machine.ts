/**
 * Adapts a user's disk-backed state machine to the driver, which runs the consensus protocol. Each copy of the state
 * has its own directory (a "store"), whose name is recorded in the log. A snapshot from the leader is first staged: it
 * is restored into a new directory while the old state stays in use.
 */

import { existsSync } from 'node:fs';
import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import {
  assert,
  ByteReader,
  type DiskBackedStateMachine,
  type DiskResult,
  type Entry,
  isCorruptStore,
  PolderError,
  type RulesVersion,
  type SnapshotSource,
  type SnapshotStage,
} from '@polder/core/internal';
import { asError } from '../../../base/errors.ts';
import { toFatalFailure, toStoreFailure } from '../../../base/system-errors.ts';
import { syncDirectory } from '../../../storage/disk/sync-directory.ts';
import { DAMAGED_STORE, isStoreName } from '../../../storage/store-name.ts';
import { createWarnOnce, ignoreRejection, isThenable } from '../callbacks.ts';
import { type ApplyOutcome, Execution, type ExecutionOptions, stateMachineError } from '../execution.ts';
import { type Query, type QueryResult, runQuery } from '../replicated-machine.ts';
import type { DiskStateMachine, ValueCodec } from '../state-machine.ts';
import { DiskSnapshotReceiver, DiskSnapshotSource } from './disk-copy.ts';

const RESTART_ADVICE = 'Nothing is lost. Fix the cause and restart.';

/**
 * A state machine that detects corruption in its own files. A corrupt state is replaced by a snapshot from the leader.
 */
export interface SelfCheckingMachine<Command, Result, View> extends DiskStateMachine<Command, Result, View> {
  /**
   * Verifies the files before `open` is called. Throws `CorruptStore`; the machine's other methods may throw it too.
   */
  load(directory: string): Promise<void>;
  /** The first corruption error that was detected, or null. */
  readonly damage: PolderError | null;
  /** The lack of space or resources that has deferred a write, or null. `commit` retries the write, or throws this. */
  readonly shortage: PolderError | null;
  /** Whether entries may be applied now. */
  readonly mayApply: boolean;
  /**
   * Called when a snapshot from the leader replaces this machine: after `close`, but before the directory is deleted.
   */
  onReplaced(successor: this): void;
}

export interface DiskMachineOptions<Command, Result, View>
  extends Pick<ExecutionOptions<Result>, 'resultCodec' | 'version' | 'skippedEntries'> {
  readonly create: () => DiskStateMachine<Command, Result, View>;
  readonly commands: ValueCodec<Command>;
  /** The member's data directory, which this process has locked. */
  readonly directory: string;
  /** Whether `create` returns a `SelfCheckingMachine`. Default: false. */
  readonly isSelfChecking?: boolean;
  /** Receives the results of asynchronous operations. */
  readonly deliver: (token: number, result: DiskResult) => void;
  /** Called when entries may be applied again after an asynchronous commit. */
  readonly wake?: () => void;
}

interface Position {
  readonly index: number;
  readonly term: number;
}

/** An opened state machine and its directory name. */
interface OpenState<Command, Result, View> {
  readonly name: string;
  readonly machine: DiskStateMachine<Command, Result, View>;
  readonly execution: Execution<Result>;
  /** The last entry covered by the state machine's `commit`. This is not the consensus commit index. */
  lastCommitted: Position;
}

interface IncomingSnapshot<Command, Result, View> {
  readonly name: string;
  readonly machine: DiskStateMachine<Command, Result, View>;
  readonly receiver: DiskSnapshotReceiver;
  readonly restoreDone: Promise<void>;
}

export class DiskMachine<Command, Result, View>
  implements DiskBackedStateMachine<ApplyOutcome, Query<View>, QueryResult>
{
  readonly #options: DiskMachineOptions<Command, Result, View>;
  #openState: OpenState<Command, Result, View> | null = null;
  #incomingSnapshot: IncomingSnapshot<Command, Result, View> | null = null;
  #stagedState: OpenState<Command, Result, View> | null = null;
  /** Resolves once the restore of a discarded snapshot has stopped writing to the snapshot's directory. */
  #discardFinished: Promise<unknown> = Promise.resolve();
  /** Publishes the current operation's state change. It runs when the driver calls `settle('done')`. */
  #onDone: (() => void) | null = null;
  /** The last entry that is synced to disk. */
  durable: Position = { index: 0, term: 0 };
  #lastTerm = 0;
  /** Size of the commands applied since the state machine's last `commit`. */
  overlayBytes = 0;
  /** The most recently started asynchronous operation. */
  #operation: Promise<unknown> = Promise.resolve();
  /** The state machine's asynchronous `commit`, until it succeeds. */
  #pendingCommit: Promise<void> | null = null;
  /** Resolves once the machines that are no longer in use have closed. */
  #retiredClosed: Promise<unknown> = Promise.resolve();
  readonly #warn = createWarnOnce();
  /** A machine that is being loaded: open, but neither in use nor staged yet. */
  #loadingMachine: DiskStateMachine<Command, Result, View> | null = null;
  /** Name of the state's directory, even if it could not be opened. */
  #storeName = '';
  /** Tracks the state-machine version, which is needed even while no state is open. */
  #versionTracker: RulesVersion;
  /** Quarantines the corrupt state. Defined only for a self-checking state machine. */
  readonly quarantine?: (token: number) => void;

  constructor(options: DiskMachineOptions<Command, Result, View>) {
    this.#options = options;
    const run = (): never => {
      throw new Error('the state is not open');
    };
    this.#versionTracker = new Execution<Result>({ ...options, run }).versionTracker;
    if (options.isSelfChecking === true) this.quarantine = (token) => this.#quarantineFiles(token);
  }

  #asSelfChecking(
    machine?: DiskStateMachine<Command, Result, View>,
  ): SelfCheckingMachine<Command, Result, View> | undefined {
    return this.#options.isSelfChecking === true
      ? (machine as SelfCheckingMachine<Command, Result, View> | undefined)
      : undefined;
  }

  get damage(): PolderError | null {
    return this.#asSelfChecking(this.#openState?.machine)?.damage ?? null;
  }

  get mayApply(): boolean {
    if (this.#pendingCommit !== null) return false;
    return this.#asSelfChecking(this.#openState?.machine)?.mayApply ?? true;
  }

  // ── the state and its directory ───────────────────────────────────────────────────────────────────────────

  get #state(): OpenState<Command, Result, View> {
    assert(this.#openState !== null, 'the state is open');
    return this.#openState;
  }

  /** Name of the current state's directory. */
  get store(): string {
    return this.#storeName;
  }

  open(token: number, store: string): void {
    this.#storeName = store;
    this.#runOperation(
      token,
      async () => {
        await mkdir(this.#storePath(store), { recursive: true });
        const state = await this.#load(store, this.#options.create());
        return () => {
          this.#activateState(state);
          this.#removeOtherStores(store);
        };
      },
      toFatalFailure,
    );
  }

  /** Opens the state in directory `name`, and reads its last commit record. Throws `RestoreFailed`. */
  async #load(
    name: string,
    machine: DiskStateMachine<Command, Result, View>,
  ): Promise<OpenState<Command, Result, View>> {
    const { commands, resultCodec, version, skippedEntries } = this.#options;
    const execution = new Execution<Result>({
      run: (command, context) => machine.apply(commands.decode(command), context),
      resultCodec,
      version,
      skippedEntries,
    });
    try {
      if (this.#options.isSelfChecking === true) this.#loadingMachine = machine;
      await this.#asSelfChecking(machine)?.load(this.#storePath(name));
      const record = await Promise.resolve(machine.open(this.#storePath(name)));
      this.#loadingMachine = machine;
      if (record === null) return { name, machine, execution, lastCommitted: { index: 0, term: 0 } };
      const reader = new ByteReader(record);
      const term = reader.varint();
      execution.restore(execution.readRecord(reader));
      return { name, machine, execution, lastCommitted: { index: execution.appliedIndex, term } };
    } catch (cause) {
      if (cause instanceof PolderError) throw cause;
      throw stateMachineError('RestoreFailed', 'the state machine failed to open its state', cause, RESTART_ADVICE);
    }
  }

  #activateState(state: OpenState<Command, Result, View>): void {
    this.#openState = state;
    this.#loadingMachine = null;
    this.#storeName = state.name;
    this.#versionTracker = state.execution.versionTracker;
    this.durable = state.lastCommitted;
    this.#lastTerm = state.lastCommitted.term;
    this.overlayBytes = 0;
  }

  /** Moves the corrupt files aside for diagnosis, replacing any that were quarantined earlier. */
  #quarantineFiles(token: number): void {
    for (const machine of [this.#openState?.machine, this.#loadingMachine]) machine?.close();
    this.#openState = null;
    this.#loadingMachine = null;
    this.durable = { index: 0, term: 0 };
    this.overlayBytes = 0;
    this.#runOperation(token, async () => {
      await rm(this.#storePath(DAMAGED_STORE), { recursive: true, force: true });
      if (existsSync(this.#storePath(this.#storeName)))
        await rename(this.#storePath(this.#storeName), this.#storePath(DAMAGED_STORE));
      await syncDirectory(this.#options.directory);
      return () => undefined;
    });
  }

  #storePath(store: string): string {
    return join(this.#options.directory, store);
  }

  #removeOtherStores(store: string): void {
    const remove = async (): Promise<void> => {
      await this.#discardFinished;
      await this.#retiredClosed;
      const names = await readdir(this.#options.directory);
      const others = names.filter(
        (name) =>
          isStoreName(name) &&
          ![store, this.store, this.#incomingSnapshot?.name, this.#stagedState?.name].includes(name),
      );
      for (const name of others) await rm(this.#storePath(name), { recursive: true, force: true });
    };
    // If this fails, the directories stay until the next start, which retries the removal.
    remove().catch(() => undefined);
  }

  /** Commits everything applied so far, without syncing it. Throws `CommitFailed`. */
  commit(): void {
    const { machine, execution, lastCommitted } = this.#state;
    if (execution.appliedIndex === lastCommitted.index) return;
    const record = execution.encodeCommitRecord(this.#lastTerm);
    const fail = (cause: unknown): never => {
      if (isCorruptStore(cause) || this.#isShortage(cause)) throw cause;
      const description = `the state machine failed to commit its state after entry ${execution.appliedIndex}`;
      throw stateMachineError('CommitFailed', description, cause, RESTART_ADVICE);
    };
    const resume = (): void => {
      this.#pendingCommit = null;
      this.#options.wake?.();
    };
    try {
      const result: unknown = machine.commit(record);
      // The next checkpoint reports a rejection.
      if (isThenable(result)) this.#pendingCommit = ignoreRejection(Promise.resolve(result).then(resume, fail));
    } catch (cause) {
      fail(cause);
    }
    this.#state.lastCommitted = { index: execution.appliedIndex, term: this.#lastTerm };
    this.overlayBytes = 0;
  }

  #isShortage(error: unknown): error is PolderError {
    return error instanceof PolderError && error === this.#asSelfChecking(this.#openState?.machine)?.shortage;
  }

  /** Like `commit`, but returns an error after which the commit may be retried. */
  #tryCommit(): PolderError | null {
    try {
      this.commit();
      return null;
    } catch (error) {
      if (this.#isShortage(error)) return error;
      throw error;
    }
  }

  checkpoint(token: number): void {
    const shortage = this.#tryCommit();
    const { machine, lastCommitted } = this.#state;
    this.#runOperation(token, async () => {
      if (shortage !== null) throw shortage;
      try {
        if (this.#pendingCommit !== null) await this.#pendingCommit;
      } catch (error) {
        // Throw from `settle`, because the driver would report a failed operation as `DiskError`.
        return () => {
          throw error;
        };
      }
      await machine.sync?.();
      return () => {
        this.durable = lastCommitted;
      };
    });
  }

  /**
   * Called when the driver has received an operation's outcome. On success, makes the operation's state change visible.
   */
  settle(outcome: 'done' | 'error'): void {
    const onDone = this.#onDone;
    this.#onDone = null;
    if (outcome === 'done') onDone?.();
  }

  /** Runs an asynchronous operation and delivers its result to the driver under `token`. */
  #runOperation(token: number, work: () => Promise<() => void>, toFailure = toStoreFailure): void {
    const finish = async (): Promise<DiskResult> => {
      try {
        this.#onDone = await work();
        return { type: 'done' };
      } catch (error) {
        return toFailure(error);
      }
    };
    this.#operation = finish().then((result) => this.#options.deliver(token, result));
  }

  // ── a snapshot from the leader ────────────────────────────────────────────────────────────────────────────

  stage(token: number, store: string): void {
    this.#runOperation(token, async () => {
      await this.#discardFinished;
      const path = this.#storePath(store);
      await rm(path, { recursive: true, force: true });
      await mkdir(path);
      const [machine, receiver] = [this.#options.create(), new DiskSnapshotReceiver()];
      const restoreDone = Promise.resolve(machine.restore(path, receiver));
      // A failure is reported later, by the operation that awaits `restoreDone`.
      restoreDone.catch(() => receiver.abort());
      return () => {
        this.#incomingSnapshot = { name: store, machine, receiver, restoreDone };
      };
    });
  }

  get #requiredIncomingSnapshot(): IncomingSnapshot<Command, Result, View> {
    assert(this.#incomingSnapshot !== null, 'a snapshot transfer must be in progress');
    return this.#incomingSnapshot;
  }

  get staging(): Pick<SnapshotStage, 'write' | 'whole'> {
    return this.#requiredIncomingSnapshot.receiver;
  }

  get stagedBytes(): number {
    return this.#incomingSnapshot?.receiver.unconsumedBytes ?? 0;
  }

  flushStage(token: number): void {
    const { receiver, restoreDone } = this.#requiredIncomingSnapshot;
    this.#runOperation(token, async () => {
      // A failed restore aborts the receiver, which settles `whenDrained` too. `restoreDone` comes first, so that its
      // rejection wins the race.
      await Promise.race([restoreDone, receiver.whenDrained()]);
      return () => undefined;
    });
  }

  finishStage(token: number): void {
    const { name, machine, receiver, restoreDone } = this.#requiredIncomingSnapshot;
    receiver.end();
    this.#runOperation(token, async () => {
      await restoreDone;
      const state = await this.#load(name, machine);
      assert(name.startsWith(`store-${state.lastCommitted.index}-`), 'a snapshot’s index must match its name');
      return () => {
        this.#stagedState = state;
        this.#loadingMachine = null;
        this.#incomingSnapshot = null;
      };
    });
  }

  discardStage(): void {
    this.#retire(this.#loadingMachine ?? undefined);
    this.#loadingMachine = null;
    this.#dropSnapshot();
    this.#removeOtherStores(this.store);
  }

  #dropSnapshot(): void {
    if (this.#incomingSnapshot !== null) {
      this.#incomingSnapshot.receiver.abort();
      this.#discardFinished = this.#incomingSnapshot.restoreDone.catch(() => undefined);
    }
    this.#retire(this.#stagedState?.machine);
    this.#incomingSnapshot = null;
    this.#stagedState = null;
  }

  /** Closes a machine whose state is about to be deleted, so that a failure is harmless. */
  #retire(machine: DiskStateMachine<Command, Result, View> | undefined): void {
    const closed = this.#closeMachine(machine).catch((error: unknown) =>
      this.#warn('CloseFailed', `The state machine failed to close a replaced state: ${asError(error).message}.`),
    );
    this.#retiredClosed = this.#retiredClosed.then(() => closed);
  }

  async #closeMachine(machine: DiskStateMachine<Command, Result, View> | null | undefined): Promise<void> {
    if (this.#pendingCommit !== null) await Promise.allSettled([this.#pendingCommit]);
    return machine?.close();
  }

  /** Replaces the current state with the staged snapshot. */
  adopt(): void {
    const staged = this.#stagedState;
    assert(staged !== null && staged.lastCommitted.index > this.appliedIndex(), 'a snapshot must advance the state');
    this.#retire(this.#openState?.machine);
    const successor = this.#asSelfChecking(staged.machine);
    if (successor !== undefined) this.#asSelfChecking(this.#openState?.machine)?.onReplaced(successor);
    this.#activateState(staged);
    this.#stagedState = null;
    this.#removeOtherStores(staged.name);
  }

  // ── the state machine ─────────────────────────────────────────────────────────────────────────────────────

  /** The state-machine versions: the initial one, the one agreed by the cluster, and the newest one supported. */
  get rules(): Pick<RulesVersion, 'first' | 'agreed' | 'supported'> {
    return this.#versionTracker;
  }

  appliedIndex(): number {
    return this.#openState?.execution.appliedIndex ?? 0;
  }

  apply(entry: Entry): ApplyOutcome | null {
    this.#lastTerm = entry.term;
    this.overlayBytes += entry.command.length;
    const { agreed } = this.#versionTracker;
    const outcome = this.#state.execution.apply(entry);
    // Commit at a version change, because a state machine may store the new version's state elsewhere.
    if (this.#versionTracker.agreed !== agreed) this.commit();
    return outcome;
  }

  query(query: Query<View>): QueryResult {
    return runQuery(() => this.#state.machine.view(), query);
  }

  /** The user's state machine. Installing a snapshot from the leader replaces it with a new instance. */
  get machine(): DiskStateMachine<Command, Result, View> {
    return this.#state.machine;
  }

  /** Whether the proposal identified by (member, boot, sequence) has been applied. */
  contains(member: number, boot: number, sequence: number): boolean {
    return this.#openState?.execution.contains(member, boot, sequence) ?? false;
  }

  configuration(): Uint8Array {
    return this.#openState?.execution.configuration ?? new Uint8Array(0);
  }

  openSnapshot(): SnapshotSource {
    const shortage = this.#tryCommit();
    if (shortage !== null) throw new PolderError('SnapshotFailed', shortage.message, { cause: shortage });
    const { machine } = this.#state;
    return new DiskSnapshotSource(this.appliedIndex(), () => machine.copy(), {
      pendingCommit: this.#pendingCommit,
      onFailure: ({ code, message }) => this.#warn(code, message),
    });
  }

  async close(): Promise<void> {
    this.#dropSnapshot();
    await Promise.all([this.#discardFinished, this.#operation, this.#retiredClosed]);
    await Promise.all([this.#openState?.machine, this.#loadingMachine].map((machine) => this.#closeMachine(machine)));
  }
}
