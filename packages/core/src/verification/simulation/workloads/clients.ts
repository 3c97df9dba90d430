import { assert, defined } from '../../../base/assert.ts';
import { bool, type FieldSerializer, SerializableState, varint } from '../../../consensus/codecs.ts';
import type { HistoryEvent } from '../../checkers/index.ts';
import { json } from '../json-codecs.ts';
import type { Completion, Json, ProtocolTypes } from '../protocol.ts';
import type { Simulation } from '../simulation.ts';
import type { Actor } from '../simulation-types.ts';
import { STREAM_IDS } from '../world/random-streams.ts';
import type { ClientOperation, Workload } from './workload.ts';

/** Options of simulated clients. */
export interface ClientsOptions<Request> {
  readonly clients: number;
  readonly workload: Workload<Request>;
  /** The maximum think time between a response and the next request, in microseconds. */
  readonly thinkUs: number;
  /**
   * The maximum time that a client waits for a response, in microseconds. Each operation gets a random timeout below
   * this value. After a timeout, the operation may or may not have happened.
   */
  readonly timeoutUs: number;
  readonly onOperation: (operation: ScriptedOperation) => void;
  readonly onEvent: (event: HistoryEvent) => void;
  /** Called when a client times out, with the ID of its pending request. */
  readonly onGivenUp?: (client: number, request: number) => void;
  /** Called when a client's operation times out, or ends with an unknown outcome. */
  readonly onUnanswered?: (client: number) => void;
}

/** An operation as a trace stores it, with the client that sent it and the member that received it. */
export interface ScriptedOperation extends ClientOperation {
  readonly client: number;
  readonly member: number;
  /** How long the client waits for the response, in microseconds. */
  readonly timeoutUs: number;
}

interface Client {
  /** The client's current process number in the history (see `Clients`). */
  process: number;
  /** The operation in progress, or null between two operations. */
  currentOperation: ClientOperation | null;
  member: number;
  /** The number of times that the current operation has been redirected to another member. */
  redirectCount: number;
  /** Whether the client switches to the next member, because its previous operation did not succeed. */
  shouldFailOver: boolean;
  /** The simulation's ID of the request that the client waits for, or 0. */
  pendingRequestId: number;
  /** Whether the current request may change state, so that its outcome is unknown if no response arrives. */
  mayChangeState: boolean;
  responses: Json[];
  /** A generation counter, used to ignore the stale timers of earlier operations. */
  generation: number;
  /** The client's last successful operation on each key. */
  lastSuccesses: { readonly key: string; readonly f: string; readonly value: Json }[];
}

/** Liveness probes (see `begin`) write values above this one, which is far greater than any value written earlier. */
const FIRST_PROBE_VALUE = 1_000_000_000;

/**
 * Simulated clients. Each performs one operation at a time, at any member, and records it in the history. As in Jepsen,
 * the history identifies a client by a process number, and a process has at most one operation in flight. So a client
 * takes a new process number after an unknown outcome.
 */
export class Clients<Types extends ProtocolTypes> extends SerializableState implements Actor<Types['outcome']> {
  readonly #simulation: Simulation<Types>;
  readonly #options: ClientsOptions<Types['request']>;
  readonly #actorId: number;
  #clients: Client[];
  #history: HistoryEvent[] = [];
  #lastUniqueValue = 0;
  /** Whether clients generate operations themselves. If false, they run only the operations passed to `perform`. */
  #isActive = false;
  #randomStream: number = STREAM_IDS.client;
  /** The value of the last unsuccessful response. */
  #lastFailure: Json = null;

  constructor(simulation: Simulation<Types>, options: ClientsOptions<Types['request']>) {
    super();
    this.#simulation = simulation;
    this.#options = options;
    this.#actorId = simulation.attach(this);
    this.#clients = Array.from({ length: options.clients }, (_, process) => ({
      process,
      currentOperation: null,
      member: 1 + (process % this.#frontendCount),
      redirectCount: 0,
      shouldFailOver: false,
      pendingRequestId: 0,
      mayChangeState: false,
      responses: [],
      generation: 0,
      lastSuccesses: [],
    }));
  }

  get history(): readonly HistoryEvent[] {
    return this.#history;
  }

  /** The value of the last unsuccessful response, or null. */
  get lastReason(): Json {
    return this.#lastFailure;
  }

  /** Returns the member that the client with this process number contacted last. */
  memberOf(process: number): number {
    return this.#getClient(process % this.#options.clients).member;
  }

  /** Returns the process that waits for the outcome of this request, or null. */
  processOf(request: number): number | null {
    return this.#clients.find(({ pendingRequestId }) => pendingRequestId === request)?.process ?? null;
  }

  /** Whether any client still waits for a response. */
  get waiting(): boolean {
    return this.#clients.some((client) => client.currentOperation !== null);
  }

  /**
   * Starts generating operations. The `prober` role is for the liveness probes after the fault phase. It uses a
   * separate random stream and value range, so that probes behave the same in a run and in its replay.
   */
  begin(role: 'client' | 'prober' = 'client'): void {
    this.#isActive = true;
    this.#randomStream = role === 'client' ? STREAM_IDS.client : STREAM_IDS.prober;
    if (role === 'prober') this.#lastUniqueValue = Math.max(this.#lastUniqueValue, FIRST_PROBE_VALUE);
    for (const [i, client] of this.#clients.entries()) if (client.currentOperation === null) this.#scheduleNext(i);
  }

  /** Stops clients from starting new operations. */
  stop(): void {
    this.#isActive = false;
  }

  /** Points all clients at this member. */
  moveTo(member: number): void {
    for (const client of this.#clients) Object.assign(client, { member, shouldFailOver: false });
  }

  /** Makes a client invoke this operation now. A pending operation of that client ends with an unknown outcome. */
  perform(operation: ScriptedOperation): void {
    const client = this.#getClient(operation.client);
    if (client.currentOperation !== null)
      this.#finishOperation(operation.client, client, 'info', client.currentOperation.value);
    this.#startOperation(client, operation);
  }

  onTimer(token: number): void {
    const i = token % this.#options.clients;
    const client = this.#getClient(i);
    if (client.generation !== Math.floor(token / this.#options.clients)) return;
    if (client.currentOperation !== null) {
      this.#options.onGivenUp?.(i, client.pendingRequestId);
      if (!client.mayChangeState) this.#options.onUnanswered?.(i);
      this.#finishOperation(i, client, client.mayChangeState ? 'info' : 'fail', client.currentOperation.value);
    } else if (this.#isActive) this.#generateOperation(i, client);
  }

  onOutcome(id: number, outcome: Types['outcome']): void {
    const i = this.#clients.findIndex((client) => client.pendingRequestId === id);
    if (i < 0) return;
    const client = this.#getClient(i);
    client.pendingRequestId = 0;
    const { completion, value, ask: redirectTo = 0 } = this.#simulation.protocol.answerOf(outcome);
    if (completion === 'ok') {
      client.responses.push(value);
      return this.#continueOperation(i, client);
    }
    this.#lastFailure = value;
    // The request had no effect, so it can be retried. Redirects are limited, because they may loop while no leader is
    // known.
    if (completion === 'fail' && redirectTo !== 0 && client.redirectCount < this.#simulation.size) {
      client.redirectCount++;
      client.member = redirectTo;
      return this.#continueOperation(i, client);
    }
    this.#finishOperation(i, client, completion === 'info' && client.mayChangeState ? 'info' : 'fail', null);
  }

  /** Saves or restores the clients and their history. */
  serializeFields(field: FieldSerializer): void {
    this.#clients = field(json(), this.#clients);
    this.#history = field(json(), this.#history);
    this.#lastUniqueValue = field(varint, this.#lastUniqueValue);
    this.#isActive = field(bool, this.#isActive);
    this.#randomStream = field(varint, this.#randomStream);
    this.#lastFailure = field(json(), this.#lastFailure);
  }

  /** The number of members that accept client requests. */
  get #frontendCount(): number {
    return this.#simulation.protocol.askedMembers ?? this.#simulation.size;
  }

  #generateOperation(i: number, client: Client): void {
    const randomInt = (bound: number): number => this.#simulation.decisions.nextInt(this.#randomStream, i, bound);
    // Most requests go to the member that handled the previous request, as with a real connection.
    const size = this.#frontendCount;
    const alternativeMember = client.shouldFailOver ? 1 + (client.member % size) : 1 + randomInt(size);
    const member = randomInt(4) > 0 && !client.shouldFailOver ? client.member : alternativeMember;
    const { timeoutUs: maxTimeoutUs } = this.#options;
    const timeoutUs = (maxTimeoutUs >> 2) + randomInt(maxTimeoutUs - (maxTimeoutUs >> 2));
    const nextOperation = this.#options.workload.begin({
      draw: randomInt,
      fresh: () => ++this.#lastUniqueValue,
      known: (key) => client.lastSuccesses.find((operation) => operation.key === key) ?? null,
      last: () => client.lastSuccesses.at(-1) ?? null,
    });
    const { f, key, value } = nextOperation;
    this.#startOperation(client, { client: i, member, timeoutUs, f, key, value });
  }

  #startOperation(client: Client, operation: ScriptedOperation): void {
    this.#options.onOperation(operation);
    const { client: i, member, timeoutUs, f, key, value } = operation;
    client.currentOperation = { f, key, value };
    client.member = member;
    client.redirectCount = 0;
    client.responses = [];
    client.mayChangeState = false;
    client.generation++;
    this.#recordEvent(client, 'invoke', value);
    this.#simulation.timer(this.#actorId, this.#simulation.nowUs + timeoutUs, this.#createTimerToken(i, client));
    this.#continueOperation(i, client);
  }

  /** Sends the next request of the operation, or ends it. */
  #continueOperation(i: number, client: Client): void {
    const operation = defined(client.currentOperation ?? undefined, 'the client has an operation in progress');
    const step = this.#options.workload.next(operation, client.responses);
    if (step.type === 'done') return this.#finishOperation(i, client, step.completion, step.value);
    client.pendingRequestId = this.#simulation.sendRequest(client.member, step.request);
    // The member refused the connection, so nothing can have happened.
    if (client.pendingRequestId === 0) return this.#finishOperation(i, client, 'fail', null);
    client.mayChangeState = step.changes;
  }

  #finishOperation(i: number, client: Client, type: Completion, value: Json): void {
    assert(client.currentOperation !== null, 'only a started operation can finish');
    this.#recordEvent(client, type, type === 'ok' ? value : client.currentOperation.value);
    if (type === 'info') this.#options.onUnanswered?.(i);
    if (type === 'ok') this.#rememberSuccess(client, client.currentOperation, value);
    client.shouldFailOver = type !== 'ok';
    if (type === 'info') client.process += this.#options.clients;
    client.currentOperation = null;
    client.pendingRequestId = 0;
    if (this.#isActive) this.#scheduleNext(i);
  }

  #rememberSuccess(client: Client, { f, key }: ClientOperation, value: Json): void {
    client.lastSuccesses = client.lastSuccesses.filter((operation) => operation.key !== key);
    client.lastSuccesses.push({ key, f, value });
  }

  #scheduleNext(i: number): void {
    const client = this.#getClient(i);
    client.generation++;
    const thinkUs = 1 + this.#simulation.decisions.nextInt(this.#randomStream, i, this.#options.thinkUs);
    this.#simulation.timer(this.#actorId, this.#simulation.nowUs + thinkUs, this.#createTimerToken(i, client));
  }

  #createTimerToken(i: number, client: Client): number {
    return client.generation * this.#options.clients + i;
  }

  #recordEvent(client: Client, type: HistoryEvent['type'], value: Json): void {
    const { f, key } = defined(client.currentOperation ?? undefined, 'a recorded event belongs to an operation');
    const { process } = client;
    const time = this.#simulation.nowUs;
    const event = { index: this.#history.length, process, type, f, key, value, time } as HistoryEvent;
    if (this.#options.workload.unrecorded?.has(f) !== true) this.#history.push(event);
    this.#options.onEvent(event);
  }

  #getClient(i: number): Client {
    return defined(this.#clients[i], 'a client has a number from 0 to n - 1');
  }
}
