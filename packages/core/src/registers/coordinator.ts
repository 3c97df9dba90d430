/**
 * Coordinates client requests. Consistency levels below `strong` are served locally. A `strong` request queries a
 * quorum, then writes to a quorum (ABD: Attiya, Bar-Noy and Dolev, "Sharing memory robustly in message-passing
 * systems", 1995). A `strong` read performs read repair. It repeats the write-back until a majority agrees, because
 * writes at weaker levels may change the key meanwhile (zoo rule G4).
 */
import { assert, defined, unreachable } from '../base/assert.ts';
import { PolderError } from '../base/error.ts';
import { VectorClock } from '../clocks/index.ts';
import { Archivable, type Archive, archiveObject, mapBy, varint } from '../consensus/codecs.ts';
import type { AntiEntropy } from './anti-entropy.ts';
import {
  type CausalContext,
  decodeContext,
  decodeToken,
  EMPTY_CAUSAL_CONTEXT,
  encodeContext,
  encodeToken,
} from './causal-context.ts';
import type { RegisterMessage } from './message.ts';
import { addToSession, countableReplies, OPERATION, type Operation, participantIds, type Reply } from './operation.ts';
import { StrongRanges, scanLocal } from './range.ts';
import type { OnDurable, RegistersContext } from './registers-context.ts';
import {
  checkRequest,
  type FailureCode,
  getRetryTag,
  isWrite,
  type Level,
  notApplied,
  type RegisterEntry,
  type RegisterRequest,
  rejectionOutcome,
  type ServiceReport,
} from './request.ts';
import { isSameVersion, laterVersion } from './rules.ts';
import { contextAfterRead, SiblingWriter, siblingValues } from './siblings.ts';
import { dominatesOrEquals, laterTag, type Tag, type Version } from './version.ts';

/** Operation IDs are never reused across boots, so a late reply cannot match a new operation. */
const MAX_OPERATIONS_PER_BOOT = 2 ** 32;

/** Call `onApplied` after applying each record, because requests may be waiting for the versions in it. */
export class Coordinator extends Archivable {
  readonly #context: RegistersContext;
  readonly #antiEntropy: AntiEntropy;
  readonly #onDurable: OnDurable;
  readonly #siblings: SiblingWriter;
  readonly #ranges: StrongRanges;
  #operations = new Map<number, Operation>();
  #lastOperationId = 0;

  constructor(context: RegistersContext, antiEntropy: AntiEntropy, onDurable: OnDurable) {
    super();
    this.#context = context;
    this.#antiEntropy = antiEntropy;
    this.#onDurable = onDurable;
    this.#siblings = new SiblingWriter(context);
    this.#ranges = new StrongRanges(context, {
      requestPage: (range) => this.#startQueryPhase(range),
      readKey: (range, newest) => this.#readRangeKey(range, newest),
      isMajority: (range, agreeingCount) => this.#isMajority(range, agreeingCount),
      respond: (range, entries, more, reached) => this.#respondToRange(range, entries, more, reached),
    });
  }

  get inFlightCount(): number {
    return this.#operations.size;
  }

  deadlineUs(): number {
    let next = Number.POSITIVE_INFINITY;
    for (const operation of this.#operations.values()) {
      const { deadlineUs, retryAtUs, stage } = operation;
      next = Math.min(next, deadlineUs, degradeTimeUs(operation), stage === 'waiting' ? deadlineUs : retryAtUs);
    }
    return next;
  }

  // ── requests ──────────────────────────────────────────────────────────────────────────────────────────────

  onRequest(id: number, request: RegisterRequest): void {
    const isFull = this.inFlightCount >= this.#context.limits.requests;
    const rejection = checkRequest(request, this.#context) ?? (isFull ? 'Contended' : null);
    if (rejection !== null) return this.#context.respond(id, rejectionOutcome(request, rejection));
    let seen: CausalContext | null = null;
    try {
      if (request.token !== null) seen = decodeToken(this.#context.storeId, request.token);
    } catch (error) {
      if (!(error instanceof PolderError)) throw error;
      this.#context.counters.malformedTokens++;
      return this.#context.respond(id, rejectionOutcome(request, error.code as FailureCode));
    }
    this.#start(this.#createOperation(id, request, seen, null));
  }

  #createOperation(
    id: number,
    request: RegisterRequest,
    seen: CausalContext | null,
    parent: Operation | null,
  ): Operation {
    const { monotonicUs } = this.#context.now;
    const number = this.#context.boot * MAX_OPERATIONS_PER_BOOT + ++this.#lastOperationId;
    const { timeoutUs, level, degradeTo } = request;
    const mayDegrade = level === 'strong' && degradeTo !== null;
    const operation: Operation = {
      number,
      id,
      request,
      parent: parent?.number ?? null,
      deadlineUs: parent?.deadlineUs ?? monotonicUs + timeoutUs,
      degradeAtUs: mayDegrade ? monotonicUs + Math.ceil(timeoutUs / 2) : Number.POSITIVE_INFINITY,
      retryAtUs: 0,
      stage: 'waiting',
      seen,
      round: 0,
      version: null,
      isLogged: false,
      replies: [],
      hasWaited: false,
      rangeScan: null,
    };
    this.#operations.set(number, operation);
    return operation;
  }

  cancel(id: number): void {
    for (const operation of this.#operations.values()) {
      if (operation.id === id && operation.parent === null) return this.#abandon(operation, 'Cancelled');
    }
  }

  failAll(): void {
    for (const operation of this.#operations.values()) this.#abandon(operation, 'Failed');
  }

  /** Retries the waiting requests, in case the newly applied record has unblocked them. */
  onApplied(): void {
    for (const operation of this.#operations.values()) if (operation.stage === 'waiting') this.#start(operation);
  }

  /** Discards the replies from the previous epoch, which no longer count. */
  onMembershipChanged(): void {
    for (const operation of this.#operations.values()) operation.replies = [];
  }

  /** Resumes the operations that a membership change interrupted, now that this member counts in quorums again. */
  onJoined(): void {
    for (const operation of [...this.#operations.values()]) {
      if (operation.stage === 'asking') {
        this.#sendRoundRequest(operation);
        this.#countQueryReplies(operation);
      } else if (operation.stage === 'storing' && operation.isLogged) {
        this.#sendRoundRequest(operation);
        this.#countStoreReplies(operation);
      }
    }
  }

  /** Whether a strong request must wait until this member has joined the current epoch. `onApplied` then starts it. */
  #mustWaitForJoin({ level }: RegisterRequest): boolean {
    const { store, countsInQuorum, waitsForJoin } = this.#context;
    return level === 'strong' && !countsInQuorum && (store.hasEverJoined || waitsForJoin);
  }

  #start(operation: Operation): void {
    const { request, seen } = operation;
    const { store, rules } = this.#context;
    if (this.#mustWaitForJoin(request)) return;
    const respectsSession = request.level === 'causal' || request.level === 'strong';
    if (respectsSession && rules.waitsForToken && seen !== null && !dominatesOrEquals(store.vector, seen.dots)) {
      if (!operation.hasWaited) this.#context.counters.waits++;
      operation.hasWaited = true;
      return;
    }
    switch (request.type) {
      case 'write':
        return request.level === 'strong' ? this.#startQueryPhase(operation) : this.#writeLocally(operation, request);
      case 'read':
        return request.level === 'strong' ? this.#startQueryPhase(operation) : this.#readLocally(operation, request);
      case 'range':
        return request.level === 'strong' ? this.#ranges.begin(operation) : this.#scanLocally(operation, request);
      case 'writeSibling':
        return this.#writeSibling(operation, request);
      case 'readSiblings':
        return this.#readSiblings(operation, request);
      default:
        return unreachable(request);
    }
  }

  // ── weaker levels: served by this member alone ────────────────────────────────────────────────────────────

  #writeLocally(operation: Operation, request: Extract<RegisterRequest, { type: 'write' }>): void {
    const { key, value, level } = request;
    const seen = level === 'causal' ? (operation.seen ?? EMPTY_CAUSAL_CONTEXT) : EMPTY_CAUSAL_CONTEXT;
    const tag = this.#context.newTag(key, seen.latest);
    if (tag === null) return this.#fail(operation, 'ClockDrift');
    if (level === 'weak') {
      const version = { key, tag, dot: null, dependencies: VectorClock.empty, value, siblings: null };
      this.#context.store.putWeak(version);
      for (const peer of this.#context.peers) this.#context.send(peer, { type: 'weak', version });
      return this.#respondToWrite(operation, version, 'weak', [this.#context.member]);
    }
    this.#logAndPush(operation, this.#context.createVersion(key, tag, value, seen.dots));
  }

  #logAndPush(operation: Operation, version: Version): void {
    operation.stage = 'logging';
    operation.version = version;
    this.#log(operation, version, (writeSeq) => this.#antiEntropy.push(version, writeSeq));
  }

  #writeSibling(operation: Operation, request: Extract<RegisterRequest, { type: 'writeSibling' }>): void {
    const { key, value, level } = request;
    const replaces = decodeContext(this.#context.storeId, key, request.context);
    if (replaces === null || !this.#siblings.isPlausible(replaces)) return this.#fail(operation, 'MalformedContext');
    // The write waits until this member knows every writer in the context; `onApplied` retries it.
    if (!this.#siblings.knowsOrigins(replaces)) return;
    const seen = level === 'causal' ? (operation.seen ?? EMPTY_CAUSAL_CONTEXT) : EMPTY_CAUSAL_CONTEXT;
    const version = this.#siblings.write({ key, value, replaces, seen });
    if (typeof version === 'string') return this.#fail(operation, version);
    this.#logAndPush(operation, version);
  }

  #readSiblings(operation: Operation, { key, level }: Extract<RegisterRequest, { type: 'readSiblings' }>): void {
    const versions = this.#context.store.siblings(key, level === 'causal');
    this.#operations.delete(operation.number);
    for (const version of versions) addToSession(operation, version);
    const report = this.#serviceReport(operation, level, [this.#context.member]);
    const context = encodeContext(this.#context.storeId, key, contextAfterRead(versions));
    this.#context.respond(operation.id, { type: 'siblings', ...report, siblings: siblingValues(versions), context });
  }

  /** Logs a version. `send` must hold its messages until `writeSeq` is durable (zoo rule G7). */
  #log(operation: Operation, version: Version, send: (writeSeq: number) => void): void {
    const { number, round } = operation;
    const record = { type: 'install', versions: [version], vector: null } as const;
    const writeSeq = this.#context.persist(record, { type: 'logged', operation: number, round }, this.#onDurable);
    send(writeSeq);
  }

  onLogged(number: number, round: number, version: Version): void {
    this.#siblings.onDurable(version);
    const operation = this.#operations.get(number);
    if (operation === undefined || operation.round !== round) return;
    operation.isLogged = true;
    if (operation.stage === 'logging') {
      this.#antiEntropy.storeHints(version);
      return this.#respondToWrite(operation, version, operation.request.level, [this.#context.member]);
    }
    this.#countStoreReplies(operation);
  }

  #readLocally(operation: Operation, request: Extract<RegisterRequest, { type: 'read' }>): void {
    const { store } = this.#context;
    const version = request.level === 'causal' ? store.visibleVersion(request.key) : store.newestVersion(request.key);
    this.#respondToRead(operation, version, [this.#context.member]);
  }

  #scanLocally(operation: Operation, request: Extract<RegisterRequest, { type: 'range' }>): void {
    const { entries, hasMore, scannedVersions } = scanLocal(this.#context.store, request);
    for (const version of scannedVersions) addToSession(operation, version);
    this.#respondToRange(operation, entries, hasMore, [this.#context.member]);
  }

  // ── strong, first round: ask a majority for its newest versions ───────────────────────────────────────────

  #startQueryPhase(operation: Operation): void {
    const { request } = operation;
    const { rules, countsInQuorum } = this.#context;
    if (!countsInQuorum) return this.#degradeLevel(operation, 'NotJoined');
    operation.stage = 'asking';
    operation.round++;
    operation.replies = [];
    const hasTag = request.type === 'write' && (!rules.asksForTags || this.#tagToRetry(request) !== null);
    if (hasTag) return this.#chooseTag(operation, request, null);
    this.#sendRoundRequest(operation);
    this.#countQueryReplies(operation);
  }

  /** Sends the current round's request to every peer that has not replied. */
  #sendRoundRequest(operation: Operation, writeSeq = 0): void {
    operation.retryAtUs = this.#context.now.monotonicUs + this.#context.timing.retryUs;
    const message = this.#buildRequest(operation);
    for (const peer of this.#context.peers) {
      // A reply from a member that has not joined yet does not count, so that member gets the request again.
      const hasReplied = operation.replies.some(({ member, countsInQuorum }) => member === peer && countsInQuorum);
      if (!hasReplied && this.#context.voters.includes(peer)) this.#context.send(peer, message, writeSeq);
    }
  }

  #buildRequest({ number, round, stage, request, version, rangeScan }: Operation): RegisterMessage {
    if (request.type === 'range') {
      return { type: 'list', operation: number, round, prefix: request.prefix, after: rangeScan?.afterKey ?? null };
    }
    if (stage === 'asking') return { type: 'query', operation: number, round, key: request.key };
    return {
      type: 'store',
      operation: number,
      round,
      version: defined(version ?? undefined, 'there is a version to store'),
    };
  }

  onQueryReply(from: number, directory: number, message: Extract<RegisterMessage, { type: 'queried' }>): void {
    const operation = this.#operations.get(message.operation);
    if (operation?.stage !== 'asking' || operation.round !== message.round) return;
    const { votes, bindings, version, floor } = message;
    this.#addReply(operation, { member: from, directory, countsInQuorum: votes, bindings, version, floor, page: null });
    this.#countQueryReplies(operation);
  }

  onListReply(from: number, directory: number, message: Extract<RegisterMessage, { type: 'listed' }>): void {
    const operation = this.#operations.get(message.operation);
    if (operation?.stage !== 'asking' || operation.round !== message.round) return;
    const { votes: countsInQuorum, bindings, page } = message;
    this.#addReply(operation, { member: from, directory, countsInQuorum, bindings, version: null, floor: null, page });
    this.#countQueryReplies(operation);
  }

  #addReply(operation: Operation, reply: Reply): void {
    operation.replies = operation.replies.filter(({ member }) => member !== reply.member);
    operation.replies.push(reply);
  }

  #isMajority({ replies }: Operation, agreeingCount: number): boolean {
    const { rules, voters, ownVote } = this.#context;
    const hintedCount = rules.countsHints ? this.#antiEntropy.suspectedPeers().length : 0;
    return agreeingCount + hintedCount >= rules.majority(voters.length, replies.length + ownVote);
  }

  #countQueryReplies(operation: Operation): void {
    const { store, rules, ownVote } = this.#context;
    if (!this.#context.countsInQuorum) return;
    const voterReplies = countableReplies(this.#context, operation);
    if (!this.#isMajority(operation, voterReplies.length + ownVote)) return;
    const { request } = operation;
    assert(request.type !== 'writeSibling' && request.type !== 'readSiblings', 'sibling requests are served locally');
    if (request.type === 'range') return this.#ranges.onPages(operation, request, voterReplies);
    if (request.type === 'write') {
      const floor = voterReplies.reduce<Tag | null>((highest, { floor: tag }) => laterTag(highest, tag), null);
      return this.#chooseTag(operation, request, floor);
    }
    const localVersion = store.newestVersion(request.key);
    const received = voterReplies.map(({ version }) => (version && store.wasCollected(version) ? null : version));
    const found = [localVersion, ...received];
    const newest = found.reduce((a, b) => laterVersion(rules, a, b));
    const agreeingCount = found.slice(1 - ownVote).filter((version) => isSameVersion(rules, version, newest)).length;
    if (!rules.writesBack || this.#isMajority(operation, agreeingCount)) {
      return this.#respondToRead(operation, newest, participantIds(this.#context, voterReplies));
    }
    this.#context.counters.readRepairs++;
    this.#startStorePhase(operation, defined(newest ?? undefined, 'if members disagree, at least one has a version'));
  }

  #readRangeKey(range: Operation, newest: Version): void {
    // The range may already have failed, because the read of an earlier key failed.
    if (!this.#operations.has(range.number)) return;
    this.#context.counters.readRepairs++;
    const request = { ...range.request, type: 'read', key: newest.key, degradeTo: null } as const;
    this.#startStorePhase(this.#createOperation(0, request, range.seen, range), newest);
  }

  // ── strong, second round: store a version at a majority ───────────────────────────────────────────────────

  /** If the request retries a write, returns the original write's tag. Otherwise returns null. */
  #tagToRetry(request: RegisterRequest): Tag | null {
    return this.#context.rules.keepsTag ? getRetryTag(request) : null;
  }

  #chooseTag(operation: Operation, request: Extract<RegisterRequest, { type: 'write' }>, floor: Tag | null): void {
    const retryTag = this.#tagToRetry(request);
    if (retryTag !== null) return this.#retryWrite(operation, request, retryTag);
    const { key, value } = request;
    const seen = operation.seen ?? EMPTY_CAUSAL_CONTEXT;
    const tag = this.#context.newTag(key, seen.latest, floor, this.#context.rules.asksForTags);
    if (tag === null) return this.#fail(operation, 'ClockDrift');
    this.#startStorePhase(operation, this.#context.createVersion(key, tag, value, seen.dots));
  }

  /**
   * Retries a write under its original tag, so that it cannot overwrite later writes (zoo rule G5). If this member
   * already has that write or a later one, the local version is replicated instead, because a new copy of the retried
   * write could outlive a deletion.
   */
  #retryWrite(operation: Operation, { key, value }: Extract<RegisterRequest, { type: 'write' }>, tag: Tag): void {
    const { store, rules } = this.#context;
    const localVersion = store.durableVersion(key);
    if (localVersion !== null && rules.compare(localVersion.tag, tag) >= 0)
      return this.#startStorePhase(operation, localVersion);
    if (localVersion === null && rules.compare(tag, store.collectedThrough) <= 0) {
      this.#operations.delete(operation.number);
      return this.#context.respond(operation.id, { type: 'Unknown', code: 'TooLate', reached: [], tag });
    }
    this.#startStorePhase(operation, this.#context.createVersion(key, tag, value, operation.seen?.dots));
  }

  /** Starts a round that stores a version: first in the local log, then at the peers. */
  #startStorePhase(operation: Operation, candidate: Version): void {
    const { store } = this.#context;
    operation.stage = 'storing';
    operation.round++;
    operation.replies = [];
    operation.isLogged = false;
    // Before a `strong` read returns a weak version, it makes that version durable under the same tag.
    const version =
      candidate.dot === null ? this.#context.createVersion(candidate.key, candidate.tag, candidate.value) : candidate;
    operation.version = version;
    if (!store.hasSeen(version))
      return this.#log(operation, version, (writeSeq) => this.#sendRoundRequest(operation, writeSeq));
    operation.isLogged = true;
    this.#sendRoundRequest(operation);
    this.#countStoreReplies(operation);
  }

  onStoreReply(from: number, directory: number, message: Extract<RegisterMessage, { type: 'stored' }>): void {
    const operation = this.#operations.get(message.operation);
    if (operation?.stage !== 'storing' || operation.round !== message.round) return;
    const { votes: countsInQuorum, bindings, newer: version } = message;
    this.#addReply(operation, { member: from, directory, countsInQuorum, bindings, version, floor: null, page: null });
    this.#countStoreReplies(operation);
  }

  /** A write needs its version or a newer one on a majority. A read needs exactly its version on a majority. */
  #countStoreReplies(operation: Operation): void {
    const { request, version, isLogged } = operation;
    const { rules, ownVote } = this.#context;
    assert(version !== null, 'a version is being stored');
    if (!this.#context.countsInQuorum) return;
    const voterReplies = countableReplies(this.#context, operation);
    if (request.type === 'write') {
      if (!isLogged || !this.#isMajority(operation, voterReplies.length + ownVote)) return;
      return this.#respondToWrite(operation, version, 'strong', participantIds(this.#context, voterReplies));
    }
    const newer = this.#findNewerVersion(version, voterReplies);
    if (newer !== null) return this.#storeNewer(operation, newer);
    const confirmingCount = voterReplies.filter((reply) => !rules.confirms || reply.version === null).length;
    if (!isLogged || !this.#isMajority(operation, confirmingCount + ownVote)) return;
    this.#respondToRead(operation, version, participantIds(this.#context, voterReplies));
  }

  #findNewerVersion(version: Version, voterReplies: readonly Reply[]): Version | null {
    const { store, rules } = this.#context;
    if (!rules.confirms) return null;
    const others = [store.durableVersion(version.key), ...voterReplies.map((vote) => vote.version)];
    const newest = others.reduce((a, b) => laterVersion(rules, a, b), version);
    return newest === null || rules.compare(newest.tag, version.tag) === 0 ? null : newest;
  }

  /** Restarts a read's write-back with a newer version that some member holds. */
  #storeNewer(operation: Operation, newer: Version): void {
    const { counters, limits } = this.#context;
    if (operation.round < limits.rounds) return this.#startStorePhase(operation, newer);
    counters.contended++;
    this.#fail(operation, 'Contended');
  }

  // ── timeouts and responses ───────────────────────────────────────────────────────────────────────────────

  tick(): void {
    const { monotonicUs } = this.#context.now;
    for (const operation of this.#operations.values()) {
      if (operation.deadlineUs <= monotonicUs) this.#abandon(operation, null);
      else if (degradeTimeUs(operation) <= monotonicUs) this.#degradeLevel(operation, 'NoMajority');
      else if (operation.stage !== 'waiting' && operation.retryAtUs <= monotonicUs) this.#retransmit(operation);
    }
  }

  #retransmit(operation: Operation): void {
    const { stage, isLogged } = operation;
    const isBlocked = stage === 'logging' || stage === 'gathering' || (stage === 'storing' && !isLogged);
    if (!this.#context.countsInQuorum || isBlocked) {
      operation.retryAtUs = this.#context.now.monotonicUs + this.#context.timing.retryUs;
    } else this.#sendRoundRequest(operation);
  }

  /** Downgrades a strong request to its fallback level (`degradeTo`), because no quorum is available. */
  #degradeLevel(operation: Operation, code: FailureCode): void {
    const { request, stage, version } = operation;
    const { degradeTo } = request;
    if (degradeTo === null) return this.#fail(operation, code);
    this.#context.counters.degraded++;
    if (stage === 'storing' && request.type === 'write') {
      assert(version !== null, 'a version is being stored');
      this.#antiEntropy.storeHints(version);
      const level = degradeTo === 'weak' ? 'eventual' : degradeTo;
      return this.#respondToWrite(
        operation,
        version,
        level,
        participantIds(this.#context, countableReplies(this.#context, operation)),
      );
    }
    operation.request = { ...request, level: degradeTo, degradeTo: null };
    operation.degradeAtUs = Number.POSITIVE_INFINITY;
    this.#dropKeyReads(operation);
    operation.rangeScan = null;
    operation.stage = 'waiting';
    operation.round++;
    operation.replies = [];
    operation.version = null;
    this.#start(operation);
  }

  /** Ends a request that timed out or was cancelled. If some member may hold the write, its outcome is unknown. */
  #abandon(operation: Operation, code: FailureCode | null): void {
    this.#dropKeyReads(operation);
    const { stage, request, version } = operation;
    const reached = participantIds(this.#context, countableReplies(this.#context, operation));
    this.#operations.delete(operation.number);
    const reason = code ?? this.#timeoutCode(stage, request);
    const retryTag = getRetryTag(request);
    const mayHaveHappened = isWrite(request) && (version !== null || retryTag !== null);
    if (!mayHaveHappened || !this.#context.rules.reportsUnknown) {
      return this.#context.respond(operation.id, notApplied(reason, reached));
    }
    this.#context.counters.unknownOutcomes++;
    // A retried sibling write would get a new dot (write ID) and become a second sibling, so the client gets no tag to
    // retry with.
    const tag = request.type === 'write' ? (retryTag ?? version?.tag ?? null) : null;
    this.#context.respond(operation.id, { type: 'Unknown', code: reason, reached, tag });
  }

  #timeoutCode(stage: Operation['stage'], request: RegisterRequest): FailureCode {
    if (stage !== 'waiting') return stage === 'logging' ? 'TimedOut' : 'NoMajority';
    if (!this.#mustWaitForJoin(request)) return 'BehindToken';
    return this.#context.store.hasEverJoined ? 'NoMajority' : 'NotJoined';
  }

  /** Fails a request that has had no effect. If it is a per-key read within a range, the whole range fails. */
  #fail(operation: Operation, code: FailureCode): void {
    this.#operations.delete(operation.number);
    this.#dropKeyReads(operation);
    const range = operation.parent === null ? undefined : this.#operations.get(operation.parent);
    if (operation.parent !== null) return range === undefined ? undefined : this.#fail(range, code);
    const reached = participantIds(this.#context, countableReplies(this.#context, operation));
    this.#context.respond(operation.id, rejectionOutcome(operation.request, code, reached));
  }

  /** Drops the per-key reads that a `strong` range read has started. */
  #dropKeyReads({ number }: Operation): void {
    for (const other of this.#operations.values()) {
      if (other.parent === number) this.#operations.delete(other.number);
    }
  }

  #respondToWrite(operation: Operation, version: Version, level: Level, reached: readonly number[]): void {
    this.#operations.delete(operation.number);
    addToSession(operation, version);
    const report = this.#serviceReport(operation, level, reached);
    const tag = getRetryTag(operation.request) ?? version.tag;
    this.#context.respond(operation.id, { type: 'written', ...report, tag });
  }

  #respondToRead(operation: Operation, version: Version | null, reached: readonly number[]): void {
    this.#operations.delete(operation.number);
    if (operation.parent !== null) {
      const range = this.#operations.get(operation.parent);
      return this.#ranges.onKeyRead(range, defined(version ?? undefined, 'a range reads keys that have a version'));
    }
    if (version !== null) addToSession(operation, version);
    const report = this.#serviceReport(operation, operation.request.level, reached);
    const { tag, value } = version ?? { tag: null, value: null };
    this.#context.respond(operation.id, { type: 'read', ...report, tag, value });
  }

  #respondToRange(
    operation: Operation,
    entries: readonly RegisterEntry[],
    more: boolean,
    reached: readonly number[],
  ): void {
    this.#operations.delete(operation.number);
    const report = this.#serviceReport(operation, operation.request.level, reached);
    this.#context.respond(operation.id, { type: 'range', ...report, entries, more });
  }

  #serviceReport({ seen }: Operation, level: Level, reached: readonly number[]): ServiceReport {
    const token = seen === null ? null : encodeToken(this.#context.storeId, seen);
    return { level, reached, token, stalenessMs: level === 'strong' ? 0 : this.#antiEntropy.stalenessMs() };
  }

  archive(field: Archive): void {
    this.#operations = field(
      mapBy(({ number }) => number, OPERATION),
      this.#operations,
    );
    this.#lastOperationId = field(varint, this.#lastOperationId);
    archiveObject(field, this.#siblings);
  }
}

/** Returns the time at which to fall back to `degradeTo`. A write cannot fall back until it is durable locally. */
function degradeTimeUs({ degradeAtUs, request, stage, isLogged }: Operation): number {
  return request.type === 'write' && stage === 'storing' && !isLogged ? Number.POSITIVE_INFINITY : degradeAtUs;
}
