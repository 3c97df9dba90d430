import { ByteReader, encodeToBytes } from '../../../base/bytes.ts';
import { bool, type FieldSerializer, map, record, varint } from '../../../consensus/codecs.ts';
import { type Codec } from '../../../consensus/replica.ts';
import { type RegisterOutcome, type RegisterRequest, RegistersHost } from '../../../registers/index.ts';
import { readRegisterRequest, rejectionOutcome, writeRegisterRequest } from '../../../registers/request.ts';
import { REGISTER_RULES } from '../../../registers/rules.ts';
import { omitUndefined } from '../../simulation/optional-fields.ts';
import type { Environment, Process } from '../../simulation/protocol.ts';
import type { AgreedMembers } from './agreed-members.ts';
import { HostedProcess } from './hosted.ts';
import type { RegistersInvariants } from './invariants.ts';
import {
  FAST_REGISTER_TIMING,
  type RegistersClientRequest,
  type RegistersMemberStatus,
  type RegistersSimulationOptions,
  SMALL_CHECKPOINTS,
} from './types.ts';

interface PendingRequest {
  readonly id: number;
  readonly request: RegisterRequest;
  /** Whether to retry a write once if its outcome is unknown. The retry reuses the tag (version timestamp). */
  readonly shouldRetry: boolean;
}

const requestCodec: Codec<RegisterRequest> = { encode: writeRegisterRequest, decode: readRegisterRequest };
const PENDING_REQUEST = record<PendingRequest>({ id: varint, request: requestCodec, shouldRetry: bool });

/** How often a process polls whether it has become a member. */
const POLL_US = 20_000;

/** One incarnation of a member, with the replica, host and log that real members run. */
export class RegistersProcess extends HostedProcess implements Process<RegistersMemberStatus> {
  readonly #environment: Environment<RegisterOutcome>;
  readonly #invariants: RegistersInvariants;
  readonly #agreedMembers: AgreedMembers;
  /** Called when a membership change is due. `voters` lists the active voters, as this member sees them. */
  readonly #onChangeDue: (voters: readonly number[]) => void;
  readonly host: RegistersHost;
  /** Pending client requests, by the host's request ID. */
  #pendingRequests = new Map<number, PendingRequest>();
  #lastRequestId = 0;
  #hasReportedStart = false;
  /** False for a spare process, which starts its host only once it is added to the membership. */
  #isHostStarted = false;

  constructor(
    environment: Environment<RegisterOutcome>,
    options: RegistersSimulationOptions,
    invariants: RegistersInvariants,
    agreedMembers: AgreedMembers,
    onChangeDue: (voters: readonly number[]) => void,
  ) {
    super();
    const { member, directory, world, stop } = environment;
    const { timing = FAST_REGISTER_TIMING, rules, limits, buckets, initial, checkpoint = SMALL_CHECKPOINTS } = options;
    this.#environment = environment;
    this.#invariants = invariants;
    this.#agreedMembers = agreedMembers;
    this.#onChangeDue = onChangeDue;
    this.host = new RegistersHost({
      member,
      members: agreedMembers.latest.first,
      directory,
      world,
      timing,
      rules: { ...REGISTER_RULES, ...rules },
      ...omitUndefined({ limits, buckets, initial }),
      segmentBytes: 6 * 1_024,
      checkpoint,
      onAnswer: (id, outcome) => this.#onAnswer(id, outcome),
      onStopped: stop,
    });
  }

  override start(): void {
    this.#syncMembership();
  }

  /** Starts the host once this process is a member. Forwards later membership changes to the host. */
  #syncMembership(): void {
    const knownMembership = this.#agreedMembers.getKnownMembership(this.#environment.member);
    if (knownMembership === null) {
      const { clock } = this.#environment.world;
      return clock.wakeAt(clock.monotonicUs() + POLL_US);
    }
    if (!this.#isHostStarted) this.host.start();
    this.#isHostStarted = true;
    if (knownMembership.epoch > this.host.epoch) this.host.changeMembership(knownMembership);
  }

  get #hasLeft(): boolean {
    return this.#agreedMembers.hasLeft(this.#environment.member);
  }

  override onFrame(from: number, frame: Uint8Array): void {
    if (this.#isHostStarted && !this.#hasLeft) this.host.onFrame(from, frame);
  }

  override onWake(): void {
    if (this.#isHostStarted) this.host.onWake();
  }

  onRequest(id: number, bytes: Uint8Array): void {
    const { request, repeats: shouldRetry } = decodeClientRequest(bytes);
    if (!this.#isHostStarted || this.#hasLeft) return this.#environment.answer(id, rejectionOutcome(request, 'Failed'));
    this.#submit({ id, request, shouldRetry });
  }

  /** Runs one iteration of the event loop. */
  override turn(): void {
    this.#syncMembership();
    if (!this.#isHostStarted) return;
    const { member, world } = this.#environment;
    this.#invariants.expiry.onClock(member, world.clock.wallMs(), this.#agreedMembers.latest.members);
    this.host.turn();
    // A response may have triggered a retry, which must be handled at the same simulated time.
    if (this.host.waiting) this.host.turn();
    this.#changeMembersIfDue();
    if (this.#hasReportedStart || !this.host.running) return;
    this.#hasReportedStart = true;
    this.#invariants.onStarted(this.#environment.member, this.host.memory());
  }

  #changeMembersIfDue(): void {
    if (this.#agreedMembers.isChangeDue && this.host.epoch === this.#agreedMembers.latest.epoch)
      this.#onChangeDue(this.host.status().voting);
  }

  status(): RegistersMemberStatus {
    const status = this.host.status();
    const { member } = this.#environment;
    const isMember = this.#agreedMembers.latest.members.includes(member);
    const isUpToDate = status.membership.epoch === this.#agreedMembers.latest.epoch;
    return { ...status, member, ready: !isMember || (isUpToDate && status.joined && status.bound) };
  }

  /** Saves or restores the state of the process. */
  override serializeFields(field: FieldSerializer): void {
    super.serializeFields(field);
    this.#lastRequestId = field(varint, this.#lastRequestId);
    this.#hasReportedStart = field(bool, this.#hasReportedStart);
    this.#isHostStarted = field(bool, this.#isHostStarted);
    this.#pendingRequests = field(map(varint, PENDING_REQUEST), this.#pendingRequests);
  }

  #submit(pending: PendingRequest): void {
    this.#invariants.onRequest(this.#environment.member, pending.request);
    this.#pendingRequests.set(++this.#lastRequestId, pending);
    this.host.request(this.#lastRequestId, pending.request);
  }

  #onAnswer(hostRequestId: number, outcome: RegisterOutcome): void {
    const pending = this.#pendingRequests.get(hostRequestId);
    if (pending === undefined) return;
    this.#pendingRequests.delete(hostRequestId);
    const { id, request, shouldRetry } = pending;
    if (shouldRetry && request.type === 'write' && outcome.type === 'Unknown' && outcome.tag !== null) {
      return this.#submit({ id, request: { ...request, tag: outcome.tag }, shouldRetry: false });
    }
    const { member } = this.#environment;
    this.#invariants.onResponse(member, request, outcome);
    // This member has been removed, so tell the invariants that any data that only it holds may be lost.
    if (!this.#agreedMembers.latest.members.includes(member)) this.#invariants.onDataLost(member);
    this.#environment.answer(id, outcome);
  }
}

export function encodeClientRequest({ request, repeats }: RegistersClientRequest): Uint8Array {
  return encodeToBytes((writer) => {
    writer.bool(repeats);
    writeRegisterRequest(writer, request);
  });
}

export function decodeClientRequest(bytes: Uint8Array): RegistersClientRequest {
  const reader = new ByteReader(bytes);
  const repeats = reader.bool();
  return { repeats, request: readRegisterRequest(reader) };
}
