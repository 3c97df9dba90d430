/** A test harness for one replica: the test feeds in events and inspects the effects. */
import { ByteReader, ByteWriter, utf8 } from '../../src/base/bytes.ts';
import type {
  Effect,
  Entry,
  LogRecord,
  Outbox,
  RecoveredState,
  Replica,
  ReplicaEvent,
  ReplicaStatus,
} from '../../src/consensus/replica.ts';

/**
 * The default timing of Raft and Multi-Paxos. The harness's random source always returns 0, so an election starts after
 * exactly one timeout.
 */
export const ELECTION_US = 1_000_000;
export const HEARTBEAT_US = 100_000;
export const PROPOSAL_TIMEOUT_US = 5_000_000;

type Typed = { readonly type: string };
type OfType<Union extends Typed, T extends Union['type']> = Extract<Union, { type: T }>;
type Send<Message, T extends string> = OfType<Effect<Message>, 'send'> & {
  readonly message: Extract<Message, { type: T }>;
};

export interface ReplicaHarnessOptions {
  readonly member?: number;
  /** Number of members, by default 3. */
  readonly members?: number;
  /** The damage that recovery has found. */
  readonly damage?: { readonly isStateLost?: boolean; readonly isLogSuspect?: boolean };
}

export function directoryIdOf(member: number): number {
  return 100 + member;
}

/** Creates an entry proposed by member 2, or a leader's no-op if there is no command. */
export function entry(index: number, term: number, command = ''): Entry {
  const origin = command === '' ? null : { member: 2, boot: 1, sequence: index, acknowledgedThrough: 0 };
  return { index, term, origin, command: utf8(command) };
}

export abstract class ReplicaHarness<Message extends Typed> {
  readonly member: number;
  readonly members: readonly number[];
  readonly peers: readonly number[];
  readonly effects: Effect<Message>[] = [];
  nowUs = 0;
  /** The write sequence number of the latest `persist` effect. */
  lastWriteSeq = 0;
  readonly #replicaFactory: (outbox: Outbox<Message>) => Replica<Message>;
  readonly #damage: ReplicaHarnessOptions['damage'];
  #replica: Replica<Message>;

  constructor(
    { member = 1, members = 3, damage }: ReplicaHarnessOptions,
    create: (member: number, members: readonly number[], outbox: Outbox<Message>) => Replica<Message>,
  ) {
    this.member = member;
    this.#damage = damage;
    this.members = Array.from({ length: members }, (_, i) => i + 1);
    this.peers = this.members.filter((other) => other !== member);
    this.#replicaFactory = (outbox) => create(member, this.members, outbox);
    this.#replica = this.#createReplica();
  }

  #createReplica(): Replica<Message> {
    return this.#replicaFactory({
      put: (effect) => {
        this.effects.push(effect);
        if (effect.type === 'persist') this.lastWriteSeq = effect.mark;
      },
    });
  }

  protected start(recovered: Partial<RecoveredState>, configuration: Uint8Array = new Uint8Array(0)): void {
    const directories = new Map(this.members.map((member) => [member, directoryIdOf(member)]));
    const snapshot = { snapshotIndex: 0, snapshotTerm: 0, snapshotFile: '' };
    const empty = { boot: 1, term: 0, votedFor: 0, ...snapshot, entries: [], directories, registered: true };
    this.step({ type: 'start', recovered: { ...empty, ...recovered }, configuration, ...this.#damage });
  }

  /** Feeds the event to the replica, followed by a `flush` event. Returns the effects of both. */
  step(event: ReplicaEvent<Message>): Effect<Message>[] {
    const previousEffectCount = this.effects.length;
    this.#replica.step(this.nowUs, event);
    this.#replica.step(this.nowUs, { type: 'flush' });
    return this.effects.slice(previousEffectCount);
  }

  receive(from: number, message: Message, senderClusterId?: number): Effect<Message>[] {
    return this.step({ type: 'receive', from, directory: directoryIdOf(from), cluster: senderClusterId, message });
  }

  /** Advances the clock and then sends a tick. */
  advanceClock(us: number): Effect<Message>[] {
    this.nowUs += us;
    return this.step({ type: 'tick' });
  }

  confirmPersisted(writeSeq = this.lastWriteSeq): Effect<Message>[] {
    return this.step({ type: 'persisted', mark: writeSeq });
  }

  propose(id: number, command = `command ${id}`): Effect<Message>[] {
    return this.step({ type: 'propose', id, command: utf8(command) });
  }

  read(id: number): Effect<Message>[] {
    return this.step({ type: 'read', id });
  }

  status(): ReplicaStatus {
    return this.#replica.status();
  }

  get role(): string {
    return this.status().role;
  }

  get term(): number {
    return this.status().term;
  }

  get commitIndex(): number {
    return this.status().commitIndex;
  }

  get lastIndex(): number {
    return this.status().lastIndex;
  }

  /** Returns all messages of this type that the replica has sent, optionally only those sent to member `to`. */
  sentMessages<T extends Message['type']>(type: T, to?: number): Extract<Message, { type: T }>[] {
    return filterSendEffects(this.effects, type, to).map((send) => send.message);
  }

  protected expectLeader(): void {
    if (this.role !== 'leader') throw new Error(`the harness expected a leader, not a ${this.role}`);
  }

  saveState(): Uint8Array {
    const writer = new ByteWriter();
    this.#replica.save(writer);
    return writer.finish();
  }

  /** Replaces the replica with a new instance loaded from the current saved state. */
  reload(): void {
    const reader = new ByteReader(this.saveState());
    this.#replica = this.#createReplica();
    this.#replica.load(reader);
    reader.end();
  }
}

export function effectsOfType<Message, T extends Effect<Message>['type']>(
  effects: readonly Effect<Message>[],
  type: T,
): OfType<Effect<Message>, T>[] {
  return effects.filter((effect): effect is OfType<Effect<Message>, T> => effect.type === type);
}

export function filterSendEffects<Message extends Typed, T extends Message['type']>(
  effects: readonly Effect<Message>[],
  type: T,
  to?: number,
): Send<Message, T>[] {
  return effectsOfType(effects, 'send').filter(
    (send): send is Send<Message, T> => send.message.type === type && (to === undefined || send.to === to),
  );
}

export function filterPersistEffects<T extends LogRecord['type']>(
  effects: readonly Effect<unknown>[],
  type: T,
): { readonly mark: number; readonly record: OfType<LogRecord, T> }[] {
  return effectsOfType(effects, 'persist').filter(
    (persist): persist is typeof persist & { readonly record: OfType<LogRecord, T> } => persist.record.type === type,
  );
}
