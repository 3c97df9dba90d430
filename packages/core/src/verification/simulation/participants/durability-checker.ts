/**
 * Checks durability: after a crash, a member's state must still be consistent with the messages and responses that it
 * sent. The user's predicate `ParticipantsOptions.remembers` decides whether a state is consistent with such an output.
 */
import { type FieldSerializer, SerializableState } from '../../../consensus/codecs.ts';
import { requireBoolean } from '../errors.ts';
import { json, jsonMap } from '../json-codecs.ts';
import type { Completion, Json, RunContext } from '../protocol.ts';
import type { ClientOperation } from '../workloads/workload.ts';
import type { MemberOutput, Message, Participant, ParticipantsOptions, Self } from './participant.ts';

export class DurabilityChecker<M extends Message, State> extends SerializableState {
  readonly #options: ParticipantsOptions<M, State>;
  readonly #context: RunContext;
  /** The current or most recent incarnation of each member. */
  readonly #incarnations = new Map<number, Participant<M>>();
  /** The messages and responses that each member must still remember after a crash. */
  #outputsToRemember = new Map<number, MemberOutput<M>[]>();
  /** Operations without a response, by ID. */
  #pendingOperations = new Map<number, ClientOperation>();
  /** Members that have completed `onStart` (recovery from disk) since their last crash. */
  #startedMembers: number[] = [];
  /** Members with a damaged disk, which are allowed to forget. */
  #damagedMembers: number[] = [];

  constructor(options: ParticipantsOptions<M, State>, context: RunContext) {
    super();
    this.#options = options;
    this.#context = context;
  }

  /** Creates a participant and records its messages and responses. */
  create(self: Self<M>): Participant<M> {
    const { member, members } = self;
    const recordOutput = (output: MemberOutput<M>): void => this.#onOutput(member, output, initialState);
    const onResponse = (id: number, completion: Completion, value: Json): void => {
      const operation = this.#pendingOperations.get(id);
      this.#pendingOperations.delete(id);
      if (operation !== undefined && completion === 'ok') recordOutput({ to: 0, operation, value });
    };
    const participant = this.#options.create({
      ...self,
      send: (to, message) => {
        self.send(to, message);
        recordOutput({ to, message });
      },
      broadcast: (message) => {
        self.broadcast(message);
        for (const to of members) if (to !== member) recordOutput({ to, message });
      },
      ok: (id, value) => {
        self.ok(id, value);
        onResponse(id, 'ok', value);
      },
      answer: (id, answer) => {
        self.answer(id, answer);
        onResponse(id, answer.completion, answer.value);
      },
    });
    const initialState: State = deepCopy(participant.state as State);
    const onStart = participant.onStart.bind(participant);
    const onOperation = participant.onOperation.bind(participant);
    // The wrappers forward return values, so that the simulator can still detect a callback that returns a promise.
    participant.onStart = (stored) => {
      const returnValue = onStart(stored);
      this.#onStarted(member, participant.state as State);
      return returnValue;
    };
    participant.onOperation = (id, operation) => {
      this.#pendingOperations.set(id, operation);
      return onOperation(id, operation);
    };
    this.#incarnations.set(member, participant);
    return participant;
  }

  /**
   * Drops the outputs that later events have superseded. A member need not recover an output that it had already
   * forgotten before the crash.
   */
  onCrashed(member: number): void {
    if (!this.#startedMembers.includes(member)) return;
    this.#startedMembers = this.#startedMembers.filter((each) => each !== member);
    const state = this.#incarnations.get(member)?.state as State;
    const outputs = this.#outputsToRemember.get(member) ?? [];
    this.#outputsToRemember.set(
      member,
      outputs.filter((output) => this.#remembers(state, output)),
    );
  }

  onDamaged(member: number): void {
    if (!this.#damagedMembers.includes(member)) this.#damagedMembers.push(member);
  }

  serializeFields(field: FieldSerializer): void {
    this.#outputsToRemember = field(jsonMap(), this.#outputsToRemember);
    this.#pendingOperations = field(jsonMap(), this.#pendingOperations);
    this.#startedMembers = field(json(), this.#startedMembers);
    this.#damagedMembers = field(json(), this.#damagedMembers);
  }

  #onOutput(member: number, output: MemberOutput<M>, initialState: State): void {
    // An output that is consistent even with the initial state needs no persistence.
    if (this.#remembers(initialState, output)) return;
    const outputs = this.#outputsToRemember.get(member) ?? [];
    outputs.push(deepCopy(output));
    this.#outputsToRemember.set(member, outputs);
  }

  #onStarted(member: number, state: State): void {
    this.#startedMembers.push(member);
    if (this.#damagedMembers.includes(member)) return;
    const forgottenOutput = this.#outputsToRemember.get(member)?.find((output) => !this.#remembers(state, output));
    if (forgottenOutput === undefined) return;
    this.#context.violated(
      'Memory',
      `member ${member} ${describeOutput(forgottenOutput)}, crashed, and has forgotten it`,
    );
  }

  #remembers(state: State, output: MemberOutput<M>): boolean {
    return requireBoolean('`remembers`', this.#options.remembers?.(output, state));
  }
}

function deepCopy<Value>(value: Value): Value {
  return JSON.parse(JSON.stringify(value));
}

function describeOutput<M extends Message>(output: MemberOutput<M>): string {
  if (output.operation === undefined) return `sent ${abbreviate(output.message)} to member ${output.to}`;
  return `answered a client's "${output.operation.f}" with ${abbreviate(output.value)}`;
}

function abbreviate(value: unknown): string {
  const text = JSON.stringify(value);
  return text.length > 200 ? `${text.slice(0, 200)}…` : text;
}
