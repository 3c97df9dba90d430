/**
 * Lets a member that has lost its data rejoin under a new id. This is the replaced member's side of the protocol
 * (core's consensus/raft/SPEC.md, "Replacement"). A member cannot change its id or directory while running, so each
 * step is recorded in the identity file and takes effect at the next start.
 *
 * A member whose data directory is damaged, or is rejected by the leader, restarts and quarantines its files. It then
 * has no id. When the leader sends it a notice with a new id, it restarts again and joins as a learner.
 */
import {
  type DriverStatus,
  interpretNotice,
  LOG_DAMAGE,
  PolderError,
  protocolOf,
  type ReplacementNotice,
} from '@polder/core/internal';
import { fatalSystemError } from '../../base/system-errors.ts';
import { raceDeadline } from '../../base/waiting.ts';
import type { FileDisk } from '../../storage/disk/file-disk.ts';
import { checkWritable } from '../../storage/disk/free-space.ts';
import { newDirectoryId, REPLACE_ADVICE } from '../../storage/disk/identity.ts';
import type { EmbeddedOptions, HostOptions } from '../options.ts';
import type { AnyRequests } from '../requests.ts';
import type { ClusterMembers } from './cluster-members.ts';

/** Codes of errors after which a data directory can never be used again. */
const UNUSABLE_DIRECTORY_CODES = [...LOG_DAMAGE, 'CorruptIdentity', 'CorruptSnapshot', 'DirectoryReplaced'];
/** Codes after which only an operator may decide on a replacement, because this member's data may be the good copy. */
const OPERATOR_ONLY_CODES = ['DataDiffers', 'MalformedBytes'];
/**
 * The maximum number of consecutive starts. A member that comes back with an empty directory needs three starts to
 * rejoin. If many more are needed, the disk is losing writes.
 */
const MAX_STARTS = 6;
/**
 * How long startup waits to learn whether the leader rejects an empty directory. The leader probes members with empty
 * directories every second.
 */
const VERDICT_TIMEOUT_MS = 1_500;
/** How long startup waits for a new member id. */
const ADMISSION_TIMEOUT_MS = 10_000;
/**
 * How long a removed member waits for a notice about a successor. Such a notice means that the member was replaced, not
 * removed by an operator.
 */
const SUCCESSOR_NOTICE_TIMEOUT_MS = 5_000;

/** Marks options whose `replace` is not, or no longer, an operator's request. */
const IS_AUTOMATIC = Symbol('isAutomatic');

type Settings = Pick<EmbeddedOptions, 'autoReplace' | 'replace'>;

/** What the replaced member's side needs from its member. */
export interface ReplacedMember {
  readonly options: Pick<HostOptions, keyof Settings | 'self' | 'members' | 'join' | 'logger' | 'clock'>;
  readonly clusterMembers: Pick<ClusterMembers, 'members' | 'nameOf' | 'setJoinInstructions'>;
  readonly requests: Pick<AnyRequests, 'transferLeadership' | 'waitUntil'>;
  readonly catchUp: { readonly isDone: boolean };
  status(): DriverStatus;
  onStopped(error: Error): void;
}

export type ReplacedDisk = Pick<
  FileDisk,
  'identity' | 'onLost' | 'recordMemberId' | 'updateIdentity' | 'updateIdentityDurably'
>;

/**
 *   starting ──► running ──► recordingSuccessor ──► requesting ──┐
 *   awaitingId ──────────────────────────────────────────────────┴──► stopped, which any state may also reach
 */
type State =
  | { readonly type: 'starting' | 'running' | 'recordingSuccessor' }
  | { readonly type: 'requesting' | 'awaitingId'; readonly newDirectoryId: number }
  | { readonly type: 'stopped'; readonly newDirectoryId: number; readonly error: Error };

/** The error with which a self-replacing member stops. */
export class ReplacementStopError extends PolderError {
  /** Whether the next start continues the replacement. */
  shouldRestart: boolean;
  /** What happened, for the log. Unlike `message`, it contains no instructions for the operator. */
  readonly summary: string;
  /** Whether the next start still acts on an operator's request. */
  isOperatorRequest = false;

  constructor(cause: PolderError, shouldRestart: boolean, summary = `This member stopped with ${cause.code}`) {
    super(cause.code, cause.message, { cause: cause.cause });
    this.shouldRestart = shouldRestart;
    this.summary = summary;
  }
}

export function isUnusableDirectory({ code }: PolderError): boolean {
  return UNUSABLE_DIRECTORY_CODES.includes(code);
}

/**
 * Returns whether self-replacement is enabled. `autoReplace` needs peers, because a lone member has nobody to readmit
 * it, and its files are the only copy of the data.
 */
export function mayReplaceItself({ autoReplace, replace }: Settings, hasPeers = true): boolean {
  return replace === true || (autoReplace === true && hasPeers);
}

/** Validates `replace` and `autoReplace`. Throws `InvalidOptions` or `NeedsRaft`. */
export function checkReplacementOptions(options: HostOptions): void {
  if (!mayReplaceItself(options)) return;
  const { consensus, state, dataDirectory, network, self } = options;
  const option = options.replace === true ? 'replace' : 'autoReplace';
  if (protocolOf(consensus).signs) {
    throw new PolderError('NeedsRaft', `A cluster that runs PBFT cannot replace members. Omit ${option}.`);
  }
  if (state === 'store' && dataDirectory !== undefined && network === undefined && self.peerPort !== undefined) return;
  const requirement = 'a member started by startMember, with a dataDirectory and a peerPort';
  throw new PolderError('InvalidOptions', `${option} needs ${requirement}. The member was not started.`);
}

/**
 * If `error` is a step of a replacement, returns the options with which to restart the member. Returns null if the
 * member stopped for another reason.
 */
export function optionsToRejoin<Options extends Settings>(options: Options, error: unknown): Options | null {
  if (!(error instanceof ReplacementStopError && error.shouldRestart)) return null;
  // The member had a cluster, so it must not treat the empty directory as a first start.
  const next = error.code === 'DirectoryLost' ? { ...options, replace: true } : options;
  return next.replace === true && !error.isOperatorRequest ? { ...next, [IS_AUTOMATIC]: true } : next;
}

/** Starts a member, and restarts it for each step of its replacement. */
export async function startWithReplacement<
  Options extends Settings & { readonly dataDirectory?: string | null },
  Result,
>(options: Options, start: (options: Options) => Promise<Result>): Promise<Result> {
  for (let startCount = 1, currentOptions = options; ; startCount++) {
    try {
      return await start(currentOptions);
    } catch (error) {
      const nextOptions = optionsToRejoin(currentOptions, error);
      if (nextOptions === null) throw error;
      if (startCount % MAX_STARTS === 0) await requireRoom(options.dataDirectory);
      // The disk may have got its room only now, so the first series of starts proves nothing.
      if (startCount === 2 * MAX_STARTS) throw error;
      currentOptions = nextOptions;
    }
  }
}

/** Each step of a replacement is recorded in the data directory, so a full disk makes it repeat. */
async function requireRoom(dataDirectory: string | null | undefined): Promise<void> {
  try {
    if (typeof dataDirectory === 'string') await checkWritable(dataDirectory);
  } catch (cause) {
    throw fatalSystemError('This member cannot be replaced', cause);
  }
}

export class SelfReplacement {
  readonly #host: ReplacedMember;
  readonly #disk: ReplacedDisk;
  readonly #successorNotice = Promise.withResolvers<void>();
  #state: State = { type: 'starting' };
  /** Whether `replace` was given and has not been answered yet. Such a request need not wait for the cooldown. */
  isOperatorRequest: boolean;

  constructor(host: ReplacedMember, disk: ReplacedDisk) {
    this.#host = host;
    this.#disk = disk;
    this.isOperatorRequest = host.options.replace === true && !(IS_AUTOMATIC in host.options);
    disk.onLost((error) => host.onStopped(error));
    if (disk.identity.replaces !== true || disk.identity.number !== undefined) return;
    this.#state = { type: 'awaitingId', newDirectoryId: disk.identity.directory };
    const hint = 'That needs a majority without this member. If it takes a long time, the log of the leader says why';
    const message = `This member is waiting for the leader to admit it in place of its former identity. ${hint}.`;
    host.clusterMembers.setJoinInstructions(message);
    host.options.logger.warn({ code: 'AwaitsAdmission' }, `replacement: ${message}`);
  }

  /** The id of the data directory that needs a new member id, or 0 if this member is not requesting a replacement. */
  get newDirectoryId(): number {
    return 'newDirectoryId' in this.#state ? this.#state.newDirectoryId : 0;
  }

  /** Whether this member has no id yet, and so talks to no peer. */
  get isAwaitingId(): boolean {
    return this.newDirectoryId === this.#disk.identity.directory;
  }

  get #isEnabled(): boolean {
    const { options, clusterMembers } = this.#host;
    return mayReplaceItself(options, clusterMembers.members.length !== 1);
  }

  /**
   * Requests a replacement, but keeps voting until the leader has removed this member. Used when the log is intact but
   * other data is corrupt. Voting continues because several members may be damaged at the same time, and the quorum
   * would be lost if they all stopped.
   */
  async requestWhileRunning(damage: PolderError): Promise<void> {
    const before = this.#state;
    // A leader cannot admit itself.
    if (before.type === 'requesting' && this.#host.status().role === 'leader')
      this.#host.requests.transferLeadership().catch(() => undefined);
    if (!this.#isEnabled || (before.type !== 'starting' && before.type !== 'running')) return;
    const recording: State = { type: 'recordingSuccessor' };
    this.#state = recording;
    // The write also serves as a check, because it fails if the whole directory is gone. Without that check, the leader
    // could admit a directory that will never exist, and then block replacements for an hour.
    const { successor = newDirectoryId() } = this.#disk.identity;
    const isDurable = await this.#disk.updateIdentityDurably({ successor });
    if (this.#state !== recording) return;
    this.#state = isDurable ? { type: 'requesting', newDirectoryId: successor } : before;
    const fields = { code: 'AwaitsAdmission', reason: damage.code };
    if (isDurable) this.#host.options.logger.warn(fields, 'replacement: asking the leader to replace this member');
  }

  /** Called regularly while nothing is known to be damaged. Ends an operator's request if this member works. */
  onIntact(): void {
    if (!this.isOperatorRequest || this.#state.type !== 'running' || !this.#host.catchUp.isDone) return;
    this.isOperatorRequest = false;
    const message =
      'This member was not replaced, because its data is usable. To replace it anyway, empty its data directory first.';
    this.#host.options.logger.warn({ code: 'NotReplaced' }, `replacement: ${message}`);
  }

  onNotice(notice: ReplacementNotice): void {
    const { options } = this.#host;
    const { phase, registered, cluster = 0 } = this.#host.status();
    // Until the log is read, this member does not know its cluster. The leader sends the notice again.
    if (phase === 'opening' && this.#state.type !== 'stopped') return;
    const verdict = interpretNotice(notice, {
      member: this.isAwaitingId ? null : options.self.id,
      directory: this.#disk.identity.directory,
      cluster,
      isFounding: this.#isEnabled && !registered && options.join !== true,
    });
    if (verdict === 'admitted') this.#onAdmitted(notice.member);
    else if (verdict === 'superseded') this.#onSuperseded(notice.member);
  }

  #onAdmitted(memberId: number): void {
    if (this.#state.type === 'stopped') return;
    this.isOperatorRequest = false;
    this.#disk.recordMemberId(memberId);
    const summary = `The leader has admitted this member with the new ID ${memberId}`;
    const cause = new PolderError('Admitted', `${summary}. Start it again to join.`);
    this.#host.onStopped(new ReplacementStopError(cause, true, summary));
  }

  #onSuperseded(memberId: number): void {
    const failure = this.#state.type === 'stopped' ? this.#state.error : null;
    if (failure === null) {
      const reason = `${this.#host.options.self.name} is member ${memberId} of its cluster, but with a different data directory`;
      const message = `${reason}. Start it with that directory. ${REPLACE_ADVICE}`;
      this.#host.onStopped(new PolderError('DirectoryReplaced', message));
    } else if (failure instanceof ReplacementStopError && !failure.shouldRestart) {
      this.#disk.updateIdentity({ unusable: failure.code });
      failure.shouldRestart = true;
      this.#successorNotice.resolve();
    }
  }

  /** Must be called when the member fails, before its disk closes. Returns the error with which the member stops. */
  onFailure(cause: Error): Error {
    if (this.#state.type === 'stopped') return this.#state.error;
    const error = this.#prepareRestart(cause);
    if (error instanceof ReplacementStopError) error.isOperatorRequest = this.isOperatorRequest;
    this.#state = { type: 'stopped', newDirectoryId: this.newDirectoryId, error };
    return error;
  }

  #prepareRestart(error: Error): Error {
    // Raft reports `DataDiffers` as a failed assertion, which is no `PolderError`.
    const { code = '' } = error as { code?: string };
    if (this.#isEnabled && this.isOperatorRequest && OPERATOR_ONLY_CODES.includes(code))
      return this.#markUnusable(new PolderError(code, error.message));
    if (!(error instanceof PolderError) || error instanceof ReplacementStopError) return error;
    if (error.code === 'Removed' && mayReplaceItself(this.#host.options)) return new ReplacementStopError(error, false);
    if (!this.#isEnabled) return error;
    // A corrupt snapshot leaves the log and its votes intact, so a restart can repair the state from a peer's snapshot.
    // During startup, however, this error means that no peer could supply a snapshot, so do not restart.
    if (error.code === 'CorruptSnapshot')
      return this.#state.type !== 'starting' ? new ReplacementStopError(error, true) : error;
    if (isUnusableDirectory(error)) return this.#markUnusable(error);
    return error.code === 'DirectoryLost' ? new ReplacementStopError(error, true) : error;
  }

  #markUnusable(error: PolderError): ReplacementStopError {
    this.#disk.updateIdentity({ unusable: error.code });
    return new ReplacementStopError(error, true);
  }

  /**
   * Waits briefly for the leader to accept or reject an empty directory, so that the caller does not get a member that
   * is about to restart.
   */
  async waitForVerdict(): Promise<void> {
    if (this.#state.type === 'starting') this.#state = { type: 'running' };
    if (!this.isAwaitingId && !this.#isEnabled) return;
    const timeoutMs = this.isAwaitingId ? ADMISSION_TIMEOUT_MS : VERDICT_TIMEOUT_MS;
    await this.#host.requests.waitUntil(({ lastIndex }) => lastIndex > 0, { timeoutMs }).catch(() => undefined);
  }

  /** Called before a failed member closes its connections. */
  async waitForSuccessorNotice(failure: ReplacementStopError): Promise<void> {
    if (failure.shouldRestart) return;
    const deadline = { timeoutMs: SUCCESSOR_NOTICE_TIMEOUT_MS };
    await raceDeadline(this.#host.options.clock, deadline, this.#successorNotice.promise, () => undefined);
  }
}
