/**
 * A naive replicated store with switches for common beginner mistakes. Each key begins with its consistency level:
 * `weak` keys stay on one member, `eventual` keys are replicated in the background, and `strong` operations wait for a
 * majority. Without bugs, strong operations follow Attiya, Bar-Noy and Dolev (1995). Nothing is stored on disk, so
 * faults pause members instead of crashing them.
 */
import type { Participant, Self } from '../../../simulation/participants/index.ts';
import type { Json } from '../../../simulation/protocol.ts';
import type { ClientOperation } from '../../../simulation/workloads/index.ts';
import type { BugSwitches } from './switches.ts';

export interface DataRecord {
  readonly value: Json;
  readonly version: number;
  readonly member: number;
  readonly wallMs: number;
}

export type StoreMessage =
  | { readonly type: 'ping' }
  /** Query phase: requests a peer's record of the key. The response is `answer`. */
  | { readonly type: 'ask'; readonly id: number; readonly key: string }
  | { readonly type: 'answer'; readonly id: number; readonly record: DataRecord | null }
  /** Replicates a record. The acknowledgement is `written`. */
  | { readonly type: 'write'; readonly key: string; readonly record: DataRecord }
  | { readonly type: 'written'; readonly key: string; readonly record: DataRecord };

/** An operation at the `strong` level. It first queries the newest version, then writes. */
interface Operation {
  readonly id: number;
  /** The client's request. */
  readonly intent: ClientOperation;
  /** The quorum size. */
  readonly required: number;
  /** The members that have responded in the current phase, including the local member. */
  heard: number[];
  /** The newest record that any member has reported. */
  newest: DataRecord | null;
  /** The record being written, or null during the query phase. */
  writes: DataRecord | null;
}

export interface StoreState {
  data: { [key: string]: DataRecord };
  operations: Operation[];
  /** For each peer, the keys that still need to be sent: the peer has not acknowledged their newest local version. */
  owed: { [peer: number]: string[] };
  /** The peers that this member currently considers reachable. */
  reached: number[];
  /**
   * Client operations and peer requests that wait for the member's lock. Only the bug `locksWhileWaiting` uses that
   * lock, and holds it for the whole of a strong operation.
   */
  queue: ({ from: number; message: StoreMessage } | { id: number; intent: ClientOperation })[];
}

const TICK_US = 50_000;
const PEER_TIMEOUT_US = 200_000;
/** How long a strong operation waits for a majority. */
const TIMEOUT_US = 400_000;

export class NaiveStore implements Participant<StoreMessage> {
  state: StoreState = { data: {}, operations: [], owed: {}, reached: [], queue: [] };
  readonly #self: Self<StoreMessage>;
  readonly #bugs: BugSwitches;

  constructor(self: Self<StoreMessage>, bugs: BugSwitches) {
    this.#self = self;
    this.#bugs = bugs;
  }

  onStart(): void {
    this.state.reached = this.#getPeers();
    for (const peer of this.state.reached) this.#self.setTimer(`silence ${peer}`, PEER_TIMEOUT_US);
    this.#self.setTimer('tick', TICK_US);
  }

  onMessage(from: number, message: StoreMessage): void {
    this.#markReachable(from);
    if (message.type === 'ping') return;
    const isRequest = message.type === 'ask' || message.type === 'write';
    if (isRequest && this.#isLocked()) this.state.queue.push({ from, message });
    else this.#handle(from, message);
  }

  onOperation(id: number, intent: ClientOperation): void {
    if (this.#isLocked()) this.state.queue.push({ id, intent });
    else this.#startOperation(id, intent);
  }

  onTimer(name: string): void {
    if (name === 'tick') return this.#tick();
    const [timerKind, timerArgument] = name.split(' ');
    if (timerKind === 'silence') return this.#markUnreachable(Number(timerArgument));
    const operation = this.state.operations.find(({ id }) => id === Number(timerArgument));
    if (operation !== undefined) this.#onTimeout(operation);
  }

  #handle(from: number, message: Exclude<StoreMessage, { type: 'ping' }>): void {
    switch (message.type) {
      case 'ask':
        return this.#self.send(from, { type: 'answer', id: message.id, record: this.#get(message.key) });
      case 'answer': {
        const operation = this.state.operations.find(({ id, writes }) => id === message.id && writes === null);
        return operation === undefined ? undefined : this.#onResponse(operation, from, message.record);
      }
      case 'write': {
        this.#apply(message.key, message.record);
        return this.#self.send(from, { type: 'written', key: message.key, record: message.record });
      }
      case 'written': {
        const { key, record } = message;
        if (!this.#isNewer(this.#get(key), record)) this.#removePendingKey(from, key);
        for (const operation of [...this.state.operations]) {
          const { writes, intent } = operation;
          const acknowledgesWrite = writes !== null && intent.key === key && !this.#isNewer(writes, record);
          if (acknowledgesWrite) this.#onResponse(operation, from, null);
        }
      }
    }
  }

  #startOperation(id: number, intent: ClientOperation): void {
    const { f, key, value } = intent;
    if (!key.startsWith('strong')) {
      if (f === 'read') return this.#self.ok(id, this.#get(key)?.value ?? null);
      this.#apply(key, this.#newRecord(value, this.#get(key)));
      if (key.startsWith('eventual')) this.#propagate(key);
      return this.#self.ok(id, value);
    }
    const clusterSize = this.#bugs.countsOnlyReachable ? this.state.reached.length + 1 : this.#self.members.length;
    const required = Math.floor(clusterSize / 2) + 1;
    const operation: Operation = { id, intent, required, heard: [], newest: null, writes: null };
    this.state.operations.push(operation);
    if (!this.#bugs.locksWhileWaiting) this.#self.setTimer(`operation ${id}`, TIMEOUT_US);
    if (f === 'write' && this.#bugs.ordersByWallClock) return this.#startWritePhase(operation);
    for (const peer of this.#recipients()) this.#self.send(peer, { type: 'ask', id, key });
    this.#onResponse(operation, this.#self.member, this.#get(key));
  }

  /** Counts a member's response, which either reports its version or acknowledges the write. */
  #onResponse(operation: Operation, from: number, record: DataRecord | null): void {
    const isQuerying = operation.writes === null;
    if (this.#isNewer(record, operation.newest)) operation.newest = record;
    const { f } = operation.intent;
    if (isQuerying && f === 'read' && this.#bugs.countsOnlyMembersWithKey && record === null) return;
    if (!operation.heard.includes(from)) operation.heard.push(from);
    if (operation.heard.length < operation.required) return;
    const skipsWriteBack = f === 'read' && (this.#bugs.countsOnlyMembersWithKey || operation.newest === null);
    if (isQuerying && !skipsWriteBack) return this.#startWritePhase(operation);
    this.#self.ok(operation.id, f === 'read' ? (operation.newest?.value ?? null) : operation.intent.value);
    this.#finish(operation);
  }

  /**
   * Starts the write phase. A write gets a version above all reported versions, and a read writes back the value it
   * found.
   */
  #startWritePhase(operation: Operation): void {
    const { f, key, value } = operation.intent;
    const localRecord = this.#get(key);
    const newestRecord = this.#isNewer(localRecord, operation.newest) ? localRecord : operation.newest;
    const record = f === 'read' && newestRecord !== null ? operation.newest : this.#newRecord(value, newestRecord);
    if (record === null) return;
    operation.writes = record;
    operation.heard = [];
    this.#apply(key, record);
    this.#propagate(key);
    this.#onResponse(operation, this.#self.member, null);
  }

  #onTimeout(operation: Operation): void {
    const { id, intent, writes } = operation;
    this.#finish(operation);
    if (intent.f === 'read' || writes === null) return this.#self.fail(id, 'no majority');
    if (!this.#bugs.rollsBackByDeleting) return this.#self.answer(id, { completion: 'info', value: 'no majority' });
    const localRecord = this.#get(intent.key);
    if (localRecord?.member === writes.member && localRecord.version === writes.version)
      delete this.state.data[intent.key];
    this.#self.fail(id, 'rolled back');
  }

  /** Ends the operation and releases the lock. */
  #finish(operation: Operation): void {
    const { state } = this;
    state.operations = state.operations.filter((other) => other !== operation);
    this.#self.cancelTimer(`operation ${operation.id}`);
    while (!this.#isLocked()) {
      const next = state.queue.shift();
      if (next === undefined) return;
      if ('id' in next) this.#startOperation(next.id, next.intent);
      else this.onMessage(next.from, next.message);
    }
  }

  #tick(): void {
    this.#self.setTimer('tick', TICK_US);
    this.#self.broadcast({ type: 'ping' });
    if (this.#bugs.sendsOnce) return;
    for (const peer of this.#recipients()) {
      for (const key of this.state.owed[peer] ?? []) this.#sendRecord(peer, key);
      for (const { id, intent, writes, heard } of this.state.operations)
        if (writes === null && !heard.includes(peer)) this.#self.send(peer, { type: 'ask', id, key: intent.key });
    }
  }

  #propagate(key: string): void {
    for (const peer of this.#recipients()) {
      this.#removePendingKey(peer, key);
      this.state.owed[peer]?.push(key);
      this.#sendRecord(peer, key);
    }
  }

  #sendRecord(peer: number, key: string): void {
    const record = this.#get(key);
    if (record !== null) this.#self.send(peer, { type: 'write', key, record });
  }

  #removePendingKey(peer: number, key: string): void {
    this.state.owed[peer] = (this.state.owed[peer] ?? []).filter((pendingKey) => pendingKey !== key);
  }

  #markReachable(peer: number): void {
    if (!this.state.reached.includes(peer)) this.state.reached.push(peer);
    this.#self.setTimer(`silence ${peer}`, PEER_TIMEOUT_US);
  }

  #markUnreachable(peer: number): void {
    this.state.reached = this.state.reached.filter((other) => other !== peer);
    if (this.#bugs.skipsSyncAfterPartition) this.state.owed[peer] = [];
  }

  #apply(key: string, record: DataRecord): void {
    if (this.#isNewer(record, this.#get(key))) this.state.data[key] = record;
  }

  #newRecord(value: Json, previous: DataRecord | null): DataRecord {
    const { member } = this.#self;
    return { value, version: (previous?.version ?? 0) + 1, member, wallMs: this.#self.wallMs() };
  }

  #isNewer(record: DataRecord | null, other: DataRecord | null): boolean {
    if (record === null || other === null) return record !== null;
    if (this.#bugs.ordersByWallClock) return record.wallMs > other.wallMs;
    return record.version !== other.version ? record.version > other.version : record.member > other.member;
  }

  #get(key: string): DataRecord | null {
    return this.state.data[key] ?? null;
  }

  #getPeers(): number[] {
    return this.#self.members.filter((member) => member !== this.#self.member);
  }

  #recipients(): readonly number[] {
    return this.#bugs.skipsSyncAfterPartition ? this.state.reached : this.#getPeers();
  }

  #isLocked(): boolean {
    return this.#bugs.locksWhileWaiting && this.state.operations.length > 0;
  }
}

/**
 * Describes how the members still differ after all faults have ended. Returns null if they hold the same version of
 * each replicated key.
 */
export function describeDivergence(states: readonly StoreState[]): string | null {
  const keys = new Set(states.flatMap(({ data }) => Object.keys(data)));
  for (const key of [...keys].sort()) {
    if (key.startsWith('weak')) continue;
    const records = new Set(states.map(({ data }) => JSON.stringify(data[key] ?? null)));
    if (records.size > 1) return `members hold different values of ${key}: ${[...records].join(', ')}`;
  }
  return null;
}
