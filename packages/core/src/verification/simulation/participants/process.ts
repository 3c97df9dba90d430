import { assert } from '../../../base/assert.ts';
import { utf8 } from '../../../base/bytes.ts';
import { PolderError } from '../../../base/error.ts';
import { type FieldSerializer, SerializableState, varint } from '../../../consensus/codecs.ts';
import type { DiskResult } from '../../../world/world.ts';
import { isPromise, rejectReturnValue, requireBoolean, requirePlainJson, ScenarioError } from '../errors.ts';
import { deepCopy, json, jsonMap } from '../json-codecs.ts';
import type { ClientResponse, Completion, Environment, Json, Process } from '../protocol.ts';
import type { ClientOperation } from '../workloads/workload.ts';
import { decodeJson, encodeJson } from './json-bytes.ts';
import type { Message, Participant, ParticipantsOptions, Self } from './participant.ts';
import { Storage } from './storage.ts';

/** The status of a participant, which includes its whole state. */
export interface ParticipantStatus {
  readonly member: number;
  readonly leads: boolean;
  readonly state: unknown;
}

const RANDOM_STREAM_ID = 1;
const COMPLETIONS: readonly unknown[] = ['ok', 'fail', 'info'] satisfies Completion[];

/**
 * One incarnation of a participant (a user-defined protocol member). It decodes frames into messages, multiplexes
 * timers onto one wake-up, and keeps stored values in a file.
 */
export class ParticipantProcess<M extends Message, State>
  extends SerializableState
  implements Process<ParticipantStatus>
{
  readonly #environment: Environment<ClientResponse>;
  readonly #options: ParticipantsOptions<M, State>;
  readonly #participant: Participant<M>;
  readonly #storage: Storage;
  /** When each timer is due, by the member's own clock. */
  #timerDeadlinesUs = new Map<string, number>();
  #lastDiskToken = 0;
  /** Number of calls to `turn()` since this object was created. Not part of the saved state. */
  #eventBatchCount = 0;

  constructor(environment: Environment<ClientResponse>, options: ParticipantsOptions<M, State>) {
    super();
    this.#environment = environment;
    this.#options = options;
    const participant = options.create(this.#createSelf());
    if (typeof participant !== 'object' || participant === null || isPromise(participant)) {
      rejectReturnValue(
        '`create`',
        participant,
        'a participant: an object with `state`, `onStart` and the other callbacks',
      );
    }
    this.#participant = participant;
    this.#storage = new Storage({
      submit: (operation) => environment.world.disk.submit(++this.#lastDiskToken, operation),
      onOpen: (stored) => this.#invokeCallback('onStart', [stored], () => participant.onStart(stored)),
      onStored: (name) => this.#invokeCallback('onStored', [name], () => participant.onStored?.(name)),
    });
  }

  start(): void {
    this.#storage.open();
  }

  onFrame(from: number, frame: Uint8Array): void {
    // A participant that has not read its stored values yet receives no messages.
    if (!this.#storage.isOpen) return;
    const message = decodeJson(frame, 1);
    this.#invokeCallback('onMessage', [from, message as Json], () => this.#participant.onMessage(from, message as M));
  }

  onDisk(_token: number, result: DiskResult): void {
    try {
      this.#storage.onDisk(result);
    } catch (error) {
      // Only a disk error stops the member. Any other error is a bug in a callback, and is rethrown.
      if (!(error instanceof PolderError) || error.code !== 'DiskError') throw error;
      this.#environment.stop(error);
    }
  }

  onWake(): void {
    const nowUs = this.#environment.world.clock.monotonicUs();
    const dueTimers = [...this.#timerDeadlinesUs].filter(([, atUs]) => atUs <= nowUs).sort(([, a], [, b]) => a - b);
    for (const [name, atUs] of dueTimers) {
      // The handler of an earlier timer may have changed or cancelled this one.
      if (this.#timerDeadlinesUs.get(name) !== atUs) continue;
      this.#timerDeadlinesUs.delete(name);
      this.#invokeCallback('onTimer', [name], () => this.#participant.onTimer?.(name));
    }
  }

  onRequest(id: number, request: Uint8Array): void {
    const operation = decodeJson(request) as ClientOperation;
    if (!this.#storage.isOpen) return this.#environment.answer(id, { completion: 'fail', value: 'starting' });
    this.#invokeCallback('onOperation', [id, { ...operation }], () => this.#participant.onOperation(id, operation));
  }

  onControl(): void {}

  /** Called after each batch of events. Schedules the wake-up for the earliest timer. */
  turn(): void {
    const nextDeadlineUs = Math.min(Number.POSITIVE_INFINITY, ...this.#timerDeadlinesUs.values());
    this.#environment.world.clock.wakeAt(nextDeadlineUs);
    this.#eventBatchCount++;
    // Validate the state at exponentially growing intervals, because a large state is slow to scan. `ProtocolRun.sweep`
    // validates the final state.
    if ((this.#eventBatchCount & (this.#eventBatchCount - 1)) === 0) this.requirePlainState();
  }

  /**
   * Throws if the state would not survive a JSON round trip, because a saved and restored run would then behave
   * differently.
   */
  requirePlainState(): void {
    const { state } = this.#participant;
    if (state !== undefined) requirePlainJson(state, 'state', `Member ${this.#environment.member} keeps`);
  }

  status(): ParticipantStatus {
    const { state } = this.#participant;
    const leads =
      this.#options.leads === undefined ? false : requireBoolean('`leads`', this.#options.leads(state as State));
    return { member: this.#environment.member, leads, state };
  }

  stateBytes(): Uint8Array {
    return utf8(JSON.stringify(this.#participant.state));
  }

  /** Saves or restores the state of the process. */
  serializeFields(field: FieldSerializer): void {
    this.#participant.state = field(json(), this.#participant.state);
    this.#timerDeadlinesUs = field(jsonMap(), this.#timerDeadlinesUs);
    this.#lastDiskToken = field(varint, this.#lastDiskToken);
    this.#storage.serializeFields(field);
  }

  /** Invokes a participant's callback. Throws if the callback returns a promise, which the run would not await. */
  #invokeCallback(name: string, args: readonly Json[], callback: () => unknown): void {
    const { member, onActivity } = this.#environment;
    onActivity?.({ type: 'callback', name, args });
    const returnValue = callback();
    onActivity?.(null);
    if (!isPromise(returnValue)) return;
    const reason = 'the callbacks of a participant must be synchronous';
    const advice = 'Simulate asynchronous code with the package @polder/testing';
    throw new ScenarioError('AsyncCallback', `${name} of member ${member} returned a promise: ${reason}. ${advice}`);
  }

  #createSelf(): Self<M> {
    const { member, members, world } = this.#environment;
    const { clock, network, random } = world;
    const respond = (id: number, response: ClientResponse): void =>
      this.#environment.answer(id, { ...response, value: this.#copyResponseValue(response.value) });
    const send = (to: number, message: M): void => network.send(to, this.#encode(message));
    return {
      member,
      members,
      send,
      broadcast: (message) => {
        const frame = this.#encode(message);
        for (const to of members) if (to !== member) network.send(to, frame);
      },
      setTimer: (name, afterUs) => {
        assert(Number.isSafeInteger(afterUs) && afterUs >= 0, 'a timer is set for an integer number of microseconds');
        this.#timerDeadlinesUs.set(name, clock.monotonicUs() + afterUs);
      },
      cancelTimer: (name) => this.#timerDeadlinesUs.delete(name),
      answer: (id, response) => {
        if (!COMPLETIONS.includes(response.completion)) {
          const problem = `member ${member} responded with the invalid completion ${String(response.completion)}`;
          throw new ScenarioError('NotAnAnswer', `${problem}: it must be "ok", "fail" or "info"`);
        }
        respond(id, response);
      },
      ok: (id, value) => respond(id, { completion: 'ok', value }),
      fail: (id, value, redirectTo = 0) => {
        assert(redirectTo === 0 || members.includes(redirectTo), 'a redirect names a member of the cluster, or 0');
        respond(id, { completion: 'fail', value, ...(redirectTo === 0 ? {} : { ask: redirectTo }) });
      },
      store: (name, value) => {
        requirePlainJson(value, `stored value "${name}"`, `Member ${member} stores`);
        this.#environment.onActivity?.({ type: 'storing', name, value });
        this.#storage.store(name, value);
      },
      draw: (bound) => random.below(RANDOM_STREAM_ID, bound),
      nowUs: () => clock.monotonicUs(),
      wallMs: () => clock.wallMs(),
    };
  }

  /**
   * Copies a response value, so that the history does not change if the member later mutates the original. `undefined`
   * becomes null.
   */
  #copyResponseValue(value: Json | undefined): Json {
    if (value === undefined || value === null) return null;
    requirePlainJson(value, 'answer', `Member ${this.#environment.member} returns`);
    return deepCopy(value);
  }

  /** Encodes a message as one byte for its type, followed by JSON. */
  #encode(message: M): Uint8Array {
    const kind = this.#options.messages.indexOf(message.type);
    assert(kind >= 0, 'every type of message is listed in `messages`');
    requirePlainJson(message, 'message', `Member ${this.#environment.member} sends`);
    return encodeJson(message, kind);
  }
}
