import { type FieldSerializer, map, objectCodec, record, SerializableState, varint, varintOr } from './codecs.ts';
import type { ReplicaEvent } from './replica.ts';
import type { ReplicaContext } from './replica-context.ts';
import { SnapshotTransfer, type SnapshotTransferOptions } from './snapshot-transfer.ts';

export type SnapshotRead = Extract<ReplicaEvent<never>, { type: 'snapshotRead' }>;

/**
 * The option `heldBytes` limits the size of the log entries that are retained for lagging peers. For a large snapshot,
 * the limit may grow by up to this factor.
 */
const MAX_RETENTION_FACTOR = 8;
/** Number of election timeouts without a reply after which a peer counts as unresponsive. */
const UNRESPONSIVE_TIMEOUTS = 10;

/** A peer that is receiving a snapshot, or has installed one and still lacks the entries after it. */
interface LaggingPeer {
  /** Size of the snapshot. Infinity until it is known. */
  sizeBytes: number;
  lastResponseUs: number;
}

const laggingPeerCodec = record<LaggingPeer>({
  sizeBytes: varintOr(Number.POSITIVE_INFINITY),
  lastResponseUs: varintOr(Number.NEGATIVE_INFINITY),
});

/**
 * Manages a leader's outgoing snapshot transfers. A peer gets a snapshot if it needs compacted entries or is repairing
 * its store.
 */
export class SnapshotSender<Message> extends SerializableState {
  readonly #context: ReplicaContext<Message>;
  readonly #options: SnapshotTransferOptions;
  readonly #buildMessage: (chunk: SnapshotRead, done: boolean) => Message;
  #transfers = new Map<number, SnapshotTransfer>();
  /**
   * For each peer that has requested a snapshot, the lowest snapshot index that the peer accepts. Such a peer keeps
   * receiving entries during the transfer.
   */
  #requestedMinIndex = new Map<number, number>();
  #laggingPeers = new Map<number, LaggingPeer>();

  constructor(
    context: ReplicaContext<Message>,
    options: SnapshotTransferOptions,
    buildMessage: (chunk: SnapshotRead, done: boolean) => Message,
  ) {
    super();
    this.#context = context;
    this.#options = options;
    this.#buildMessage = buildMessage;
  }

  /** Whether the peer is receiving a snapshot instead of entries. False if it requested one, as it then gets both. */
  isSendingTo(peer: number): boolean {
    return this.#transfers.has(peer) && !this.#requestedMinIndex.has(peer);
  }

  /**
   * Starts a transfer to a peer that needs compacted entries, or reuses a transfer that the peer has already requested.
   */
  start(peer: number): void {
    this.#laggingPeers.set(peer, { sizeBytes: Number.POSITIVE_INFINITY, lastResponseUs: Number.NEGATIVE_INFINITY });
    if (!this.#requestedMinIndex.delete(peer)) this.#openTransfer(peer);
  }

  /** Handles a request from a peer that has lost its state and needs a snapshot at `minIndex` or later. */
  onRequest(peer: number, minIndex: number): void {
    if (this.#transfers.has(peer)) return;
    this.#requestedMinIndex.set(peer, minIndex);
    this.#openTransfer(peer);
  }

  #openTransfer(peer: number): void {
    const transfer = new SnapshotTransfer(this.#options, this.#context);
    this.#transfers.set(peer, transfer);
    this.#readNextChunks(peer, transfer);
  }

  /** If a transfer has stalled for an election timeout, retransmits from the peer's offset. */
  resumeIfStalled(peer: number): void {
    const { nowUs, timing } = this.#context;
    const transfer = this.#transfers.get(peer);
    if (transfer?.rewindIfStalled(nowUs, timing.electionTimeoutUs) === true) this.#readNextChunks(peer, transfer);
  }

  #readNextChunks(peer: number, transfer: SnapshotTransfer): void {
    // The snapshot's index is 0 until its first chunk has been read.
    const chunks = transfer.index === 0 ? [transfer.firstChunk()] : transfer.nextChunks();
    const minIndex = this.#requestedMinIndex.get(peer);
    const target = minIndex === undefined ? { to: peer } : { to: peer, minIndex };
    for (const chunk of chunks) this.#context.emit({ type: 'readSnapshot', ...target, ...chunk });
  }

  onRead(chunk: SnapshotRead): void {
    const { to, index, offset, data, sizeBytes } = chunk;
    const transfer = this.#transfers.get(to);
    const end = offset + data.length;
    if (transfer?.onRead(index, sizeBytes, offset, end) !== true) return;
    const laggingPeer = this.#laggingPeers.get(to);
    if (laggingPeer !== undefined) laggingPeer.sizeBytes = sizeBytes;
    this.#context.send(to, this.#buildMessage(chunk, end === sizeBytes));
    this.#readNextChunks(to, transfer);
  }

  /**
   * Called for every response from the peer. `firstIndex` is the first index in the log. While a peer is unresponsive,
   * the entries after its snapshot may be compacted. In that case the transfer restarts with a newer snapshot.
   */
  recordActivity(peer: number, firstIndex: number): void {
    this.#transfers.get(peer)?.timer.onResponse(this.#context.nowUs, this.#context.timing.heartbeatUs);
    const laggingPeer = this.#laggingPeers.get(peer);
    if (laggingPeer === undefined) return;
    const index = this.#transfers.get(peer)?.index ?? 0;
    if (this.#isUnresponsive(laggingPeer) && this.isSendingTo(peer) && index > 0 && index + 1 < firstIndex) {
      this.end(peer);
      this.#openTransfer(peer);
    }
    laggingPeer.lastResponseUs = this.#context.nowUs;
  }

  #isUnresponsive({ lastResponseUs }: LaggingPeer): boolean {
    const { nowUs, timing } = this.#context;
    return nowUs - lastResponseUs > UNRESPONSIVE_TIMEOUTS * timing.electionTimeoutUs;
  }

  /** Handles the peer's acknowledgement that it has stored the snapshot up to `nextOffset`. */
  onSnapshotReply(peer: number, index: number, nextOffset: number): void {
    const transfer = this.#transfers.get(peer);
    transfer?.onReply(index, nextOffset, this.#context.nowUs);
    if (transfer !== undefined && transfer.index > 0) this.#readNextChunks(peer, transfer);
  }

  /** Called when the peer can catch up from the log alone. Ends the transfer, unless the peer itself requested it. */
  endUnlessRequested(peer: number): void {
    if (this.isSendingTo(peer)) this.end(peer);
  }

  end(peer: number): void {
    this.#requestedMinIndex.delete(peer);
    if (this.#transfers.delete(peer)) this.#context.emit({ type: 'closeSnapshot', to: peer });
  }

  endAll(): void {
    for (const peer of [...this.#transfers.keys()]) this.end(peer);
  }

  /**
   * Computes which entries to retain for lagging peers when the log is compacted up to `compactIndex`. The result
   * means: keep at most `maxBytes` of the entries after `index`. A peer lags from the start of its transfer until its
   * match index reaches `compactIndex`. The byte limit grows with the snapshot's size, because up to that size, sending
   * the entries is cheaper than sending another snapshot.
   */
  computeRetention(
    compactIndex: number,
    getMatchIndex: (peer: number) => number | undefined,
  ): { index: number; maxBytes: number } {
    const { heldBytes } = this.#options;
    let [index, maxBytes] = [compactIndex, heldBytes];
    for (const [peer, laggingPeer] of this.#laggingPeers) {
      const neededIndex = this.isSendingTo(peer) ? this.#transfers.get(peer)?.index : getMatchIndex(peer);
      if (neededIndex !== undefined && neededIndex < compactIndex) {
        index = Math.min(index, neededIndex);
        if (!this.#isUnresponsive(laggingPeer)) maxBytes = Math.max(maxBytes, laggingPeer.sizeBytes);
      } else if (!this.isSendingTo(peer)) this.#laggingPeers.delete(peer);
    }
    return { index, maxBytes: Math.min(maxBytes, MAX_RETENTION_FACTOR * heldBytes) };
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    const transferCodec = objectCodec(() => new SnapshotTransfer(this.#options, this.#context));
    this.#transfers = field(map(varint, transferCodec), this.#transfers);
    this.#requestedMinIndex = field(map(varint, varint), this.#requestedMinIndex);
    this.#laggingPeers = field(map(varint, laggingPeerCodec), this.#laggingPeers);
  }
}
