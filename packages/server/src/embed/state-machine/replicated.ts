/** Starts a member that replicates a user's own state machine. */

import type { SnapshotEncoder } from '@polder/core';
import {
  accept,
  BYTE_COUNT,
  COUNT,
  FLAG,
  FUNCTION,
  fields,
  type KindsOf,
  kind,
  listOf,
  orNull,
  PROPOSING,
  TEXT,
  WAITING,
} from '../../base/accepted.ts';
import { asError, OperationError } from '../../base/errors.ts';
import { type CallOptions, type Placed, whileRefused } from '../../host/calls.ts';
import { Host, type ProposeOptions } from '../../host/host.ts';
import type { HostedMachine } from '../../host/hosted.ts';
import { HostedMember } from '../../host/hosted-member.ts';
import { type EmbeddedOptions, type MemberEnvironment, type Placement, resolveOptions } from '../../host/options.ts';
import { type SessionToken, tokenOf } from '../../host/session.ts';
import { machineKind } from '../../storage/disk/state-kind.ts';
import { type Envelope, encodeEnvelope } from '../sessions/envelope.ts';
import { openSession, ReplicatedSession, type Translation } from '../sessions/replicated-session.ts';
import { writeBackup } from './backup.ts';
import { jsonCodec, ownBytes, stateCodec } from './codec/codec.ts';
import { encodeCommand } from './commands.ts';
import type { Applied } from './execution.ts';
import { type Health, HealthMonitor } from './health.ts';
import { StateRoom } from './heap-budget.ts';
import { checkedFactory } from './machine-factory.ts';
import { type Answered, type Query, ReplicatedMachine } from './replicated-machine.ts';
import { StateComparison } from './state-comparison.ts';
import type { CodecsOption, NotAsync, ReadOnly, ReplicatedStateMachine, ValueCodec } from './state-machine.ts';

/** Options for state machines in memory and on disk. */
export interface MachineOptions<Command> {
  /**
   * Throws for commands that must not enter the log. `propose` then fails with `CommandRefused`, and nothing was
   * changed. It sees only the command, because the state may change before the command is executed.
   */
  readonly check?: (command: NoInfer<Command>) => void;
  /**
   * The newest version of the state machine that this program supports, from 0 on. The cluster changes to a newer
   * version once every member supports it, at the same entry everywhere. `apply` is told which version is in use.
   * Default: 0.
   */
  readonly version?: number;
  /** Name of the state machine. Members and data directories of a different one are refused. */
  readonly stateName?: string;
  /**
   * Indexes of entries whose commands are skipped. Use this if `apply` throws for a command in the log. It must be the
   * same at all members, because members with different lists refuse each other. It takes effect at the next start.
   */
  readonly skipEntries?: readonly number[];
  /**
   * The majority of the members is lost for good: go on alone, as a new cluster, with everything that is in this member's
   * log. It happens once for each value, so use a text, such as the date, for a second time. Needs Raft.
   */
  readonly recover?: boolean | string;
  /** When the state is saved, and how much of the log stays after that. */
  readonly snapshots?: SnapshotOptions;
}

export interface SnapshotOptions {
  /** Number of commands after which the state is saved again. Default: 100,000, or 10,000 for a state on disk. */
  readonly everyEntries?: number;
  /** Size of the commands after which it is saved again, but not before they have the size of the last snapshot. Default: 64 MiB. */
  readonly everyBytes?: number;
  /** Number of older commands that stay in memory, so that members which are slightly behind need no snapshot. Default: 1,000. */
  readonly keepEntries?: number;
}

export type ReplicatedOptions<Command, Result, State, View> = EmbeddedOptions &
  Placement &
  CodecsOption<Command, Result, State> &
  MachineOptions<Command> & {
    /**
     * Creates a state machine in its initial state. Each member in a process needs its own, and snapshots are restored
     * into new ones.
     */
    readonly stateMachine: () => ReplicatedStateMachine<Command, Result, State, View> &
      NotAsync<NoInfer<Result>, 'apply must not be asynchronous'>;
    /**
     * How often members compare digests of their states, if these have changed; null: never. Default: 5,000, while the
     * state is smaller than 16 MiB.
     */
    readonly compareStatesMs?: number | null;
    /**
     * For development: stop with `NotDeterministic` at the first command that gives different results when it is
     * executed twice.
     */
    readonly verifyDeterminism?: boolean;
  };

export interface CommandOptions extends ProposeOptions {
  /** Wait for up to 30 s, or `timeoutMs`, if too many commands are under way. Default: fail with `TooManyRequests`. */
  readonly waitForRoom?: boolean;
}

export interface ReplicaStatus {
  readonly role: 'follower' | 'precandidate' | 'candidate' | 'leader';
  readonly term: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** The last entry in this member's log, and the term of its leader. Both decide which survivor of a lost majority has most. */
  readonly lastIndex: number;
  /** null: the protocol does not say. */
  readonly lastTerm: number | null;
}

/** A command's result and the position of its log entry. */
export interface Proposed<Result> {
  readonly index: number;
  readonly term: number;
  readonly result: Result;
}

type OwnOptions = Omit<ReplicatedOptions<never, never, never, never>, keyof (EmbeddedOptions & Placement)>;

/** The codec may be an instance of a class with further fields. */
const CODEC = kind((value) => {
  const { encode, decode } = (value ?? {}) as Partial<ValueCodec<unknown>>;
  return typeof encode === 'function' && typeof decode === 'function';
}, 'a codec, an object with the functions encode and decode');
export const REPLICATED_OPTIONS: KindsOf<OwnOptions> = {
  stateMachine: FUNCTION,
  codecs: fields<NonNullable<OwnOptions['codecs']>>({ command: CODEC, result: CODEC, state: CODEC }),
  check: FUNCTION,
  version: COUNT,
  stateName: TEXT,
  skipEntries: listOf(COUNT),
  snapshots: fields<SnapshotOptions>({ everyEntries: COUNT, everyBytes: BYTE_COUNT, keepEntries: COUNT }),
  recover: kind(
    (value) => typeof value === 'boolean' || typeof value === 'string',
    'true, or a text that names this recovery',
  ),
  compareStatesMs: orNull(kind((value) => Number.isFinite(value) && Number(value) >= 1, 'a number of milliseconds')),
  verifyDeterminism: FLAG,
};
/** Options of `startMember` that would have no effect here. */
export const REFUSED = {
  clientTls: (_: unknown, name: string) =>
    `${name} is for a port that serves the key-value store: startReplicated opens none`,
};
/** Passes the options for snapshots to the driver. Tests replace them. */
export function withSnapshots(
  { snapshots = {} }: MachineOptions<never>,
  environment: MemberEnvironment,
): MemberEnvironment {
  const { everyEntries, everyBytes, keepEntries } = snapshots;
  const sizes = {
    ...(everyEntries === undefined ? {} : { snapshotEntries: everyEntries }),
    ...(everyBytes === undefined ? {} : { snapshotBytes: everyBytes }),
    ...(keepEntries === undefined ? {} : { trailingEntries: keepEntries }),
  };
  return { ...environment, sizes: { ...sizes, ...environment.sizes } };
}

const CALL_OPTIONS = fields<CallOptions>(WAITING);
const PROPOSE_OPTIONS = fields<CommandOptions>({ ...PROPOSING, waitForRoom: FLAG });
/** How long `waitForRoom` waits, and how often it looks. */
const ROOM_TIMEOUT_MS = 30_000;
const ROOM_MS = 10;
const SNAPSHOT_TIMEOUT_MS = 600_000;
const TOKEN = tokenOf(/^\d+$/);

type ReplicatedHost<View> = Host<Applied, Query<View>, Answered, HostedMachine<Applied, Query<View>, Answered>>;

/** A member of a replicated state machine. Created by `startReplicated`. */
export class Replicated<Command, Result, View> extends HostedMember {
  readonly #host: ReplicatedHost<View>;
  readonly #translation: Translation<Command, Result>;
  readonly #monitor: HealthMonitor;

  constructor(host: ReplicatedHost<View>, translation: Translation<Command, Result>) {
    super(host);
    this.#host = host;
    this.#translation = translation;
    this.#monitor = new HealthMonitor(host);
  }

  status(): ReplicaStatus {
    const { role, term, commitIndex, appliedIndex, lastIndex, lastTerm = null } = this.#host.status();
    return { role, term, commitIndex, appliedIndex, lastIndex, lastTerm };
  }

  /**
   * Writes this member's state into a file, while commands go on. `restoreReplicated` begins a new cluster with it. Reads
   * the newest state first, or with `local: true` what this member has.
   */
  async backup(file: string, given: CallOptions & { readonly local?: boolean } = {}): Promise<void> {
    const usage = "replicated.backup('counter.backup', { local: true })";
    accept(TEXT, file, 'file', usage);
    accept(fields({ ...WAITING, local: FLAG }), given, 'options', usage);
    const { local = false, ...options } = given;
    const open = (): SnapshotEncoder => this.#host.snapshot();
    await writeBackup(local ? open() : (await this.#host.whenCurrent(open, options)).value, file);
  }

  /**
   * Saves this member's state now and shortens its log, so that the next start is quick. Resolves when all that was applied before the
   * call is saved. Throws `Timeout` after ten minutes, or `timeoutMs`, and `NeedsRaft` with PBFT.
   */
  async snapshot(options: CallOptions = {}): Promise<void> {
    accept(CALL_OPTIONS, options, 'options');
    const { appliedIndex, snapshotIndex } = this.#host.status();
    if (snapshotIndex === undefined) {
      const message = 'Members that run PBFT save their state together, and not on demand. Use backup for a copy.';
      throw new OperationError('NeedsRaft', 'notApplied', message);
    }
    this.#host.snapshotSoon();
    await this.#host.until((now) => (now.snapshotIndex ?? 0) >= appliedIndex && now.isTakingSnapshot === false, {
      ...options,
      timeoutMs: options.timeoutMs ?? SNAPSHOT_TIMEOUT_MS,
    });
  }

  /** Returns this member's metrics in Prometheus' text format. */
  metrics(): string {
    return this.#monitor.metrics();
  }

  /** Returns the most important of these metrics as values. */
  health(): Health {
    return this.#monitor.health();
  }

  /**
   * Executes a command. Resolves once a majority has it on disk and this member has applied it. After an error with
   * `outcome` `unknown` the command may have been executed. To retry safely, use a `session()`.
   */
  propose(command: Command, options?: CommandOptions): Promise<Result> {
    return this.#propose(command, options, ({ value }) => this.#resultOf(value));
  }

  /**
   * Like `propose`, but also returns the entry's index and term. They only grow, so they can serve as fencing tokens.
   */
  proposeAt(command: Command, options?: CommandOptions): Promise<Proposed<Result>> {
    return this.#propose(command, options, ({ index, term, value }) => ({
      index,
      term,
      result: this.#resultOf(value),
    }));
  }

  /** Creates only one promise for each command, since promises would otherwise take a quarter of the time. */
  #propose<Value>(
    command: Command,
    options: CommandOptions | undefined,
    convert: (placed: Placed<Applied>) => Value,
  ): Promise<Value> {
    try {
      if (options !== undefined) accept(PROPOSE_OPTIONS, options, 'options');
      // Encoded once and immediately, because the caller may change the command while it waits for room.
      const bytes = this.#translation.encode(command);
      if (options?.waitForRoom === true) return this.#proposeWithRoom(bytes, options, convert);
      return this.#host.propose(bytes, options, convert);
    } catch (error) {
      return Promise.reject(asError(error));
    }
  }

  /** Tries again until there is room, or the time is over. */
  #proposeWithRoom<Value>(
    bytes: Uint8Array,
    { timeoutMs = ROOM_TIMEOUT_MS, ...options }: CommandOptions,
    convert: (placed: Placed<Applied>) => Value,
  ): Promise<Value> {
    return whileRefused({ code: 'TooManyRequests', timeoutMs, everyMs: ROOM_MS }, (leftMs) =>
      this.#host.propose(bytes, { ...options, timeoutMs: leftMs }, convert),
    );
  }

  #resultOf(applied: Applied): Result {
    if (applied.type === 'constant') return applied.result as Result;
    if (applied.type === 'result') return this.#translation.decode(applied.result);
    throw new TypeError(`a command was answered ${applied.type}`);
  }

  /**
   * Runs a linearizable query: it sees every command that was answered before this call. Errors of the query are passed
   * on.
   */
  async read<T>(
    query: (view: ReadOnly<View>) => T & NotAsync<T, 'a query must not be asynchronous'>,
    options: CallOptions = {},
  ): Promise<T> {
    accept(FUNCTION, query, 'query');
    accept(CALL_OPTIONS, options, 'options');
    return valueOf((await this.#host.read(query as Query<View>, options)).value) as T;
  }

  /** Queries this member's own state immediately. It may be stale. */
  readLocal<T>(query: (view: ReadOnly<View>) => T & NotAsync<T, 'a query must not be asynchronous'>): T {
    accept(FUNCTION, query, 'query');
    return valueOf(this.#host.readLocally(query as Query<View>).value) as T;
  }

  /**
   * Opens a session, whose commands are each executed exactly once, however often they are tried. A token continues an
   * earlier session.
   */
  async session(token?: SessionToken, options: CallOptions = {}): Promise<ReplicatedSession<Command, Result>> {
    const propose = (envelope: Envelope, each: CallOptions): Promise<Placed<Applied>> =>
      this.#host.propose(encodeEnvelope(envelope), each);
    accept(CALL_OPTIONS, options, 'options');
    if (token === undefined || token === null) {
      return new ReplicatedSession(propose, this.#translation, await openSession(propose, options), true);
    }
    accept(TOKEN, token, 'token');
    return new ReplicatedSession(propose, this.#translation, token, false);
  }
}

function valueOf(answered: Answered): unknown {
  if (answered.type === 'threw') throw answered.error;
  return answered.value;
}

/**
 * Starts a member that replicates `stateMachine`: alone, or in a cluster with `members` and `name`. Resolves like
 * `startMember`, and throws the same errors.
 */
export async function startReplicated<Command, Result, State, View>(
  options: ReplicatedOptions<Command, Result, State, View>,
  environment: MemberEnvironment = {},
): Promise<Replicated<Command, Result, View>> {
  const resolved = resolveOptions(options, { ...REPLICATED_OPTIONS, ...REFUSED }, 'stateMachine');
  const { codecs: given = {}, check, verifyDeterminism = false } = options;
  const create = checkedFactory(options.stateMachine, 'apply', 'snapshot', 'restore');
  const codecs = {
    command: ownBytes(given.command) ?? jsonCodec<Command>(),
    result: ownBytes(given.result) ?? jsonCodec<Result>(),
    state: stateCodec(given.state),
  };
  const { version = 0, skipEntries: skips = [], compareStatesMs } = options;
  const machine = new ReplicatedMachine({ create, codecs, verifyDeterminism, version, skips });
  const room = new StateRoom();
  const hosted = { machine, revision: () => machine.appliedIndex() };
  const host: ReplicatedHost<View> = await Host.start(
    { ...resolved, state: machineKind(options.stateName), skips },
    () => hosted,
    withSnapshots(options, environment),
  );
  if (compareStatesMs !== null) new StateComparison(host, machine, compareStatesMs).start();
  room.start();
  host.onClose(async () => room.close());
  await host.begin();
  const rules = { codec: given.command, check, isRead: machine.readsCommands };
  return new Replicated(host, {
    encode: (command) => {
      room.check();
      return encodeCommand(command, rules);
    },
    decode: (result) => codecs.result.decode(result),
  });
}
