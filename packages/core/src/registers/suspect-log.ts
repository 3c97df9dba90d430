/**
 * Restores the trust in a log whose damaged tail was truncated (REG29). The member fetches what it lacks from every
 * peer. Then it compares its keys with theirs, because two losses leave no trace in a feed: a deletion whose tombstone
 * the peers have collected, and a write whose dot this member has used again.
 */
import { successorOf } from '../clocks/hybrid-clock.ts';
import type { VectorClock } from '../clocks/index.ts';
import {
  bool,
  type FieldSerializer,
  map,
  orNull,
  record,
  SerializableState,
  string,
  varint,
} from '../consensus/codecs.ts';
import type { KeyPage, RegisterMessage } from './message.ts';
import { readPage } from './range.ts';
import type { OnDurable, RegistersContext } from './registers-context.ts';
import { coversVersion, type Tag, VECTOR_CLOCK, type Version } from './version.ts';

/** The `operation` of the comparison's `list` messages. No client request has this number. */
export const COMPARISON_OPERATION = 1;

const SUSPECT_WARNING =
  "The end of the registers' log was truncated, so it may lack acknowledged writes. This member counts in no majority " +
  'until it has fetched from every other member. If one is lost for good and strong requests fail, restart this member ' +
  'once with --trust-log (embedded: trustLog). That may lose writes.';

interface Comparison {
  /** The peer's vector at the end of the fetch, and whether the peer counted in quorums then. */
  readonly vector: VectorClock;
  readonly votes: boolean;
  /** Identifies the page that was requested last. */
  round: number;
  afterKey: string | null;
  isDone: boolean;
}

const COMPARISON = record<Comparison>({
  vector: VECTOR_CLOCK,
  votes: bool,
  round: varint,
  afterKey: orNull(string),
  isDone: bool,
});

export class SuspectLog extends SerializableState {
  readonly #context: RegistersContext;
  readonly #onDurable: OnDurable;
  #comparisons = new Map<number, Comparison>();
  #nextRetryUs = 0;
  #hasCheckedEnd = false;

  constructor(context: RegistersContext, onDurable: OnDurable) {
    super();
    this.#context = context;
    this.#onDurable = onDurable;
  }

  /** Called once the log is known to be suspect. A member without peers has nobody to ask. */
  begin(isTrusted: boolean): void {
    const { store, peers } = this.#context;
    this.#context.expectLostDots();
    store.isSuspect = !isTrusted && peers.length > 0;
    if (store.isSuspect) this.#context.warn(SUSPECT_WARNING);
  }

  /**
   * Called with the highest tombstone that a peer has collected. Every member had it before, so a log that ends before
   * it has lost its tail. Only the first report counts, because later tombstones may have come since the start.
   */
  checkEnd(collected: Tag | null, isTrusted: boolean): void {
    const { store } = this.#context;
    if (this.#hasCheckedEnd) return;
    this.#hasCheckedEnd = true;
    if (collected !== null && store.hasEverJoined && !store.isSuspect && this.#context.didLogEndBefore(collected))
      this.begin(isTrusted);
  }

  /** Must be called when a member or a data directory has changed. */
  reset(): void {
    this.#comparisons.clear();
    this.#nextRetryUs = 0;
  }

  /** Called with the last page of a pull, once this member has fetched everything from the peer. */
  onFetched(from: number, { vector, joined }: Extract<RegisterMessage, { type: 'delta' }>): void {
    if (!this.#context.store.isSuspect || vector === null || this.#comparisons.has(from)) return;
    const round = this.#context.nextCorrelationId();
    this.#comparisons.set(from, { vector, votes: joined === 'now', round, afterKey: null, isDone: false });
    this.#nextRetryUs = 0;
  }

  /** The comparisons begin after the last fetch, because they use dots, and any peer may know of lost ones. */
  deadlineUs(): number {
    const { store, peers } = this.#context;
    return store.isSuspect && this.#comparisons.size === peers.length ? this.#nextRetryUs : Number.POSITIVE_INFINITY;
  }

  tick(): void {
    const { now, timing } = this.#context;
    if (this.deadlineUs() > now.monotonicUs) return;
    this.#nextRetryUs = now.monotonicUs + timing.retryUs;
    for (const [peer, comparison] of this.#comparisons) this.#requestPage(peer, comparison);
    this.#finishIfDone();
  }

  #requestPage(peer: number, { round, afterKey: after, isDone }: Comparison): void {
    if (!isDone) this.#context.send(peer, { type: 'list', operation: COMPARISON_OPERATION, round, prefix: '', after });
  }

  onListed(from: number, { round, page, votes }: Extract<RegisterMessage, { type: 'listed' }>): void {
    const { store, limits } = this.#context;
    const comparison = this.#comparisons.get(from);
    if (comparison?.round !== round || !store.isSuspect) return;
    // The peer's own log may have been truncated since, so that it no longer has what its vector covered.
    if (comparison.votes && !votes) return void this.#comparisons.delete(from);
    const ownPage = readPage(store, '', comparison.afterKey, limits.pageKeys);
    const [lastKey = null] = [ownPage.through, page.through].filter((key) => key !== null).sort();
    const deletedVersions = this.#findDeleted(ownPage, page, comparison.vector);
    const versions = [
      ...page.versions.filter((version) => version.dot !== null && !store.hasSeen(version)),
      ...deletedVersions.map((version) => this.#createTombstone(version)),
    ];
    this.#context.installMissing(versions, this.#onDurable);
    Object.assign(comparison, {
      round: this.#context.nextCorrelationId(),
      afterKey: lastKey,
      isDone: lastKey === null,
    });
    this.#requestPage(from, comparison);
    this.#finishIfDone();
  }

  /** Returns the local values that the peer has counted, and of whose keys it has nothing left. */
  #findDeleted(ownPage: KeyPage, { versions, through }: KeyPage, peerVector: VectorClock): Version[] {
    const peerKeys = new Set(versions.map(({ key }) => key));
    return ownPage.versions
      .filter(({ key }) => !peerKeys.has(key) && (through === null || key <= through))
      .flatMap(({ key }) => this.#context.store.durableVersion(key) ?? [])
      .filter((version) => version.value !== null && coversVersion(peerVector, version));
  }

  /** The tag directly follows the value's, so the tombstone replaces no write that followed the lost one. */
  #createTombstone({ key, tag }: Version): Version {
    const { member, directory: incarnation, boot } = this.#context;
    return this.#context.createVersion(key, { time: successorOf(tag.time), member, incarnation, boot }, null);
  }

  /** The log is trusted once an empty record is durable, and with it everything that was fetched. */
  #finishIfDone(): void {
    if (!this.#context.peers.every((peer) => this.#comparisons.get(peer)?.isDone === true)) return;
    this.#nextRetryUs = Number.MAX_SAFE_INTEGER;
    this.#context.persist({ type: 'install', versions: [], vector: null }, { type: 'trusted' }, this.#onDurable);
  }

  serializeFields(field: FieldSerializer): void {
    this.#comparisons = field(map(varint, COMPARISON), this.#comparisons);
    this.#nextRetryUs = field(varint, this.#nextRetryUs);
    this.#hasCheckedEnd = field(bool, this.#hasCheckedEnd);
  }
}
