import { systemError } from './error.ts';
import type { Endpoint } from './host-names.ts';
import type { Segment } from './segment.ts';

/** As on Linux: the first repetition, and how long an acknowledgement waits for data that can carry it. */
const REPEAT_US = 200_000;
const ACKNOWLEDGE_US = 40_000;
/** Each wait is twice as long as the one before. */
const REPEATS_MAX = { opening: 6, open: 15 };
/** As Node sets keep-alive: a probe each second, and ten of them. A writer that waits for room is more patient. */
const PROBE_US = 1_000_000;
const PROBES_MAX = { idle: 10, blocked: 900 };
/** How much a side may send that the peer's program has not read. It stands for the buffers of both kernels. */
const WINDOW_BYTES = 256 * 1_024;
/** Node reads no more at a time. */
const CHUNK_BYTES = 64 * 1_024;

const NOTHING = new Uint8Array();

/** What a connection needs of its member. */
export interface Wire {
  send(peer: number, segment: Segment): void;
  nowUs(): number;
  setTimer(afterUs: number, expired: () => void): () => void;
  /** Called when nothing more will be sent or received. */
  forget(connection: Connection): void;
}

/** What a connection tells its socket. */
export interface ConnectionEvents {
  onOpen(): void;
  /** Returns whether the socket takes more. If not, it must call `resume` when it does. */
  onData(bytes: Buffer): boolean;
  /** The peer will send nothing more. */
  onEnd(): void;
  onError(error: Error): void;
}

export interface Ends {
  readonly id: number;
  readonly peer: number;
  /** 0 on the side that opens the connection. */
  readonly peerId: number;
  readonly local: Endpoint;
  readonly remote: Endpoint;
}

type Unacknowledged = Pick<Segment, 'kind' | 'sequence' | 'payload'>;

/**
 * One side of a byte stream between two members. The network loses, repeats and reorders frames, so the side numbers
 * its segments, repeats those that are not acknowledged, and hands over what it receives in order. It sends only what
 * the peer has room for.
 */
export class Connection {
  readonly id: number;
  readonly peer: number;
  readonly local: Endpoint;
  readonly remote: Endpoint;
  events: ConnectionEvents | null = null;
  isOpen = false;
  /** Whether the socket takes data now. */
  isReading = true;
  readonly #wire: Wire;
  #peerId: number;
  #sent = 0;
  #unacknowledged: Unacknowledged[] = [];
  #repeats = 0;
  #cancelRepeat: (() => void) | null = null;
  /** Writes for which the peer has no room yet. */
  #unsent: { bytes: Uint8Array; readonly done: () => void }[] = [];
  #sentBytes = 0;
  /** The peer has room up to this value of `#sentBytes`. */
  #limit = WINDOW_BYTES;
  #received = 0;
  /** Segments that arrived before an earlier one, by sequence. */
  readonly #early = new Map<number, Segment>();
  #unread: Uint8Array[] = [];
  #readBytes = 0;
  /** The value of `#readBytes` that the peer was told last. */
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

  /** `opening` is the payload of the segment that opens the connection. The side that accepts has none. */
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

  /** The peer's number of the connection; 0 until it has accepted. */
  get peerId(): number {
    return this.#peerId;
  }

  /** Calls `done` when the peer has room for all of the bytes, which may be at once or never. */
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

  /** Probes the peer after this much silence; 0: never. */
  keepAlive(afterUs: number): void {
    if (afterUs === this.#keepAliveUs) return;
    this.#keepAliveUs = afterUs;
    this.#probeLater(afterUs);
  }

  /** Sends nothing more. Call it when all writes are done; they still arrive. */
  end(): void {
    if (this.#hasEnded || this.#isForgotten) return;
    this.#hasEnded = true;
    this.#send('end');
  }

  /** Sends nothing more and stops reading. A peer whose data stays unread gets `ECONNRESET`. */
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

  /** Joins the writes that are waiting, as a kernel does. Programs that take a chunk for a message fail on this. */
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
    // Node reads nothing after the peer's end, so only the next write notices the reset.
    this.#forget();
  }

  #send(kind: Segment['kind'], payload: Uint8Array = NOTHING): void {
    const segment = { kind, sequence: this.#sent++, payload };
    this.#unacknowledged.push(segment);
    this.#transmit(segment);
    if (this.#cancelRepeat === null) this.#repeatLater();
  }

  /** Sends a segment that needs no acknowledgement. */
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

  /** Sends again what the peer has not acknowledged. */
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
    // Repetitions already find out whether the peer is there.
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
