/**
 * A PBFT model with three correct members, a Byzantine first primary and one request. The primary equivocates: it
 * proposes two batches for one sequence number and votes for both. `explore` visits every state; consensus/pbft/SPEC.md
 * gives the bounds.
 */
import { defined } from '../../../../src/base/assert.ts';
import { ByteReader, encodeToBytes } from '../../../../src/base/bytes.ts';
import { bytesToSign } from '../../../../src/consensus/pbft/codec.ts';
import {
  PBFT_RULES,
  Pbft,
  type PbftEffect,
  type PbftMessage,
  type PbftRules,
  type Request,
  type ViewChange,
  type Vote,
  writePbftMessage,
} from '../../../../src/consensus/pbft/index.ts';
import { Proofs } from '../../../../src/consensus/pbft/proofs.ts';
import { byteKey, Interner } from '../../../../src/verification/explore/interned.ts';
import type { Goal, Model, Property } from '../../../../src/verification/explore/model.ts';
import { createSigner } from '../../../../src/verification/protocols/pbft/frames.ts';
import { encodeOperation, RegisterStore } from '../../../../src/verification/protocols/pbft/register-store.ts';

const BYZANTINE_ID = 1;
const CORRECT_IDS = [2, 3, 4];
const MEMBERS = [BYZANTINE_ID, ...CORRECT_IDS];
const CLIENT = 1_000;
/** The only sequence number that is explored. */
const SEQUENCE = 1;
const WINDOW = 8;
/** All timeouts are zero, so the clock never needs to move. */
const TIMING = { viewTimeoutUs: 0, longestTimeoutUs: 0, statusUs: 0 };

export interface EquivocationOptions {
  readonly rules?: Partial<PbftRules>;
  /** Whether members may request a change to the second view. Default: yes. */
  readonly allowViewChange?: boolean;
  /**
   * How votes are delivered. With `together` (the default), matching votes arrive as one group, once they complete a
   * quorum. With `singly`, each vote may arrive at any time, which gives more states but the same outcomes.
   */
  readonly voteDelivery?: 'together' | 'singly';
}

interface MemberState {
  readonly serializedState: Uint8Array;
  readonly view: number;
  /** The digest of the batch that was executed, if any. */
  readonly executedDigest: string | null;
  /** The interned IDs of the messages that this member has sent. */
  readonly sent: readonly number[];
  /** The interned IDs of the view changes that this member has received and may still need. */
  readonly receivedViewChanges: readonly number[];
}

export interface EquivocationState {
  /** The interned ID of each correct member's state. */
  readonly memberStateIds: readonly number[];
  /**
   * The interned IDs of the messages that correct members have sent. Each may reach any member at any time, or never.
   */
  readonly sent: readonly number[];
}

/**
 * Delivers messages, given by interned ID, to a correct member. If `messages` is empty, the member's timeout fires
 * instead.
 */
export interface EquivocationAction {
  readonly member: number;
  readonly messages: readonly number[];
}

interface Step {
  readonly stateId: number;
  readonly sent: readonly number[];
}

export class EquivocationModel implements Model<EquivocationState, EquivocationAction> {
  readonly always: readonly Property<EquivocationState>[];
  readonly sometimes: readonly Goal<EquivocationState>[];
  readonly #options: EquivocationOptions;
  readonly #rules: PbftRules;
  readonly #byzantineProofs: Proofs;
  readonly #memberStates = new Interner<MemberState>();
  readonly #messages = new Interner<PbftMessage>();
  /** The messages that the Byzantine member can always send. */
  readonly #byzantineMessages: readonly number[];
  readonly #stepCache = new Map<string, Step>();
  readonly #viewChangeCache = new Map<string, readonly number[]>();

  constructor(options: EquivocationOptions = {}) {
    this.#options = options;
    this.#rules = { ...PBFT_RULES, ...options.rules };
    this.#byzantineProofs = new Proofs({
      member: BYZANTINE_ID,
      members: MEMBERS,
      signer: createSigner(BYZANTINE_ID),
      windowSize: WINDOW,
      rules: this.#rules,
    });
    this.#byzantineMessages = [[createRequest()], []]
      .flatMap((batch) => this.#byzantineMessagesFor(batch))
      .map((byzantineMessage) => this.#intern(byzantineMessage));
    this.always = [
      {
        name: 'Agreement',
        sentence: (state) => {
          const descriptions = this.#getExecutedDigests(state).map(
            (digest, i) => `member ${CORRECT_IDS[i]} executed ${digest ?? 'nothing'}`,
          );
          return `correct members executed different batches at the same sequence number: ${descriptions.join(', ')}`;
        },
        holds: (state) => new Set(this.#getExecutedDigests(state).filter((digest) => digest !== null)).size <= 1,
      },
    ];
    const isExecutedInView = (view: number, batch: readonly Request[]) => (state: EquivocationState) =>
      state.memberStateIds.some((stateId) => {
        const { executedDigest, view: memberView } = this.#memberStates.get(stateId);
        return memberView === view && executedDigest === this.#byzantineProofs.digestBatch(batch);
      });
    this.sometimes = [
      { name: 'the request is executed in the first view', reached: isExecutedInView(0, [createRequest()]) },
      { name: 'the other batch is executed in the first view', reached: isExecutedInView(0, []) },
      ...(options.allowViewChange === false
        ? []
        : [
            { name: 'the request is executed in the second view', reached: isExecutedInView(1, [createRequest()]) },
            { name: 'the other batch is executed in the second view', reached: isExecutedInView(1, []) },
          ]),
    ];
  }

  initial(): readonly EquivocationState[] {
    const requestId = this.#intern(createRequest());
    const memberStateIds = CORRECT_IDS.map((member) => this.#step(member, null, [requestId]).stateId);
    return [{ memberStateIds, sent: [] }];
  }

  actions({ memberStateIds, sent }: EquivocationState): readonly EquivocationAction[] {
    const deliverable = [...this.#byzantineMessages, ...sent, ...this.#byzantineViewChanges(sent)];
    return CORRECT_IDS.flatMap((member, i) => {
      const deliveries = this.#groupDeliveries(deliverable.filter((message) => this.#getSender(message) !== member));
      const { view } = this.#memberStates.get(defined(memberStateIds[i], 'each member has a state'));
      if (this.#options.allowViewChange !== false && view === 0) deliveries.push([]);
      return deliveries.map((messages) => ({ member, messages }));
    });
  }

  next(state: EquivocationState, { member, messages }: EquivocationAction): EquivocationState | null {
    const index = CORRECT_IDS.indexOf(member);
    const previousId = defined(state.memberStateIds[index], 'each member has a state');
    const { stateId, sent } = this.#step(member, previousId, messages);
    const newMessages = sent.filter((message) => !state.sent.includes(message));
    const hasNoVisibleEffect =
      newMessages.length === 0 &&
      this.#memberStates.get(stateId).executedDigest === this.#memberStates.get(previousId).executedDigest;
    // Skip votes that do not complete a quorum. They can just as well be delivered later, with the rest of the quorum.
    const canPostpone = this.#options.voteDelivery !== 'singly' && messages.some((message) => this.#isVote(message));
    if (stateId === previousId || (hasNoVisibleEffect && canPostpone)) return null;
    const memberStateIds = state.memberStateIds.map((each, i) => (i === index ? stateId : each));
    return { memberStateIds, sent: [...state.sent, ...newMessages].sort((a, b) => a - b) };
  }

  encode({ memberStateIds, sent }: EquivocationState): number[] {
    return [...memberStateIds, ...sent];
  }

  describe({ member, messages }: EquivocationAction): string {
    if (messages.length === 0) return `member ${member} asks for another primary`;
    const received = messages.map((message) => this.#messages.get(message));
    const senders = messages.map((message) => this.#getSender(message)).join(', ');
    const digest = received.map((message) => ('digest' in message ? ` for ${message.digest}` : ''))[0] ?? '';
    return `member ${member} receives ${received[0]?.type}${digest} from ${senders}`;
  }

  /** Returns the externally visible part of a state: what was sent and executed. */
  visibleOutcome(state: EquivocationState): string {
    const sentKeys = state.sent.map((message) => messageKey(this.#messages.get(message))).sort();
    return JSON.stringify([sentKeys, this.#getExecutedDigests(state)]);
  }

  #getExecutedDigests({ memberStateIds }: EquivocationState): (string | null)[] {
    return memberStateIds.map((stateId) => this.#memberStates.get(stateId).executedDigest);
  }

  #intern(message: PbftMessage): number {
    return this.#messages.intern(messageKey(message), () => message);
  }

  #isVote(messageId: number): boolean {
    const { type } = this.#messages.get(messageId);
    return type === 'prepare' || type === 'commit';
  }

  #getSender(messageId: number): number {
    const decoded = this.#messages.get(messageId);
    return 'member' in decoded ? decoded.member : BYZANTINE_ID;
  }

  #byzantineMessagesFor(batch: readonly Request[]): PbftMessage[] {
    const digest = this.#byzantineProofs.digestBatch(batch);
    const vote = (type: Vote['type'], view: number): Vote =>
      this.#byzantineProofs.sign<Vote>({ type, member: BYZANTINE_ID, view, sequence: SEQUENCE, digest });
    const secondViewVotes = this.#options.allowViewChange === false ? [] : [vote('prepare', 1), vote('commit', 1)];
    return [{ type: 'proposal', prePrepare: vote('prePrepare', 0), batch }, vote('commit', 0), ...secondViewVotes];
  }

  /**
   * Returns the view changes that the Byzantine member can send. Each reports either no prepared batch, or one batch
   * for which the member holds a prepared certificate.
   */
  #byzantineViewChanges(sent: readonly number[]): readonly number[] {
    if (this.#options.allowViewChange === false) return [];
    const received = sent.map((message) => this.#messages.get(message));
    const prepares = received.filter((message): message is Vote => message.type === 'prepare' && message.view === 0);
    const key = prepares.map(({ member, digest }) => `${member} ${digest}`).join();
    const cached = this.#viewChangeCache.get(key);
    if (cached !== undefined) return cached;
    const proposals = this.#byzantineMessages.flatMap((byzantineMessage) => {
      const message = this.#messages.get(byzantineMessage);
      return message.type === 'proposal' ? [message.prePrepare] : [];
    });
    const certificates = proposals.flatMap(
      (proposal) => this.#byzantineProofs.buildPreparedCertificate(proposal, prepares) ?? [],
    );
    const viewChangeIds = [[], ...certificates.map((certificate) => [certificate])].map((prepared) => {
      const fields = { view: 1, stable: 0, proof: [], prepared };
      return this.#intern(
        this.#byzantineProofs.sign<ViewChange>({ type: 'viewChange', member: BYZANTINE_ID, ...fields }),
      );
    });
    this.#viewChangeCache.set(key, viewChangeIds);
    return viewChangeIds;
  }

  /** Groups messages for delivery. Matching votes form one group, and every other message is delivered alone. */
  #groupDeliveries(messages: readonly number[]): (readonly number[])[] {
    if (this.#options.voteDelivery === 'singly') return messages.map((message) => [message]);
    const groups = new Map<string, number[]>();
    for (const messageId of messages) {
      const decoded = this.#messages.get(messageId);
      const isVote = decoded.type === 'prepare' || decoded.type === 'commit';
      const groupKey = isVote ? `${decoded.type} ${decoded.view} ${decoded.digest}` : `${messageId}`;
      groups.set(groupKey, [...(groups.get(groupKey) ?? []), messageId]);
    }
    return [...groups.values()];
  }

  /**
   * Delivers messages to a member, or fires its timeout if there are none. `previousId` is the ID of the member's
   * current state, or null when the member starts.
   */
  #step(member: number, previousId: number | null, messages: readonly number[]): Step {
    const key = `${member} ${previousId} ${messages.join()}`;
    const step = this.#stepCache.get(key) ?? this.#computeStep(member, previousId, messages);
    this.#stepCache.set(key, step);
    return step;
  }

  #computeStep(member: number, previousId: number | null, messages: readonly number[]): Step {
    const effects: PbftEffect[] = [];
    const pbft = new Pbft(
      {
        member,
        members: MEMBERS,
        seals: createSigner(member),
        service: new RegisterStore(),
        timing: TIMING,
        shape: { checkpointEvery: WINDOW / 2, window: WINDOW, partBytes: 64 },
        rules: this.#rules,
      },
      { put: (effect) => effects.push(effect) },
    );
    const previous = previousId === null ? null : this.#memberStates.get(previousId);
    if (previous === null) pbft.step(0, { type: 'start', records: [] });
    else pbft.load(new ByteReader(previous.serializedState));
    for (const message of messages) pbft.step(0, { type: 'receive', from: 0, message: this.#messages.get(message) });
    pbft.step(0, { type: messages.length === 0 ? 'tick' : 'flush' });
    for (let syncedCount = 0; syncedCount < effects.length;) {
      const writeSeq = Math.max(0, ...effects.map((effect) => (effect.type === 'persist' ? effect.mark : 0)));
      syncedCount = effects.length;
      pbft.step(0, { type: 'persisted', mark: writeSeq });
    }
    const sent = new Set<number>();
    let executedDigest = previous?.executedDigest ?? null;
    for (const effect of effects) {
      if (effect.type === 'executed' && effect.sequence === SEQUENCE) executedDigest = effect.digest;
      if (effect.type === 'send' && isModelled(effect.message)) sent.add(this.#intern(effect.message));
    }
    const { view, active, primary } = pbft.status();
    const needsViewChanges = view === 0 || (primary === member && !active);
    const received = messages.filter((message) => this.#messages.get(message).type === 'viewChange');
    const receivedViewChanges = needsViewChanges ? union(previous?.receivedViewChanges ?? [], received) : [];
    const memberState = {
      serializedState: encodeToBytes((writer) => pbft.save(writer)),
      view,
      executedDigest,
      sent: union(previous?.sent ?? [], [...sent]),
      receivedViewChanges,
    };
    const summary =
      this.#options.voteDelivery === 'singly'
        ? byteKey(memberState.serializedState)
        : `${memberState.sent} ${receivedViewChanges} ${view} ${active}`;
    return {
      stateId: this.#memberStates.intern(`${member} ${executedDigest} ${summary}`, () => memberState),
      sent: [...sent],
    };
  }
}

function union(left: readonly number[], right: readonly number[]): readonly number[] {
  return [...new Set([...left, ...right])].sort((a, b) => a - b);
}

/** Whether the model delivers this message. Retransmissions and votes for later sequence numbers are left out. */
function isModelled(message: PbftMessage): boolean {
  if (message.type === 'prepare' || message.type === 'commit') return message.sequence === SEQUENCE;
  return message.type === 'viewChange' || message.type === 'newView';
}

function createRequest(): Request {
  const unsigned = {
    type: 'request',
    client: CLIENT,
    timestamp: 1,
    operation: encodeOperation({ f: 'write', key: 'x', value: 1 }),
  } as const;
  return { ...unsigned, signature: createSigner(CLIENT).sign(bytesToSign(unsigned)) };
}

/**
 * Returns a key that identifies a message. The signers of a certificate do not matter, so view changes and new views
 * that prove the same batches get the same key.
 */
function messageKey(message: PbftMessage): string {
  const digests = (votes: readonly Vote[]): string => votes.map(({ digest }) => digest).join();
  if (message.type === 'viewChange')
    return `${message.type} ${message.member} ${digests(message.prepared.map(({ prePrepare }) => prePrepare))}`;
  if (message.type === 'newView') return `${message.type} ${digests(message.prePrepares)}`;
  return byteKey(encodeToBytes((writer) => writePbftMessage(writer, message)));
}
