/**
 * A watch that survives failover. Members do not share the state of a watch, so the client tracks the last revision and
 * resumes from it on the next member.
 */

import type { WatchResponse } from '../../generated/etcdserverpb/rpc.ts';
import { type Event, Event_EventType as EventType } from '../../generated/mvccpb/kv.ts';
import { GrpcCode, GrpcError } from '../../grpc/status.ts';
import { FailureStreak } from '../../recovery/recovery.ts';
import { toChange } from '../../store/entry.ts';
import type { KeyRange } from '../../store/keyspace.ts';
import type { Change } from '../../store/types.ts';
import { Backoff, type BackoffPolicy } from '../../support/backoff.ts';
import type { Clock } from '../../support/clock.ts';
import { ClientError } from '../../support/error.ts';
import { LinkedController } from '../../support/linked-controller.ts';
import type { Semaphore } from '../../support/semaphore.ts';
import { MAX_LOGINS } from './calls.ts';
import type { Connection, Connections } from './connections.ts';
import { classifyOrRethrow, watchCancelError } from './failure.ts';
import { type MessageCodecs, revisionOf, revisionRequest } from './wire.ts';

const REVISION_READ_TIMEOUT_MS = 5_000;
/** A watch that could not follow its client to another member stays this long, because each try holds up its changes. */
const MOVE_PAUSE_MS = 10_000;
const BACKOFF: BackoffPolicy = { initialMs: 20, maxMs: 1_000 };
/** The interval of a timer that never fires. It keeps the process alive while the watch is open. */
const NEVER_MS = 2 ** 31 - 1;

export interface WatchParameters {
  readonly range: KeyRange;
  /** Length of the store's key prefix, which is stripped from the reported keys. */
  readonly prefixBytes: number;
  readonly codecs: Pick<MessageCodecs, 'Range' | 'Watch'>;
  readonly streamConnections: Connections;
  /** Limits how many watches wait for their first response. Default: no limit. */
  readonly openings?: Semaphore;
  readonly clock: Clock;
  /**
   * Either the first revision to report, or the revision of a linearizable read. In the second case, the watch starts
   * after that revision.
   */
  readonly from: number | Promise<number>;
  /** Whether each change includes the key's previous entry. */
  readonly includePrevious: boolean;
  readonly signal: AbortSignal | undefined;
  /** Aborted when the store is closed. */
  readonly closeSignal: AbortSignal;
  /** If true, the watch does not keep the process alive. */
  readonly isBackground: boolean;
  /**
   * Whether `from` may equal the compaction revision. etcd drops that revision's deletions, but Polder keeps them.
   * Default: false.
   */
  readonly canStartAtCompaction?: boolean;
}

export async function* watchChanges(parameters: WatchParameters): AsyncGenerator<Change, void, void> {
  const { signal, closeSignal, isBackground } = parameters;
  const watchController = new LinkedController(signal, closeSignal);
  const keepAliveTimer = isBackground ? null : setInterval(() => undefined, NEVER_MS);
  try {
    const from = await Promise.race([parameters.from, untilAborted(watchController.signal)]);
    yield* new Watch(parameters, watchController.signal).changes(from);
  } catch (error) {
    if (!watchController.signal.aborted) throw error;
  } finally {
    if (keepAliveTimer !== null) clearInterval(keepAliveTimer);
    watchController.release();
  }
  // An abort by the caller ends the loop normally. Closing the store throws, so that changes are not missed silently.
  if (signal?.aborted !== true && closeSignal.aborted) throw closeSignal.reason;
}

function untilAborted(signal: AbortSignal): Promise<never> {
  return new Promise((_, reject) => {
    if (signal.aborted) reject(signal.reason);
    signal.addEventListener('abort', () => reject(signal.reason), { once: true });
  });
}

class Watch {
  readonly #parameters: WatchParameters;
  readonly #stopSignal: AbortSignal;
  /** All changes before this revision were reported. */
  #nextRevision = 1;
  readonly #backoff: Backoff;
  readonly #failures: FailureStreak;
  /**
   * The watch request starts this many revisions before `#nextRevision`, to detect compaction. A compaction exactly at
   * `#nextRevision` would otherwise go unnoticed: etcd drops that revision's deletions but still accepts the watch.
   */
  #overlapRevisions: number;
  /** Whether the start revision has just come from a linearizable read, so that `#checkNotRestored` can be skipped. */
  #isStartVerified: boolean;
  /** Number of authentication and permission errors since the last response. */
  #authFailures = 0;
  #nextMoveMs = 0;

  constructor(parameters: WatchParameters, stopSignal: AbortSignal) {
    this.#parameters = parameters;
    this.#stopSignal = stopSignal;
    this.#backoff = new Backoff(parameters.clock, BACKOFF);
    this.#failures = new FailureStreak(parameters.clock);
    this.#overlapRevisions = parameters.canStartAtCompaction === true ? 0 : 1;
    this.#isStartVerified = typeof parameters.from !== 'number';
  }

  async *changes(from: number): AsyncGenerator<Change, void, void> {
    const { streamConnections, openings } = this.#parameters;
    this.#nextRevision = typeof this.#parameters.from === 'number' ? from : from + 1;
    while (!this.#stopSignal.aborted) {
      const endTurn = await openings?.take(this.#stopSignal);
      let connection: Connection | undefined;
      try {
        connection = await streamConnections.getConnection(this.#stopSignal);
        if (!this.#isStartVerified) await this.#checkNotRestored(connection);
        this.#isStartVerified = false;
        yield* this.#changesFrom(connection, endTurn);
        // The server ended the stream without an error.
      } catch (error) {
        if (!connection || error instanceof ClientError || this.#stopSignal.aborted) throw error;
        this.#onFailure(connection, error);
      } finally {
        endTurn?.();
      }
      await this.#backoff.wait(this.#stopSignal, true);
    }
  }

  #onFailure(connection: Connection, error: unknown): void {
    const { code, remedy, text } = classifyOrRethrow(error);
    // Servers report an expired token on a watch as a permission error.
    const isAuthFailure = code === 'Unauthenticated' || code === 'PermissionDenied';
    if (!isAuthFailure || ++this.#authFailures > MAX_LOGINS)
      this.#failures.reportOrThrow(new ClientError(code, 'notApplied', `The watch failed: ${text}.`, { cause: error }));
    if (isAuthFailure || remedy === 'newLogin') connection.invalidateToken();
    else this.#parameters.streamConnections.failOver(connection, text);
  }

  /**
   * Detects a restore from a backup. Servers silently accept a watch from a future revision, so a restored store would
   * look like an idle store. The read is linearizable, so that a lagging member is not mistaken for a restored one.
   */
  async #checkNotRestored(connection: Connection): Promise<void> {
    const limits = { timeoutMs: REVISION_READ_TIMEOUT_MS, signal: this.#stopSignal };
    const { codecs, range } = this.#parameters;
    const request = codecs.Range.encode(revisionRequest(range));
    const response = codecs.Range.decode(await connection.call('/etcdserverpb.KV/Range', request, limits, true));
    const revision = revisionOf(response);
    if (revision >= this.#nextRevision - 1) return;
    const text = `The store went back to revision ${revision}, but the watch had reached ${this.#nextRevision - 1}. It was restored.`;
    throw new ClientError('Reset', 'notApplied', `${text} Read the current state, and watch from there.`);
  }

  /** `onProgress` is called for each response that shows that this stream has not missed a change. */
  async *#changesFrom(
    connection: Connection,
    onResponse?: () => void,
    onProgress?: () => void,
  ): AsyncGenerator<Change, void, void> {
    const responses = connection.stream('/etcdserverpb.Watch/Watch', this.#encodeRequest(), this.#stopSignal);
    for await (const bytes of responses) {
      onResponse?.();
      const response = this.#parameters.codecs.Watch.decode(bytes);
      if (response.canceled) this.#throwCanceled(response);
      this.#failures.reset();
      this.#authFailures = 0;
      if (response.created) continue;
      onProgress?.();
      this.#backoff.reset();
      this.#overlapRevisions = 1;
      // A response without events is a progress notification. In other responses, the header's revision may be ahead of
      // events that are still to come.
      if (response.events.length === 0) this.#nextRevision = Math.max(this.#nextRevision, revisionOf(response) + 1);
      else yield* this.#emitChanges(response.events);
      if (connection.isReplaced && (yield* this.#moveFrom(responses))) return;
    }
  }

  /**
   * Continues on the client's current connection, and returns whether `responses` has been closed. That stream stays
   * open until its successor works, because a compaction may have removed the watch's revision.
   */
  async *#moveFrom(responses: AsyncGenerator<Uint8Array, void, void>): AsyncGenerator<Change, boolean, void> {
    const { clock, openings, streamConnections } = this.#parameters;
    const successor = streamConnections.usableConnection;
    if (successor === null || clock.monotonicMs() < this.#nextMoveMs) return false;
    this.#nextMoveMs = clock.monotonicMs() + MOVE_PAUSE_MS;
    const endTurn = await openings?.take(this.#stopSignal);
    let hasMoved = false;
    const onProgress = (): void => {
      if (!hasMoved) void responses.return();
      hasMoved = true;
    };
    try {
      yield* this.#changesFrom(successor, endTurn, onProgress);
    } catch (error) {
      if (hasMoved) throw error;
    } finally {
      endTurn?.();
    }
    return hasMoved;
  }

  /** Yields the events of a response. The events of a revision are never split across responses. */
  *#emitChanges(events: readonly Event[]): Generator<Change, void, void> {
    for (const [index, event] of events.entries()) {
      const revision = Number(event.kv?.modRevision);
      if (revision < this.#nextRevision) continue;
      const isLast = events[index + 1]?.kv?.modRevision !== event.kv?.modRevision;
      if (isLast) this.#nextRevision = revision + 1;
      yield this.#toChange(event, revision, isLast);
    }
  }

  #toChange({ type, kv, prevKv }: Event, revision: number, isLast: boolean): Change {
    if (kv === undefined) throw new GrpcError(GrpcCode.internal, 'the server sent an event without a key');
    const event = { key: kv.key, revision, isLast, previous: prevKv ?? null };
    return toChange(type === EventType.DELETE ? event : { ...event, kv }, this.#parameters.prefixBytes);
  }

  #encodeRequest(): Uint8Array {
    return this.#parameters.codecs.Watch.encode({
      ...this.#parameters.range,
      startRevision: BigInt(Math.max(1, this.#nextRevision - this.#overlapRevisions)),
      progressNotify: true,
      filters: [],
      prevKv: this.#parameters.includePrevious,
      watchId: 0n,
      fragment: false,
    });
  }

  #throwCanceled({ compactRevision, cancelReason }: WatchResponse): never {
    if (compactRevision === 0n) throw watchCancelError(cancelReason);
    const from = Number(compactRevision) + 1;
    const text = `The changes from revision ${this.#nextRevision} on were removed by a compaction.`;
    const advice = `Read the current state, and watch from there. The oldest revision that can still be watched is ${from}.`;
    throw new ClientError('Compacted', 'notApplied', `${text} ${advice}`, { from });
  }
}
