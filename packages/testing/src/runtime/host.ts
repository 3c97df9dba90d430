/**
 * What the simulator gives to asynchronous code, and what it calls. After each call the simulator waits until all
 * promises have settled, so code may use `await` as it likes. It must not wait for anything real, such as a timer of
 * the system, a socket or a file.
 */
import type { DiskOperation, DiskResult } from '@polder/core';
import type { Activity, Answer, Control, Deed, Intent, Json, SimulatedDisk } from '@polder/core/simulator';

/** Adds a deed to the story, with the line at which `Host.here` was called. It may be called later, and repeatedly. */
export type Did = (deed: Deed<string | Uint8Array>) => void;

/**
 * One life of a simulated member: from a start to the next crash. After the crash nothing that this life does has any
 * effect, and its promises stay pending.
 */
export interface Host {
  /** This member's number, from 1. */
  readonly member: number;
  /** The numbers of all members. */
  readonly members: readonly number[];
  /** The member's own clock in microseconds. It drifts but never goes back. */
  nowUs(): number;
  /** The wall clock in milliseconds. It drifts and may jump in either direction. */
  wallMs(): number;
  /** Returns a random integer from 0 to `bound` - 1. */
  draw(bound: number): number;
  /**
   * Calls `expired` once, after this time by the member's own clock. Returns a function that cancels the timer.
   * `keepsAlive` says whether a Node process waits for the timer before it ends by itself. Default: yes.
   */
  setTimer(afterUs: number, expired: () => void, keepsAlive?: () => boolean): () => void;
  /**
   * Sends bytes to another member. They may be lost, late, repeated or out of order, but never changed. Traces and
   * pictures call the frame by its `kind`; a run has at most 63 kinds. Default: `frame`.
   */
  send(to: number, frame: Uint8Array, kind?: string): void;
  /** Performs an operation on the member's disk. Operations complete in the order in which they were submitted. */
  submit(operation: DiskOperation): Promise<DiskResult>;
  /** Returns the member's disk, for operations that take effect at once. Throws if this life is over. */
  disk(): SimulatedDisk;
  /**
   * Marks a point inside of a synchronous call at which the fault `crashInCall` may end this life. Then it calls `last`,
   * which may still tell a deed, and throws. Nothing that the code does afterwards has an effect. `release` closes
   * what the process has open; peers hear of that only if the machine keeps its power.
   */
  step(last: () => void, release?: () => void): void;
  /** Answers an operation of a client. Only the first answer counts. */
  answer(id: number, answer: Answer): void;
  /** Tells reports what the code does, such as which value it begins to write. It changes nothing else. */
  note(activity: Activity): void;
  /**
   * Lets a simulated module say "the program did this here". Call it while the program's call is on the stack, and
   * call the result when the deed takes effect:
   *
   *   const did = host.here();
   *   await write(path, data);
   *   did?.({ type: 'file', action: 'write', path, data });
   *
   * Returns null unless the story of the run is being told, so a search pays nothing. It never changes the run.
   * Modules need not tell HTTP/1 messages, printed lines or what a crash loses: the story finds those itself.
   */
  here(): Did | null;
  /** Counts that the code has reached this situation. `sometimes(name, counted(name))` makes a search demand it. */
  mark(name: string): void;
  /** Counts a call that the simulator has rejected, for the summary of a search. */
  countRejection(what: string): void;
  /** Counts an HTTP response that a client got, for the summary of a search. */
  countResponse(route: string, status: number): void;
  /**
   * Reports an error that the code does not handle. It breaks the rule `No crash`, as an exception does. With a `rule`
   * it breaks that one, and the program's listeners for uncaught errors are not asked.
   */
  fail(error: unknown, rule?: string): void;
  /** Ends this life with an error. The rule `No stop` is broken unless the member's disk was damaged. */
  stop(error: Error): void;
}

/** How Node's `process` calls an error that nobody caught. */
export type UncaughtEvent = 'uncaughtException' | 'unhandledRejection';

/** What runs on a host. An exception or a rejected promise that nobody handles breaks the rule `No crash`. */
export interface Program<Request = Intent> {
  onFrame(from: number, frame: Uint8Array): void;
  /** Called when a client sends an operation. Answer it with `host.answer`, now, later or never. */
  onOperation(id: number, operation: Request): void;
  /** Returns what invariants see of this member, as plain JSON. */
  state?(): Json;
  /** Called for the fault `terminate` if the protocol `stopsGracefully`. The program must end and start again by itself. */
  onTerminate?(graceMs: number): void;
  /** Called for the fault `control`. */
  onControl?(command: Control): void;
  /** Returns false from `onTerminate` until the program has started again. */
  isReady?(): boolean;
  /** Returns a higher value for the option `turns`, if this member needs one now. */
  turns?(): number;
  /** Called with an error that nobody caught. Returns whether the program has handled it. */
  onError?(error: unknown, event: UncaughtEvent): boolean;
  /** Called after a crash and at the end of the run. It frees what the garbage collector does not; nothing else counts. */
  end?(): void;
  /**
   * Called before `end` if only the process dies, and its machine runs on. From then until the next start, `onFrame`
   * stands for the kernel, and may answer with `send`. Without this function the member falls silent.
   */
  abandon?(send: Host['send']): void;
}

/** The states of all members in the order of their numbers; null for those that are down or have no state. */
export type States<State> = readonly (State | null)[];

/** Options of `programs`. */
export interface ProgramsOptions<Request, State> {
  readonly name: string;
  readonly members: number;
  /** How many members, from the first, get the operations of clients. Default: all. */
  readonly askedMembers?: number;
  /** Whether the programs have `onTerminate`. Default: no. */
  readonly stopsGracefully?: boolean;
  /** Members that faults never stop, pause or damage. Default: none. */
  readonly reliable?: readonly number[];
  /** Sentences on what no search with these programs can find, for its summary. Default: none. */
  readonly blindSpots?: readonly string[];
  /**
   * Starts a member, at the beginning and after each crash. Until the promise is fulfilled, frames to the member are
   * lost and its clients get `fail`.
   */
  readonly start: (host: Host) => Program<Request> | Promise<Program<Request>>;
  /** An event is over after so many turns of the event loop in which the members did nothing. HTTP/2 needs 3. Default: 1. */
  readonly turns?: number;
  /** Whether the members schedule nothing but promises: no `process.nextTick`, no streams. Their runs are faster. */
  readonly onlyPromises?: boolean;
  /**
   * Returns the file and line from which an error came, or null. The sentence of `No crash` contains it, and
   * stories need it to tell deeds.
   */
  readonly whereOf?: (error: Error) => string | null;
  /** Returns the host name by which stories call a member, beside its number. */
  readonly hostname?: (member: number) => string | undefined;
  /** What must hold after every event: true, or a sentence that says how it is broken. */
  readonly always?: readonly { readonly name: string; readonly holds: (states: States<State>) => true | string }[];
  /** For `eventually`: returns null if the members are idle and agree, else what is missing. */
  readonly settled?: (states: States<State>) => string | null;
  /** Returns the content of a frame for reports, without its kind. */
  readonly readable?: (frame: Uint8Array) => Json;
  /** Whether a member in this state leads. Faults that aim at leaders need it. */
  readonly leads?: (state: State) => boolean;
}
