import { EventEmitter } from 'node:events';
import type { PolderError, Role } from '@polder/core/internal';
import type { MemberAddresses } from '../base/member-addresses.ts';
import type { MemberView } from './membership-client.ts';

/**
 * Events of a member. Each event carries the current state, so a listener that has missed events is up to date after
 * the next one.
 */
export interface MemberEventMap {
  /** The leader has changed, or none is known. */
  readonly leader: readonly [{ readonly leader: MemberAddresses | null; readonly term: number }];
  /** This member's role has changed. */
  readonly role: readonly [{ readonly role: Role; readonly term: number }];
  /**
   * Emitted once per batch of applied entries. `revision` is the store's revision, or the log index if the state
   * machine is not the key-value store.
   */
  readonly applied: readonly [{ readonly index: number; readonly revision: number }];
  /** The members in the newest configuration that this member knows. A single change may cause several events. */
  readonly members: readonly [{ readonly members: readonly MemberView[] }];
  /**
   * The listed members had a different state after entry `index`: their state machines run different code or are not
   * deterministic. A member stops with `StateDiverged` once no majority can have its state.
   */
  readonly diverged: readonly [
    { readonly index: number; readonly members: readonly string[]; readonly error: PolderError },
  ];
  /** The last event. `error` is null if the member was closed normally. */
  readonly stopped: readonly [{ readonly error: Error | null }];
}

/**
 * A Node event emitter. It also works with `on()` from `node:events`, as in
 * `for await (const [change] of on(events, 'leader'))`.
 */
export type MemberEvents = EventEmitter<{ [Name in keyof MemberEventMap]: [...MemberEventMap[Name]] }>;

interface ObservedStatus {
  readonly role: Role;
  readonly term: number;
  readonly leader: number;
  readonly appliedIndex: number;
  readonly isRepairing?: boolean;
}

/** Compares each new status with the previous one and emits the differences as events. */
export class MemberEventEmitter {
  /** The emitter for users. Removing all of its listeners does not affect this member's internal listeners. */
  readonly events: MemberEvents = new EventEmitter();
  /** The emitter for internal listeners. */
  readonly internalEvents: MemberEvents = new EventEmitter();
  readonly #addressesOf: (id: number) => MemberAddresses | null;
  readonly #getRevision: () => number;
  /** Number of leader changes since this process started, not counting the loss of a leader. */
  leaderChanges = 0;
  #lastStatus: ObservedStatus = { role: 'follower', term: 0, leader: 0, appliedIndex: 0 };

  constructor(addressesOf: (id: number) => MemberAddresses | null, getRevision: () => number) {
    this.#addressesOf = addressesOf;
    this.#getRevision = getRevision;
  }

  observe(current: ObservedStatus): void {
    const { role, term, leader, appliedIndex, isRepairing = false } = current;
    const last = this.#lastStatus;
    this.#lastStatus = current;
    if (role !== last.role) this.#emit('role', () => ({ role, term }));
    if (leader !== last.leader && leader !== 0) this.leaderChanges++;
    if (leader !== last.leader) this.#emit('leader', () => ({ leader: this.#addressesOf(leader), term }));
    // Do not emit `applied` while the member is repairing its damaged state, because the state is empty meanwhile.
    // Always emit it when the repair ends, even if the index is unchanged.
    const hasApplied = !isRepairing && (appliedIndex !== last.appliedIndex || last.isRepairing === true);
    if (!hasApplied || !this.#hasListener('applied')) return;
    const revision = this.#getRevision();
    this.#emit('applied', () => ({ index: appliedIndex, revision }));
  }

  /**
   * Replays the latest event of each type, because the user could not subscribe during startup. Called just before the
   * started member is returned.
   */
  replayLatest(): void {
    const { role, term, leader, appliedIndex: index } = this.#lastStatus;
    process.nextTick(() => {
      if (role !== 'follower') this.#emitToUsers('role', () => ({ role, term }));
      if (leader !== 0) this.#emitToUsers('leader', () => ({ leader: this.#addressesOf(leader), term }));
      if (index > 0) this.#emitToUsers('applied', () => ({ index, revision: this.#getRevision() }));
    });
  }

  emitMembersChanged(listMembers: () => readonly MemberView[]): void {
    this.#emit('members', () => ({ members: listMembers() }));
  }

  /** Emits the event, or a process warning if there is no listener, so that a divergence never goes unnoticed. */
  emitDiverged(event: MemberEventMap['diverged'][0]): void {
    if (!this.#hasListener('diverged'))
      process.emitWarning(event.error.message, { type: 'PolderWarning', code: event.error.code });
    this.#emit('diverged', () => event);
  }

  emitStopped(error: Error | null): void {
    this.#emit('stopped', () => ({ error }));
  }

  #hasListener(name: keyof MemberEventMap): boolean {
    return this.events.listenerCount(name) > 0 || this.internalEvents.listenerCount(name) > 0;
  }

  /** Emits asynchronously, so that no listener runs inside a tick of the member. */
  #emit<Name extends keyof MemberEventMap>(name: Name, createEvent: () => MemberEventMap[Name][0]): void {
    process.nextTick(() => {
      for (const listener of this.internalEvents.rawListeners(name))
        Reflect.apply(listener, this.internalEvents, [createEvent()]);
      this.#emitToUsers(name, createEvent);
    });
  }

  #emitToUsers<Name extends keyof MemberEventMap>(name: Name, createEvent: () => MemberEventMap[Name][0]): void {
    for (const listener of this.events.rawListeners(name)) void this.#callListener(name, listener, createEvent());
  }

  /**
   * Calls a listener and catches its errors. Otherwise a faulty listener would crash the process, and the member with
   * it.
   */
  async #callListener(name: string, listener: (...event: never[]) => unknown, event: unknown): Promise<void> {
    try {
      await (Reflect.apply(listener, this.events, [event]) as unknown);
    } catch (error) {
      const detail = error instanceof Error ? error.stack : String(error);
      const message = `A listener for the event "${name}" failed. The member and its other listeners continue.`;
      process.emitWarning(message, { type: 'PolderListenerWarning', ...(detail === undefined ? {} : { detail }) });
    }
  }
}
