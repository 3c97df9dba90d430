/**
 * The API for writing your own protocol without dealing with bytes. Participants send JSON messages, set named timers
 * and store values durably. A participant keeps all its state in `state`, as plain JSON, so that the simulator can
 * save, fork and explore it.
 */
import type { ClientResponse, Json } from '../protocol.ts';
import type { ClientOperation } from '../workloads/workload.ts';

/** A message between participants, as plain JSON. */
export interface Message {
  readonly type: string;
}

/** One member of your protocol. */
export interface Participant<M extends Message> {
  /** The participant's entire in-memory state. Loading a saved run replaces it, so keep no state elsewhere. */
  state: unknown;
  /**
   * Called on every start with the values recovered from disk. They include every value that `onStored` confirmed, and
   * possibly later, unconfirmed values.
   */
  onStart(stored: Readonly<Record<string, Json>>): void;
  onMessage(from: number, message: M): void;
  /** Called when a client sends an operation. Respond through `self.answer`, either now or later, or not at all. */
  onOperation(id: number, operation: ClientOperation): void;
  onTimer?(name: string): void;
  /** Called when the value stored under this name is durable. */
  onStored?(name: string): void;
}

// biome-ignore lint/suspicious/noExplicitAny: `unknown` would need a cast at each use.
type Untyped = any; // oxlint-disable-line typescript/no-explicit-any

/** What `this` is in the methods of an object literal that `create` returns. */
interface ParticipantThis<M extends Message, State> extends Participant<M> {
  /** The second type allows `this.state as Json`, which TypeScript would refuse if `State` is an interface. */
  get state(): unknown extends State ? Untyped : State | (State & { readonly [name: string]: Json });
  /** `State` may describe only the part that the invariants read. */
  set state(value: unknown);
  /** The participant's own methods. */
  [method: string]: Untyped;
}

/**
 * A participant's only access to the outside world. A participant must not read other clocks or use other sources of
 * randomness.
 */
export interface Self<M extends Message> {
  readonly member: number;
  readonly members: readonly number[];
  /** Sends a message, which may be lost, delayed or duplicated. A participant must not send to itself. */
  send(to: number, message: M): void;
  /** Sends a message to every other member. */
  broadcast(message: M): void;
  /** Calls `onTimer(name)` once, after `afterUs` microseconds. A later call with the same name replaces the timer. */
  setTimer(name: string, afterUs: number): void;
  cancelTimer(name: string): void;
  /** Responds to an operation. Only the first response counts. */
  answer(id: number, answer: ClientResponse): void;
  /** Responds that the operation succeeded, with its result. */
  ok(id: number, value: Json): void;
  /**
   * Responds that the operation definitely did not happen. If `redirectTo` is the ID of another member, the client is
   * redirected to that member. 0 means no redirect.
   */
  fail(id: number, reason: Json, redirectTo?: number): void;
  /** Stores a value. `onStored(name)` is called when it is durable. */
  store(name: string, value: Json): void;
  /** Returns a random integer from 0 to `bound` - 1. */
  draw(bound: number): number;
  /** The member's monotonic clock in microseconds. It drifts. */
  nowUs(): number;
  /** The wall clock in milliseconds. It drifts and may jump in either direction. */
  wallMs(): number;
}

/** The argument passed to invariants: the states of all members, ordered by ID, with null for members that are down. */
export type States<State> = readonly (State | null)[];

/** An invariant over the states of all members. */
export interface StateInvariant<State> {
  readonly name: string;
  readonly holds: (states: States<State>) => true | string;
}

/** A member's output: a message to member `to`, or a successful response to a client (`to` is 0). */
export type MemberOutput<M extends Message> =
  | { readonly to: number; readonly message: M; readonly operation?: undefined; readonly value?: undefined }
  | { readonly to: 0; readonly message?: undefined; readonly operation: ClientOperation; readonly value: Json };

/** Options of `participants`. */
export interface ParticipantsOptions<M extends Message, State, OwnState = State> {
  /** The name of the protocol, and by default of its scenario in traces. */
  readonly name: string;
  /** Number of members, from 1 to 31. Their IDs are 1 to n. */
  readonly members: number;
  /** All message types. Traces use them as labels. */
  readonly messages: readonly M['type'][];
  /** Creates a member. Called at each start, and whenever a saved run is loaded. */
  readonly create: (self: Self<M>) => Participant<M> & ThisType<ParticipantThis<M, OwnState>>;
  /** Invariants, checked after every event and during model checking. Each returns true or describes the violation. */
  readonly always?: readonly StateInvariant<State>[];
  /**
   * Durability check: whether `state` still reflects an output that the member has sent, such as a vote. If the result
   * is true just before a crash and false after `onStart`, the member violates the invariant named `Memory`. To exempt
   * an output that need not survive a crash, always return true for it.
   */
  readonly remembers?: (output: MemberOutput<M>, state: State) => boolean;
  /** Convergence check for `eventually`. Returns null if the members are idle and agree, or else the reason why not. */
  readonly settled?: (states: States<State>) => string | null;
  /** Whether a member in this state is the leader. Used by faults and reports. */
  readonly leads?: (state: State) => boolean;
}
