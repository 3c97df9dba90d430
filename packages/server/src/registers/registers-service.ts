/**
 * A promise-based API for a member's registers (the store with per-request consistency levels). If the register engine
 * fails, the rest of the member keeps running.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { findConfiguredMember, type Network, type PolderError, VectorClock } from '@polder/core/internal';
import type { HostStatus, RegisterOutcome, RegisterRequest } from '@polder/core/registers';
import { findWriteOptionsProblem, getRetryTag, isWrite } from '@polder/core/registers/internal';
import { CHANNELS } from '../base/channels.ts';
import { asError } from '../base/errors.ts';
import type { Host } from '../host/host.ts';
import type { PlannedChange } from '../host/membership/membership-service.ts';
import type { Exposition } from '../metrics/exposition.ts';
import { recordSpanError, startRegisterSpan } from '../metrics/tracing.ts';
import type { SectionSource } from '../storage/backup/backup.ts';
import { realFileSystem } from '../storage/disk/file-system.ts';
import { openRegistersSection } from './backup.ts';
import { Capacity, type MemberSpace } from './capacity.ts';
import { Drain, type DrainHost } from './drain.ts';
import { type EngineOptions, type MemberHost, RegistersEngine } from './engine.ts';
import { adviceFor, NOT_OPEN_REASON, RegisterError, type RegisterErrorCode } from './error.ts';
import { type ClusterView, MembershipSynchronizer } from './membership-synchronizer.ts';
import { RegisterMetrics } from './metrics.ts';
import { formatTag } from './tag.ts';

const TOO_FEW_COPIES_MESSAGE =
  'Too few members have confirmed the write in time. It needs a majority by default. To write in a minority, name the level "eventual", and no copies.';
const POLL_INTERVAL_MS = 20;
/** Maximum number of requests held until a new member's registers are ready. Further requests fail immediately. */
const MAX_HELD_REQUESTS = 1_024;

type SuccessOutcome = Exclude<RegisterOutcome, { type: 'NotApplied' | 'Unknown' }>;

interface PendingRequest {
  readonly request: RegisterRequest;
  readonly resolve: (result: SuccessOutcome) => void;
  readonly reject: (error: RegisterError) => void;
}

/** One opening of the registers, which lasts until they are closed. */
interface Opening {
  /** Resolves with null if the engine could not open. */
  readonly engine: Promise<RegistersEngine | null>;
  /** Resolves once the disk has to wait. */
  readonly firstShortage: Promise<void>;
  readonly controller: AbortController;
}

export type ClusterMemberHost = MemberHost &
  ClusterView &
  DrainHost &
  Pick<Host<never, never, never, never>, 'admission' | 'addressesOf' | 'delays' | 'telemetry'>;

export interface ServiceOptions extends Pick<EngineOptions, 'buckets' | 'initial' | 'fileSystem' | 'volume'> {
  /** The initial members, if this member is one of them, or null if it joined the cluster later. */
  readonly initialMembers: readonly number[] | null;
  readonly space: MemberSpace;
  /** Commits an entry without an effect to the cluster's log. */
  readonly commitBarrier: () => Promise<unknown>;
}

/**
 * Returns the ids of the initial members, or null if this member is not one of them. That set is the register store's
 * identity. The member list in the options is not enough to find the set: it may omit initial members, or name members
 * that joined later. So the cluster's configuration is used too, in which initial members have the data directory ID 0.
 */
export function findInitialMembers(member: ClusterMemberHost): readonly number[] | null {
  const { options } = member;
  const { configuration } = member.status();
  const isInitialMember = (id: number): boolean =>
    id < configuration.nextMember && (findConfiguredMember(configuration, id)?.directory ?? 0) === 0;
  const knownIds = [...configuration.members, ...options.members].map(({ id }) => id);
  const initialMembers = [...new Set(knownIds)].filter(isInitialMember);
  return initialMembers.includes(options.self.id) ? initialMembers : null;
}

/** Whether a request is a write that may be acknowledged before a majority has it. */
function mayBeHeldAlone(request: RegisterRequest): boolean {
  return isWrite(request) && (request.level !== 'strong' || request.degradeTo !== null);
}

async function stopEngine(opening: Opening | null): Promise<void> {
  opening?.controller.abort();
  await (await opening?.engine)?.stop();
}

export class RegistersService {
  readonly metrics = new RegisterMetrics();
  readonly #memberHost: ClusterMemberHost;
  readonly #options: Omit<ServiceOptions, 'initialMembers'>;
  readonly #synchronizer: MembershipSynchronizer;
  readonly #drain: Drain;
  readonly #network: Network;
  readonly #capacity: Capacity;
  readonly #pendingRequests = new Map<number, PendingRequest>();
  #lastId = 0;
  #heldRequestCount = 0;
  #isStopped = false;
  #engine: RegistersEngine | null = null;
  /** Null while this member has no registers. */
  #opening: Opening | null = null;
  /** The shortage that has delayed the opening. The registers count as failed until they are open. */
  #openingShortage: Error | null = null;
  #failure: Error | null = null;
  #hasData = false;

  private constructor(memberHost: ClusterMemberHost, options: Omit<ServiceOptions, 'initialMembers'>) {
    this.#memberHost = memberHost;
    this.#options = options;
    this.#capacity = new Capacity(options.space, () => this.usage.memoryBytes);
    this.#network = memberHost.links.openChannel(CHANNELS.registers, (...args) => this.#engine?.receive(...args));
    this.#drain = new Drain(memberHost, {
      getFinalVector: () => this.#getFinalVector(),
      findHolders: (vector) => (this.failure === null ? (this.#engine?.view.findHolders(vector) ?? []) : []),
      commitBarrier: options.commitBarrier,
    });
    this.#synchronizer = new MembershipSynchronizer(memberHost, memberHost.options.self.id, {
      status: () => this.status(),
      changeMembership: (membership) => this.#engine?.changeMembership(membership),
      open: (initialMembers) => this.#open(initialMembers),
      close: () => void this.#closeUntilAdded(),
    });
  }

  /** Begins to read the registers' log. Requests are held until it has been read. */
  static start(memberHost: ClusterMemberHost, { initialMembers, ...options }: ServiceOptions): RegistersService {
    const service = new RegistersService(memberHost, options);
    memberHost.onClose(async () => {
      service.#stop();
      await stopEngine(service.#opening);
    });
    if (initialMembers !== null) service.#open(memberHost.machine.registers?.first ?? initialMembers);
    service.#synchronizer.check();
    return service;
  }

  /** Resolves once the registers' log has been read, or once reading it has failed or met a shortage; see `failure`. */
  async waitUntilOpen(): Promise<void> {
    await Promise.race([this.#opening?.engine, this.#opening?.firstShortage]);
  }

  /** Opens the registers, unless they are already open. */
  #open(initialMembers: readonly number[]): void {
    if (this.#opening !== null || this.#isStopped) return;
    const { space: _, ...options } = this.#options;
    const controller = new AbortController();
    const { signal } = controller;
    const firstShortage = Promise.withResolvers<void>();
    const engine = RegistersEngine.open(this.#memberHost, {
      ...options,
      fileSystem: this.#memberHost.telemetry.disk.instrument(options.fileSystem ?? realFileSystem, false),
      initialMembers,
      isOutOfMemory: () => this.#capacity.isOutOfMemory,
      network: this.#network,
      onResponse: (id, outcome) => this.#onResponse(id, outcome),
      onFailure: (error) => this.#fail(error),
      onShortage: ({ reason }) => {
        if (this.#engine === null) this.#openingShortage = new Error(reason);
        firstShortage.resolve();
      },
      signal,
    })
      .catch((error: unknown) => {
        if (!signal.aborted) this.#fail(asError(error));
        return null;
      })
      .then((opened) => {
        this.#openingShortage = null;
        if (!signal.aborted) this.#engine = opened;
        return opened;
      });
    this.#opening = { engine, firstShortage: firstShortage.promise, controller };
  }

  /**
   * Closes the registers of a member that is waiting to be added to a cluster. The data stays on disk, and is used
   * again once the member joins.
   */
  async #closeUntilAdded(): Promise<void> {
    const opening = this.#opening;
    this.#engine?.cancelNow(this.#pendingRequests.keys());
    this.#engine = null;
    this.#opening = null;
    await stopEngine(opening);
  }

  /** Whether this member has registers, even if they have failed. */
  get hasRegisters(): boolean {
    return this.#opening !== null;
  }

  /** Returns why a membership change must wait for the registers, or null if it is safe. */
  findChangeBlocker(change: PlannedChange): PolderError | null {
    return this.#synchronizer.findChangeBlocker(change) ?? this.#drain.findChangeBlocker(change);
  }

  #getFinalVector(): VectorClock | null {
    // Failed registers can hand nothing over.
    if (!this.hasRegisters || this.failure !== null) return VectorClock.empty;
    const isWriting = [...this.#pendingRequests.values()].some(({ request }) => mayBeHeldAlone(request));
    return isWriting ? null : (this.status()?.vector ?? null);
  }

  /**
   * Executes a request, or throws `RegisterError`. The engine enforces the timeout. Cancellation through `signal` is
   * best effort.
   */
  async execute(request: RegisterRequest, signal: AbortSignal | undefined): Promise<SuccessOutcome> {
    const meter = this.metrics.begin(request);
    this.#memberHost.delays.onUsed();
    const span = startRegisterSpan(this.#memberHost.options.self.name, request.type, request.level);
    try {
      const result = await this.#submit(this.#mustHold(request) ? await this.#hold(request, signal) : request, signal);
      meter.recordSuccess(result.level);
      span?.setAttribute('polder.served_level', result.level);
      return result;
    } catch (error) {
      if (error instanceof RegisterError) meter.recordFailure(error.outcome);
      if (span !== null) recordSpanError(span, error instanceof RegisterError ? error.code : 'Error');
      throw error;
    } finally {
      span?.end();
    }
  }

  /** Whether this member has yet to open its registers, or to fetch the data that the request needs. */
  #mustHold(request: RegisterRequest): boolean {
    if (this.#isStopped || this.failure !== null) return false;
    return this.#engine === null || (isWrite(request) ? this.#isLookingForLostWrites : this.#isFetchingData);
  }

  /** Whether a peer is about to report writes that a damaged log has lost. A new write would reuse their numbers. */
  get #isLookingForLostWrites(): boolean {
    const status = this.#engine?.view.isLogSuspect === true ? this.status() : null;
    return status?.stalenessMs === null && status.away.length === 0;
  }

  /** Holds a request until it can be served or its timeout expires. Returns the request with its remaining timeout. */
  async #hold(request: RegisterRequest, signal: AbortSignal | undefined): Promise<RegisterRequest> {
    if (this.#heldRequestCount >= MAX_HELD_REQUESTS) return request;
    const deadlineMs = performance.now() + request.timeoutUs / 1_000;
    const remainingMs = (): number => deadlineMs - performance.now();
    this.#heldRequestCount++;
    while (this.#mustHold(request) && signal?.aborted !== true && remainingMs() > 0)
      await sleep(Math.min(POLL_INTERVAL_MS, remainingMs()));
    this.#heldRequestCount--;
    return { ...request, timeoutUs: Math.max(1, Math.floor(remainingMs() * 1_000)) };
  }

  #submit(request: RegisterRequest, signal: AbortSignal | undefined): Promise<SuccessOutcome> {
    const engine = this.#engine;
    const rejection = this.#earlyRejection(request, signal);
    if (rejection !== null || engine === null)
      return Promise.reject(rejection ?? this.#rejectionError(request, this.hasRegisters ? 'Starting' : 'NotServed'));
    const id = ++this.#lastId;
    const cancel = (): void => engine.cancel(id);
    const response = new Promise<SuccessOutcome>((resolve, reject) => {
      this.#pendingRequests.set(id, { request, resolve, reject });
    });
    signal?.addEventListener('abort', cancel, { once: true });
    engine.request(id, request);
    return response.finally(() => signal?.removeEventListener('abort', cancel));
  }

  #earlyRejection(request: RegisterRequest, signal: AbortSignal | undefined): RegisterError | null {
    if (this.#isStopped || (this.#drain.isDraining && mayBeHeldAlone(request)))
      return this.#rejectionError(request, 'Stopped');
    if (this.failure !== null) return this.#rejectionError(request, 'Failed');
    if (signal?.aborted === true) return this.#rejectionError(request, 'Cancelled');
    if (!isWrite(request) && this.#isFetchingData) return this.#rejectionError(request, 'NotServed');
    // Deletions are always accepted, because they free space later.
    const needsSpace = isWrite(request) && request.value !== null;
    return needsSpace && this.#capacity.fullReason !== null ? this.#rejectionError(request, 'NoSpace') : null;
  }

  /**
   * Whether this newly added member is still fetching its registers. Until it has finished, reads would wrongly report
   * keys as missing.
   */
  get #isFetchingData(): boolean {
    const status = this.#hasData ? null : this.status();
    if (status === null) return false;
    this.#hasData = status.joined || status.membership.first.includes(this.#memberHost.options.self.id);
    return !this.#hasData;
  }

  /** Returns the engine's status, or null if the registers are not open. */
  status(): HostStatus | null {
    return this.#engine?.status() ?? null;
  }

  /** The error that stopped the registers or keeps them from opening, or null. */
  get failure(): Error | null {
    return this.#failure ?? this.#openingShortage;
  }

  /** Returns why clients should use another member's registers, or null if these are ready. */
  whyNotReady(status = this.status()): string | null {
    if (this.failure !== null) return `the registers have failed: ${this.failure.message}`;
    if (status === null) return NOT_OPEN_REASON;
    if (status.isShortOfMemory)
      return "the memory has no room for the other members' writes, so reads are out of date. Restart this member with more memory";
    if (this.isDiskFull) return "the disk has no room for the other members' writes. Free some space";
    if (this.#engine?.isBacklogged === true) return "the disk hangs, so the other members' writes are dropped";
    return status.hasEverJoined
      ? null
      : 'this data directory is new, and must first fetch the registers of the other members';
  }

  /** Returns why values are rejected with `NoSpace`, and the remedy, or null if they are accepted. */
  whyFull(): string | null {
    const { fullReason } = this.#capacity;
    if (fullReason === null) return null;
    const away = (this.status()?.away ?? []).map((id) => this.#nameOf(id)).join(', ');
    if (away === '') return fullReason;
    return `${fullReason} Expired values and tombstones take room while a member is away: start or remove ${away}.`;
  }

  get isShortOfMemory(): boolean {
    return this.#engine?.view.isShortOfMemory ?? false;
  }

  get isInMinority(): boolean {
    return this.#engine?.view.isInMinority ?? false;
  }

  get isSlow(): boolean {
    return this.#memberHost.delays.whySlow !== null;
  }

  get isDiskFull(): boolean {
    return this.#engine?.isDiskFull ?? false;
  }

  get sizeBytes(): number {
    return this.#engine?.sizeBytes ?? 0;
  }

  get usage(): { readonly liveBytes: number; readonly memoryBytes: number } {
    return this.#engine?.view.usage ?? { liveBytes: 0, memoryBytes: 0 };
  }

  /** Returns null if this member has no working registers. */
  async openBackup(signal: AbortSignal): Promise<SectionSource | null> {
    await this.waitUntilOpen();
    const engine = this.#engine;
    if (engine === null || this.failure !== null || this.#isStopped) return null;
    return openRegistersSection(engine, this.#options.buckets ?? [], signal);
  }

  #nameOf(id: number): string {
    return this.#memberHost.addressesOf(id)?.name ?? `member ${id}`;
  }

  /** Returns the message of an error, if this member knows more than its code says. */
  #explain(request: RegisterRequest, code: RegisterErrorCode): { readonly message?: string } {
    const message = this.#findDetails(request, code);
    return message === null ? {} : { message };
  }

  #findDetails(request: RegisterRequest, code: RegisterErrorCode): string | null {
    switch (code) {
      case 'Failed':
        return (
          this.failure && `The registers of this member have failed (${this.failure.message}). Ask another member.`
        );
      case 'Stopped':
        return this.#isStopped ? null : 'This member is being removed. Ask another one.';
      case 'NoSpace':
        return this.whyFull();
      case 'BucketMismatch':
        return 'key' in request ? `${adviceFor(code)} The key is ${JSON.stringify(request.key)}.` : null;
      case 'InvalidRequest':
        return findWriteOptionsProblem(request, this.status()?.membership.voters.length ?? 1);
      default:
        return null;
    }
  }

  writeMetrics(out: Exposition): void {
    const { sizeBytes, usage } = this;
    const peerLags = (this.#engine?.view.peerProgress() ?? []).flatMap(({ member, lagWrites }) =>
      lagWrites === null ? [] : [[{ peer: this.#nameOf(member) }, lagWrites] as const],
    );
    const { fullRatio } = this.#capacity;
    const failed = this.failure !== null;
    this.metrics.write({ status: this.status(), failed, sizeBytes, usage, fullRatio, peerLags }, out);
  }

  /**
   * Creates the error for a rejected request. The outcome is unknown in two cases: the request is a write and
   * `mayHaveApplied` is set, or the request retries an earlier write, which may have taken effect.
   */
  #rejectionError(request: RegisterRequest, code: RegisterErrorCode, mayHaveApplied = false): RegisterError {
    const retriedTag = getRetryTag(request);
    const outcome = retriedTag !== null || (mayHaveApplied && isWrite(request)) ? 'unknown' : 'notApplied';
    const tag = retriedTag === null ? null : formatTag(retriedTag);
    return new RegisterError(code, outcome, { tag, ...this.#explain(request, code) });
  }

  #onResponse(id: number, outcome: RegisterOutcome): void {
    const pendingRequest = this.#pendingRequests.get(id);
    this.#pendingRequests.delete(id);
    if (outcome.type !== 'NotApplied' && outcome.type !== 'Unknown') return pendingRequest?.resolve(outcome);
    const { reached } = outcome;
    const code = this.#isStopped && outcome.code === 'Cancelled' ? 'Stopped' : outcome.code;
    if (outcome.type === 'NotApplied')
      return pendingRequest?.reject(
        new RegisterError(code, 'notApplied', { reached, ...this.#explain(pendingRequest.request, code) }),
      );
    const tag = outcome.tag === null ? null : formatTag(outcome.tag);
    const lacksCopies = code === 'TimedOut' && pendingRequest !== undefined && 'copies' in pendingRequest.request;
    const details = lacksCopies ? { message: TOO_FEW_COPIES_MESSAGE } : {};
    pendingRequest?.reject(new RegisterError(code, 'unknown', { reached, tag, ...details }));
  }

  #fail(error: Error): void {
    if (this.#failure !== null || this.#isStopped) return;
    this.#failure = error;
    this.#memberHost.options.logger.error({ err: error }, 'the registers have failed; the replicated store continues');
    // Fail the requests that the engine can no longer complete.
    for (const { request, reject } of this.#pendingRequests.values())
      reject(this.#rejectionError(request, 'Failed', true));
    this.#pendingRequests.clear();
    void this.#engine?.stop();
  }

  #stop(): void {
    this.#isStopped = true;
    this.#synchronizer.stop();
    this.#engine?.cancelNow(this.#pendingRequests.keys());
  }
}
