import { assert, defined } from '../../../base/assert.ts';
import { Archivable, type Archive, bool, varint } from '../../../consensus/codecs.ts';
import type { HistoryEvent } from '../../checkers/index.ts';
import { json } from '../json-codecs.ts';
import type { Completion, Json, ProtocolTypes } from '../protocol.ts';
import type { Actor, Simulation } from '../simulation.ts';
import { CONCERN } from '../world/random-streams.ts';
import type { Intent, Workload } from './workload.ts';

/** Options of simulated clients. */
export interface ClientsOptions<Request> {
  readonly clients: number;
  readonly workload: Workload<Request>;
  /** The maximum think time between a response and the next request, in microseconds. */
  readonly thinkUs: number;
  /**
   * The maximum time that a client waits for a response, in microseconds. Each operation gets a random shorter timeout.
   * After a timeout, the operation may or may not have happened.
   */
  readonly timeoutUs: number;
  readonly onOperation: (operation: ScriptedOperation) => void;
  readonly onEvent: (event: HistoryEvent) => void;
  /** Called when a client times out on this request. */
  readonly onGivenUp?: (client: number, request: number) => void;
  /** Called when a client's operation times out, or ends with an unknown outcome. */
  readonly onUnanswered?: (client: number) => void;
}

/** An operation as a trace stores it, with the client that sent it and the member that received it. */
export interface ScriptedOperation extends Intent {
  readonly client: number;
  readonly member: number;
  /** How long the client waits for the response, in microseconds. */
  readonly timeoutUs: number;
}

interface Client {
  process: number;
  /** The operation in progress, or null between two operations. */
  intent: Intent | null;
  member: number;
  /** How often the current operation has been redirected to another member. */
  referred: number;
  /** Whether the client switches to the next member, because its previous operation did not succeed. */
  leaves: boolean;
  /** The simulation's ID of the request that the client waits for, or 0. */
  waitsFor: number;
  /** Whether the current request may change state, so that its outcome is unknown if no response arrives. */
  changes: boolean;
  answers: Json[];
  /** A generation counter, used to ignore the stale timers of earlier operations. */
  turn: number;
  /** The client's last successful operation on each key. */
  known: { readonly key: string; readonly f: string; readonly value: Json }[];
}

/** Far greater than any value that clients write. */
const FIRST_PROBE_VALUE = 1_000_000_000;

/**
 * Simulated clients. Each performs one operation at a time, at any member, and records it in the history. After an
 * unknown outcome, a client continues under a new process number, because a process in a history has only one operation
 * in flight.
 */
export class Clients<Types extends ProtocolTypes> extends Archivable implements Actor<Types['outcome']> {
  readonly #simulation: Simulation<Types>;
  readonly #options: ClientsOptions<Types['request']>;
  readonly #actorId: number;
  #clients: Client[];
  #history: HistoryEvent[] = [];
  #lastValue = 0;
  /** Whether clients generate operations themselves. Otherwise they only run those passed to `perform`. */
  #isActive = false;
  #randomStream: number = CONCERN.client;
  /** The value of the last unsuccessful response. */
  #lastFailure: Json = null;

  constructor(simulation: Simulation<Types>, options: ClientsOptions<Types['request']>) {
    super();
    this.#simulation = simulation;
    this.#options = options;
    this.#actorId = simulation.attach(this);
    this.#clients = Array.from({ length: options.clients }, (_, process) => ({
      process,
      intent: null,
      member: 1 + (process % this.#frontendMembers),
      referred: 0,
      leaves: false,
      waitsFor: 0,
      changes: false,
      answers: [],
      turn: 0,
      known: [],
    }));
  }

  get history(): readonly HistoryEvent[] {
    return this.#history;
  }

  /** The value of the last unsuccessful response, or null. */
  get lastReason(): Json {
    return this.#lastFailure;
  }

  /** Returns the member that a process of the history contacted last. */
  memberOf(process: number): number {
    return this.#client(process % this.#options.clients).member;
  }

  /** Returns the process that waits for the outcome of this request, or null. */
  processOf(request: number): number | null {
    return this.#clients.find(({ waitsFor }) => waitsFor === request)?.process ?? null;
  }

  /** Whether any client still waits for a response. */
  get waiting(): boolean {
    return this.#clients.some((client) => client.intent !== null);
  }

  /**
   * Starts generating operations. The `prober` role uses a separate random stream and value range, so that probes
   * behave the same in a run and in its replay.
   */
  begin(role: 'client' | 'prober' = 'client'): void {
    this.#isActive = true;
    this.#randomStream = role === 'client' ? CONCERN.client : CONCERN.prober;
    if (role === 'prober') this.#lastValue = Math.max(this.#lastValue, FIRST_PROBE_VALUE);
    for (const [i, client] of this.#clients.entries()) if (client.intent === null) this.#scheduleNext(i);
  }

  /** Stops clients from starting new operations. */
  stop(): void {
    this.#isActive = false;
  }

  /** Points all clients at this member. */
  moveTo(member: number): void {
    for (const client of this.#clients) Object.assign(client, { member, leaves: false });
  }

  /** Makes a client invoke this operation now. A pending operation of that client ends with an unknown outcome. */
  perform(operation: ScriptedOperation): void {
    const client = this.#client(operation.client);
    if (client.intent !== null) this.#finish(operation.client, client, 'info', client.intent.value);
    this.#begin(client, operation);
  }

  onTimer(token: number): void {
    const i = token % this.#options.clients;
    const client = this.#client(i);
    if (client.turn !== Math.floor(token / this.#options.clients)) return;
    if (client.intent !== null) {
      this.#options.onGivenUp?.(i, client.waitsFor);
      if (!client.changes) this.#options.onUnanswered?.(i);
      this.#finish(i, client, client.changes ? 'info' : 'fail', client.intent.value);
    } else if (this.#isActive) this.#generateOperation(i, client);
  }

  onOutcome(id: number, outcome: Types['outcome']): void {
    const i = this.#clients.findIndex((client) => client.waitsFor === id);
    if (i < 0) return;
    const client = this.#client(i);
    client.waitsFor = 0;
    const { completion, value, ask = 0 } = this.#simulation.protocol.answerOf(outcome);
    if (completion === 'ok') {
      client.answers.push(value);
      return this.#continue(i, client);
    }
    this.#lastFailure = value;
    // The request had no effect, so it can be retried. Redirects are limited, because they may loop while no leader is
    // known.
    if (completion === 'fail' && ask !== 0 && client.referred < this.#simulation.size) {
      client.referred++;
      client.member = ask;
      return this.#continue(i, client);
    }
    this.#finish(i, client, completion === 'info' && client.changes ? 'info' : 'fail', null);
  }

  archive(field: Archive): void {
    this.#clients = field(json(), this.#clients);
    this.#history = field(json(), this.#history);
    this.#lastValue = field(varint, this.#lastValue);
    this.#isActive = field(bool, this.#isActive);
    this.#randomStream = field(varint, this.#randomStream);
    this.#lastFailure = field(json(), this.#lastFailure);
  }

  get #frontendMembers(): number {
    return this.#simulation.protocol.askedMembers ?? this.#simulation.size;
  }

  #generateOperation(i: number, client: Client): void {
    const draw = (bound: number): number => this.#simulation.decisions.below(this.#randomStream, i, bound);
    // Most requests go to the member that handled the previous request, as with a real connection.
    const size = this.#frontendMembers;
    const alternativeMember = client.leaves ? 1 + (client.member % size) : 1 + draw(size);
    const member = draw(4) > 0 && !client.leaves ? client.member : alternativeMember;
    const { timeoutUs: maxTimeoutUs } = this.#options;
    const timeoutUs = (maxTimeoutUs >> 2) + draw(maxTimeoutUs - (maxTimeoutUs >> 2));
    const intent = this.#options.workload.begin({
      draw,
      fresh: () => ++this.#lastValue,
      known: (key) => client.known.find((operation) => operation.key === key) ?? null,
      last: () => client.known.at(-1) ?? null,
    });
    const { f, key, value } = intent;
    this.#begin(client, { client: i, member, timeoutUs, f, key, value });
  }

  #begin(client: Client, operation: ScriptedOperation): void {
    this.#options.onOperation(operation);
    const { client: i, member, timeoutUs, f, key, value } = operation;
    client.intent = { f, key, value };
    client.member = member;
    client.referred = 0;
    client.answers = [];
    client.changes = false;
    client.turn++;
    this.#record(client, 'invoke', value);
    this.#simulation.timer(this.#actorId, this.#simulation.nowUs + timeoutUs, this.#token(i, client));
    this.#continue(i, client);
  }

  /** Sends the next request of the operation, or ends it. */
  #continue(i: number, client: Client): void {
    const intent = defined(client.intent ?? undefined, 'a client that continues has an operation');
    const step = this.#options.workload.next(intent, client.answers);
    if (step.type === 'done') return this.#finish(i, client, step.completion, step.value);
    client.waitsFor = this.#simulation.ask(client.member, step.request);
    // The member refused the connection, so nothing can have happened.
    if (client.waitsFor === 0) return this.#finish(i, client, 'fail', null);
    client.changes = step.changes;
  }

  #finish(i: number, client: Client, type: Completion, value: Json): void {
    assert(client.intent !== null, 'only a started operation can finish');
    this.#record(client, type, type === 'ok' ? value : client.intent.value);
    if (type === 'info') this.#options.onUnanswered?.(i);
    if (type === 'ok') this.#remember(client, client.intent, value);
    client.leaves = type !== 'ok';
    if (type === 'info') client.process += this.#options.clients;
    client.intent = null;
    client.waitsFor = 0;
    if (this.#isActive) this.#scheduleNext(i);
  }

  #remember(client: Client, { f, key }: Intent, value: Json): void {
    client.known = client.known.filter((operation) => operation.key !== key);
    client.known.push({ key, f, value });
  }

  #scheduleNext(i: number): void {
    const client = this.#client(i);
    client.turn++;
    const thinkUs = 1 + this.#simulation.decisions.below(this.#randomStream, i, this.#options.thinkUs);
    this.#simulation.timer(this.#actorId, this.#simulation.nowUs + thinkUs, this.#token(i, client));
  }

  #token(i: number, client: Client): number {
    return client.turn * this.#options.clients + i;
  }

  #record(client: Client, type: HistoryEvent['type'], value: Json): void {
    const { f, key } = defined(client.intent ?? undefined, 'a recorded event belongs to an operation');
    const { process } = client;
    const time = this.#simulation.nowUs;
    const event = { index: this.#history.length, process, type, f, key, value, time } as HistoryEvent;
    if (this.#options.workload.unrecorded?.has(f) !== true) this.#history.push(event);
    this.#options.onEvent(event);
  }

  #client(i: number): Client {
    return defined(this.#clients[i], 'a client has a number from 0 to n - 1');
  }
}
