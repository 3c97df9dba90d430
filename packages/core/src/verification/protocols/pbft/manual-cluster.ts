/** Lets a test control PBFT members step by step: messages, disks and the clock advance only when the test says so. */
import { ByteReader, encodeToBytes, text } from '../../../base/bytes.ts';
import { bytesToSign } from '../../../consensus/pbft/codec.ts';
import type { PbftEffect } from '../../../consensus/pbft/contract.ts';
import {
  decodePbftRecord,
  encodePbftRecord,
  PBFT_RULES,
  Pbft,
  type PbftMessage,
  type PbftOptions,
  type PbftRules,
  type Reply,
  type Request,
  readPbftMessage,
  writePbftMessage,
} from '../../../consensus/pbft/index.ts';
import { Proofs } from '../../../consensus/pbft/proofs.ts';
import { Snapshot } from '../../../consensus/pbft/snapshot.ts';
import { createSigner } from './frames.ts';
import { encodeOperation, RegisterStore } from './register-store.ts';

/** One millisecond, in microseconds. */
export const MS = 1_000;
export const FIRST_CLIENT_ID = 1_000;

const SNAPSHOT_PART_BYTES = 64;

type Send = Extract<PbftEffect, { type: 'send' | 'reply' }>;

export interface Envelope {
  readonly from: number;
  readonly to: number;
  readonly message: PbftMessage;
}

interface Member {
  pbft: Pbft;
  /** Records that are durable. */
  log: Uint8Array[];
  /** Records that are not durable yet. */
  unsyncedRecords: { readonly writeSeq: number; readonly bytes: Uint8Array }[];
  /** Outgoing messages that wait for earlier writes to become durable. */
  sendsAwaitingSync: Send[];
  isAlive: boolean;
  /** Digests of the batches that this incarnation has executed, by sequence number. */
  executedDigests: Map<number, string>;
}

export interface PbftClusterSettings extends Partial<Omit<PbftOptions, 'rules' | 'member' | 'members'>> {
  readonly rules?: Partial<PbftRules>;
  /** Members that run no code. The test sends their messages. */
  readonly byzantine?: readonly number[];
  /** Returns the member list with which a member is started. */
  readonly getMemberList?: (id: number) => readonly number[];
}

/** A PBFT cluster that a test controls step by step. */
export class PbftCluster {
  readonly ids: readonly number[];
  readonly replies: Reply[] = [];
  readonly members = new Map<number, Member>();
  /** Every request that a member executed, with its result, in order. */
  readonly executions: {
    readonly member: number;
    readonly client: number;
    readonly timestamp: number;
    readonly result: string;
  }[] = [];
  /** Return true to drop a message. */
  shouldDrop: (from: number, to: number, message: PbftMessage) => boolean = () => false;
  /** Return true to hold a message in `heldMessages` until the test releases it. */
  shouldHold: (from: number, to: number, message: PbftMessage) => boolean = () => false;
  heldMessages: Envelope[] = [];
  /** Messages that reached the members in `byzantine`. */
  byzantineInbox: Envelope[] = [];
  /** Members whose disks are stalled: no write completes until `resumeDisk` is called. */
  readonly stalledDisks = new Set<number>();
  nowUs = 0;
  /** Called after a member has handled a message or a timer. For a timer, `input` is null. */
  onHandled: (member: number, input: Omit<Envelope, 'to'> | null) => void = () => {};
  readonly #settings: PbftClusterSettings;
  #inFlight: Envelope[] = [];

  constructor(size: number, settings: PbftClusterSettings = {}) {
    this.#settings = settings;
    this.ids = Array.from({ length: size }, (_, i) => i + 1);
    for (const id of this.ids) if (!this.#isByzantine(id)) this.start(id);
    this.run(1);
  }

  /** Returns a member's signing helpers, which can sign only with that member's key. */
  proofs(member: number, rules: Partial<PbftRules> = {}): Proofs {
    const signer = createSigner(member);
    const windowSize = this.#settings.shape?.window ?? 16;
    return new Proofs({ member, members: this.ids, signer, windowSize, rules: { ...PBFT_RULES, ...rules } });
  }

  pbft(id: number): Pbft {
    return this.#member(id).pbft;
  }

  status(id: number): ReturnType<Pbft['status']> {
    return this.pbft(id).status();
  }

  digestAt(id: number, sequence: number): string | null {
    return this.#member(id).executedDigests.get(sequence) ?? null;
  }

  /** Returns the checkpoint digest of the member's current state. */
  stateDigest(id: number): string {
    return new Snapshot(this.status(id).executed, this.pbft(id).state(), SNAPSHOT_PART_BYTES, createSigner(id)).digest;
  }

  /** Starts a member with what its disk holds. */
  start(id: number): void {
    const log = this.members.get(id)?.log ?? [];
    const { rules, byzantine: _, getMemberList = () => this.ids, shape, timing, ...settings } = this.#settings;
    const pbft = new Pbft(
      {
        seals: createSigner(id),
        service: new RegisterStore(),
        shape: { checkpointEvery: 4, window: 16, partBytes: SNAPSHOT_PART_BYTES, ...shape },
        timing: { viewTimeoutUs: 400 * MS, statusUs: 50 * MS, ...timing },
        ...settings,
        member: id,
        members: getMemberList(id),
        rules: { ...PBFT_RULES, ...rules },
      },
      { put: (effect) => this.#onEffect(id, effect) },
    );
    this.members.set(id, {
      pbft,
      log,
      unsyncedRecords: [],
      sendsAwaitingSync: [],
      isAlive: true,
      executedDigests: new Map(),
    });
    pbft.step(this.nowUs, { type: 'start', records: log.map(decodePbftRecord) });
    this.#flush(id);
  }

  /** Simulates a power loss of the member. */
  crash(id: number): void {
    this.#member(id).isAlive = false;
  }

  /** Notifies `recipients` that their connection to `peer` has closed. */
  notifyDisconnect(peer: number, recipients: readonly number[]): void {
    for (const id of recipients) this.pbft(id).step(this.nowUs, { type: 'unreachable', peer });
  }

  wipe(id: number): void {
    this.#member(id).isAlive = false;
    this.#member(id).log = [];
  }

  /** Builds a signed request that writes `value`, or that reads the key if `value` is null. */
  request(client: number, timestamp: number, key: string, value: number | null): Request {
    const operation = encodeOperation({ f: value === null ? 'read' : 'write', key, value });
    const unsigned = { type: 'request', client, timestamp, operation } as const;
    return { ...unsigned, signature: createSigner(client).sign(bytesToSign(unsigned)) };
  }

  /** Delivers a message to one member immediately, bypassing the network. */
  deliverTo(to: number, message: PbftMessage, from = 0): void {
    const member = this.#member(to);
    if (!member.isAlive) return;
    member.pbft.step(this.nowUs, { type: 'receive', from, message: roundTrip(message) as PbftMessage });
    member.pbft.step(this.nowUs, { type: 'flush' });
    this.#flush(to);
    this.onHandled(to, { from, message });
  }

  /** Delivers a message to the members in `to`, by default all running ones. */
  broadcast(message: PbftMessage, to: readonly number[] = this.ids, from = 0): void {
    for (const id of to) if (this.members.has(id)) this.deliverTo(id, message, from);
  }

  /** Returns how many distinct members have replied with each result. */
  countRepliesByResult(client: number, timestamp: number): Map<string, number> {
    const membersByResult = new Map<string, Set<number>>();
    for (const reply of this.replies) {
      if (reply.client !== client || reply.timestamp !== timestamp) continue;
      const result = text(reply.result);
      membersByResult.set(result, (membersByResult.get(result) ?? new Set()).add(reply.member));
    }
    return new Map([...membersByResult].map(([result, members]) => [result, members.size]));
  }

  /** Advances the clock by `durationUs`, firing timers and delivering messages along the way. */
  run(durationUs: number): void {
    const endUs = this.nowUs + durationUs;
    this.deliverInFlight();
    for (;;) {
      const liveMembers = [...this.members].filter(([, member]) => member.isAlive);
      const nextUs = Math.min(...liveMembers.map(([, { pbft }]) => pbft.deadlineUs()));
      if (nextUs > endUs) break;
      this.nowUs = Math.max(this.nowUs, nextUs);
      for (const [id, { pbft }] of liveMembers) {
        if (pbft.deadlineUs() > this.nowUs) continue;
        pbft.step(this.nowUs, { type: 'tick' });
        pbft.step(this.nowUs, { type: 'flush' });
        this.#flush(id);
        this.onHandled(id, null);
      }
      this.deliverInFlight();
    }
    this.nowUs = endUs;
  }

  deliverInFlight(): void {
    while (this.#inFlight.length > 0) {
      const envelopes = this.#inFlight;
      this.#inFlight = [];
      for (const envelope of envelopes) this.#deliverEnvelope(envelope);
    }
  }

  releaseHeld(): void {
    this.#inFlight.push(...this.heldMessages);
    this.heldMessages = [];
    this.deliverInFlight();
  }

  resumeDisk(id: number): void {
    this.stalledDisks.delete(id);
    this.#flush(id);
    this.deliverInFlight();
  }

  #isByzantine(id: number): boolean {
    return this.#settings.byzantine?.includes(id) === true;
  }

  #deliverEnvelope(envelope: Envelope): void {
    const { from, to, message } = envelope;
    if (this.#isByzantine(to)) this.byzantineInbox.push(envelope);
    else this.deliverTo(to, message, from);
  }

  #onEffect(id: number, effect: PbftEffect): void {
    const member = this.members.get(id);
    switch (effect.type) {
      case 'persist':
        return void member?.unsyncedRecords.push({ writeSeq: effect.mark, bytes: encodePbftRecord(effect.record) });
      case 'executed':
        member?.executedDigests.set(effect.sequence, effect.digest);
        for (const { client, timestamp, result } of effect.requests)
          this.executions.push({ member: id, client, timestamp, result: text(result) });
        return;
      case 'send':
      case 'reply':
        return void member?.sendsAwaitingSync.push(effect);
      default:
        return effect satisfies never;
    }
  }

  /** Completes the member's writes unless its disk is stalled, and sends the messages that waited for them. */
  #flush(id: number): void {
    const member = this.#member(id);
    while (member.isAlive && !this.stalledDisks.has(id) && member.unsyncedRecords.length > 0) {
      const records = member.unsyncedRecords;
      for (const { bytes } of records) {
        if (decodePbftRecord(bytes).type === 'image') member.log = [];
        member.log.push(bytes);
      }
      member.unsyncedRecords = [];
      member.pbft.step(this.nowUs, { type: 'persisted', mark: records.at(-1)?.writeSeq ?? 0 });
    }
    const [firstUnsynced] = member.unsyncedRecords;
    const sendable = member.sendsAwaitingSync.filter(
      ({ after: requiredWriteSeq }) => firstUnsynced === undefined || requiredWriteSeq < firstUnsynced.writeSeq,
    );
    member.sendsAwaitingSync = member.sendsAwaitingSync.filter((send) => !sendable.includes(send));
    for (const effect of sendable) {
      if (effect.type === 'reply') this.replies.push(effect.reply);
      else this.#send({ from: id, to: effect.to, message: effect.message });
    }
  }

  #send(envelope: Envelope): void {
    const { from, to, message } = envelope;
    if (this.shouldDrop(from, to, message)) return;
    if (this.shouldHold(from, to, message)) this.heldMessages.push(envelope);
    else this.#inFlight.push(envelope);
  }

  #member(id: number): Member {
    const member = this.members.get(id);
    if (member === undefined) throw new Error(`there is no member ${id}`);
    return member;
  }
}

function roundTrip(message: PbftMessage): PbftMessage | Reply {
  return readPbftMessage(new ByteReader(encodeToBytes((writer) => writePbftMessage(writer, message))));
}
