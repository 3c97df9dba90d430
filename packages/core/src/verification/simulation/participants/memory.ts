/** Checks that, after a crash, members still remember what they have told others; see `remembers`. */
import { type Archive, Archived } from '../../../consensus/codecs.ts';
import { requireBoolean } from '../errors.ts';
import { json, jsonMap } from '../json-codecs.ts';
import type { Completion, Json, RunContext } from '../protocol.ts';
import type { Intent } from '../workloads/workload.ts';
import type { Message, Participant, ParticipantsOptions, Self, Told } from './participant.ts';

export class Memory<M extends Message, State> extends Archived {
  readonly #options: ParticipantsOptions<M, State>;
  readonly #context: RunContext;
  /** The present or last incarnation of each member. */
  readonly #incarnations = new Map<number, Participant<M>>();
  /** What each member has told and must remember. */
  #obligations = new Map<number, Told<M>[]>();
  /** Operations without an answer, by ID. */
  #asked = new Map<number, Intent>();
  /** Members that have read their disk since their last crash. */
  #started: number[] = [];
  /** Members with a damaged disk, which may forget. */
  #damaged: number[] = [];

  constructor(options: ParticipantsOptions<M, State>, context: RunContext) {
    super();
    this.#options = options;
    this.#context = context;
  }

  /** Creates a participant and records its messages and responses. */
  create(self: Self<M>): Participant<M> {
    const { member, members } = self;
    const tell = (told: Told<M>): void => this.#onTold(member, told, blank);
    const onAnswer = (id: number, completion: Completion, value: Json): void => {
      const operation = this.#asked.get(id);
      this.#asked.delete(id);
      if (operation !== undefined && completion === 'ok') tell({ to: 0, operation, value });
    };
    const participant = this.#options.create({
      ...self,
      send: (to, message) => {
        self.send(to, message);
        tell({ to, message });
      },
      broadcast: (message) => {
        self.broadcast(message);
        for (const to of members) if (to !== member) tell({ to, message });
      },
      ok: (id, value) => {
        self.ok(id, value);
        onAnswer(id, 'ok', value);
      },
      answer: (id, answer) => {
        self.answer(id, answer);
        onAnswer(id, answer.completion, answer.value);
      },
    });
    const blank: State = copied(participant.state as State);
    const onStart = participant.onStart.bind(participant);
    const onOperation = participant.onOperation.bind(participant);
    // What the callbacks return is passed on, so that an asynchronous one is noticed.
    participant.onStart = (stored) => {
      const returned = onStart(stored);
      this.#onStarted(member, participant.state as State);
      return returned;
    };
    participant.onOperation = (id, operation) => {
      this.#asked.set(id, operation);
      return onOperation(id, operation);
    };
    this.#incarnations.set(member, participant);
    return participant;
  }

  /**
   * Drops obligations that later events have superseded: a member need not recover what it no longer knew at the crash.
   */
  onCrashed(member: number): void {
    if (!this.#started.includes(member)) return;
    this.#started = this.#started.filter((each) => each !== member);
    const state = this.#incarnations.get(member)?.state as State;
    const promises = this.#obligations.get(member) ?? [];
    this.#obligations.set(
      member,
      promises.filter((told) => this.#knows(state, told)),
    );
  }

  onDamaged(member: number): void {
    if (!this.#damaged.includes(member)) this.#damaged.push(member);
  }

  archive(field: Archive): void {
    this.#obligations = field(jsonMap(), this.#obligations);
    this.#asked = field(jsonMap(), this.#asked);
    this.#started = field(json(), this.#started);
    this.#damaged = field(json(), this.#damaged);
  }

  #onTold(member: number, told: Told<M>, blank: State): void {
    // What even a fresh member knows need not be persisted.
    if (this.#knows(blank, told)) return;
    const promises = this.#obligations.get(member) ?? [];
    promises.push(copied(told));
    this.#obligations.set(member, promises);
  }

  #onStarted(member: number, state: State): void {
    this.#started.push(member);
    if (this.#damaged.includes(member)) return;
    const forgotten = this.#obligations.get(member)?.find((told) => !this.#knows(state, told));
    if (forgotten === undefined) return;
    this.#context.violated('Memory', `member ${member} ${describe(forgotten)}, crashed, and has forgotten it`);
  }

  #knows(state: State, told: Told<M>): boolean {
    return requireBoolean('`remembers`', this.#options.remembers?.(told, state));
  }
}

function copied<Value>(value: Value): Value {
  return JSON.parse(JSON.stringify(value));
}

function describe<M extends Message>(told: Told<M>): string {
  if (told.operation === undefined) return `sent ${shortened(told.message)} to member ${told.to}`;
  return `answered a client's "${told.operation.f}" with ${shortened(told.value)}`;
}

function shortened(value: unknown): string {
  const text = JSON.stringify(value);
  return text.length > 200 ? `${text.slice(0, 200)}…` : text;
}
