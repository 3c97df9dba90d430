/**
 * A PBFT client (§4.1), with at most one request in flight. A request goes to the primary first, and is retransmitted
 * to all members. A result is accepted once f + 1 members have returned it.
 */

import { assert } from '../../base/assert.ts';
import { equalBytes } from '../../base/bytes.ts';
import { type FieldSerializer, map, orNull, SerializableState, varint, varintOr } from '../codecs.ts';
import { bytesToSign, signedCodec } from './codec.ts';
import type { Signer } from './contract.ts';
import type { Reply, Request } from './message.ts';
import { sortMembers } from './options.ts';
import { PBFT_RULES, type PbftRules } from './rules.ts';

export interface PbftClientOptions {
  /** The client's ID, which is above all member IDs. */
  readonly client: number;
  readonly members: readonly number[];
  /** Signs this client's requests and verifies the members' replies. */
  readonly signer: Signer;
  /** Must be above every timestamp that this client has used, including before a restart. */
  readonly firstTimestamp: number;
  /** Timeout after which the client retransmits its request to all members, with exponential backoff. */
  readonly retryTimeoutUs: number;
  readonly rules?: PbftRules;
  readonly send: (to: number, request: Request) => void;
  readonly onResult: (result: Uint8Array, timestamp: number) => void;
}

const MAX_BACKOFF_DOUBLINGS = 4;

export class PbftClient extends SerializableState {
  readonly #options: PbftClientOptions;
  readonly #replyQuorum: number;
  #timestamp: number;
  #request: Request | null = null;
  /** The latest reply of each member to the current request. */
  #replies = new Map<number, Reply>();
  #view = 0;
  #attempts = 0;
  #retryAtUs = Number.POSITIVE_INFINITY;

  constructor(options: PbftClientOptions) {
    super();
    const { rules = PBFT_RULES, firstTimestamp } = options;
    const members = sortMembers(options.members);
    this.#options = { ...options, members };
    this.#replyQuorum = rules.replies(rules.faults(members.length));
    this.#timestamp = firstTimestamp - 1;
  }

  get isIdle(): boolean {
    return this.#request === null;
  }

  get deadlineUs(): number {
    return this.#retryAtUs;
  }

  submit(nowUs: number, operation: Uint8Array): void {
    assert(this.isIdle, 'a client has at most one request in flight');
    const { client, signer, members, send } = this.#options;
    this.#timestamp++;
    const unsigned = { type: 'request', client, timestamp: this.#timestamp, operation } as const;
    this.#request = { ...unsigned, signature: signer.sign(bytesToSign(unsigned)) };
    this.#replies = new Map();
    this.#attempts = 0;
    send(members[this.#view % members.length] as number, this.#request);
    this.#scheduleRetransmit(nowUs);
  }

  onReply(reply: Reply): void {
    const { client, members, signer, onResult } = this.#options;
    const isExpected = this.#request !== null && reply.client === client && reply.timestamp === this.#timestamp;
    if (!isExpected || !members.includes(reply.member)) return;
    if (!signer.verify(reply.member, bytesToSign(reply), reply.signature)) return;
    this.#replies.set(reply.member, reply);
    const matching = [...this.#replies.values()].filter(({ result }) => equalBytes(result, reply.result));
    if (matching.length < this.#replyQuorum) return;
    // The reported view is only a hint. If a Byzantine member falsifies it, the cost is at most one relayed or
    // retransmitted request.
    this.#view = Math.min(...matching.map(({ view }) => view));
    this.#request = null;
    this.#retryAtUs = Number.POSITIVE_INFINITY;
    onResult(reply.result, reply.timestamp);
  }

  /** Adopts a later view from a trusted member, so that no request waits for a former primary. */
  adoptView(view: number): void {
    if (view <= this.#view) return;
    const { members, send } = this.#options;
    this.#view = view;
    if (this.#request !== null) send(members[view % members.length] as number, this.#request);
  }

  onTick(nowUs: number): void {
    if (this.#request === null || nowUs < this.#retryAtUs) return;
    for (const member of this.#options.members) this.#options.send(member, this.#request);
    this.#scheduleRetransmit(nowUs);
  }

  #scheduleRetransmit(nowUs: number): void {
    this.#retryAtUs = nowUs + this.#options.retryTimeoutUs * 2 ** Math.min(this.#attempts++, MAX_BACKOFF_DOUBLINGS);
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#request = field(orNull(signedCodec('request')), this.#request);
    this.#replies = field(map(varint, signedCodec('reply')), this.#replies);
    this.#timestamp = field(varint, this.#timestamp);
    this.#view = field(varint, this.#view);
    this.#attempts = field(varint, this.#attempts);
    this.#retryAtUs = field(varintOr(Number.POSITIVE_INFINITY), this.#retryAtUs);
  }
}
