/**
 * Runs a replica that persists protocol-specific records instead of a replicated log:
 *
 *   frames, disk results, requests ──► turn: replica.step … ──► effects ──► one group of records ──► one sync ──► `persisted` event
 *                                                                  └─ messages leave once their records are durable
 *
 * PBFT and the replicated registers run on this host. Raft and Paxos have a driver instead, because a log of entries also needs snapshots and a state machine.
 */
import { ByteReader } from '../base/bytes.ts';
import { PolderError } from '../base/error.ts';
import { type FieldSerializer, list, oneOf, SerializableState } from '../consensus/codecs.ts';
import type { Codec, RecoveredState, WriteSequenceNumber } from '../consensus/replica.ts';
import type { DiskResult, World } from '../world/world.ts';
import type { LogRules } from './format.ts';
import { Journal, type RecoveryOptions } from './journal.ts';
import type { LogEnd } from './log.ts';

const PHASES = ['opening', 'running', 'failed'] as const;
export type HostPhase = (typeof PHASES)[number];
export const HOST_PHASE = oneOf(PHASES);

export interface JournalHostOptions {
  readonly world: World;
  /** Called when the host has failed permanently, because of its disk, its log or a bug. */
  readonly onStopped: (error: Error) => void;
  /** Reports something that operators must know. The host keeps running. */
  readonly onWarning?: (message: string) => void;
  readonly segmentBytes?: number;
  /** Lets tests inject bugs by replacing one rule at a time. */
  readonly logRules?: LogRules;
}

type WorldInput =
  | { readonly type: 'frame'; readonly from: number; readonly frame: Uint8Array }
  | { readonly type: 'disk'; readonly token: number; readonly result: DiskResult }
  | { readonly type: 'wake' };

/**
 * Events that every replica receives. `persisted` reports that all records up to write sequence number `mark` are
 * durable.
 */
type CommonEvent = { readonly type: 'tick' } | { readonly type: 'persisted'; readonly mark: WriteSequenceNumber };

/**
 * The owner calls `start` once, forwards frames and disk results, and then calls `turn` to run one iteration. The host
 * may be saved only between iterations. A subclass passes `outbox` to the replica's constructor, and forwards events to
 * the replica in `step`.
 */
export abstract class JournalHost<Event, Effect, Request = never> extends SerializableState {
  protected readonly world: World;
  protected readonly journal: Journal;
  protected phase: HostPhase = 'opening';
  /** Number of frames that could not be decoded. They are ignored. */
  protected malformedFrames = 0;
  protected inbox: (WorldInput | Request)[] = [];
  protected effects: Effect[] = [];
  protected readonly outbox = { put: (effect: Effect): void => void this.effects.push(effect) };
  readonly #onStopped: (error: Error) => void;

  constructor(
    { world, onStopped, onWarning, segmentBytes, logRules }: JournalHostOptions,
    recovery: RecoveryOptions = {},
  ) {
    super();
    this.world = world;
    this.#onStopped = onStopped;
    this.journal = new Journal({
      world,
      ...recovery,
      ...(segmentBytes === undefined ? {} : { segmentBytes }),
      ...(logRules === undefined ? {} : { rules: logRules }),
      onTruncate: onWarning,
      onOpen: (recovered) => {
        this.phase = 'running';
        this.onOpen(recovered);
      },
      onDurable: (writeSequence) => this.step({ type: 'persisted', mark: writeSequence }),
    });
  }

  get logEnd(): LogEnd {
    return this.journal.logEnd;
  }

  start(): void {
    this.journal.open();
  }

  /** `from` is the sender's member ID, or 0 if it is unknown. */
  onFrame(from: number, frame: Uint8Array): void {
    this.inbox.push({ type: 'frame', from, frame });
  }

  onDisk(token: number, result: DiskResult): void {
    this.inbox.push({ type: 'disk', token, result });
  }

  onWake(): void {
    this.inbox.push({ type: 'wake' });
  }

  /** Runs one iteration: handles all inputs that have arrived since the previous iteration. */
  turn(): void {
    const inputs = this.inbox;
    this.inbox = [];
    for (const input of inputs) this.#runOrFail(() => this.#onInput(input));
    if (this.phase === 'running') this.#runOrFail(() => this.endTurn());
  }

  /** Called once the log has been read. Starts the replica from the recovered records. */
  protected abstract onOpen(recovered: RecoveredState): void;
  protected abstract step(event: Event | CommonEvent): void;
  /** Returns the event for a frame, or null to ignore it. Throws a `PolderError` if the frame is malformed. */
  protected abstract decode(from: number, reader: ByteReader): Event | null;
  /**
   * Handles a local request. Called even while the host is opening or has failed, because each request needs a
   * response.
   */
  protected abstract onRequest(request: Request): void;
  /** Ends an iteration. An implementation calls `drain` and writes the journal. */
  protected abstract endTurn(): void;
  /** Executes one effect of the replica. */
  protected abstract carryOut(effect: Effect): void;
  /** Settles the requests in flight before `onStopped` is called. */
  protected onFailed(_error: Error): void {}

  /** Executes the replica's effects. */
  protected drain(): void {
    while (this.effects.length > 0) {
      const effects = this.effects;
      this.effects = [];
      for (const effect of effects) this.carryOut(effect);
    }
  }

  /** Serializes the inbox. Between iterations it can hold only local requests; other inputs are handled immediately. */
  protected archiveRequests(field: FieldSerializer, requestCodec: Codec<Request>): void {
    this.inbox = field(list(requestCodec as Codec<WorldInput | Request>), this.inbox);
  }

  #onInput(input: WorldInput | Request): void {
    if (!isFromWorld(input)) return this.onRequest(input);
    if (this.phase === 'failed') return;
    if (input.type === 'disk') return this.journal.onDisk(input.token, input.result);
    // Drop inputs until the log is open, because the replica has not yet recovered its durable state.
    if (this.phase !== 'running') return;
    if (input.type === 'wake') return this.step({ type: 'tick' });
    const event = this.#decodeFrame(input.from, input.frame);
    if (event !== null) this.step(event);
  }

  #decodeFrame(from: number, frame: Uint8Array): Event | null {
    try {
      const reader = new ByteReader(frame);
      const event = this.decode(from, reader);
      reader.end();
      return event;
    } catch (error) {
      if (!(error instanceof PolderError)) throw error;
      this.malformedFrames++;
      return null;
    }
  }

  #runOrFail(work: () => void): void {
    try {
      work();
    } catch (error) {
      if (this.phase === 'failed') throw error;
      this.#fail(error instanceof Error ? error : new Error(String(error)));
    }
  }

  /** Stops the host and drops all unsent messages. */
  #fail(error: Error): void {
    this.phase = 'failed';
    this.journal.dropFrames();
    try {
      this.onFailed(error);
    } finally {
      this.effects = [];
      this.#onStopped(error);
    }
  }
}

function isFromWorld<Request>(input: WorldInput | Request): input is WorldInput {
  const { type } = input as WorldInput;
  return type === 'frame' || type === 'disk' || type === 'wake';
}
