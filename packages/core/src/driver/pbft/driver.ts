/**
 * Runs a PBFT member with a state machine, with the same interface as the Raft and Paxos driver (`../driver.ts`):
 *
 *   callers ──► requests ──► PBFT clients ──► members ──► f + 1 equal receipts ──► this member catches up ──► callers
 *
 * A receipt is a member's digest of the results. The caller trusts only this member: the response is computed
 * here, and the receipts prove that the other members computed the same.
 */

import { assert } from '../../base/assert.ts';
import { ByteReader, encodeToBytes, equalBytes } from '../../base/bytes.ts';
import { PolderError } from '../../base/error.ts';
import { fixedClusterId } from '../../consensus/cluster-identity.ts';
import { type FieldSerializer, list, map, SerializableState, serializeNested, varint } from '../../consensus/codecs.ts';
import { initialConfiguration } from '../../consensus/configuration.ts';
import type { LogView } from '../../consensus/log-view.ts';
import {
  PBFT_MESSAGE_TYPES,
  type PbftOptions,
  type PbftSizes,
  type PbftTiming,
  type Request,
  readPbftMessage,
  type Signer,
  writePbftMessage,
} from '../../consensus/pbft/index.ts';
import type { Configuration, MembershipChange, Rejection } from '../../consensus/replica.ts';
import type { StateMachine } from '../../consensus/state-machine.ts';
import { DEFAULT_TIMING, type Timing } from '../../consensus/timing.ts';
import type { LogEnd } from '../../log/index.ts';
import type { DiskResult, Network } from '../../world/world.ts';
import type { DriverOptions, DriverStatus } from '../options.ts';
import type { OpenSnapshot } from '../snapshots.ts';
import { StallDetector } from '../stall-detector.ts';
import { ByzantineBehavior, type ByzantineFault } from './byzantine-faults.ts';
import { decodeCommandBatch, decodeReceipt, Executor, MEMBER_ID_RANGE } from './executor.ts';
import { PbftHost, type PbftHostOptions, type PbftHostStatus } from './host.ts';
import { CLIENT_POOL_SIZE, type ConfirmedBatch, confirmedBatchCodec, RequestBatcher } from './requests.ts';

/** The lowest client ID. Member IDs are below it. */
const FIRST_CLIENT_ID = MEMBER_ID_RANGE;
const MAX_MEMBERS = 16;
/**
 * Client IDs include the data directory's random ID, modulo this value. A wiped member therefore gets new client IDs.
 * It cannot reuse the old IDs, because it has lost their request timestamps.
 */
const DIRECTORY_ID_MODULUS = 2 ** 24;
/** Fraction of the view timeout for which the `slow` fault delays requests. */
const SLOW_DELAY_FRACTION = 0.9;
/** Number of sequence numbers between two checkpoints. Each checkpoint writes the whole state. */
const CHECKPOINT_INTERVAL = 256;
/** Maximum number of votes in a NEW-VIEW message. The message must fit into one frame, and its size is O(members²). */
const NEW_VIEW_VOTES_MAX = 16 * 16 * 128;
/** How many times the view timeout may double while views make no progress. */
const MAX_BACKOFF_DOUBLINGS = 5;
const CLUSTER_ID_RETRY_US = 100_000;
const NEVER = Number.POSITIVE_INFINITY;
const REPLY_TAG = PBFT_MESSAGE_TYPES.indexOf('reply');

type CommonOptions<Result, Query, Answer> = Pick<
  DriverOptions<never, Result, Query, Answer>,
  | 'member'
  | 'directory'
  | 'world'
  | 'timekeeper'
  | 'clients'
  | 'queryCodec'
  | 'segmentBytes'
  | 'logRules'
  | 'drawClusterId'
  | 'isClusterIdAwaited'
>;

export interface PbftDriverOptions<Result, Query, Answer>
  extends CommonOptions<Result, Query, Answer>,
    Pick<PbftOptions, 'members' | 'shape' | 'limits' | 'rules'>,
    Pick<PbftHostOptions, 'onExecuted'> {
  readonly stateMachine: StateMachine<Result, Query, Answer>;
  /** The signer for this member and its PBFT clients. `verify` is called with member IDs only. */
  readonly seals: Signer;
  /** The same timing options as for Raft. The election timeout serves as the view timeout. */
  readonly timing?: Partial<Timing>;
  /** Returns a member's context in the configuration, such as its addresses. */
  readonly contextOf?: (member: number) => Uint8Array;
}

type Input = { readonly id: number; readonly command: Uint8Array | null };

export class PbftDriver<Result, Query, Answer> extends SerializableState {
  readonly #options: PbftDriverOptions<Result, Query, Answer>;
  readonly #host: PbftHost;
  readonly #signer: Signer;
  readonly #executor: Executor<Result, Query, Answer>;
  /**
   * The fixed membership. `options.members` applies only until the cluster's first agreement; after that, the list
   * recorded in the log applies.
   */
  #members: readonly number[];
  #batcher: RequestBatcher;
  #configuration: Configuration;
  #nextId = 1;
  /** The incarnation number, or 0 until the log has been read. */
  #boot = 0;
  #inbox: Input[] = [];
  /** Ids of requested membership changes, which are rejected in the next iteration. */
  #changeIdsToReject: number[] = [];
  #queries = new Map<number, Query>();
  /** Batches that have a confirmed receipt, but that this member has not executed yet. */
  #confirmedBatches: ConfirmedBatch[] = [];
  #isStopped = false;
  /**
   * Detects a hung disk, for status reporting only: a view change already replaces a stalled primary. It is not part of
   * the saved state.
   */
  readonly #stallDetector: StallDetector;
  #diskResultCount = 0;
  /** The injected fault, or null if this member is correct. */
  #injectedFault: ByzantineBehavior | null = null;

  constructor(options: PbftDriverOptions<Result, Query, Answer>) {
    super();
    const { member, members, world, stateMachine, timekeeper, shape = defaultPbftSizes(members.length) } = options;
    const { proposalTimeoutUs: _, ...timing } = pbftTiming(options.timing ?? {});
    this.#options = options;
    this.#members = members;
    this.#stallDetector = new StallDetector(timing.viewTimeoutUs);
    assert(
      members.length <= MAX_MEMBERS && members.every((id) => id < FIRST_CLIENT_ID),
      'PBFT has at most 16 members, with IDs below the first client ID',
    );
    this.#signer = {
      digest: (bytes) => options.seals.digest(bytes),
      sign: (bytes) => options.seals.sign(bytes),
      verify: (signer, ...args) => options.seals.verify(this.#getOwner(signer), ...args),
    };
    this.#executor = new Executor({
      member,
      stateMachine,
      digest: (bytes) => options.seals.digest(bytes),
      ownerOf: (client) => this.#getOwner(client),
      onApplied: (result) => timekeeper?.onApplied(world.clock.monotonicUs(), result),
    });
    const network: Network = { send: (to, frame) => this.#send(this.#getOwner(to), frame) };
    this.#host = new PbftHost({
      ...options,
      timing,
      shape,
      seals: this.#signer,
      onRecordedMembersDiffer: (initialMembers) => this.#adoptRecordedMembers(initialMembers),
      service: this.#executor,
      world: { ...world, clock: world.clock, disk: world.disk, random: world.random, network },
      onWarning: (message) => options.clients.onWarning?.('LogTruncated', options.member, message),
      onStopped: (error) => this.#stop(error),
    });
    this.#batcher = this.#createBatcher();
    this.#configuration = initialConfiguration(members, options.contextOf);
  }

  #createBatcher(): RequestBatcher {
    const { viewTimeoutUs } = pbftTiming(this.#options.timing ?? {});
    return new RequestBatcher({
      members: this.#members,
      signer: this.#signer,
      retryTimeoutUs: viewTimeoutUs / 4,
      timing: { ...DEFAULT_TIMING, ...this.#options.timing },
      getClientId: (client) => this.#clientId(client),
      drawClusterId: () => (this.#executor.timekeeperId === 0 ? (this.#options.drawClusterId?.() ?? 0) : 0),
      send: (to, request) => this.#send(to, encodeRequest(request)),
      reject: (...args) => this.#reject(...args),
    });
  }

  /** Called if the log's members differ from the list that this member was started with. */
  #adoptRecordedMembers(initialMembers: readonly number[]): Partial<PbftSizes> {
    this.#members = initialMembers;
    this.#batcher = this.#createBatcher();
    this.#configuration = initialConfiguration(initialMembers, this.#options.contextOf);
    return this.#options.shape ?? defaultPbftSizes(initialMembers.length);
  }

  get malformedFrames(): number {
    return this.#host.status().malformedFrames;
  }

  start(): void {
    this.#host.start();
  }

  // ── inputs, which wait for the next turn() ──────────────────────────────────────────────────────────────────────

  onFrame(from: number, frame: Uint8Array): void {
    if (frame[0] !== REPLY_TAG) {
      const message = this.#injectedFault === null ? null : tryDecode(frame);
      if (message !== null && message.type !== 'reply') this.#injectedFault?.onIncoming(from, message);
      return this.#host.onFrame(from, frame);
    }
    const reply = tryDecode(frame);
    if (reply?.type === 'reply') this.#batcher.onReply(reply);
  }

  onDisk(token: number, result: DiskResult): void {
    this.#diskResultCount++;
    this.#host.onDisk(token, result);
  }

  onWake(): void {}

  /** The connection to a peer broke, so its process may have died. */
  onUnreachable(peer: number): void {
    this.#host.onUnreachable(peer);
  }

  propose(command: Uint8Array): number {
    return this.#enqueue(command);
  }

  read(query: Query | null): number {
    const id = this.#enqueue(null);
    if (query !== null) this.#queries.set(id, query);
    return id;
  }

  #enqueue(command: Uint8Array | null): number {
    const id = this.#nextId++;
    this.#inbox.push({ id, command });
    return id;
  }

  /** Does nothing, because PBFT replaces a primary only if it fails. */
  transferLeadership(): void {}

  /** Rejects all waiting requests, as if they had timed out. */
  giveUp(): void {
    this.#batcher.expire(Number.POSITIVE_INFINITY);
  }

  changeMembership(_changes: readonly MembershipChange[]): number {
    this.#changeIdsToReject.push(this.#nextId);
    return this.#nextId++;
  }

  query(query: Query): Answer {
    return this.#options.stateMachine.query(query);
  }

  openSnapshot(): OpenSnapshot {
    const { stateMachine } = this.#options;
    return {
      name: { index: stateMachine.appliedIndex(), term: this.#executor.term },
      source: stateMachine.openSnapshot(),
    };
  }

  get logEnd(): LogEnd {
    return this.#host.logEnd;
  }

  /** Each command has the sequence number of its batch. Batches that only order reads leave gaps. */
  viewLog(): LogView {
    const snapshotIndex = this.#host.status().stable;
    const batches = this.#host.listBatches().filter(({ sequence }) => sequence > snapshotIndex);
    const entries = batches.flatMap(({ sequence, view, requests, committed }) =>
      requests
        .flatMap(({ operation }) => decodeCommandBatch(operation)?.commands ?? [])
        .map(({ command }) => ({ index: sequence, term: view, isProposal: true, command, committed })),
    );
    return {
      votedFor: 0,
      snapshotIndex,
      lastIndex: entries.at(-1)?.index ?? snapshotIndex,
      listEntries: () => entries,
    };
  }

  status(): DriverStatus {
    const { phase, active, primary, followed, founded } = this.#host.status();
    const { term, timekeeperId } = this.#executor;
    const { member, stateMachine } = this.#options;
    const index = stateMachine.appliedIndex();
    // A new primary counts as the leader only after its request for a new term has been executed. That request
    // makes it the timekeeper: the member that proposes time-triggered commands, such as lease expiries.
    const isLeader = active && primary === member && timekeeperId === member;
    // If this member is the only one to have started a view change, it still counts as a follower, because the old
    // primary keeps serving this member's requests. `followed` is the primary that the other members follow.
    const isFollower = followed !== 0 && followed !== member;
    const role = isLeader ? 'leader' : 'follower';
    return {
      role: isLeader || isFollower ? role : 'candidate',
      term,
      leader: isLeader || isFollower ? followed : 0,
      commitIndex: index,
      appliedIndex: index,
      lastIndex: index,
      firstIndex: index + 1,
      configuration: this.#configuration,
      configurationIndex: 0,
      registered: phase !== 'opening',
      cluster: founded ? fixedClusterId(this.#members) : 0,
      committedClusterId: this.#executor.clusterId,
      phase: phase === 'failed' ? 'stopped' : phase,
      storeIsFull: false,
      isDiskStalled: this.#stallDetector.log,
      isRepairing: false,
    };
  }

  pbftStatus(): PbftHostStatus {
    return this.#host.status();
  }

  /** Injects a Byzantine fault for testing, or removes it with null. Not part of the saved state. */
  corrupt(fault: ByzantineFault | null): void {
    const { member, seals, world, timing = {} } = this.#options;
    if (fault === null) this.#injectedFault = null;
    else
      this.#injectedFault = new ByzantineBehavior({
        fault,
        member,
        members: this.#members,
        signer: seals,
        ownerOf: (client) => this.#getOwner(client),
        nowUs: () => world.clock.monotonicUs(),
        delayUs: Math.floor(pbftTiming(timing).viewTimeoutUs * SLOW_DELAY_FRACTION),
        send: (to, frame) => world.network.send(to, frame),
      });
  }

  // ── one iteration ──────────────────────────────────────────────────────────────────────────────────────────

  /** Runs one iteration, which processes the queued inputs as a batch. */
  turn(): void {
    if (this.#isStopped) return;
    const { world, stateMachine, timekeeper } = this.#options;
    const nowUs = world.clock.monotonicUs();
    this.#drainInbox(nowUs);
    const { view, active } = this.#host.status();
    if (active) this.#batcher.setView(view);
    if (this.#boot > 0) this.#batcher.tick(nowUs);
    this.#injectedFault?.onTick();
    this.#host.turn();
    if (this.#isStopped) return;
    this.#startServing();
    this.#checkDiskStall(nowUs);
    // Order matters: a member that has just lost leadership must not renew a lease in `#respondToCallers`.
    if (this.#boot > 0) this.#runTimekeeper(nowUs);
    this.#respondToCallers();
    const hasMoreWork = stateMachine.continueCompaction?.() === true || this.#batcher.canSend;
    const dueUs = Math.min(
      this.#host.deadlineUs(),
      this.#batcher.deadlineUs,
      timekeeper?.dueUs ?? NEVER,
      this.#awaitsClusterId ? nowUs + CLUSTER_ID_RETRY_US : NEVER,
      this.#injectedFault?.deadlineUs ?? NEVER,
    );
    world.clock.wakeAt(hasMoreWork ? 0 : dueUs);
  }

  #checkDiskStall(nowUs: number): void {
    const wasStalled = this.#stallDetector.log;
    this.#stallDetector.observe(nowUs, {
      log: this.#host.isWriting ? this.#diskResultCount : 0,
      checkpoint: 0,
      apply: 0,
    });
    if (this.#stallDetector.log !== wasStalled)
      this.#options.clients.onEvent?.({ type: wasStalled ? 'diskResumed' : 'diskStalled' });
  }

  /** Only the request for the first term can carry a cluster id, so it waits until the host can draw one. */
  get #awaitsClusterId(): boolean {
    return this.#executor.timekeeperId === 0 && this.#options.isClusterIdAwaited?.() === true;
  }

  #runTimekeeper(nowUs: number): void {
    const { member, timekeeper, stateMachine } = this.#options;
    const { active, primary, followed } = this.#host.status();
    // If this primary has left its view but the backups have not, send a probe request. Idle backups notice the missing
    // primary only when a request times out.
    if (!active && followed === member) this.#batcher.probe();
    const isNewPrimary = active && primary === member && this.#executor.timekeeperId !== member;
    if (isNewPrimary && !this.#awaitsClusterId) this.#batcher.requestTerm(this.#executor.term + 1);
    const commands = timekeeper?.onTurn(nowUs, this.status(), stateMachine) ?? [];
    for (const command of commands) this.#batcher.add(nowUs, this.#nextId++, command);
  }

  #drainInbox(nowUs: number): void {
    const inputs = this.#inbox;
    this.#inbox = [];
    for (const id of this.#changeIdsToReject.splice(0)) {
      this.#options.clients.onChanged(id, { type: 'rejected', reason: 'FixedMembership' });
    }
    for (const { id, command } of inputs) {
      if (this.#boot === 0) this.#reject(id, 'NoLeader', command === null);
      else this.#batcher.add(nowUs, id, command);
    }
  }

  /** Begins to serve callers once the log is read. */
  #startServing(): void {
    const { phase, boot } = this.#host.status();
    if (this.#boot > 0 || phase !== 'running') return;
    this.#boot = boot;
    this.#executor.beginIncarnation(boot);
    this.#batcher.begin(boot);
    this.#options.clients.onStarted();
  }

  /** Responds to the callers of all confirmed batches that this member has also executed. */
  #respondToCallers(): void {
    const index = this.#options.stateMachine.appliedIndex();
    const batches = [
      ...this.#confirmedBatches,
      ...this.#batcher.takeConfirmed(this.#options.world.clock.monotonicUs()),
    ];
    const isExecuted = ({ receipt }: ConfirmedBatch): boolean => decodeReceipt(receipt).index <= index;
    this.#confirmedBatches = batches.filter((batch) => !isExecuted(batch));
    for (const batch of batches.filter(isExecuted)) this.#settle(batch);
  }

  #settle({ batchId, commandIds, readIds, receipt }: ConfirmedBatch): void {
    const { clients } = this.#options;
    const results = this.#executor.takeResults(batchId);
    if (results !== null && !equalBytes(results.receipt, receipt)) return this.#stop(divergedError());
    for (const [i, id] of commandIds.entries()) {
      if (!this.#batcher.settle(id)) continue;
      const applied = results?.applied[i] ?? null;
      // There are no results if this member caught up by state transfer.
      if (results === null) clients.onProposed(id, { type: 'rejected', reason: 'Unknown' });
      else if (applied === null) clients.onProposed(id, { type: 'rejected', reason: 'NotApplied' });
      else clients.onProposed(id, { type: 'applied', ...applied });
    }
    for (const id of readIds) if (this.#batcher.settle(id)) this.#answerRead(id);
  }

  #answerRead(id: number): void {
    const { clients, stateMachine } = this.#options;
    const query = this.#queries.get(id);
    if (query === undefined) return clients.onCurrent?.(id);
    this.#queries.delete(id);
    const answer = stateMachine.query(query);
    clients.onRead(id, { type: 'answer', index: stateMachine.appliedIndex(), term: this.#executor.term, answer });
  }

  #reject(id: number, reason: Rejection, isRead: boolean): void {
    const { clients } = this.#options;
    this.#queries.delete(id);
    if (isRead) clients.onRead(id, { type: 'rejected', reason });
    else clients.onProposed(id, { type: 'rejected', reason });
  }

  #stop(error: Error): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#options.world.clock.wakeAt(NEVER);
    this.#options.clients.onStopped(error);
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    const { timekeeper, queryCodec } = this.#options;
    assert(this.#inbox.length === 0, 'a driver is saved between iterations');
    assert(queryCodec !== undefined, 'saving a driver requires a queryCodec');
    this.#nextId = field(varint, this.#nextId);
    this.#boot = field(varint, this.#boot);
    this.#queries = field(map(varint, queryCodec), this.#queries);
    this.#confirmedBatches = field(list(confirmedBatchCodec), this.#confirmedBatches);
    // Load the host first: doing so may change the member list, which recreates `#batcher`.
    serializeNested(field, this.#host);
    for (const part of [this.#executor, this.#batcher]) serializeNested(field, part);
    if (timekeeper !== undefined) serializeNested(field, timekeeper);
  }

  // ── client and member IDs ───────────────────────────────────────────────────────────────────────────────

  #clientId(poolIndex: number): number {
    const { member, directory } = this.#options;
    const owner = (directory % DIRECTORY_ID_MODULUS) * MAX_MEMBERS + this.#members.indexOf(member);
    return FIRST_CLIENT_ID + owner * CLIENT_POOL_SIZE + poolIndex;
  }

  /** Maps a member ID or a client ID to its member. */
  #getOwner(id: number): number {
    if (id < FIRST_CLIENT_ID) return id;
    return this.#members[Math.floor((id - FIRST_CLIENT_ID) / CLIENT_POOL_SIZE) % MAX_MEMBERS] ?? 0;
  }

  #send(to: number, frame: Uint8Array): void {
    const { member, world } = this.#options;
    if (to === member) this.onFrame(member, frame);
    else if (this.#injectedFault !== null) this.#injectedFault.onOutgoing(to, frame);
    else if (to !== 0) world.network.send(to, frame);
  }
}

function encodeRequest(request: Request): Uint8Array {
  return encodeToBytes((writer) => writePbftMessage(writer, request));
}

function tryDecode(frame: Uint8Array): ReturnType<typeof readPbftMessage> | null {
  try {
    const reader = new ByteReader(frame);
    const message = readPbftMessage(reader);
    reader.end();
    return message;
  } catch (error) {
    if (error instanceof PolderError) return null;
    throw error;
  }
}

function divergedError(): PolderError {
  const problem = 'This member computed a different result from the others, so its state is wrong';
  const message = `${problem}. Stop it, delete its data directory, give it a new key, and start it again: it will fetch the state from the others.`;
  return new PolderError('Diverged', message);
}

// ── PBFT timing and window sizes, derived from the Raft-style options ── ─────────────────────────────────────

export function pbftTiming(timing: Partial<Timing>): PbftTiming & Pick<Timing, 'proposalTimeoutUs'> {
  const { electionTimeoutUs, heartbeatUs, proposalTimeoutUs } = { ...DEFAULT_TIMING, ...timing };
  return {
    viewTimeoutUs: electionTimeoutUs,
    longestTimeoutUs: electionTimeoutUs * 2 ** MAX_BACKOFF_DOUBLINGS,
    statusUs: 2 * heartbeatUs,
    proposalTimeoutUs,
  };
}

export function defaultPbftSizes(memberCount: number): PbftSizes {
  const window = Math.min(2 * CHECKPOINT_INTERVAL, Math.floor(NEW_VIEW_VOTES_MAX / memberCount ** 2));
  return { checkpointEvery: Math.floor(window / 2), window, partBytes: 256 * 1_024 };
}
