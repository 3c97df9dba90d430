/**
 * Wrappers around a member's components. They report events to the invariant checkers, or let a subclass change
 * behaviour.
 */
import type { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import type {
  Effect,
  Entry,
  RecoveredState,
  Replica,
  ReplicaEvent,
  ReplicaStatus,
} from '../../../consensus/replica.ts';
import type { SnapshotSource, SnapshotStage, StateMachine } from '../../../consensus/state-machine.ts';
import { type DurableKvOptions, DurableKvStateMachine } from '../../../kv/durable-state-machine.ts';
import type { WatchHistory } from './watch-clients.ts';

/** Passes each event of a replica to `step`, which decides what the replica receives. */
export function intercept<Message>(
  replica: Replica<Message>,
  step: (event: ReplicaEvent<Message>, forward: (event: ReplicaEvent<Message>) => void) => void,
): Replica<Message> {
  const originalStep = replica.step.bind(replica);
  // This is a hot path, so all events share one `forward` closure. `step` must therefore call `forward` synchronously.
  let stepUs = 0;
  const forward = (event: ReplicaEvent<Message>): void => originalStep(stepUs, event);
  replica.step = (nowUs, event) => {
    stepUs = nowUs;
    step(event, forward);
  };
  return replica;
}

/** Base class for wrappers around a state machine. It forwards every call that a subclass does not override. */
export class WrappedStateMachine<Result, Query, Answer> implements StateMachine<Result, Query, Answer> {
  protected readonly inner: StateMachine<Result, Query, Answer>;

  constructor(inner: StateMachine<Result, Query, Answer>) {
    this.inner = inner;
  }

  appliedIndex(): number {
    return this.inner.appliedIndex();
  }

  apply(entry: Entry): Result | null {
    return this.inner.apply(entry);
  }

  query(query: Query): Answer {
    return this.inner.query(query);
  }

  contains(member: number, boot: number, sequence: number): boolean {
    return this.inner.contains(member, boot, sequence);
  }

  configuration(): Uint8Array {
    return this.inner.configuration();
  }

  openSnapshot(): SnapshotSource {
    return this.inner.openSnapshot();
  }

  stageSnapshot(): SnapshotStage {
    return this.inner.stageSnapshot();
  }

  save(writer: ByteWriter): void {
    this.inner.save(writer);
  }

  load(reader: ByteReader): void {
    this.inner.load(reader);
  }
}

/** Receives the events of every member, to check invariants. */
export interface Observer<Message> {
  readonly watches: WatchHistory;
  onStart(member: number, recovered: RecoveredState): void;
  onEffect(member: number, effect: Effect<Message>): void;
  /** Called when records are durable, even if an injected bug hides this from the replica. */
  onPersisted(member: number, durableWriteSeq: number): void;
  onStatus(member: number, status: ReplicaStatus): void;
  /** Called when a member has loaded the cluster membership: at startup, or from an installed snapshot. */
  onMembers(member: number, status: ReplicaStatus): void;
  onMembershipChanged(): void;
  /** Called when a member asks for a snapshot to replace its damaged state. */
  onRepair(member: number): void;
  onApplied(member: number, entry: Entry): void;
  /** Called when a leader's snapshot replaced the log. */
  onInstalled(member: number, index: number, term: number): void;
  /** Called when the state machine's state was replaced from a snapshot or loaded from disk. */
  onLoaded(member: number, appliedIndex: number): void;
}

/** Wraps a replica so that `observer` sees each incoming event, and the replica's status afterwards. */
export function observeReplica<Message>(member: number, observer: Observer<Message>, replica: Replica<Message>) {
  return intercept(replica, (event, forward) => {
    if (event.type === 'start') observer.onStart(member, event.recovered);
    if (event.type === 'snapshotInstalled') observer.onInstalled(member, event.index, event.term);
    if (event.type === 'needsSnapshot') observer.onRepair(member);
    forward(event);
    const status = replica.status();
    observer.onStatus(member, status);
    // A member that starts without its state does not know the membership until it is repaired.
    const hasLoadedMembership =
      event.type === 'start' ? event.isStateLost !== true : event.type === 'snapshotInstalled';
    if (hasLoadedMembership) observer.onMembers(member, status);
  });
}

export class ObservedStateMachine<Result, Query, Answer> extends WrappedStateMachine<Result, Query, Answer> {
  readonly #member: number;
  readonly #observer: Observer<never>;
  readonly #onResult: (result: Result) => void;

  constructor(
    member: number,
    observer: Observer<never>,
    machine: StateMachine<Result, Query, Answer>,
    onResult: (result: Result) => void,
  ) {
    super(machine);
    this.#member = member;
    this.#observer = observer;
    this.#onResult = onResult;
  }

  override apply(entry: Entry): Result | null {
    this.#observer.onApplied(this.#member, entry);
    const result = super.apply(entry);
    if (result !== null) this.#onResult(result);
    return result;
  }

  override stageSnapshot(): SnapshotStage {
    const stage = super.stageSnapshot();
    return {
      write: (bytes) => stage.write(bytes),
      get whole() {
        return stage.whole;
      },
      install: () => {
        stage.install();
        this.#observer.onLoaded(this.#member, this.appliedIndex());
      },
      discard: () => stage.discard(),
      save: (writer) => stage.save(writer),
      load: (reader) => stage.load(reader),
    };
  }

  override load(reader: ByteReader): void {
    super.load(reader);
    this.#observer.onLoaded(this.#member, this.appliedIndex());
  }
}

/** A durable store that reports when its state was opened or replaced. */
export class ObservedDurableKv extends DurableKvStateMachine {
  readonly #member: number;
  readonly #observer: Observer<never>;

  constructor(member: number, observer: Observer<never>, options: DurableKvOptions) {
    super(options);
    this.#member = member;
    this.#observer = observer;
  }

  /** Handles a completed disk operation. If the applied index changes, the store has just been opened. */
  override settle(outcome: 'done' | 'error'): void {
    const previousIndex = this.appliedIndex();
    super.settle(outcome);
    if (this.appliedIndex() !== previousIndex) this.#observer.onLoaded(this.#member, this.appliedIndex());
  }

  /** Switches to the state from a received snapshot. */
  override adopt(): void {
    super.adopt();
    this.#observer.onLoaded(this.#member, this.appliedIndex());
  }
}
