import { assert } from '../../../base/assert.ts';
import {
  type FieldSerializer,
  list,
  objectCodec,
  orNull,
  SerializableState,
  serializeNested,
  varint,
} from '../../../consensus/codecs.ts';
import { PBFT_MESSAGE_TYPES, PBFT_RULES, PbftClient, type PbftRules } from '../../../consensus/pbft/index.ts';
import { PbftHost } from '../../../driver/pbft/host.ts';
import type { DiskResult, World } from '../../../world/world.ts';
import type { ClientResponse, Control, Environment, Process } from '../../simulation/protocol.ts';
import type { ClientOperation } from '../../simulation/workloads/workload.ts';
import type { DiskInterceptor } from '../store/bug-hooks.ts';
import { ByzantineMember, Equivocator } from './byzantine.ts';
import { createSigner, encodeFrame, tryDecodeReply } from './frames.ts';
import type { PbftInvariants } from './invariants.ts';
import { decodeOperation, decodeResult, encodeOperation, RegisterStore } from './register-store.ts';
import { FAST_PBFT_TIMING, type PbftMemberStatus, type PbftSimulationOptions, SMALL_PBFT_LOG } from './types.ts';

/**
 * Maximum number of clients per machine. A client's ID combines its index on the machine, the member's ID and the data
 * directory's ID. A replacement disk has a new directory ID, so no client ID is reused after a disk is lost.
 */
const MAX_CLIENTS = 64;
/** All member IDs are below this limit. Any other ID belongs to a client. */
const MEMBER_ID_LIMIT = 32;

const REPLY_TYPE = PBFT_MESSAGE_TYPES.indexOf('reply');

interface ClientSlot {
  readonly client: PbftClient;
  /** ID of the client's pending request, or 0. */
  requestId: number;
}

/**
 * One incarnation of a simulated machine. It hosts a PBFT member, which runs the production code. It also hosts
 * clients, each with its own signing key. The clients are correct even if the member is Byzantine.
 */
export class PbftProcess extends SerializableState implements Process<PbftMemberStatus> {
  readonly #environment: Environment<ClientResponse>;
  readonly #options: PbftSimulationOptions;
  readonly #rules: PbftRules;
  readonly #invariants: PbftInvariants;
  readonly #store = new RegisterStore();
  readonly #host: PbftHost;
  readonly #disk: DiskInterceptor;
  readonly #byzantineMember: ByzantineMember | null;
  /** Rewrites the member's messages after the control command `equivocate`. */
  #equivocator: Equivocator | null = null;
  #clients: ClientSlot[] = [];

  constructor(environment: Environment<ClientResponse>, options: PbftSimulationOptions, invariants: PbftInvariants) {
    super();
    const { member, members, world, stop } = environment;
    // `shape` configures the log window and the checkpoint interval.
    const { timing = FAST_PBFT_TIMING, shape = SMALL_PBFT_LOG, byzantine = [], collusionSeed = 0 } = options;
    this.#environment = environment;
    this.#options = options;
    this.#invariants = invariants;
    this.#rules = { ...PBFT_RULES, ...options.rules };
    const network: World['network'] = { send: (to, frame) => this.#sendFromMember(to, frame) };
    const directDisk: DiskInterceptor = { world, onResult: (_, result) => result };
    this.#disk = options.disk?.(directDisk) ?? directDisk;
    const { window } = shape;
    const send = (to: number, frame: Uint8Array): void => this.#route(to, frame);
    const nowUs = (): number => world.clock.monotonicUs();
    const delayUs = Math.floor((timing.viewTimeoutUs * 4) / 5);
    const isByzantine = byzantine.includes(member);
    this.#byzantineMember = isByzantine
      ? new ByzantineMember({ member, members, byzantine, collusionSeed, window, delayUs, nowUs, send })
      : null;
    this.#host = new PbftHost({
      member,
      members,
      timing,
      shape,
      limits: { batch: 4, underway: 4 },
      seals: createSigner(member),
      service: this.#store,
      rules: this.#rules,
      world: { clock: world.clock, random: world.random, disk: this.#disk.world.disk, network },
      segmentBytes: 16 * 1_024,
      onExecuted: (executed) => invariants.onExecuted(member, executed),
      onStopped: stop,
    });
  }

  get host(): PbftHost {
    return this.#host;
  }

  get isCorrect(): boolean {
    return this.#invariants.isCorrect(this.#environment.member);
  }

  start(): void {
    this.#host.start();
  }

  onFrame(from: number, frame: Uint8Array): void {
    this.#byzantineMember?.onFrame(frame);
    this.#equivocator?.onFrame(frame);
    const reply = frame[0] === REPLY_TYPE ? tryDecodeReply(frame) : null;
    if (reply === null) this.#host.onFrame(from, frame);
    else this.#clients[reply.client % MAX_CLIENTS]?.client.onReply(reply);
  }

  onDisk(token: number, result: DiskResult): void {
    this.#host.onDisk(token, this.#disk.onResult(token, result));
  }

  onWake(): void {}

  onRequest(id: number, bytes: Uint8Array): void {
    // The incarnation number is 0 until the member has started.
    const { boot: incarnation } = this.#host.status();
    const operation = decodeOperation(bytes);
    assert(operation !== null, 'simulated clients send well-formed operations');
    if (incarnation === 0) return this.#environment.answer(id, { completion: 'fail', value: 'starting' });
    if (this.#options.readsUnordered === true && operation.f === 'read') return this.#readLocally(id, operation);
    const slot = this.#clients.find(({ client }) => client.isIdle) ?? this.#newClient(incarnation);
    if (slot === null) return this.#environment.answer(id, { completion: 'fail', value: 'busy' });
    slot.requestId = id;
    slot.client.submit(this.#nowUs(), bytes);
  }

  replicatedState(): Uint8Array {
    return this.#host.state();
  }

  /** After the command `equivocate`, this incarnation sends conflicting messages to the other members. */
  onControl({ type, peer }: Control): void {
    if (type === 'unreachable') return this.#host.onUnreachable(Number(peer));
    if (type !== 'equivocate' || this.#byzantineMember !== null) return;
    this.#invariants.markFaulty(this.#environment.member);
    this.#equivocator ??= this.#newEquivocator();
  }

  #newEquivocator(): Equivocator {
    const { member, members } = this.#environment;
    return new Equivocator({ member, members, isCorrect: (other) => this.#invariants.isCorrect(other) });
  }

  /** Runs one iteration of the process's event loop. */
  turn(): void {
    const nowUs = this.#nowUs();
    for (const { client } of this.#clients) client.onTick(nowUs);
    this.#byzantineMember?.onTick();
    this.#host.turn();
    this.#invariants.onStatus(this.#environment.member, this.#host.status(), this.#byzantineMember?.tamperCount ?? 0);
    let nextUs = Math.min(this.#host.deadlineUs(), this.#byzantineMember?.deadlineUs ?? Number.POSITIVE_INFINITY);
    for (const { client } of this.#clients) nextUs = Math.min(nextUs, client.deadlineUs);
    this.#environment.world.clock.wakeAt(nextUs);
  }

  status(): PbftMemberStatus {
    const { member } = this.#environment;
    const status = this.#host.status();
    const leads = status.active && status.primary === member;
    return { ...status, member, leads, ready: status.phase === 'running', correct: this.isCorrect };
  }

  /** Saves or loads this process's state, depending on the direction of the serializer. */
  serializeFields(field: FieldSerializer): void {
    serializeNested(field, this.#host);
    this.#byzantineMember?.serializeFields(field);
    this.#equivocator = field(orNull(objectCodec(() => this.#newEquivocator())), this.#equivocator);
    for (const [i, requestId] of field(
      list(varint),
      this.#clients.map((slot) => slot.requestId),
    ).entries()) {
      const slot = this.#clients[i] ?? this.#newClient(1);
      assert(slot !== null, 'a loaded process has as many clients as the saved one');
      slot.requestId = requestId;
      slot.client.serializeFields(field);
    }
  }

  /** Adds a client. A client can have only one request in flight, so clients are added on demand. */
  #newClient(incarnation: number): ClientSlot | null {
    const { member, members, directory: directoryId, answer } = this.#environment;
    if (this.#clients.length === MAX_CLIENTS) return null;
    const clientId = (directoryId * MEMBER_ID_LIMIT + member) * MAX_CLIENTS + this.#clients.length;
    const client = new PbftClient({
      client: clientId,
      members,
      signer: createSigner(clientId),
      rules: this.#rules,
      firstTimestamp: incarnation * 2 ** 20,
      retryTimeoutUs: 50_000,
      send: (to, request) => this.#route(to, encodeFrame(request)),
      onResult: (result, timestamp) => {
        this.#invariants.onResultAccepted(clientId, timestamp, result);
        answer(slot.requestId, decodeResult(result));
      },
    });
    const slot: ClientSlot = { client, requestId: 0 };
    this.#clients.push(slot);
    return slot;
  }

  #readLocally(id: number, operation: ClientOperation): void {
    this.#environment.answer(id, decodeResult(this.#store.execute(encodeOperation(operation))));
  }

  /** Sends a message of the member, after any Byzantine tampering. */
  #sendFromMember(to: number, frame: Uint8Array): void {
    if (this.#byzantineMember !== null) return this.#byzantineMember.send(to, frame);
    if (this.#equivocator !== null) {
      for (const rewritten of this.#equivocator.rewrite(to, frame)) this.#route(to, rewritten);
      return;
    }
    this.#invariants.onFrameSent(this.#environment.member, frame);
    this.#route(to, frame);
  }

  /** Delivers a frame to a member, or to the machine on which the client runs. */
  #route(to: number, frame: Uint8Array): void {
    const { member, world } = this.#environment;
    const machine = to < MEMBER_ID_LIMIT ? to : Math.floor(to / MAX_CLIENTS) % MEMBER_ID_LIMIT;
    if (machine === member) this.onFrame(member, frame);
    else world.network.send(machine, frame);
  }

  #nowUs(): number {
    return this.#environment.world.clock.monotonicUs();
  }
}
