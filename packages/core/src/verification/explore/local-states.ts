/**
 * Computes local states (the states of individual members) and the steps between them. A system has far fewer local
 * states than global ones, and a replica's next state depends only on its current state and the event. So each local
 * state is stored once, and each step is computed once.
 */

import { AssertionError, assert, defined, unreachable } from '../../base/assert.ts';
import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { initialConfiguration } from '../../consensus/configuration.ts';
import { writeEntry } from '../../consensus/entry-codec.ts';
import type {
  Effect,
  Entry,
  LogRecord,
  RecoveredState,
  ReplicaEvent,
  WriteSequenceNumber,
} from '../../consensus/replica.ts';
import { writeRecord } from '../../log/records.ts';
import { applyRecord, diskCodec, outOfScopeError, withEntry } from './disk.ts';
import { byteKey, Interner } from './interned.ts';
import type { ExplorableSystem, MemberView, SystemBounds } from './system.ts';

/** A message with its sender and receiver. */
export interface Envelope<Message> {
  readonly from: number;
  readonly to: number;
  readonly message: Message;
}

interface LocalState {
  readonly member: number;
  readonly nowUs: number;
  /** The replica's serialized state. */
  readonly replicaState: Uint8Array;
  /** Records that are not durable yet, grouped by the step that wrote them. */
  readonly pendingWrites: readonly {
    readonly lastWriteSeq: WriteSequenceNumber;
    readonly records: readonly LogRecord[];
  }[];
  /** The sequence number of the last durable write. */
  readonly durableWriteSeq: WriteSequenceNumber;
  /** Envelope ids of the messages that wait for a write to become durable. */
  readonly heldMessages: readonly { readonly envelope: number; readonly requiredWriteSeq: WriteSequenceNumber }[];
  /** Committed entries that cannot be applied until a write is durable. */
  readonly heldEntries: readonly { readonly entry: Entry; readonly requiredWriteSeq: WriteSequenceNumber }[];
  readonly view: MemberView;
}

type Mutable<T> = { -readonly [Key in keyof T]: T[Key] };

/** The result of a local step: the ids of the member's new local state and of the envelopes that the member sent. */
export interface LocalStep {
  readonly localId: number;
  readonly sentEnvelopes: readonly number[];
}

export type LocalEvent =
  | { readonly type: 'timeout' | 'persist' | 'crash' }
  | { readonly type: 'propose'; readonly id: number }
  | { readonly type: 'deliver'; readonly envelope: number };

/** Greater than any event key, so that a local state id and an event key fit into one integer. */
const EVENT_KEY_LIMIT = 0x4000000;
const MAX_PROPOSALS = 16;

export class LocalStates<Message> {
  readonly #system: ExplorableSystem<Message>;
  readonly #bounds: SystemBounds;
  readonly #locals = new Interner<LocalState>();
  readonly #envelopes = new Interner<Envelope<Message>>();
  /** The receiver's index in `members`, by envelope id. */
  readonly #receivers: number[] = [];
  readonly #entries = new Interner<Entry>();
  readonly #stepCache = new Map<number, LocalStep>();
  readonly #ignoresCache = new Map<number, boolean>();

  constructor(system: ExplorableSystem<Message>, bounds: SystemBounds) {
    assert(bounds.proposals <= MAX_PROPOSALS, 'the bound on proposals is within the supported maximum');
    this.#system = system;
    this.#bounds = bounds;
  }

  /** Number of distinct local states over all members. */
  get size(): number {
    return this.#locals.size;
  }

  get stepCount(): number {
    return this.#stepCache.size;
  }

  view(localId: number): MemberView {
    return this.#locals.get(localId).view;
  }

  envelope(id: number): Envelope<Message> {
    return this.#envelopes.get(id);
  }

  /** Returns the receiver's position among the members. */
  receiverIndex(envelope: number): number {
    return this.#receivers[envelope] as number;
  }

  /** Whether some records of the member are not durable yet. */
  hasPendingWrites(localId: number): boolean {
    return this.#locals.get(localId).pendingWrites.length > 0;
  }

  /** Whether a member in this state will ignore the message forever, even after a crash. */
  ignores(localId: number, envelope: number): boolean {
    if (this.#system.ignores === undefined) return false;
    const key = localId * EVENT_KEY_LIMIT + envelope;
    const cached = this.#ignoresCache.get(key);
    if (cached !== undefined) return cached;
    const ignored = this.#system.ignores(this.view(localId), this.#envelopes.get(envelope).message);
    this.#ignoresCache.set(key, ignored);
    return ignored;
  }

  start(member: number): LocalStep {
    return this.#boot(member, 0, this.#system.disk(member));
  }

  step(localId: number, event: LocalEvent): LocalStep {
    const key = localId * EVENT_KEY_LIMIT + eventKey(event);
    const cached = this.#stepCache.get(key);
    if (cached !== undefined) return cached;
    const step = this.#compute(this.#locals.get(localId), event);
    this.#stepCache.set(key, step);
    return step;
  }

  #compute(local: LocalState, event: LocalEvent): LocalStep {
    const { member, nowUs, view } = local;
    switch (event.type) {
      case 'crash':
        return this.#boot(member, nowUs, { ...view.disk, boot: view.disk.boot + 1 });
      case 'persist': {
        const { lastWriteSeq } = defined(local.pendingWrites[0], 'a write is pending');
        return this.#run(makeDurable(local, lastWriteSeq), { type: 'persisted', mark: lastWriteSeq });
      }
      case 'timeout':
        return this.#run(local, { type: 'tick' });
      case 'propose':
        return this.#run(local, { type: 'propose', id: event.id, command: Uint8Array.of(event.id) });
      case 'deliver': {
        const { from, message } = this.#envelopes.get(event.envelope);
        return this.#run(local, { type: 'receive', from, directory: this.#system.directoryOf(from), message });
      }
      default:
        return unreachable(event);
    }
  }

  #boot(member: number, nowUs: number, disk: RecoveredState): LocalStep {
    const status = {
      role: 'follower',
      term: 0,
      leader: 0,
      commitIndex: 0,
      lastIndex: 0,
      firstIndex: 1,
      registered: true,
      configuration: initialConfiguration(this.#system.members),
      configurationIndex: 0,
    } as const;
    const log = disk.entries.map((entry) => this.#internEntry(entry));
    const view = { member, status, log, disk, applied: [], failure: null };
    const emptyQueues = { pendingWrites: [], durableWriteSeq: 0, heldMessages: [], heldEntries: [] };
    return this.#run(
      { member, nowUs, replicaState: new Uint8Array(0), ...emptyQueues, view },
      {
        type: 'start',
        recovered: disk,
        configuration: new Uint8Array(0),
      },
    );
  }

  /**
   * Handles one event, followed by a flush. If `bounds.persists` is `immediate`, new records become durable in the same
   * step and the replica is notified.
   */
  #run(state: LocalState, event: ReplicaEvent<Message>): LocalStep {
    const sentEnvelopes: number[] = [];
    let local = this.#stepReplica(state, event, sentEnvelopes);
    while (this.#bounds.persists === 'immediate' && local.view.failure === null) {
      const writeSeq = local.pendingWrites.at(-1)?.lastWriteSeq;
      if (writeSeq === undefined) break;
      local = this.#stepReplica(makeDurable(local, writeSeq), { type: 'persisted', mark: writeSeq }, sentEnvelopes);
    }
    const finalState = local;
    return { localId: this.#locals.intern(localStateKey(finalState), () => finalState), sentEnvelopes };
  }

  #stepReplica(state: LocalState, event: ReplicaEvent<Message>, sentEnvelopes: number[]): LocalState {
    const effects: Effect<Message>[] = [];
    const replica = this.#system.create(state.member, { put: (effect) => effects.push(effect) });
    if (event.type !== 'start') replica.load(new ByteReader(state.replicaState));
    const dueUs = event.type === 'tick' ? replica.deadlineUs() : 0;
    const nowUs = Number.isFinite(dueUs) ? Math.max(state.nowUs, dueUs) : state.nowUs;
    const nextState: Mutable<LocalState> = { ...state, nowUs };
    try {
      for (let next: ReplicaEvent<Message> | null = event; next !== null;) {
        replica.step(nowUs, next);
        replica.step(nowUs, { type: 'flush' });
        this.#applyEffects(nextState, effects.splice(0));
        const appliedIndex = this.#release(nextState, sentEnvelopes);
        next = appliedIndex > 0 ? { type: 'applied', index: appliedIndex } : null;
      }
    } catch (error) {
      if (!(error instanceof AssertionError)) throw error;
      return { ...state, view: { ...state.view, failure: error.message } };
    }
    const writer = new ByteWriter();
    replica.save(writer);
    nextState.replicaState = writer.finish();
    nextState.view = { ...nextState.view, status: replica.status() };
    return nextState;
  }

  #applyEffects(local: Mutable<LocalState>, effects: readonly Effect<Message>[]): void {
    const records: LogRecord[] = [];
    let lastWriteSeq: WriteSequenceNumber = 0;
    for (const effect of effects) {
      switch (effect.type) {
        case 'send':
          if (this.#system.carries?.(effect.message) === false) break;
          local.heldMessages = [
            ...local.heldMessages,
            { envelope: this.#internEnvelope(local.member, effect), requiredWriteSeq: effect.after },
          ];
          break;
        case 'persist':
          records.push(effect.record);
          lastWriteSeq = effect.mark;
          break;
        case 'apply':
          local.heldEntries = [
            ...local.heldEntries,
            { entry: this.#internEntry(effect.entry), requiredWriteSeq: effect.after },
          ];
          break;
        case 'readReady':
        case 'rejected':
        case 'changed':
        case 'warning':
        case 'waits':
        case 'logTrusted':
          break;
        case 'stop':
          throw new AssertionError(effect.message);
        case 'readSnapshot':
        case 'closeSnapshot':
        case 'storeSnapshot':
        case 'installSnapshot':
          throw outOfScopeError('the transfer of a snapshot');
        default:
          unreachable(effect);
      }
    }
    if (records.length === 0) return;
    local.pendingWrites = [...local.pendingWrites, { lastWriteSeq, records }];
    let { log } = local.view;
    for (const record of records) if (record.type === 'entry') log = withEntry(log, this.#internEntry(record.entry));
    local.view = { ...local.view, log };
  }

  /**
   * Releases messages and entries whose writes are now durable. Returns the index of the last entry applied, or 0 if
   * there is none.
   */
  #release(local: Mutable<LocalState>, sentEnvelopes: number[]): number {
    const isReady = (held: { readonly requiredWriteSeq: WriteSequenceNumber }) =>
      held.requiredWriteSeq <= local.durableWriteSeq;
    for (const { envelope } of local.heldMessages.filter(isReady)) sentEnvelopes.push(envelope);
    local.heldMessages = local.heldMessages.filter((held) => !isReady(held));
    // Entries are applied in index order, so a waiting entry blocks all later entries.
    const firstWaiting = local.heldEntries.findIndex((held) => !isReady(held));
    const applied = local.heldEntries
      .slice(0, firstWaiting === -1 ? local.heldEntries.length : firstWaiting)
      .map((held) => held.entry);
    local.heldEntries = local.heldEntries.slice(applied.length);
    local.view = { ...local.view, applied: [...local.view.applied, ...applied] };
    return applied.at(-1)?.index ?? 0;
  }

  #internEnvelope(from: number, { to, message }: { readonly to: number; readonly message: Message }): number {
    const writer = new ByteWriter(64);
    writer.varint(from);
    writer.varint(to);
    this.#system.codec.encode(writer, message);
    const id = this.#envelopes.intern(byteKey(writer.finish()), () => ({ from, to, message }));
    this.#receivers[id] = this.#system.members.indexOf(to);
    return id;
  }

  #internEntry(entry: Entry): Entry {
    const writer = new ByteWriter(32);
    writeEntry(writer, entry);
    return this.#entries.get(this.#entries.intern(byteKey(writer.finish()), () => entry));
  }
}

function eventKey(event: LocalEvent): number {
  switch (event.type) {
    case 'timeout':
      return 0;
    case 'persist':
      return 1;
    case 'crash':
      return 2;
    case 'propose':
      return 3 + event.id;
    case 'deliver':
      return 4 + MAX_PROPOSALS + event.envelope;
    default:
      return unreachable(event);
  }
}

function makeDurable(local: LocalState, writeSeq: WriteSequenceNumber): LocalState {
  let { disk } = local.view;
  for (const group of local.pendingWrites)
    if (group.lastWriteSeq <= writeSeq) disk = group.records.reduce(applyRecord, disk);
  const pendingWrites = local.pendingWrites.filter((group) => group.lastWriteSeq > writeSeq);
  return { ...local, durableWriteSeq: writeSeq, pendingWrites, view: { ...local.view, disk } };
}

/**
 * Returns the key under which a local state is interned. It omits the log and the status, because those can be derived
 * from the other fields.
 */
function localStateKey(local: LocalState): string {
  const writer = new ByteWriter(512);
  writer.varint(local.member);
  writer.varint(local.nowUs);
  writer.bytes(local.replicaState);
  diskCodec.encode(writer, local.view.disk);
  writeList(writer, local.pendingWrites, (out, group) => {
    out.varint(group.lastWriteSeq);
    writeList(out, group.records, writeRecord);
  });
  writer.varint(local.durableWriteSeq);
  writeList(writer, local.heldMessages, (out, { envelope, requiredWriteSeq }) => {
    out.varint(envelope);
    out.varint(requiredWriteSeq);
  });
  writeList(writer, local.heldEntries, (out, { entry, requiredWriteSeq }) => {
    writeEntry(out, entry);
    out.varint(requiredWriteSeq);
  });
  writeList(writer, local.view.applied, writeEntry);
  writer.string(local.view.failure ?? '');
  return byteKey(writer.finish());
}

/** Writes a length-prefixed list. This avoids the slower declarative codecs, because `localStateKey` is a hot path. */
function writeList<T>(writer: ByteWriter, items: readonly T[], write: (writer: ByteWriter, item: T) => void) {
  writer.varint(items.length);
  for (const item of items) write(writer, item);
}
