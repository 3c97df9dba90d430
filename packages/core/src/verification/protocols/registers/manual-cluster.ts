/** Lets a test drive register replicas step by step: messages, disks and clocks advance only on request. */

import { ByteReader, ByteWriter, text, utf8 } from '../../../base/bytes.ts';
import { initialMembership, type Membership } from '../../../consensus/epochs.ts';
import type { RegisterEffect } from '../../../registers/effects.ts';
import { type RegisterMessage, readRegisterMessage, writeRegisterMessage } from '../../../registers/message.ts';
import { type RegistersOptions } from '../../../registers/options.ts';
import type { RegisterRecord } from '../../../registers/record.ts';
import { Registers } from '../../../registers/replica.ts';
import type { Level, RegisterOutcome, RegisterRequest } from '../../../registers/request.ts';
import { REGISTER_RULES, type RegisterRules } from '../../../registers/rules.ts';
import type { Fault } from '../../simulation/faults/index.ts';

/** One millisecond, in microseconds. */
export const MS = 1_000;

type SendEffect = Extract<RegisterEffect, { type: 'send' }>;

interface Envelope {
  readonly from: number;
  /** The ID of the sender's data directory. */
  readonly directory: number;
  readonly send: SendEffect;
  readonly sentUs: number;
}

/** Observes a cluster, without changing it. */
export interface RegistersTracer {
  /**
   * Wraps the handling of one event. The tracer must call `step` to let the member handle it. If the event is a
   * received message, `sentUs` is the send time.
   */
  onStep(member: number, event: Parameters<Registers['step']>[1], sentUs: number, step: () => void): void;
  onLost(from: number, to: number, message: RegisterMessage): void;
  onFault(member: number, fault: Fault): void;
}

class Member {
  replica!: Registers;
  /** The ID of the member's data directory. It changes when the disk is wiped. */
  directory: number;
  /** How many times the member has started on this data directory. */
  boot = 0;
  /** Records that are durable. */
  log: RegisterRecord[] = [];
  /** Records that are not durable yet. */
  unsyncedRecords: { writeSeq: number; record: RegisterRecord }[] = [];
  /** Outgoing messages that wait for earlier writes to become durable. */
  heldSends: SendEffect[] = [];
  /** The sequence number of the last durable write. */
  durableWriteSeq = 0;
  wallMs: number;
  isAlive = false;
  isLogSuspect = false;

  constructor(directoryId: number, wallMs: number) {
    this.directory = directoryId;
    this.wallMs = wallMs;
  }
}

interface MembershipChangeOptions {
  readonly learners?: readonly number[];
  readonly membersToNotify?: readonly number[];
}

type SiblingWriteRequest = Extract<RegisterRequest, { type: 'writeSibling' }>;

export interface SiblingsRead {
  /** The values, latest first. */
  readonly values: readonly string[];
  readonly context: Uint8Array;
}

export interface ClusterSettings extends Partial<Omit<RegistersOptions, 'rules'>> {
  readonly rules?: Partial<RegisterRules>;
}

/** A cluster of registers that a test controls step by step. */
export class RegistersCluster {
  readonly outcomes = new Map<number, RegisterOutcome>();
  readonly members = new Map<number, Member>();
  /** Return true to drop a message. */
  shouldDrop: (from: number, to: number, message: RegisterMessage) => boolean = () => false;
  /** Return true to hold a message in `heldMessages` until the test releases it. */
  shouldHold: (from: number, to: number, message: RegisterMessage) => boolean = () => false;
  heldMessages: Envelope[] = [];
  /** Members whose disks do not complete any write. */
  readonly stalledDisks = new Set<number>();
  nowUs = 0;
  tracer: RegistersTracer | null = null;
  /** Settings for members that are started from now on. */
  settings: ClusterSettings;
  #inFlight: Envelope[] = [];
  #lastRequestId = 0;
  /** The latest membership, which some members may not know yet. */
  #membership: Membership;

  constructor(size: number, settings: ClusterSettings = {}) {
    this.settings = settings;
    this.#membership = initialMembership(Array.from({ length: size }, (_, i) => i + 1));
    for (const id of this.#membership.members) this.members.set(id, new Member(id * 100 + 1, 1_000_000));
    for (const id of this.ids) this.start(id);
    this.run(2_000 * MS);
  }

  /** IDs of all current and former members. */
  get ids(): readonly number[] {
    return [...this.members.keys()];
  }

  /** Changes the membership and starts new members. By default, all members are notified. */
  changeMembership(voters: readonly number[], { learners = [], membersToNotify }: MembershipChangeOptions = {}): void {
    const { epoch, first, voters: previousVoters } = this.#membership;
    const members = [...voters, ...learners].sort((a, b) => a - b);
    this.#membership = { epoch: epoch + 1, first, members, voters, before: previousVoters };
    const wallMs = this.member(1).wallMs;
    for (const id of members) {
      if (this.members.has(id)) continue;
      this.members.set(id, new Member(id * 100 + 1, wallMs));
      this.start(id);
    }
    for (const id of membersToNotify ?? members) this.sendMembership(id);
  }

  /** Notifies a member of the latest membership. */
  sendMembership(id: number): void {
    if (this.member(id).isAlive) this.step(id, { type: 'move', membership: this.#membership });
  }

  member(id: number): Member {
    const member = this.members.get(id);
    if (member === undefined) throw new Error(`there is no member ${id}`);
    return member;
  }

  replica(id: number): Registers {
    return this.member(id).replica;
  }

  start(id: number): void {
    const member = this.member(id);
    member.boot++;
    member.durableWriteSeq = 0;
    member.unsyncedRecords = [];
    member.heldSends = [];
    member.isAlive = true;
    member.replica = this.#newReplica(id, member);
    this.step(id, { type: 'start', boot: member.boot, records: [...member.log], isLogSuspect: member.isLogSuspect });
  }

  #newReplica(id: number, member: Member): Registers {
    const { rules, ...settings } = this.settings;
    const self = { member: id, members: this.#membership.first, directory: member.directory };
    return new Registers(
      { ...settings, ...self, rules: { ...REGISTER_RULES, ...rules } },
      { put: (effect) => this.#onEffect(id, member, effect) },
    );
  }

  crash(id: number): void {
    this.tracer?.onFault(id, { type: 'crash', member: id, power: true });
    this.member(id).isAlive = false;
  }

  /** Stops the member, and lets recovery truncate a damaged tail of its log, which keeps `length` records. */
  damageTail(id: number, length: number): void {
    this.crash(id);
    const member = this.member(id);
    member.log = member.log.slice(0, length);
    member.isLogSuspect = true;
  }

  /** Stops the member and gives it a new, empty data directory. */
  wipe(id: number): void {
    this.tracer?.onFault(id, { type: 'wipe', member: id });
    const member = this.member(id);
    member.isAlive = false;
    member.directory += 1;
    member.log = [];
    member.boot = 0;
    member.isLogSuspect = false;
  }

  /** Sends a request to member `id`, and returns the request's ID. */
  submit(id: number, request: RegisterRequest): number {
    const requestId = ++this.#lastRequestId;
    this.step(id, { type: 'request', id: requestId, request });
    return requestId;
  }

  cancel(id: number, requestId: number): void {
    this.step(id, { type: 'cancel', id: requestId });
  }

  write(id: number, key: string, value: string | null, level: Level, overrides: Partial<RegisterRequest> = {}): number {
    const bytes = value === null ? null : utf8(value);
    return this.submit(id, {
      type: 'write',
      key,
      value: bytes,
      tag: null,
      ...requestDefaults(level),
      ...overrides,
    } as RegisterRequest);
  }

  read(id: number, key: string, level: Level, overrides: Partial<RegisterRequest> = {}): number {
    return this.submit(id, { type: 'read', key, ...requestDefaults(level), ...overrides } as RegisterRequest);
  }

  /**
   * Writes to a key that keeps siblings (concurrent values). `overrides.context` identifies the values that the client
   * has seen.
   */
  writeSibling(id: number, key: string, value: string | null, overrides: Partial<SiblingWriteRequest> = {}): number {
    const bytes = value === null ? null : utf8(value);
    const defaults = { level: 'eventual', degradeTo: null, timeoutUs: 300 * MS, token: null } as const;
    return this.submit(id, {
      type: 'writeSibling',
      key,
      value: bytes,
      context: new Uint8Array(0),
      ...defaults,
      ...overrides,
    });
  }

  /** Returns the concurrent values of a key, with the context that a write needs to replace them. */
  readSiblings(id: number, key: string, level: 'eventual' | 'causal' = 'eventual'): SiblingsRead {
    const request = { type: 'readSiblings', key, level, degradeTo: null, timeoutUs: 300 * MS, token: null } as const;
    const outcome = this.outcomes.get(this.submit(id, request));
    if (outcome?.type !== 'siblings') throw new Error(`the read of siblings failed: ${JSON.stringify(outcome)}`);
    return { values: outcome.siblings.map(({ value }) => text(value)), context: outcome.context };
  }

  /** Returns the response to a request as a string, or null if there is none yet. */
  describeOutcome(requestId: number): string | null {
    const outcome = this.outcomes.get(requestId);
    if (outcome === undefined) return null;
    if (outcome.type === 'NotApplied' || outcome.type === 'Unknown') return `${outcome.type}: ${outcome.code}`;
    if (outcome.type === 'written') return `written at ${outcome.level}`;
    if (outcome.type === 'range') return outcome.entries.map(({ key, value }) => `${key}=${text(value)}`).join(' ');
    if (outcome.type === 'siblings') return outcome.siblings.map(({ value }) => text(value)).join(' ');
    return outcome.value === null ? 'absent' : text(outcome.value);
  }

  /** Advances time, then returns the response to a request as a string. */
  runAndGetOutcome(requestId: number, durationUs = 400 * MS): string | null {
    this.run(durationUs);
    return this.describeOutcome(requestId);
  }

  run(durationUs: number): void {
    const untilUs = this.nowUs + durationUs;
    for (;;) {
      this.deliver();
      const nextDeadlineUs = Math.min(...this.#getAliveIds().map((id) => this.replica(id).deadlineUs()));
      if (nextDeadlineUs > untilUs) break;
      this.#advanceClocks(Math.max(nextDeadlineUs, this.nowUs + 1) - this.nowUs);
      for (const id of this.#getAliveIds()) {
        if (this.replica(id).deadlineUs() <= this.nowUs) this.step(id, { type: 'tick' });
      }
    }
    if (untilUs > this.nowUs) this.#advanceClocks(untilUs - this.nowUs);
  }

  /** Delivers messages and completes disk writes until none are left. */
  deliver(): void {
    while (this.#inFlight.length > 0 || this.#syncDisks()) {
      const envelopes = this.#inFlight;
      this.#inFlight = [];
      for (const envelope of envelopes) this.#deliverEnvelope(envelope, false);
    }
  }

  releaseHeld(): void {
    const envelopes = this.heldMessages;
    this.heldMessages = [];
    for (const envelope of envelopes) this.#deliverEnvelope(envelope, true);
    this.deliver();
  }

  partition(a: readonly number[], b: readonly number[]): void {
    this.shouldDrop = (from, to) => (a.includes(from) && b.includes(to)) || (b.includes(from) && a.includes(to));
  }

  heal(): void {
    this.shouldDrop = () => false;
  }

  /** Serializes a replica, and replaces it with a new replica restored from those bytes. */
  reload(id: number): void {
    const member = this.member(id);
    const writer = new ByteWriter();
    member.replica.save(writer);
    member.replica = this.#newReplica(id, member);
    const reader = new ByteReader(writer.finish());
    member.replica.load(reader);
    reader.end();
  }

  #getAliveIds(): number[] {
    return this.ids.filter((id) => this.member(id).isAlive);
  }

  #advanceClocks(us: number): void {
    this.nowUs += us;
    for (const member of this.members.values()) member.wallMs += us / MS;
  }

  /** Lets a member handle an event now. */
  step(id: number, event: Parameters<Registers['step']>[1], sentUs = this.nowUs): void {
    const member = this.member(id);
    const now = { monotonicUs: this.nowUs, wallMs: Math.floor(member.wallMs) };
    if (this.tracer === null) member.replica.step(now, event);
    else this.tracer.onStep(id, event, sentUs, () => member.replica.step(now, event));
    member.isLogSuspect = member.replica.isLogSuspect;
  }

  #onEffect(id: number, member: Member, effect: RegisterEffect): void {
    switch (effect.type) {
      case 'send':
        if (effect.after > member.durableWriteSeq) member.heldSends.push(effect);
        else this.#inFlight.push({ from: id, directory: member.directory, send: effect, sentUs: this.nowUs });
        return;
      case 'persist':
        member.unsyncedRecords.push({ writeSeq: effect.mark, record: effect.record });
        return;
      case 'answer':
        this.outcomes.set(effect.id, effect.outcome);
        return;
      default:
        effect satisfies never;
    }
  }

  #syncDisks(): boolean {
    let didSync = false;
    for (const id of this.#getAliveIds()) {
      const member = this.member(id);
      const last = member.unsyncedRecords.at(-1);
      if (last === undefined || this.stalledDisks.has(id)) continue;
      didSync = true;
      member.log.push(...member.unsyncedRecords.map(({ record }) => record));
      member.unsyncedRecords = [];
      member.durableWriteSeq = last.writeSeq;
      for (const send of member.heldSends)
        this.#inFlight.push({ from: id, directory: member.directory, send, sentUs: this.nowUs });
      member.heldSends = [];
      this.step(id, { type: 'persisted', mark: last.writeSeq });
    }
    return didSync;
  }

  #deliverEnvelope(envelope: Envelope, wasReleased: boolean): void {
    const { from, directory, send } = envelope;
    const { to, addressee, epoch } = send;
    const writer = new ByteWriter();
    writeRegisterMessage(writer, send.message);
    const message = readRegisterMessage(new ByteReader(writer.finish()));
    if (!wasReleased && this.shouldHold(from, to, message)) this.heldMessages.push(envelope);
    else if (this.member(to).isAlive && !this.shouldDrop(from, to, message)) {
      this.step(to, { type: 'receive', from, epoch, directory, addressee, message }, envelope.sentUs);
    } else this.tracer?.onLost(from, to, message);
  }
}

function requestDefaults(level: Level) {
  return { level, degradeTo: null, timeoutUs: 300 * MS, token: null };
}

/**
 * Makes member 1 write the key `cause`, and keeps that write from reaching member 3. Returns the token of a session
 * that has seen the write.
 */
export function writeHiddenCause(cluster: RegistersCluster): Uint8Array | null {
  cluster.shouldDrop = (from, to, message) => {
    const { key } = message.type === 'push' ? message.version : { key: '' };
    return to === 3 && (from === 1 || key === 'cause' || message.type === 'delta' || message.type === 'repair');
  };
  const requestId = cluster.write(1, 'cause', 'a', 'causal', { token: new Uint8Array(0) });
  cluster.run(MS);
  const outcome = cluster.outcomes.get(requestId);
  return outcome?.type === 'written' ? outcome.token : null;
}
