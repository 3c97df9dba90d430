/** The interfaces that a user's state machine implements, and types that check it. */

/** Information about the entry that is executed, the same at every member. */
export interface ApplyContext {
  /** Index of the entry. It only grows, so it can serve as a fencing token. */
  readonly index: number;
  /** Term of the leader that created the entry. */
  readonly term: number;
  /**
   * The version of the state machine that the whole cluster supports. Only log entries increase it. Members always set
   * it; tests that call `apply` may omit it.
   */
  readonly version?: number;
}

/** Information for a snapshot. */
export type SnapshotContext = Pick<ApplyContext, 'version'>;

/**
 * A deterministic state machine: the same commands in the same order give the same states and results, at every member
 * and after every restart. So `apply` must be synchronous and use no clock, no random numbers and no external data;
 * everything it needs is in the command. An error in `apply` is a bug and stops the member. To refuse a command, return
 * a result that says so.
 */
export interface ReplicatedStateMachine<Command, Result, State, View> {
  apply(command: Command, context: ApplyContext): Result;
  /**
   * Returns the whole state, from which `restore` creates an equal machine. It is copied before the next command is
   * executed, so it may consist of the machine's own objects. `context.version` is the version on which the cluster has agreed.
   */
  snapshot(context?: SnapshotContext): State;
  /** Called on a new machine. */
  restore(state: State): void;
  /** Returns what queries see: the state or a part of it. */
  view(): View;
  /**
   * Returns what members compare to find out that their states differ. Default: the snapshot. Needed if equal states can have different
   * snapshots, such as the files of two databases with the same rows.
   */
  digest?(): string | Uint8Array;
}

/**
 * A deterministic state machine that keeps its state in files: a database, or anything that can store a record and its
 * changes together. The log keeps every command until the state is durable, so nothing is lost between two commits.
 */
export interface DiskStateMachine<Command, Result, View> {
  /**
   * Opens the state in this directory, which exists and may be empty. Returns the record of the last commit; null: there
   * was none. Everything that was applied after that commit must be gone, because it is applied again.
   */
  open(directory: string): Uint8Array | null;
  /** As for a state in memory. The effect need not be stored before `commit`. */
  apply(command: Command, context: ApplyContext): Result;
  /**
   * Stores everything applied since the last commit together with `record`: after a crash both are there, or neither. It
   * is called at least once a second while there are commands.
   */
  commit(record: Uint8Array): void;
  /** Resolves when all commits before this call survive a loss of power. Omit it if `commit` sees to that itself. */
  sync?(): Promise<void>;
  /** Returns what queries see. */
  view(): View;
  /**
   * Returns a copy of the last commit in pieces of any size up to 64 MiB, for members that were away and for backups.
   * The first piece is taken at once, the others while later commands are applied. So a generator must open what it reads
   * before its first `yield`. A copy that is not needed any more gets `return`.
   */
  copy(): Iterable<Uint8Array>;
  /**
   * Called on a new machine before `open`: writes the pieces of a copy into this empty directory. Resolves when they
   * survive a loss of power.
   */
  restore(directory: string, copy: AsyncIterable<Uint8Array>): Promise<void>;
  close(): void;
}

export interface ValueCodec<Value> {
  encode(value: Value): Uint8Array;
  decode(bytes: Uint8Array): Value;
}

/** Makes a view read-only, so that queries cannot change the state. */
export type ReadOnly<T> = T extends (...args: never[]) => unknown
  ? T
  : T extends ReadonlyMap<infer Key, infer Value>
    ? ReadonlyMap<ReadOnly<Key>, ReadOnly<Value>>
    : T extends ReadonlySet<infer Element>
      ? ReadonlySet<ReadOnly<Element>>
      : T extends object
        ? { readonly [Key in keyof T]: ReadOnly<T[Key]> }
        : T;

/** `T`, or the part of it that JSON can represent. */
type JsonPart<T> = T extends string | number | boolean | null
  ? T
  : T extends undefined | bigint | symbol | ((...args: never[]) => unknown) | { toJSON(): unknown }
    ? never
    : T extends ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> | ArrayBufferView | ArrayBuffer
      ? never
      : T extends readonly unknown[]
        ? { [Key in keyof T]: JsonPart<T[Key]> }
        : T extends object
          ? // A field that is undefined may disappear, because it reads the same.
            { [Key in keyof T]: JsonPart<Exclude<T[Key], undefined>> | Extract<T[Key], undefined> }
          : never;

/** Whether JSON can represent the type without loss. `void` is allowed. */
type IsJson<T> = [T] extends [undefined] | [void] ? true : [T] extends [JsonPart<T>] ? true : false;

/**
 * Requires a codec under this name. It mentions no codec type, so that the compiler infers the types from the user's
 * state machine and not from here.
 */
type Needed<Name extends string, T> =
  IsJson<T> extends true ? unknown : { readonly codecs: { readonly [Key in Name]: object } };

/** Codecs default to JSON. Types that JSON cannot represent need their own. */
export type CodecsOption<Command, Result, State> = {
  readonly codecs?: {
    readonly command?: ValueCodec<Command>;
    readonly result?: ValueCodec<Result>;
    readonly state?: ValueCodec<State>;
  };
} & Needed<'command', Command> &
  Needed<'result', Result> &
  Needed<'state', State>;

/** Refuses asynchronous functions, because the state may change during an `await`. */
export type NotAsync<T, Message extends string> = T extends PromiseLike<unknown> ? Message : unknown;
