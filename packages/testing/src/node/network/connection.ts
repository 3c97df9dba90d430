import { systemError } from './error.ts';
import type { Endpoint } from './host-names.ts';
import type { Segment } from './segment.ts';

/** The initial retransmission timeout (RTO) and the delayed-ACK timeout, as on Linux. */
const REPEAT_US = 200_000;
const ACKNOWLEDGE_US = 40_000;
/** Linux's `tcp_syn_retries` and `tcp_retries2`. The RTO doubles with each retransmission (RFC 6298 §5.5). */
const REPEATS_MAX = { opening: 6, open: 15 };
/** Node's keep-alive sends ten probes, one per second. Zero-window probes go on for much longer. */
const PROBE_US = 1_000_000;
const PROBES_MAX = { idle: 10, blocked: 900 };
/** The receive window: the most bytes that may be sent but unread. It models the buffers of both kernels. */
const WINDOW_BYTES = 256 * 1_024;
/** The maximum size of one read in Node. */
const CHUNK_BYTES = 64 * 1_024;

const NOTHING = new Uint8Array();

/** The services that a connection needs from its member's network stack. */
export interface Wire {
  send(peer: number, segment: Segment): void;
  nowUs(): number;
  setTimer(afterUs: number, expired: () => void): () => void;
  /** Called when the connection is closed for good. */
  forget(connection: Connection): void;
}

/** The callbacks from a connection to its socket. */
export interface ConnectionEvents {
  onOpen(): void;
  /** Returns false to apply backpressure. The socket must then call `resume` when it wants more. */
  onData(bytes: Buffer): boolean;
  /** Called when the peer's FIN has been read. */
  onEnd(): void;
  onError(error: Error): void;
}

export interface Ends {
  readonly id: number;
  readonly peer: number;
  /** 0 on the side that does the active open. */
  readonly peerId: number;
  readonly local: Endpoint;
  readonly remote: Endpoint;
}

type Unacknowledged = Pick<Segment, 'kind' | 'sequence' | 'payload'>;

/**
 * One end of a simulated TCP connection (RFC 9293). The network loses, duplicates and reorders frames, so it numbers
 * its segments, retransmits them until they are ACKed, and reassembles received ones in order. Flow control by the
 * receive window gives writers backpressure. Unlike in TCP, sequence numbers count segments, not bytes.
 */
export class Connection {
  readonly id: number;
  readonly peer: number;
  readonly local: Endpoint;
  readonly remote: Endpoint;
  events: ConnectionEvents | null = null;
  isOpen = false;
  /** False while the socket applies backpressure. */
  isReading = true;
  readonly #wire: Wire;
  #peerId: number;
  #sent = 0;
  #unacknowledged: Unacknowledged[] = [];
  #repeats = 0;
  #cancelRepeat: (() => void) | null = null;
  /** Writes that do not fit into the peer's receive window yet. */
  #unsent: { bytes: Uint8Array; readonly done: () => void }[] = [];
  #sentBytes = 0;
  /** The right edge of the peer's receive window, in terms of `#sentBytes`. */
  #limit = WINDOW_BYTES;
  #received = 0;
  /** The reassembly queue: out-of-order segments by sequence number. */
  readonly #early = new Map<number, Segment>();
  #unread: Uint8Array[] = [];
  #readBytes = 0;
  /** The value of `#readBytes` when the receive window was last advertised. */
  #toldBytes = 0;
  #cancelAcknowledgement: (() => void) | null = null;
  #heardUs = 0;
  #keepAliveUs = 0;
  #probes = 0;
  #cancelProbe: (() => void) | null = null;
  #hasEnded = false;
  #peerHasEnded = false;
  #isEndRead = false;
  #isHandingOver = false;
  #isForgotten = false;

  /** `opening` is the payload of the SYN. The side that does the passive open has none, and sends a SYN-ACK. */
  constructor(wire: Wire, { id, peer, peerId, local, remote }: Ends, opening?: Uint8Array) {
    this.id = id;
    this.peer = peer;
    this.local = local;
    this.remote = remote;
    this.#wire = wire;
    this.#peerId = peerId;
    if (opening === undefined) this.#received = 1;
    this.#send(opening === undefined ? 'accept' : 'open', opening);
  }

  /** The peer's ID of the connection; 0 until its SYN-ACK arrives. */
  get peerId(): number {
    return this.#peerId;
  }

  /** Calls `done` once all bytes fit into the peer's receive window, which may be immediately or never. */
  write(bytes: Uint8Array, done: () => void): void {
    if (this.#isForgotten) return this.events?.onError(systemError('write', 'EPIPE'));
    // A process that has exited may still run.
    if (this.#hasEnded) return;
    this.#unsent.push({ bytes, done });
    this.#sendWhatFits();
  }

  resume(): void {
    this.isReading = true;
    this.#handOver();
  }

  /** Sends keep-alive probes after this much idle time. 0 disables them. */
  keepAlive(afterUs: number): void {
    if (afterUs === this.#keepAliveUs) return;
    this.#keepAliveUs = afterUs;
    this.#probeLater(afterUs);
  }

  /** Half-closes the connection with a FIN. Call it when all writes are done; they are still delivered. */
  end(): void {
    if (this.#hasEnded || this.#isForgotten) return;
    this.#hasEnded = true;
    this.#send('end');
  }

  /** Closes both directions. If received data is still unread, sends an RST, and the peer gets `ECONNRESET`. */
  close(): void {
    this.events = null;
    this.#unsent = [];
    if (!this.isOpen || this.#unread.length > 0) return this.reset();
    this.end();
    this.#forgetIfDone();
  }

  reset(): void {
    if (this.#isForgotten) return;
    this.#signal('reset');
    this.#forget();
  }

  onSegment(segment: Segment): void {
    if (segment.kind === 'reset') return this.#onReset();
    this.#peerId = segment.from;
    this.#heardUs = this.#wire.nowUs();
    this.#probes = 0;
    this.#limit = Math.max(this.#limit, segment.limit);
    this.#onAcknowledged(segment.acknowledged);
    const isNumbered = segment.kind === 'accept' || segment.kind === 'data' || segment.kind === 'end';
    if (isNumbered) this.#order(segment);
    if (segment.kind === 'probe') this.#signal('window');
    // The program runs from here on, and may throw.
    try {
      if (!this.isOpen) {
        this.isOpen = true;
        this.events?.onOpen();
      }
      this.#handOver();
      this.#sendWhatFits();
    } finally {
      if (segment.kind === 'accept') this.#signal('ack');
      else if (isNumbered) this.#acknowledgeLater();
      this.#forgetIfDone();
    }
  }

  #order(segment: Segment): void {
    if (segment.sequence >= this.#received) this.#early.set(segment.sequence, segment);
    for (let next = this.#early.get(this.#received); next !== undefined; next = this.#early.get(this.#received)) {
      this.#early.delete(this.#received++);
      if (next.kind === 'end') this.#peerHasEnded = true;
      if (next.kind === 'data') this.#unread.push(next.payload);
    }
  }

  #handOver(): void {
    if (this.events === null && this.#unread.length > 0) return this.reset();
    if (this.#isHandingOver || !this.isOpen) return;
    this.#isHandingOver = true;
    try {
      while (this.isReading && this.events !== null && this.#unread.length > 0) {
        // The socket may call `resume` from within, and that must not be overwritten.
        this.isReading = false;
        if (this.events.onData(this.#takeChunk())) this.isReading = true;
      }
    } catch (error) {
      this.isReading = true;
      throw error;
    } finally {
      this.#isHandingOver = false;
    }
    if (this.#readBytes - this.#toldBytes >= WINDOW_BYTES / 2) this.#signal('window');
    if (!this.#peerHasEnded || this.#unread.length > 0 || this.#isEndRead) return;
    this.#isEndRead = true;
    this.events?.onEnd();
  }

  /** Coalesces buffered writes, as a kernel does. This exposes programs that treat each chunk as one message. */
  #takeChunk(): Buffer {
    let length = 0;
    const count = this.#unread.findIndex((part) => (length += part.length) > CHUNK_BYTES);
    const chunk = Buffer.concat(this.#unread.splice(0, count < 0 ? this.#unread.length : count));
    this.#readBytes += chunk.length;
    return chunk;
  }

  #sendWhatFits(): void {
    for (let first = this.#unsent[0]; first !== undefined && this.isOpen; first = this.#unsent[0]) {
      const length = Math.min(first.bytes.length, CHUNK_BYTES, this.#limit - this.#sentBytes);
      if (length === 0 && first.bytes.length > 0) return this.#probeLater(PROBE_US);
      if (length > 0) this.#send('data', new Uint8Array(first.bytes.subarray(0, length)));
      this.#sentBytes += length;
      first.bytes = first.bytes.subarray(length);
      if (first.bytes.length === 0) this.#unsent.shift()?.done();
    }
  }

  #onAcknowledged(count: number): void {
    const left = this.#unacknowledged.filter(({ sequence }) => sequence >= count);
    if (left.length === this.#unacknowledged.length) return;
    this.#unacknowledged = left;
    this.#repeats = 0;
    this.#cancelRepeat?.();
    this.#cancelRepeat = null;
    if (left.length > 0) this.#repeatLater();
  }

  #onReset(): void {
    if (!this.isOpen) return this.#fail(systemError('connect', 'ECONNREFUSED', this.remote));
    if (!this.#peerHasEnded) return this.#fail(systemError('read', 'ECONNRESET'));
    if (this.#unsent.length > 0) return this.#fail(systemError('write', 'EPIPE'));
    // Node stops reading after a FIN, so only the next write notices the RST.
    this.#forget();
  }

  #send(kind: Segment['kind'], payload: Uint8Array = NOTHING): void {
    const segment = { kind, sequence: this.#sent++, payload };
    this.#unacknowledged.push(segment);
    this.#transmit(segment);
    if (this.#cancelRepeat === null) this.#repeatLater();
  }

  /** Sends a segment that is never retransmitted: an ACK, RST, probe or window update. */
  #signal(kind: Segment['kind']): void {
    if (!this.#isForgotten) this.#transmit({ kind, sequence: 0, payload: NOTHING });
  }

  #transmit(segment: Unacknowledged): void {
    this.#cancelAcknowledgement?.();
    this.#cancelAcknowledgement = null;
    this.#toldBytes = this.#readBytes;
    const state = { acknowledged: this.#received, limit: this.#readBytes + WINDOW_BYTES };
    this.#wire.send(this.peer, { ...segment, ...state, from: this.id, to: this.#peerId });
  }

  #acknowledgeLater(): void {
    if (this.#isForgotten) return;
    this.#cancelAcknowledgement ??= this.#wire.setTimer(ACKNOWLEDGE_US, () => this.#signal('ack'));
  }

  #repeatLater(): void {
    this.#cancelRepeat = this.#wire.setTimer(REPEAT_US * 2 ** this.#repeats, () => {
      if (this.#repeats++ === REPEATS_MAX[this.isOpen ? 'open' : 'opening']) return this.#timeOut();
      this.repeat();
      this.#repeatLater();
    });
  }

  /** Retransmits all unacknowledged segments. */
  repeat(): void {
    for (const segment of this.#unacknowledged) this.#transmit(segment);
  }

  #probeLater(afterUs: number): void {
    this.#cancelProbe?.();
    this.#cancelProbe = afterUs === 0 || this.#isForgotten ? null : this.#wire.setTimer(afterUs, () => this.#probe());
  }

  #probe(): void {
    const isBlocked = this.#unsent.length > 0;
    const silenceUs = isBlocked ? PROBE_US : this.#keepAliveUs;
    // Pending retransmissions already detect a dead peer.
    if (silenceUs === 0 || this.#unacknowledged.length > 0) return this.#probeLater(silenceUs);
    const leftUs = this.#heardUs + silenceUs - this.#wire.nowUs();
    if (leftUs > 0) return this.#probeLater(leftUs);
    if (this.#probes++ >= PROBES_MAX[isBlocked ? 'blocked' : 'idle']) return this.#timeOut();
    this.#signal('probe');
    this.#probeLater(PROBE_US);
  }

  #timeOut(): void {
    this.#fail(this.isOpen ? systemError('read', 'ETIMEDOUT') : systemError('connect', 'ETIMEDOUT', this.remote));
  }

  #fail(error: Error): void {
    this.#forget();
    this.events?.onError(error);
  }

  #forgetIfDone(): void {
    if (!this.#hasEnded || this.#unacknowledged.length > 0) return;
    if (!this.#peerHasEnded && this.events !== null) return;
    if (this.#cancelAcknowledgement !== null) this.#signal('ack');
    this.#forget();
  }

  #forget(): void {
    if (this.#isForgotten) return;
    this.#isForgotten = true;
    for (const cancel of [this.#cancelRepeat, this.#cancelAcknowledgement, this.#cancelProbe]) cancel?.();
    this.#wire.forget(this);
  }
}
