/**
 * Lets users write a protocol of their own without dealing with bytes. Its participants send JSON messages, set named
 * timers and store values that survive a crash. A participant keeps everything that it remembers in `state`, as plain
 * JSON, so that the world can save, fork and explore it.
 */
import type { Answer, Json } from '../protocol.ts';
import type { Intent } from '../workloads/workload.ts';

/** A message between participants, as plain JSON. */
export interface Message {
  readonly type: string;
}

/** One member of your protocol. */
export interface Participant<M extends Message> {
  /**
   * Everything that the participant remembers. Loading a saved world replaces it as a whole, so keep nothing elsewhere.
   */
  state: unknown;
  /** Called at each start with the stored values: all for which `onStored` was called, and perhaps later ones. */
  onStart(stored: Readonly<Record<string, Json>>): void;
  onMessage(from: number, message: M): void;
  /** Called when a client sends an operation. Answer it through `self.answer`, now, later or never. */
  onOperation(id: number, operation: Intent): void;
  onTimer?(name: string): void;
  /** Called when the value stored under this name is durable. */
  onStored?(name: string): void;
}

/** Everything that a participant may do. It must not read other clocks or draw random numbers elsewhere. */
export interface Self<M extends Message> {
  readonly member: number;
  readonly members: readonly number[];
  /** Sends a message, which may be lost, delayed or repeated. A participant must not send to itself. */
  send(to: number, message: M): void;
  /** Sends a message to every other member. */
  broadcast(message: M): void;
  /** Calls `onTimer(name)` once, after `afterUs` microseconds. A later call with the same name replaces the timer. */
  setTimer(name: string, afterUs: number): void;
  cancelTimer(name: string): void;
  /** Answers an operation. Only the first answer counts. */
  answer(id: number, answer: Answer): void;
  /** Answers that the operation succeeded, with its value. */
  ok(id: number, value: Json): void;
  /**
   * Answers that the operation certainly did not happen. If `ask` names another member, the client asks that one
   * instead; 0: not known.
   */
  fail(id: number, reason: Json, ask?: number): void;
  /** Stores a value. `onStored(name)` is called when it is durable. */
  store(name: string, value: Json): void;
  /** Returns a random integer from 0 to `bound` - 1. */
  draw(bound: number): number;
  /** The member's own clock in microseconds. It drifts but never goes back. */
  nowUs(): number;
  /** The wall clock in milliseconds. It drifts and may jump in either direction. */
  wallMs(): number;
}

/** The states of all members in the order of their numbers, null for those that are down. Invariants read them. */
export type States<State> = readonly (State | null)[];

/** A promise about the states of all members. */
export interface StateInvariant<State> {
  readonly name: string;
  readonly holds: (states: States<State>) => true | string;
}

/** Something that a member has told: a message to member `to`, or to a client (0) that its operation succeeded. */
export type Told<M extends Message> =
  | { readonly to: number; readonly message: M; readonly operation?: undefined; readonly value?: undefined }
  | { readonly to: 0; readonly message?: undefined; readonly operation: Intent; readonly value: Json };

/** Options of `participants`. */
export interface ParticipantsOptions<M extends Message, State> {
  readonly name: string;
  readonly members: number;
  /** All types of messages. Traces use them as names of frames. */
  readonly messages: readonly M['type'][];
  /** Creates a member, at each start and whenever a saved world is loaded. */
  readonly create: (self: Self<M>) => Participant<M>;
  /** What must hold after every event: true, or a sentence that says how it is broken. Explorations check it, too. */
  readonly always?: readonly StateInvariant<State>[];
  /**
   * Whether a member in this state still knows what it has told; true for everything that it need not remember. What it
   * knew when it crashed, it must know again after `onStart`. Otherwise the rule `Memory` is broken.
   */
  readonly remembers?: (told: Told<M>, state: State) => boolean;
  /** For `eventually`: returns null if the members are idle and agree, else what is missing. */
  readonly settled?: (states: States<State>) => string | null;
  /** Whether a member in this state leads. Faults and reports use it. */
  readonly leads?: (state: State) => boolean;
}
