/**
 * Collects a hash from each member, covering all key versions up to a given revision. The request also names the
 * compacted revision, so the hashes are comparable regardless of how far each member has applied or compacted. A member
 * that cannot compute exactly that hash declines the request.
 */
import { ByteReader, ByteWriter, type Network, PolderError } from '@polder/core/internal';
import { canHashAt, VersionsHash, type VersionsView } from '@polder/core/kv/internal';
import { CHANNELS } from '../../base/channels.ts';
import { type Clock } from '../../base/clock.ts';
import { raceDeadline, sleep } from '../../base/waiting.ts';

/** Bytes to hash per step. This takes about a millisecond if the keys are small. */
const STEP_BYTES = 64 * 1024;
/** The pause between hashing steps, which leaves time for other work. */
const PAUSE_MS = 2;
/** How long a lagging member waits to reach the requested revision. */
const CATCH_UP_TIMEOUT_MS = 5_000;
/** Base timeout for peer responses. The full timeout adds `SLOW_PEER_FACTOR` times this member's own hashing time. */
const RESPONSE_TIMEOUT_MS = 2 * CATCH_UP_TIMEOUT_MS;
const SLOW_PEER_FACTOR = 5;
/** Requests are retransmitted, because they may be lost, or reach a peer that is still starting or busy. */
const RETRANSMIT_MS = 1_000;
const MESSAGE_TYPE = { request: 0, hash: 1, declined: 2 } as const;

export interface HashableView extends VersionsView {
  /** Called if reading this view fails. */
  readonly onError: (error: unknown) => void;
}

export interface HashExchangeOptions {
  readonly clock: Clock;
  readonly selfId: number;
  readonly openChannel: (
    channel: number,
    onFrame: (from: number, directoryId: number, frame: Uint8Array) => void,
  ) => Network;
  readonly isMember: (id: number) => boolean;
  /** Opens a view of this member's key versions, or returns null if the store must not be read now. */
  readonly openView: () => HashableView | null;
  /** Resolves when this member has reached a revision. */
  readonly waitForRevision: (revision: number, timeoutMs: number) => Promise<void>;
  readonly onRequest: (from: number) => void;
  /** Aborts when the member stops. */
  readonly signal: AbortSignal;
}

interface HashTarget {
  readonly revision: number;
  /** The compacted revision, or -1 if there was no compaction. */
  readonly compacted: number;
}

export interface CollectedHashes extends HashTarget {
  /** Hashes by member. Members that declined or did not respond are missing. */
  readonly hashes: ReadonlyMap<number, number>;
}

/** The state of one `collect` call. */
interface Round extends HashTarget {
  readonly hashes: Map<number, number>;
  readonly pendingPeers: Set<number>;
  readonly onComplete: () => void;
}

export class HashExchange {
  readonly #options: HashExchangeOptions;
  readonly #network: Network;
  /** Peers for which a hash is being computed. Each peer gets at most one computation at a time. */
  readonly #peersBeingServed = new Set<number>();
  #round: Round | null = null;

  constructor(options: HashExchangeOptions) {
    this.#options = options;
    this.#network = options.openChannel(CHANNELS.hashes, (from, _, frame) => this.#onFrame(from, frame));
  }

  /**
   * Collects the hashes of this member and its peers. Calls must not overlap. Resolves with null if this member's store
   * cannot be read now.
   */
  async collect(peers: readonly number[]): Promise<CollectedHashes | null> {
    const { clock, selfId, openView, signal } = this.#options;
    const view = openView();
    if (view === null) return null;
    const { revision, compacted } = view;
    const completion = Promise.withResolvers<void>();
    const round = {
      revision,
      compacted,
      hashes: new Map<number, number>(),
      pendingPeers: new Set(peers),
      onComplete: completion.resolve,
    };
    this.#round = round;
    const sendRequests = (): void => {
      for (const peer of round.pendingPeers) this.#send(peer, MESSAGE_TYPE.request, round, 0);
    };
    const stopRetransmitting = clock.every(RETRANSMIT_MS, sendRequests);
    try {
      sendRequests();
      const startMs = clock.nowMs();
      const ownHash = await hashAndClose(view, round, this.#options);
      if (ownHash === null) return null;
      round.hashes.set(selfId, ownHash);
      const timeoutMs = RESPONSE_TIMEOUT_MS + SLOW_PEER_FACTOR * (clock.nowMs() - startMs);
      if (round.pendingPeers.size > 0)
        await raceDeadline(clock, { signal, timeoutMs }, completion.promise, () => undefined);
      return round;
    } finally {
      stopRetransmitting();
      this.#round = null;
    }
  }

  #send(to: number, type: number, { revision, compacted }: HashTarget, hash: number): void {
    const writer = new ByteWriter();
    for (const field of [type, revision, compacted + 1, hash]) writer.varint(field);
    this.#network.send(to, writer.finish());
  }

  /**
   * Handles a request or response. A late response to an earlier round is accepted if its revision and compacted
   * revision match those of the current round.
   */
  #onFrame(from: number, frame: Uint8Array): void {
    const message = decode(frame);
    if (message === null || !this.#options.isMember(from)) return;
    if (message.type === MESSAGE_TYPE.request) return void this.#serve(from, message);
    const round = this.#round;
    if (round?.revision !== message.revision || round.compacted !== message.compacted) return;
    if (!round.pendingPeers.delete(from)) return;
    if (message.type === MESSAGE_TYPE.hash) round.hashes.set(from, message.hash);
    if (round.pendingPeers.size === 0) round.onComplete();
  }

  async #serve(peer: number, target: HashTarget): Promise<void> {
    if (this.#peersBeingServed.has(peer)) return;
    this.#peersBeingServed.add(peer);
    this.#options.onRequest(peer);
    const hash = await this.#computeHash(target);
    this.#peersBeingServed.delete(peer);
    if (!this.#options.signal.aborted)
      this.#send(peer, hash === null ? MESSAGE_TYPE.declined : MESSAGE_TYPE.hash, target, hash ?? 0);
  }

  async #computeHash(target: HashTarget): Promise<number | null> {
    const { openView, waitForRevision } = this.#options;
    await waitForRevision(target.revision, CATCH_UP_TIMEOUT_MS).catch(() => undefined);
    const view = openView();
    if (view === null) return null;
    if (canHashAt(view, target)) return hashAndClose(view, target, this.#options);
    closeView(view);
    return null;
  }
}

async function hashAndClose(
  view: HashableView,
  { revision, compacted }: HashTarget,
  { clock, signal }: HashExchangeOptions,
): Promise<number | null> {
  try {
    const hash = new VersionsHash({ ...view, compacted }, revision);
    while (hash.read(STEP_BYTES)) if (!(await sleep(clock, PAUSE_MS, signal))) return null;
    return hash.value;
  } catch (error) {
    view.onError(error);
    return null;
  } finally {
    closeView(view);
  }
}

function closeView({ current, past }: VersionsView): void {
  current.close();
  past.close();
}

function decode(frame: Uint8Array): (HashTarget & { readonly type: number; readonly hash: number }) | null {
  try {
    const reader = new ByteReader(frame);
    return { type: reader.varint(), revision: reader.varint(), compacted: reader.varint() - 1, hash: reader.varint() };
  } catch (error) {
    if (error instanceof PolderError) return null;
    throw error;
  }
}
